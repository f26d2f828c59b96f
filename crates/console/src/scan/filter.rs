//! Decides whether a record matches. The time is linear in the record's size.

use regex::bytes::{Regex, RegexBuilder};
use strandline_records::Record;
use strandline_schemas::Texts;

use crate::error::{ErrorKind, Result};
use crate::model::messages::{Field, ScanQuery};

const MAX_BYTES: usize = 1000;
const MAX_COMPILED_BYTES: usize = 1 << 20;

pub(crate) struct Filter {
    pattern: Regex,
    field: Field,
}

impl Filter {
    pub(crate) fn of(query: &ScanQuery) -> Result<Option<Self>> {
        let Some(text) = query.filter.as_deref().filter(|it| !it.is_empty()) else {
            return Ok(None);
        };
        if text.len() > MAX_BYTES {
            return Err(
                ErrorKind::OverLimit.with(format!("filter has more than {MAX_BYTES} bytes"))
            );
        }
        let is_regex = query.regex == Some(true);
        let pattern = if is_regex {
            text.to_owned()
        } else {
            regex::escape(text)
        };
        let pattern = RegexBuilder::new(&pattern)
            .case_insensitive(!is_regex)
            .size_limit(MAX_COMPILED_BYTES)
            .build();
        let pattern = pattern.map_err(|error| {
            // The earlier lines only point at the place.
            let text = error.to_string();
            let why = text
                .lines()
                .last()
                .unwrap_or_default()
                .trim_start_matches("error: ");
            ErrorKind::Invalid.with(format!(
                "the filter is not a usable regular expression: {why}"
            ))
        })?;
        Ok(Some(Self {
            pattern,
            field: query.field.unwrap_or_default(),
        }))
    }

    pub(crate) fn matches(&self, record: &Record, texts: &Texts) -> bool {
        let [key, value] = texts
            .each_ref()
            .map(|it| it.as_ref()?.as_ref().ok().map(String::as_bytes));
        let has = |field, bytes: Option<&[u8]>| {
            [Field::Any, field].contains(&self.field)
                && bytes.is_some_and(|it| self.pattern.is_match(it))
        };
        has(Field::Key, key)
            || has(Field::Value, value)
            || has(Field::Key, record.key.as_deref())
            || has(Field::Value, record.value.as_deref())
            || record.headers.iter().any(|(key, value)| {
                has(Field::Headers, Some(key)) || has(Field::Headers, value.as_deref())
            })
    }
}
