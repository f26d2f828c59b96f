//! Reads the exact keys that users write as text, hex or Base64.

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use bytes::Bytes;

use crate::criteria::{MAX_KEYS, SelectorError};

/// How a user has written a key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum KeyEncoding {
    /// The bytes are the key.
    #[default]
    Text,
    /// Two digits for each byte. Spaces are ignored.
    Hex,
    /// The standard alphabet, with or without padding.
    Base64,
}

impl KeyEncoding {
    /// Returns the key's bytes. The error continues a sentence that starts with the key.
    pub fn decode(self, written: &[u8]) -> Result<Bytes, &'static str> {
        match self {
            Self::Text => Ok(Bytes::copy_from_slice(written)),
            Self::Hex => from_hex(written).ok_or("is not hex, with two digits for each byte"),
            Self::Base64 => {
                let written = written.trim_ascii();
                let padding = written.iter().rev().take_while(|byte| **byte == b'=');
                let digits = &written[..written.len() - padding.count()];
                let key = BASE64_STANDARD_NO_PAD.decode(digits);
                key.map(Bytes::from).map_err(|_| "is not Base64")
            }
        }
    }

    /// Returns the key of each line that is not empty. Refuses a text without keys, which would select every record.
    pub fn decode_lines(self, text: &str) -> Result<Vec<Bytes>, String> {
        let mut keys = std::collections::BTreeSet::new();
        // Spreadsheets on a Mac can end lines with CR alone, and joined files have a byte order mark in later lines.
        let lines = text.lines().flat_map(|line| line.split('\r'));
        let lines = lines.map(|line| line.trim_start_matches('\u{feff}'));
        for (number, line) in (1..).zip(lines).filter(|line| !line.1.is_empty()) {
            let key = self.decode(line.as_bytes());
            keys.insert(key.map_err(|why| format!("line {number} {why}"))?);
            if keys.len() > MAX_KEYS {
                let limit = MAX_KEYS;
                let what = "keys";
                return Err(SelectorError::OverLimit { limit, what }.to_string());
            }
        }
        match keys.is_empty() {
            true => Err("it has no keys".to_owned()),
            false => Ok(keys.into_iter().collect()),
        }
    }
}

fn from_hex(written: &[u8]) -> Option<Bytes> {
    let digits = written.iter().filter(|byte| !byte.is_ascii_whitespace());
    let digits = digits.map(|digit| char::from(*digit).to_digit(16));
    let digits = digits.collect::<Option<Vec<_>>>()?;
    let (pairs, []) = digits.as_chunks() else {
        return None;
    };
    Some(
        pairs
            .iter()
            .map(|[high, low]| (high << 4 | low) as u8)
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_spelling_gives_the_same_bytes() {
        for (encoding, written) in [
            (KeyEncoding::Hex, "00Ff"),
            (KeyEncoding::Hex, "00 ff"),
            (KeyEncoding::Base64, "AP8="),
            (KeyEncoding::Base64, "AP8"),
        ] {
            assert_eq!(encoding.decode_lines(written).unwrap(), [&b"\0\xff"[..]]);
        }
        assert_eq!(KeyEncoding::Text.decode_lines(" a\n\n a").unwrap(), [" a"]);
    }

    #[test]
    fn a_bad_file_is_refused_with_its_cause() {
        let many = String::from_iter((0..=MAX_KEYS).map(|number| format!("{number}\n")));
        for (encoding, text, cause) in [
            (KeyEncoding::Hex, "00\n\n0", "line 3 is not hex"),
            (KeyEncoding::Base64, "a-b", "line 1 is not Base64"),
            (KeyEncoding::Text, "\n", "no keys"),
            (KeyEncoding::Text, &many, "at most 100000 keys"),
        ] {
            assert!(encoding.decode_lines(text).unwrap_err().contains(cause));
        }
    }
}
