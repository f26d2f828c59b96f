//! A checksum of a JSON text that shows whether a user has edited it.
//!
//! Programs that only pass JSON on still rewrite it. They change blanks, escapes, the order of keys and
//! the spelling of numbers, so the checksum ignores these. Many also round numbers to doubles, so it has
//! a further part for each such rounding that changes the text. Any other change of a digit is an edit.

use std::collections::BTreeMap;

use crc32c::crc32c_append;
use serde_json::value::RawValue;

/// Deeper values count by their exact text, which bounds the stack.
const MAX_DEPTH: usize = 128;

/// The numbers that a program turns into doubles.
#[derive(Clone, Copy)]
enum Rounding {
    Nothing,
    /// As in Python.
    Fractions,
    /// As in JavaScript and jq 1.6.
    All,
}

/// The state of one checksum for each [`Rounding`], in that order.
#[derive(Default)]
struct Sums([u32; 3]);

/// Returns the checksum: one to three groups of hexadecimal digits.
pub(super) fn of(json: &RawValue) -> String {
    let mut parts = Sums::of(json).0.map(|sum| format!("{sum:08x}")).to_vec();
    parts.dedup();
    parts.join("-")
}

/// Returns `true` if the text is the one that had this checksum, or a rewritten copy.
pub(super) fn matches(json: &RawValue, checksum: &str) -> bool {
    let exact = format!("{:08x}", Sums::of(json).0[Rounding::Nothing as usize]);
    checksum.split('-').any(|part| part == exact)
}

impl Sums {
    fn of(json: &RawValue) -> Self {
        let mut sums = Self::default();
        sums.add_value(json.get(), 0);
        sums
    }

    fn add_value(&mut self, text: &str, depth: usize) {
        let may_descend = |start| depth < MAX_DEPTH && text.starts_with(start);
        if may_descend('{')
            && let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(text)
        {
            self.add(b'{', "");
            for (name, value) in fields {
                self.add(b':', &name);
                self.add_value(value.get(), depth + 1);
            }
            self.add(b'}', "");
        } else if may_descend('[')
            && let Ok(items) = serde_json::from_str::<Vec<&RawValue>>(text)
        {
            self.add(b'[', "");
            for item in items {
                self.add_value(item.get(), depth + 1);
            }
            self.add(b']', "");
        } else if text.starts_with('"')
            && let Ok(string) = serde_json::from_str::<String>(text)
        {
            self.add(b'"', &string);
        } else if let Ok(double) = text.parse::<f64>() {
            self.add_number(text, double);
        } else {
            self.add(b'=', text);
        }
    }

    fn add_number(&mut self, text: &str, double: f64) {
        let exact = normal_form(text);
        let rounded = normal_form(&format!("{double:e}"));
        for rounding in [Rounding::Nothing, Rounding::Fractions, Rounding::All] {
            let is_rounded = match rounding {
                Rounding::Nothing => false,
                Rounding::Fractions => text.contains(['.', 'e', 'E']),
                Rounding::All => true,
            };
            let sum = &mut self.0[rounding as usize];
            *sum = append(*sum, b'#', if is_rounded { &rounded } else { &exact });
        }
    }

    fn add(&mut self, kind: u8, text: &str) {
        self.0 = self.0.map(|sum| append(sum, kind, text));
    }
}

fn append(sum: u32, kind: u8, text: &str) -> u32 {
    let length = (text.len() as u64).to_be_bytes();
    let pieces: [&[u8]; 3] = [&[kind], &length, text.as_bytes()];
    pieces.into_iter().fold(sum, crc32c_append)
}

/// Gives equal numbers the same text, such as `15e-1` for `1.50`.
fn normal_form(number: &str) -> String {
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let Ok(exponent) = exponent.parse::<i32>() else {
        return number.to_owned();
    };
    let sign = if mantissa.starts_with('-') { "-" } else { "" };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let without_zeros = digits.trim_end_matches('0');
    let shift = (digits.len() - without_zeros.len()) as i64 - fraction.len() as i64;
    match without_zeros.trim_start_matches(['-', '0']) {
        "" => "0".to_owned(),
        significant => format!("{sign}{significant}e{}", i64::from(exponent) + shift),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_unedited(original: &str, text: &str) -> bool {
        let raw = |text: &str| RawValue::from_string(text.to_owned()).unwrap();
        matches(&raw(text), &of(&raw(original)))
    }

    #[test]
    fn a_rewritten_text_is_not_an_edit() {
        let numbers = "[1767225600123456789,0.123456789012345678901]";
        for (original, rewritten) in [
            (
                r#"{"b":"é","a":[1,null]}"#,
                r#"{ "a": [1, null], "b": "\u00e9" }"#,
            ),
            ("[1.0,1.50,-0.0,1e3,0.00001]", "[1,1.5,0,1000.0,1E-05]"),
            (numbers, numbers),
            (numbers, "[1767225600123456789,0.12345678901234568]"),
            (numbers, "[1767225600123456800,0.12345678901234568]"),
        ] {
            assert!(is_unedited(original, rewritten), "{rewritten}");
        }
    }

    #[test]
    fn every_other_change_is_an_edit() {
        for (original, edited) in [
            (r#"{"a":-999}"#, r#"{"a":999}"#),
            (r#"{"a":1}"#, r#"{"b":1}"#),
            (r#"{"a":1}"#, r#"{"a":"1"}"#),
            (r#"{"a":null}"#, "{}"),
            ("[[1],2]", "[[1,2]]"),
            ("[1,2]", "[2,1]"),
            ("10", "100"),
            ("true", "false"),
            ("1767225600123456789", "1767225600123456790"),
            ("0.123456789012345678901", "0.123456789012345678902"),
        ] {
            assert!(!is_unedited(original, edited), "{edited}");
        }
    }

    #[test]
    fn the_checksum_in_an_export_stays_valid() {
        let json = RawValue::from_string(r#"{"a":[1.5,"b",null]}"#.to_owned()).unwrap();
        assert_eq!(of(&json), "47f85475");
    }

    #[test]
    fn deep_nesting_does_not_overflow_the_stack() {
        let deep = "[".repeat(20_000) + &"]".repeat(20_000);
        assert!(is_unedited(&deep, &deep));
    }
}
