//! Decides whether a record matches. The time is linear in the record's size.

use regex::bytes::{Regex, RegexBuilder};
use strandline_records::Record;
use strandline_schemas::Texts;

use crate::error::{ErrorKind, Result};
use crate::model::messages::{Field, ScanQuery};
use crate::scan::condition::{self, Condition};

const MAX_BYTES: usize = 1000;
const MAX_COMPILED_BYTES: usize = 1 << 20;

pub(crate) struct Filter {
    pattern: Option<Regex>,
    conditions: Vec<Condition>,
    field: Field,
}

impl Filter {
    pub(crate) fn of(query: &ScanQuery) -> Result<Option<Self>> {
        for (name, text) in [("filter", &query.filter), ("where", &query.conditions)] {
            if text.as_ref().is_some_and(|text| text.len() > MAX_BYTES) {
                return Err(
                    ErrorKind::OverLimit.with(format!("{name} has more than {MAX_BYTES} bytes"))
                );
            }
        }
        let text = query.filter.as_deref().filter(|text| !text.is_empty());
        let conditions = query
            .conditions
            .as_deref()
            .filter(|text| !text.trim().is_empty());
        if text.or(conditions).is_none() {
            return Ok(None);
        }
        let conditions = conditions.map_or(Ok(Vec::new()), condition::parse);
        Ok(Some(Self {
            pattern: text
                .map(|text| Self::pattern(text, query.regex == Some(true)))
                .transpose()?,
            conditions: conditions.map_err(|why| {
                ErrorKind::Invalid.with(format!("the JSON condition (where) {why}"))
            })?,
            field: query.field.unwrap_or_default(),
        }))
    }

    fn pattern(text: &str, is_regex: bool) -> Result<Regex> {
        let pattern = if is_regex {
            text.to_owned()
        } else {
            regex::escape(text)
        };
        let pattern = RegexBuilder::new(&pattern)
            .case_insensitive(!is_regex)
            .size_limit(MAX_COMPILED_BYTES)
            .build();
        pattern.map_err(|error| {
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
        })
    }

    pub(crate) fn matches(&self, record: &Record, texts: &Texts) -> bool {
        let [key, value] = texts
            .each_ref()
            .map(|text| text.as_ref()?.as_ref().ok().map(String::as_bytes));
        let document = match self.field {
            Field::Key => key.or(record.key.as_deref()),
            _ => value.or(record.value.as_deref()),
        };
        if !self
            .conditions
            .iter()
            .all(|condition| condition.holds(document.unwrap_or_default()))
        {
            return false;
        }
        let Some(pattern) = &self.pattern else {
            return true;
        };
        let has = |field, bytes: Option<&[u8]>| {
            [Field::Any, field].contains(&self.field)
                && bytes.is_some_and(|bytes| pattern.is_match(bytes))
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
