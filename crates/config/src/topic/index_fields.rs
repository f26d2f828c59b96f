//! The value of `strandline.index`, such as `key,header:trace-id,value:customer.id`.

use std::fmt;

use crate::field_path::{FieldPath, MAX_STEPS, Parser, is_plain};

const MAX_FIELDS: usize = 8;
/// Each run repeats the fields.
const MAX_TEXT_BYTES: usize = 1000;

/// What an index can find records by.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum IndexField {
    /// The bytes of the key.
    Key,
    /// The bytes of each header with this name.
    Header(String),
    /// A field of the decoded key or value.
    Field(FieldPath),
}

impl IndexField {
    /// Parses a list, and returns it sorted and without repetitions. The error continues a sentence whose subject is the list.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, String> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(format!("has more than {MAX_TEXT_BYTES} bytes"));
        }
        let mut parser = Parser::new(text, ",");
        let mut fields = Vec::new();
        while !parser.is_at_end() {
            fields.push(Self::parse(&mut parser)?);
            if !parser.skip(",") && !parser.is_at_end() {
                return Err(parser.expected("a comma"));
            }
        }
        fields.sort();
        fields.dedup();
        let paths = fields.iter().filter_map(Self::path);
        if fields.len() > MAX_FIELDS {
            Err(format!("has more than {MAX_FIELDS} fields"))
        } else if paths.map(FieldPath::counted_steps).sum::<usize>() > MAX_STEPS {
            Err(format!("has more than {MAX_STEPS} names and indexes"))
        } else {
            Ok(fields)
        }
    }

    fn parse(parser: &mut Parser<'_>) -> Result<Self, String> {
        if let Some(path) = parser.rooted_path() {
            path.map(Self::Field)
        } else if parser.skip("header:") {
            Ok(Self::Header(parser.word("", "a header's name")?.text))
        } else if parser.skip("key") {
            Ok(Self::Key)
        } else {
            Err(parser.expected("key, header:NAME, key:FIELD or value:FIELD"))
        }
    }

    /// Returns `true` if an index of this field also finds records by `other`.
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Field(own), Self::Field(other)) => own.covers(other),
            _ => self == other,
        }
    }

    /// Returns the path, if the key or the value must be decoded.
    pub fn path(&self) -> Option<&FieldPath> {
        match self {
            Self::Field(path) => Some(path),
            Self::Key | Self::Header(_) => None,
        }
    }
}

/// Equal fields give equal texts, which [`IndexField::parse_list`] reads.
impl fmt::Display for IndexField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key => f.write_str("key"),
            Self::Header(name) if name.split('.').all(is_plain) => write!(f, "header:{name}"),
            Self::Header(name) => write!(f, "header:{}", serde_json::Value::from(name.as_str())),
            Self::Field(path) => path.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normal(text: &str) -> Result<String, String> {
        let fields = IndexField::parse_list(text)?;
        Ok(Vec::from_iter(fields.iter().map(ToString::to_string)).join(","))
    }

    #[test]
    fn spellings_of_one_list_give_one_text() {
        let list = "key,header:trace-id,key:id,value:customer.id";
        for text in [
            list,
            " value:$.customer['id'] , key:id, key, header:'trace-id',key,",
        ] {
            assert_eq!(normal(text).as_deref(), Ok(list));
        }
        assert_eq!(normal("value:, key:").as_deref(), Ok("key:,value:"));
        assert_eq!(normal(" ").as_deref(), Ok(""));
    }

    #[test]
    fn a_mistake_names_its_place() {
        for (text, why) in [
            ("customer.id", "or value:FIELD at 'customer.id'"),
            ("value", "or value:FIELD at 'value'"),
            ("keys", "a comma at 's'"),
            ("key header:a", "a comma at 'header:a'"),
            ("header:", "a header's name at its end"),
            ("value:a[x]", "an index or * and then ] at 'x]'"),
            (
                &format!("value:{}", ".a".repeat(33)),
                "32 names and indexes",
            ),
        ] {
            let error = normal(text).unwrap_err();
            assert!(error.ends_with(why), "{text}: {error}");
        }
    }

    proptest::proptest! {
        #[test]
        fn the_text_of_a_list_reads_as_that_list(text in r#"((key:|value:|header:)[aö1 .,$*'"\\\[\]]{1,6},?){1,2}"#) {
            if let Ok(fields) = IndexField::parse_list(&text) {
                assert_eq!(IndexField::parse_list(&normal(&text).unwrap()), Ok(fields));
            }
        }
    }
}
