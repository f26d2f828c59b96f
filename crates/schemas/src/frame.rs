//! Finds the schema's id that Confluent's serializers put before a key or value, or into a header.

use std::fmt;

use strandline_records::Record;
use uuid::Uuid;

/// Names a schema in the registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    /// The four bytes after a 0.
    Number(u32),
    /// The sixteen bytes after a 1, in a header.
    Guid(Uuid),
}

/// A part of a record that can have a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

/// A key or value that names its schema.
#[derive(Debug, Clone, Copy)]
pub struct Frame<'a> {
    /// The schema.
    pub id: SchemaId,
    /// The bytes without the id.
    pub payload: &'a [u8],
    /// What follows the id, if that is in a header.
    pub(crate) header_rest: Option<&'a [u8]>,
}

impl<'a> Frame<'a> {
    /// Returns `None` if the part is null, or names no schema.
    pub fn of(record: &'a Record, part: Part) -> Option<Self> {
        let (payload, name) = match part {
            Part::Key => (record.key.as_deref()?, "__key_schema_id"),
            Part::Value => (record.value.as_deref()?, "__value_schema_id"),
        };
        let header = record.headers.iter().rfind(|it| it.0 == name);
        let Some(header) = header.and_then(|it| it.1.as_deref()) else {
            return Self::prefixed(payload);
        };
        let (id, rest) = match header.strip_prefix(&[1]) {
            Some(rest) => rest
                .split_first_chunk()
                .map(|(id, rest)| (SchemaId::Guid(Uuid::from_bytes(*id)), rest))?,
            None => Self::prefixed(header).map(|it| (it.id, it.payload))?,
        };
        Some(Self {
            id,
            payload,
            header_rest: Some(rest),
        })
    }

    /// Returns `None` unless the bytes start with a schema's id.
    pub fn prefixed(bytes: &'a [u8]) -> Option<Self> {
        let (id, payload) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
        let id = u32::try_from(i32::from_be_bytes(*id)).ok()?;
        Some(Self {
            id: SchemaId::Number(id),
            payload,
            header_rest: None,
        })
    }
}

/// Removes the byte order mark of UTF-8.
pub fn without_bom(text: &[u8]) -> &[u8] {
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text)
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(it) => it.fmt(f),
            Self::Guid(it) => it.fmt(f),
        }
    }
}
