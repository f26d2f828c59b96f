//! Parser for Java properties files (`server.properties`).
//!
//! Comments start with `#` or `!`. A name ends at `=`, `:` or whitespace. A trailing backslash
//! continues the line. Escapes are supported, including `\uXXXX`.
//! U+FFFD stands for bytes that the file's reader could not decode, so only a comment may have it.

use std::iter::Peekable;
use std::str::Chars;

use crate::secrets::{HIDDEN, secret_head};

/// One `name=value` of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Property {
    /// Name, with escapes resolved.
    pub name: String,
    /// Value, with escapes resolved. Trailing whitespace is kept, as in Java.
    pub value: String,
    /// The 1-based line on which the property starts.
    pub line: usize,
    pub(crate) joined_secret: Option<JoinedSecret>,
}

/// The line of a secret, which a backslash has made a part of another property's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JoinedSecret {
    /// The secret's 1-based line.
    pub(crate) line: usize,
    /// The property's value, with a placeholder for the secret and for all that follows it.
    pub(crate) masked_value: String,
}

/// Why a text is no properties file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct PropertiesError {
    /// The 1-based line on which the property starts.
    pub line: usize,
    /// What is wrong there.
    pub reason: &'static str,
}

/// Some editors start a UTF-8 file with this character.
pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';
/// It stops a wrong file from using up the memory.
const MAX_PROPERTIES: usize = 20_000;
const TOO_MANY: &str = "the file has more than 20,000 entries, so it is no file of settings";
const NOT_UTF8: &str = "the line is not UTF-8: save the file as UTF-8";
const BAD_ESCAPE: &str = "\\u must be followed by four hexadecimal digits that encode a character";

/// Parses all properties in file order. A name may occur more than once.
pub fn parse_properties(text: &str) -> Result<Vec<Property>, PropertiesError> {
    let text = text.trim_start_matches(BYTE_ORDER_MARK);
    let mut properties = Vec::new();
    let mut lines = (1..).zip(natural_lines(text));
    while let Some((number, line)) = lines.next() {
        let mut rest = line.trim_start_matches(is_blank);
        if rest.is_empty() || rest.starts_with(['#', '!']) {
            continue;
        }
        if properties.len() == MAX_PROPERTIES {
            return Err(PropertiesError {
                line: number,
                reason: TOO_MANY,
            });
        }
        check_decoded(rest, number)?;
        let mut logical = String::new();
        let mut joined_secret = None;
        while is_continued(rest) {
            logical.push_str(&rest[..rest.len() - 1]);
            let (next_number, next) = lines.next().unwrap_or_default();
            check_decoded(next, next_number)?;
            rest = next.trim_start_matches(is_blank);
            // Before a separator, the line only continues the name.
            if joined_secret.is_none()
                && let Some(head) = secret_head(rest)
                && logical.contains(ends_name)
            {
                joined_secret = Some(JoinedSecret {
                    line: next_number,
                    masked_value: split(&format!("{logical}{head}{HIDDEN}"), number)?.value,
                });
            }
        }
        logical.push_str(rest);
        properties.push(Property {
            joined_secret,
            ..split(&logical, number)?
        });
    }
    Ok(properties)
}

/// Fails if the text of this line has a replaced character.
pub(crate) fn check_decoded(text: &str, line: usize) -> Result<(), PropertiesError> {
    match text.contains(char::REPLACEMENT_CHARACTER) {
        true => Err(PropertiesError {
            line,
            reason: NOT_UTF8,
        }),
        false => Ok(()),
    }
}

/// Splits the text at `\n`, `\r` or `\r\n`.
fn natural_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n')
        .flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\x0c')
}

fn ends_name(c: char) -> bool {
    is_blank(c) || c == '=' || c == ':'
}

/// Returns `true` if the line ends with an unescaped backslash.
fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|b| *b == b'\\').count() % 2 == 1
}

fn split(line: &str, number: usize) -> Result<Property, PropertiesError> {
    let mut chars = line.chars().peekable();
    let name = unescape(&mut chars, ends_name, number)?;
    while chars.next_if(|c| is_blank(*c)).is_some() {}
    if chars.next_if(|c| *c == '=' || *c == ':').is_some() {
        while chars.next_if(|c| is_blank(*c)).is_some() {}
    }
    let value = unescape(&mut chars, |_| false, number)?;
    Ok(Property {
        name,
        value,
        line: number,
        joined_secret: None,
    })
}

/// Consumes and unescapes characters. Stops before the first unescaped character that matches
/// `ends`.
fn unescape(
    chars: &mut Peekable<Chars<'_>>,
    ends: impl Fn(char) -> bool,
    line: usize,
) -> Result<String, PropertiesError> {
    let mut text = String::new();
    while let Some(c) = chars.next_if(|c| !ends(*c)) {
        if c != '\\' {
            text.push(c);
            continue;
        }
        match chars.next() {
            Some('t') => text.push('\t'),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('f') => text.push('\x0c'),
            Some('u') => text.push(unicode(chars).ok_or(PropertiesError {
                line,
                reason: BAD_ESCAPE,
            })?),
            Some(other) => text.push(other),
            None => {}
        }
    }
    Ok(text)
}

/// Decodes `XXXX`, or the surrogate pair `XXXX\uXXXX`.
fn unicode(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    let first = four_digits(chars)?;
    if !(0xd800..0xdc00).contains(&first) {
        return char::from_u32(first);
    }
    if chars.next()? != '\\' || chars.next()? != 'u' {
        return None;
    }
    let second = four_digits(chars)?;
    if !(0xdc00..0xe000).contains(&second) {
        return None;
    }
    char::from_u32(0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00))
}

fn four_digits(chars: &mut Peekable<Chars<'_>>) -> Option<u32> {
    (0..4).try_fold(0, |value, _| Some(value * 16 + chars.next()?.to_digit(16)?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        let properties = parse_properties(text).unwrap();
        properties.into_iter().map(|p| (p.name, p.value)).collect()
    }

    fn one(text: &str) -> (String, String) {
        let mut all = pairs(text);
        assert_eq!(all.len(), 1, "{text:?} -> {all:?}");
        all.remove(0)
    }

    #[test]
    fn separators_blanks_and_comments_are_parsed() {
        for text in [
            "a.b=c d",
            "a.b:c d",
            "a.b c d",
            "  a.b \t = c d",
            "a.b\x0c:\tc d\r\n",
        ] {
            assert_eq!(one(text), ("a.b".into(), "c d".into()), "{text:?}");
        }
        assert_eq!(one("a"), ("a".into(), String::new()));
        assert_eq!(one("a="), ("a".into(), String::new()));
        assert_eq!(one("a==b"), ("a".into(), "=b".into()));
        assert_eq!(one("a=b=c"), ("a".into(), "b=c".into()));
        assert_eq!(
            one("# x=y\n  ! z=1\\\na=b # no comment"),
            ("a".into(), "b # no comment".into())
        );
        assert_eq!(pairs("\n \t\n\r\r\n"), []);
        assert_eq!(pairs("a=1\ra=2\r\na=3").len(), 3);
    }

    #[test]
    fn lines_are_continued_by_an_unescaped_backslash() {
        assert_eq!(one("a=b,\\\n   c"), ("a".into(), "b,c".into()));
        assert_eq!(one("a=b\\\r\n\tc\\\nd"), ("a".into(), "bcd".into()));
        assert_eq!(pairs("a=b\\\\\nc=d").len(), 2);
        assert_eq!(one("a=b\\"), ("a".into(), "b".into()));
        // A comment is not continued, and a continuation is never a comment.
        assert_eq!(one("#x\\\na=b"), ("a".into(), "b".into()));
        assert_eq!(one("a=b\\\n#c"), ("a".into(), "b#c".into()));
        let third = parse_properties("a=1\\\n2\nb=3").unwrap();
        assert_eq!(third[1].line, 3);
    }

    #[test]
    fn escapes_are_decoded() {
        assert_eq!(
            one("a\\ b\\=c\\:d = e\\tf"),
            ("a b=c:d".into(), "e\tf".into())
        );
        assert_eq!(
            one("a=\\u00e9\\uD83D\\uDE00\\q\\\\"),
            ("a".into(), "é😀q\\".into())
        );
        assert_eq!(one("a=\\ x"), ("a".into(), " x".into()));
        for bad in [
            "a=\\u12",
            "a=\\u12g4",
            "a=\\uD83D",
            "a=\\uD83D\\u0041",
            "a=\\uDE00",
        ] {
            assert_eq!(
                parse_properties(bad),
                Err(PropertiesError {
                    line: 1,
                    reason: BAD_ESCAPE
                }),
                "{bad}"
            );
        }
    }

    #[test]
    fn only_a_comment_may_have_a_replaced_character() {
        assert_eq!(one("#\u{fffd}\n !\u{fffd}\na=\\uFFFD").1, "\u{fffd}");
        for text in ["\na=\u{fffd}", "\n\u{fffd}=b", "a=\\\n#\u{fffd}"] {
            let error = parse_properties(text).unwrap_err();
            assert_eq!((error.line, error.reason), (2, NOT_UTF8), "{text}");
        }
    }

    #[test]
    fn a_file_with_too_many_entries_is_refused() {
        let text = "t,0,1\n".repeat(MAX_PROPERTIES + 1);
        assert_eq!(parse_properties(&text).unwrap_err().reason, TOO_MANY);
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text in any::<String>()) {
            let _ = parse_properties(&text);
        }

        #[test]
        fn escaped_text_round_trips(name in "[a-z.= :]{1,20}", value in "[^\\r\\n\\\\\u{fffd}]{0,40}") {
            let escape = |text: &str| -> String {
                text.chars().flat_map(|c| match c {
                    '=' | ':' | ' ' | '\t' | '\x0c' | '#' | '!' => vec!['\\', c],
                    _ => vec![c],
                }).collect()
            };
            let text = format!("{}={}", escape(&name), escape(&value));
            let value = value.replace("\\f", "f");
            prop_assert_eq!(one(&text).0, name);
            if !value.contains(['\t', '\x0c']) {
                prop_assert_eq!(one(&text).1, value);
            }
        }
    }
}
