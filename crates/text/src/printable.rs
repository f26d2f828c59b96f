//! Escapes the characters that a terminal would execute, or that reorder the text around them.

use memchr::memchr3_iter;
use strandline_telemetry::is_unsafe_on_terminal as is_unsafe;

/// Returns one line. Control characters and invalid UTF-8 become escapes such as `\n` and `\xff`.
pub fn text(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for offset in chunk.valid().chars() {
            match is_unsafe(offset) {
                true => out.extend(offset.escape_default()),
                false => out.push(offset),
            }
        }
        out.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    out
}

/// Like [`text`], but keeps the line breaks.
pub fn lines(message: &str) -> String {
    Vec::from_iter(message.split('\n').map(|line| text(line.as_bytes()))).join("\n")
}

/// Escapes the unsafe characters that JSON allows in strings. The document keeps its meaning.
pub fn json(document: String) -> String {
    let mut out = String::new();
    let mut copied = 0;
    // In UTF-8, each of these characters starts with one of three bytes.
    for at in memchr3_iter(0x7f, 0xc2, 0xe2, document.as_bytes()) {
        if let Some(character) = document[at..]
            .chars()
            .next()
            .filter(|first| is_unsafe(*first))
        {
            out += &document[copied..at];
            out += &format!("\\u{:04x}", u32::from(character));
            copied = at + character.len_utf8();
        }
    }
    match copied {
        0 => document,
        _ => out + &document[copied..],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_keeps_its_meaning_and_no_unsafe_character() {
        let all = String::from_iter(char::MIN..=char::MAX);
        let document = json(serde_json::to_string(&all).unwrap());
        assert!(!document.chars().any(is_unsafe));
        assert!(serde_json::from_str::<String>(&document).unwrap() == all);
    }

    #[test]
    fn only_unsafe_characters_are_escaped() {
        assert_eq!(
            text(b"\xc3\xa9\x1b[2J\n\xff\xc2\x9b"),
            r"é\u{1b}[2J\n\xff\u{9b}"
        );
        assert_eq!(
            json("[\n\"é\u{9b}\u{202e}\"]".into()),
            "[\n\"é\\u009b\\u202e\"]"
        );
        assert_eq!(json("\"\x7f\"".into()), "\"\\u007f\"");
    }
}
