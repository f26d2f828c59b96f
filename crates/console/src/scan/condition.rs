//! Conditions on the fields of a JSON document, such as `customer.country = DE and total > 100`.
//!
//! A test builds no tree of the document, and compares whole numbers exactly.

use std::cmp::Ordering;
use std::fmt;

use serde::Deserializer;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

/// Each step reads its part of the document again.
const MAX_STEPS: usize = 32;
const OPERATORS: [(&str, Operator); 8] = [
    ("==", Operator::Order(Ordering::is_eq)),
    ("=", Operator::Order(Ordering::is_eq)),
    ("!=", Operator::Differs),
    ("<=", Operator::Order(Ordering::is_le)),
    (">=", Operator::Order(Ordering::is_ge)),
    ("<", Operator::Order(Ordering::is_lt)),
    (">", Operator::Order(Ordering::is_gt)),
    ("~", Operator::Contains),
];

pub(crate) struct Condition {
    path: Vec<Step>,
    /// Without one, the field only has to exist.
    comparison: Option<(Operator, Word)>,
}

enum Step {
    Field(String),
    /// `None` means any element.
    Element(Option<usize>),
}

#[derive(Clone, Copy)]
enum Operator {
    Order(fn(Ordering) -> bool),
    Differs,
    Contains,
}

struct Word {
    text: String,
    is_quoted: bool,
}

/// Parses conditions that are joined by `and`.
pub(crate) fn parse(mut rest: &str) -> Result<Vec<Condition>, String> {
    let rest = &mut rest;
    let mut all = Vec::new();
    loop {
        let path = path(rest)?;
        let comparison = match OPERATORS.iter().find(|operator| skip(rest, operator.0)) {
            Some(operator) => Some((operator.1, word(rest, "=<>~", "a value")?)),
            None => None,
        };
        all.push(Condition { path, comparison });
        if all
            .iter()
            .map(|condition| condition.path.len())
            .sum::<usize>()
            > MAX_STEPS
        {
            return Err(format!("has more than {MAX_STEPS} names and indexes"));
        } else if rest.trim().is_empty() {
            return Ok(all);
        } else if !["and ", "AND ", "&&"]
            .iter()
            .any(|conjunction| skip(rest, conjunction))
        {
            return Err(expected(
                "an operator, 'and', or quotes around a text with spaces",
                rest,
            ));
        }
    }
}

impl Condition {
    /// Returns `false` if the document is not JSON, or lacks the field.
    pub(crate) fn holds(&self, document: &[u8]) -> bool {
        let text = str::from_utf8(document).unwrap_or_default();
        self.holds_at(text.trim_start_matches('\u{feff}'), &self.path)
    }

    fn holds_at(&self, json: &str, path: &[Step]) -> bool {
        if let Some((step, rest)) = path.split_first() {
            let child = Child(step, &|value| self.holds_at(value.get(), rest));
            return serde_json::Deserializer::from_str(json)
                .deserialize_any(child)
                .unwrap_or(false);
        }
        let Some((operator, wanted)) = &self.comparison else {
            return true;
        };
        let string = serde_json::from_str::<String>(json).ok();
        let found = string.as_deref().unwrap_or(json);
        let order = match wanted.is_quoted {
            true => string.as_ref().map(|string| string.cmp(&wanted.text)),
            // Decimals and 64-bit numbers often travel as strings.
            false if number(&wanted.text).is_some() => compare_numbers(found, &wanted.text),
            false => {
                Some(found.cmp(&wanted.text)).filter(|order| order.is_eq() || string.is_some())
            }
        };
        match operator {
            Operator::Order(accepts) => order.is_some_and(accepts),
            Operator::Differs => order != Some(Ordering::Equal),
            Operator::Contains => found.to_lowercase().contains(&wanted.text.to_lowercase()),
        }
    }
}

fn number(text: &str) -> Option<f64> {
    serde_json::from_str(text).ok()
}

fn compare_numbers(a: &str, b: &str) -> Option<Ordering> {
    match (a.parse::<i128>(), b.parse::<i128>()) {
        (Ok(a), Ok(b)) => Some(a.cmp(&b)),
        _ => number(a)?.partial_cmp(&number(b)?),
    }
}

/// Tests the children of an object or an array that a step selects.
struct Child<'a>(&'a Step, &'a dyn Fn(&RawValue) -> bool);

impl<'de> Visitor<'de> for Child<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<bool, A::Error> {
        let mut holds = false;
        while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
            holds |= matches!(self.0, Step::Field(field) if *field == name) && self.1(value);
        }
        Ok(holds)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<bool, A::Error> {
        let mut holds = false;
        let mut index = 0;
        while let Some(value) = list.next_element::<&RawValue>()? {
            holds |= matches!(self.0, Step::Element(element) if element.is_none_or(|wanted| wanted == index))
                && self.1(value);
            index += 1;
        }
        Ok(holds)
    }
}

fn path(rest: &mut &str) -> Result<Vec<Step>, String> {
    let mut steps = Vec::new();
    // JSONPath and jq start a path like this.
    let _ = skip(rest, "$.") || skip(rest, ".");
    loop {
        if skip(rest, "[*]") || skip(rest, "[]") {
            steps.push(Step::Element(None));
        } else if skip(rest, "[") {
            let wrong = expected("an index or * and then ]", rest);
            let subscript = word(rest, "]", "an index")?;
            let is_closed = skip(rest, "]");
            steps.push(match subscript.text.parse() {
                _ if is_closed && subscript.is_quoted => Step::Field(subscript.text),
                Ok(index) if is_closed => Step::Element(Some(index)),
                _ => return Err(wrong),
            });
        } else if steps.is_empty() || skip(rest, ".") {
            steps.push(Step::Field(word(rest, ".[]=!<>~:", "a field's name")?.text));
        } else {
            return Ok(steps);
        }
    }
}

/// Reads a quoted text, or one that ends at a space or at one of `ends`.
fn word(rest: &mut &str, ends: &str, what: &str) -> Result<Word, String> {
    let all = rest.trim_start();
    let unclosed = || expected("a text with a closing quote", all);
    let (text, length) = if all.starts_with('"') {
        let mut strings = serde_json::Deserializer::from_str(all).into_iter::<String>();
        (
            strings.next().and_then(Result::ok).ok_or_else(unclosed)?,
            strings.byte_offset(),
        )
    } else if let Some(inner) = all.strip_prefix('\'') {
        let text = inner.split_once('\'').ok_or_else(unclosed)?.0;
        (text.to_owned(), text.len() + 2)
    } else {
        let mut words =
            all.split(|character: char| character.is_whitespace() || ends.contains(character));
        let text = words
            .next()
            .filter(|word| !word.is_empty())
            .ok_or_else(|| expected(what, all))?;
        (text.to_owned(), text.len())
    };
    *rest = &all[length..];
    Ok(Word {
        text,
        is_quoted: all.starts_with(['"', '\'']),
    })
}

fn skip(rest: &mut &str, prefix: &str) -> bool {
    rest.trim_start()
        .strip_prefix(prefix)
        .map(|after| *rest = after)
        .is_some()
}

fn expected(what: &str, rest: &str) -> String {
    match rest.trim() {
        "" => format!("needs {what} at its end"),
        rest => format!("needs {what} at '{rest}'"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: &str = r#"{"id": 9007199254740993, "total": "12.50", "paid": true, "note": null, "a.b": 1, "zip": "01067",
        "to": {"city": "K\u00f6ln Ost"}, "items": [{"sku": "x"}, {"sku": "y"}], "day": "2026-03-01"}"#;

    fn holds(text: &str, document: &str) -> bool {
        parse(text)
            .unwrap()
            .iter()
            .all(|condition| condition.holds(document.as_bytes()))
    }

    #[test]
    fn a_condition_tests_only_its_field() {
        for (right, wrong) in [
            ("id=9007199254740993", "id=9007199254740992"),
            ("total > 9 and paid == true", "total > 9 and paid = false"),
            ("total = 12.5", "total = '12.5'"),
            ("zip = 01067", "zip = 001067"),
            ("$.to.city = \"Köln Ost\"", "city = 'Köln Ost'"),
            (".to.city ~ KÖLN", "to.city > 1"),
            ("items[*].sku = y", "items[0].sku = y"),
            ("note = null", "note = 'null'"),
            ("note != 1", "absent != 1"),
            ("['a.b']", "a.b"),
            ("day >= 2026-03-01", "day < 2026-03-01"),
        ] {
            assert!(holds(right, ORDER) && !holds(wrong, ORDER), "{right}");
        }
        assert!(holds("id", &format!("\u{feff}{ORDER}")));
        assert!(!holds("id", "id") && !holds("[0]", &"[".repeat(100_000)));
    }

    #[test]
    fn a_mistake_is_refused() {
        for text in [
            "a =",
            "= 1",
            "a = b c",
            "a[x]",
            "a[1",
            "a = 'b",
            "a: 1",
            "a <> 1",
            "a=1 or a=2",
            &".a".repeat(33),
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn no_text_causes_a_panic(text in r#"[aö1 .$*=<~'"\\\[\]]{0,12}"#) {
            for condition in parse(&text).unwrap_or_default() {
                condition.holds(ORDER.as_bytes());
            }
        }
    }
}
