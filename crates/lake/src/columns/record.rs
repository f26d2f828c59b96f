//! Turns whole records into rows, and collects the columns that they still need.

use strandline_records::Record;
use strandline_schemas::{Datum, Part, Resolved};
use strandline_types::{DataType, Offset, Scalar, parse_declaration};

use super::described::Described;
use super::inference::Inference;
use super::rows::{Row, Rows};
use super::shred::Shredder;
use super::tree::Parts;
use crate::schema::evolve::{self, ColumnRequest};
use crate::schema::physical::FIXED_LEAVES;
use crate::schema::{Role, Schema};

/// Maximum number of schemas in one row group.
const MAX_TYPES: usize = 1000;

/// How a table stores values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ValueFormat {
    /// One binary column.
    #[default]
    Bytes,
    /// A column for each field of a JSON object.
    Json,
    /// A column for each field of the value's schema in the registry.
    Registry,
}

/// How records become columns.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Decoding {
    /// The format of values.
    pub value: ValueFormat,
    /// Whether keys have schemas in the registry.
    pub has_key_schemas: bool,
    /// The declared types of some fields. See [`parse_declaration`].
    pub declared: String,
}

impl Decoding {
    /// Returns the parts of a record that need the registry.
    pub(crate) fn parts(&self) -> &'static [Part] {
        match (self.has_key_schemas, self.value == ValueFormat::Registry) {
            (true, true) => &[Part::Key, Part::Value],
            (true, false) => &[Part::Key],
            (false, true) => &[Part::Value],
            (false, false) => &[],
        }
    }
}

/// Writes the rows of one schema.
#[derive(Debug)]
pub(crate) struct RowWriter<'a> {
    schema: &'a Schema,
    decoding: &'a Decoding,
    table: Parts<'a>,
    inference: Inference,
    described: Described<'a>,
    /// The rows whose columns do not hold the whole key or value.
    pub(crate) misfits: u64,
    /// The keys and values of which the columns hold nothing.
    pub(crate) undecoded: Vec<(Part, Offset)>,
    has_value_errors: bool,
    /// How many of the described requests came before the first type. They wait for the end of the rows.
    checked: usize,
}

impl<'a> RowWriter<'a> {
    pub(crate) fn new(schema: &'a Schema, decoding: &'a Decoding, schemas: &'a Resolved) -> Self {
        // The settings reject an invalid declaration.
        let declared = parse_declaration(&decoding.declared)
            .ok()
            .filter(|_| decoding.value != ValueFormat::Bytes)
            .unwrap_or_default();

        let mut table = Parts::new(0, &schema.columns, FIXED_LEAVES);
        table.declare(&declared);
        Self {
            schema,
            decoding,
            table,
            inference: Inference::new(schema.leaves()),
            described: Described::new(schemas, declared),
            misfits: 0,
            undecoded: Vec::new(),
            checked: 0,
            has_value_errors: decoding.value == ValueFormat::Registry,
        }
    }

    pub(crate) fn write(&mut self, rows: &mut Rows, partition: i32, row: &'a Row) {
        let record = &row.record;
        let before = rows.bytes;
        let has_value = self.decoding.value != ValueFormat::Bytes && record.value.is_some();
        let is_value_misfit = has_value && self.part(rows, record, Part::Value);
        // Without any cell, the row would look like a tombstone.
        let keeps_value = is_value_misfit || rows.bytes == before;
        let is_key_misfit = self.decoding.has_key_schemas
            && record.key.is_some()
            && self.part(rows, record, Part::Key);
        self.has_value_errors |= is_value_misfit;
        self.misfits += u64::from(is_value_misfit || is_key_misfit);
        self.inference.end_row();
        rows.end_row(partition, row, keeps_value);
    }

    /// Returns `true` if the last row has shown that a type from the registry lacks columns. Further rows would be written in vain.
    pub(crate) fn lacks_columns(&mut self) -> bool {
        let new = &self.described.requests[self.checked..];
        if new.is_empty() || self.described.types() == 0 {
            self.checked = self.described.requests.len();
            return false;
        }
        if evolve::next(self.schema, new).is_some() {
            return true;
        }
        // Each message of a Protobuf schema can repeat the same wide type, so fulfilled requests must not stay in memory.
        self.described.requests.truncate(self.checked);
        false
    }

    /// Returns `true` if further types would make the rows slow to write.
    pub(crate) fn is_full(&self) -> bool {
        self.described.types() >= MAX_TYPES
    }

    /// Returns the requests that would change the schema. The rows must then be written again.
    pub(crate) fn requests(self) -> Option<Vec<ColumnRequest>> {
        let mut fields = self.described.requests;
        let inferred = self.inference.requests().collect();
        fields.extend(self.table.distinctions());
        let roles = [
            (Role::KeyError, self.decoding.has_key_schemas),
            (Role::ValueError, self.has_value_errors),
        ];
        let errors = roles
            .iter()
            .filter(|entry| entry.1)
            .map(|entry| ColumnRequest::of_role(entry.0, DataType::Scalar(Scalar::String)));
        if self.decoding.value == ValueFormat::Registry {
            fields.extend(errors.clone());
        }
        let nanos = self.inference.nanos().collect();
        // The misfits may be gone once the fields have their columns.
        [
            fields,
            inferred,
            self.inference.rests(),
            nanos,
            errors.collect(),
        ]
        .into_iter()
        .find(|requests| evolve::next(self.schema, requests).is_some())
    }

    /// Returns `true` if the columns do not hold the whole part.
    fn part(&mut self, rows: &mut Rows, record: &'a Record, part: Part) -> bool {
        let before = rows.bytes;
        let mut out = Shredder::new(rows, &mut self.inference);
        let decoded = match (part, self.decoding.value) {
            (Part::Value, ValueFormat::Json) => self.described.write_json(
                &mut out,
                &self.table,
                record.value.as_deref().unwrap_or_default(),
            ),
            _ => self.described.write(&mut out, &self.table, record, part),
        };
        if decoded.is_err() && out.bytes() == before {
            self.undecoded.push((part, record.offset));
        }
        let Some(why) = decoded
            .err()
            .map(|error| error.to_string())
            .or(out.take_misfit())
        else {
            return false;
        };
        out.whole(
            &self.table,
            if part == Part::Key {
                Role::KeyError
            } else {
                Role::ValueError
            },
            &Datum::Text(why),
        );
        true
    }
}
