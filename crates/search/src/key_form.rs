//! Decides whether the form of a topic's keys, or of the wanted ones, explains a search without a match.
//! Rules: SE-32.

use bytes::Bytes;
use strandline_records::Record;
use strandline_schemas::{Frame, Part};

use crate::key_encoding::KeyEncoding;

/// An encoding of keys that users overlook, because tools show such keys decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyForm {
    /// The key seems to name a schema. A big-endian number can look the same.
    Schema,
    /// The key is a JSON object.
    JsonObject,
    /// The key is a JSON string, so its bytes include the quotes.
    JsonString,
}

impl KeyForm {
    /// Returns the form of the sample's key, if there are wanted keys and none of them resembles it.
    pub fn overlooked(sample: &Record, wanted: &[Bytes]) -> Option<Self> {
        let key = sample.key.as_deref()?;
        // If a wanted key starts like it, the user knows the form, and "none" is the answer.
        if wanted.is_empty() || wanted.iter().any(|own| own.first() == key.first()) {
            return None;
        }
        match key {
            _ if Frame::of(sample, Part::Key).is_some() => Some(Self::Schema),
            [b'{', b'"', ..] => Some(Self::JsonObject),
            [b'"', .., b'"'] => Some(Self::JsonString),
            _ => None,
        }
    }
}

/// Returns `true` if a key that was written as text has quotes or spaces around it, as a spreadsheet can add them.
pub fn has_padded_key(encoding: KeyEncoding, keys: &[Bytes]) -> bool {
    let is_padded = |key: &[u8]| key.trim_ascii() != key || matches!(key, [b'"', .., b'"']);
    encoding == KeyEncoding::Text && keys.iter().any(|key| is_padded(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn overlooked(key: &'static str, wanted: &[&'static str]) -> Option<KeyForm> {
        let sample = Record {
            offset: 0,
            timestamp: 0,
            key: Some(key.into()),
            value: None,
            headers: Vec::new(),
        };
        let wanted = Vec::from_iter(wanted.iter().copied().map(Bytes::from));
        KeyForm::overlooked(&sample, &wanted)
    }

    #[test]
    fn a_form_is_overlooked_unless_a_wanted_key_has_it() {
        for (key, similar, form) in [
            ("\0\0\0\0\x07\x02a", "\0\0\0\0\x07\x02b", KeyForm::Schema),
            (r#"{"id":1}"#, r#"{"id":2}"#, KeyForm::JsonObject),
            (r#""1""#, r#""2""#, KeyForm::JsonString),
        ] {
            assert_eq!(overlooked(key, &["1"]), Some(form));
            assert_eq!(overlooked(key, &["1", similar]), None);
            assert_eq!(overlooked(key, &[]), None);
        }
        for plain in ["alice", "{user}:1", "\"", ""] {
            assert_eq!(overlooked(plain, &["bob"]), None);
        }
    }

    #[test]
    fn only_quotes_and_spaces_around_a_text_are_padding() {
        for padded in [" a", "a\t", "\"a\""] {
            let keys = ["b", padded].map(Bytes::from);
            assert!(has_padded_key(KeyEncoding::Text, &keys));
            assert!(!has_padded_key(KeyEncoding::Hex, &keys));
        }
        let keys = ["a b", "5\"", r#"{"id":"a"}"#].map(Bytes::from);
        assert!(!has_padded_key(KeyEncoding::Text, &keys));
    }
}
