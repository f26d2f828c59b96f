//! Turns whole records into rows, and collects the columns that they still need.

use std::collections::BTreeMap;

use strandline_records::Record;
use strandline_schemas::{Datum, Frame, Part, Resolved, SchemaId, Undecodable, without_bom};
use strandline_types::{DataField, DataType, Scalar, parse_declaration};

use super::inference::Inference;
use super::rows::{Level, Row, Rows};
use super::shred::Shredder;
use super::tree::Parts;
use crate::schema::evolve::{self, ColumnRequest};
use crate::schema::physical::FIXED_LEAVES;
use crate::schema::{Role, Schema};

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
    /// Whether the cluster's feature level allows what release 0.3.3 cannot read.
    pub has_format_2: bool,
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
    registered: Registered<'a>,
    /// The rows whose columns do not hold the whole key or value.
    pub(crate) misfits: u64,
    has_value_errors: bool,
    /// How many of the registered requests the schema is known to fulfil.
    checked: usize,
}

/// The types that the records have named so far.
#[derive(Debug)]
struct Registered<'a> {
    schemas: &'a Resolved,
    declared: Vec<DataField>,
    /// Whether each type of a key or of a value can have fields.
    seen: BTreeMap<(bool, SchemaId, &'a [u8]), bool>,
    requests: Vec<ColumnRequest>,
}

impl<'a> RowWriter<'a> {
    pub(crate) fn new(schema: &'a Schema, decoding: &'a Decoding, schemas: &'a Resolved) -> Self {
        // The settings reject an invalid declaration.
        let declared = parse_declaration(&decoding.declared).unwrap_or_default();
        let requests = declared
            .iter()
            .filter(|_| decoding.value != ValueFormat::Bytes)
            .cloned()
            .map(ColumnRequest::declared)
            .collect();
        let mut table = Parts::new(0, &schema.columns, FIXED_LEAVES);
        table.declare(&declared);
        Self {
            schema,
            decoding,
            table,
            inference: Inference::new(schema.leaves()),
            registered: Registered {
                schemas,
                declared,
                seen: BTreeMap::new(),
                requests,
            },
            misfits: 0,
            checked: 0,
            has_value_errors: decoding.value == ValueFormat::Registry,
        }
    }

    pub(crate) fn write(&mut self, rows: &mut Rows, partition: i32, row: &'a Row) {
        let (record, before) = (&row.record, rows.bytes);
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
        let known = self.registered.requests.len();
        let new = &self.registered.requests[std::mem::replace(&mut self.checked, known)..];
        !new.is_empty()
            && !self.registered.seen.is_empty()
            && evolve::next(self.schema, new, self.decoding.has_format_2).is_some()
    }

    /// Returns the requests that would change the schema. The rows must then be written again.
    pub(crate) fn requests(self) -> Option<Vec<ColumnRequest>> {
        let mut fields = self.registered.requests;
        fields.extend(self.inference.requests());
        let roles = [
            (Role::KeyError, self.decoding.has_key_schemas),
            (Role::ValueError, self.has_value_errors),
        ];
        let errors = roles
            .iter()
            .filter(|it| it.1)
            .map(|it| ColumnRequest::of_role(it.0, DataType::Scalar(Scalar::String)));
        if self.decoding.value == ValueFormat::Registry {
            fields.extend(errors.clone());
        }
        // The misfits may be gone once the fields have their columns.
        [fields, errors.collect()]
            .into_iter()
            .find(|it| evolve::next(self.schema, it, self.decoding.has_format_2).is_some())
    }

    /// Returns `true` if the columns do not hold the whole part.
    fn part(&mut self, rows: &mut Rows, record: &'a Record, part: Part) -> bool {
        let mut out = Shredder::new(rows, &mut self.inference);
        let decoded = match (part, self.decoding.value) {
            (Part::Value, ValueFormat::Json) => json(
                &mut out,
                &self.table,
                record.value.as_deref().unwrap_or_default(),
            ),
            _ => self.registered.write(&mut out, &self.table, record, part),
        };
        let Some(why) = decoded.err().map(|it| it.to_string()).or(out.misfit.take()) else {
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

fn json(out: &mut Shredder<'_>, table: &Parts<'_>, bytes: &[u8]) -> Result<(), Undecodable> {
    let frame = Frame::prefixed(bytes);
    let invalid = |why: &dyn std::fmt::Display| match frame {
        Some(_) => Undecodable::new(
            "it is not JSON, but may name a schema: set strandline.table.value=registry",
        ),
        None => Undecodable::new(format!("it is not a JSON object: {why}")),
    };
    let text = str::from_utf8(without_bom(frame.map_or(bytes, |it| it.payload)))
        .map_err(|it| invalid(&it))?;
    out.object(table, text, Level::default())
        .map_err(|it| invalid(&it))
}

impl<'a> Registered<'a> {
    fn write(
        &mut self,
        out: &mut Shredder<'_>,
        table: &Parts<'_>,
        record: &'a Record,
        part: Part,
    ) -> Result<(), Undecodable> {
        let frame = Frame::of(record, part)
            .ok_or_else(|| Undecodable::new("it does not start with a schema's id"))?;
        let schema = self.schemas.get(frame.id)?;
        let (decoded, selector) = (schema.decode(frame)?, schema.selector(frame));
        let (key, role) = (
            (part == Part::Key, frame.id, selector),
            if part == Part::Key {
                Role::Key
            } else {
                Role::Value
            },
        );
        let has_fields = match self.seen.get(&key) {
            Some(known) => *known,
            None => {
                let has_fields = self.request(role, schema.data_type(selector)?, &decoded.datum);
                *self.seen.entry(key).or_insert(has_fields)
            }
        };
        match &decoded.datum {
            value if value.is_null() => {}
            Datum::Record(shape, values) if has_fields => {
                out.record(table, shape, values, Level::default())
            }
            Datum::Json(text) if has_fields => json(out, table, text.as_bytes())?,
            value => out.whole(table, role, value),
        }
        if decoded.has_unknown_fields {
            out.note(format_args!(
                "it has extensions, or fields that schema {} lacks",
                frame.id
            ));
        }
        Ok(())
    }

    /// Returns `true` if the type's fields are columns of the table itself.
    fn request(&mut self, role: Role, kind: DataType, sample: &Datum<'_>) -> bool {
        match (role, kind, sample) {
            (Role::Value, DataType::Struct(mut fields), _) => {
                fields.retain(|field| self.declared.iter().all(|it| it.name != field.name));
                self.requests
                    .extend(fields.into_iter().map(ColumnRequest::declared));
                true
            }
            (Role::Value, DataType::Scalar(Scalar::Json), Datum::Json(text))
                if text.starts_with('{') =>
            {
                true
            }
            (_, kind, _) => {
                self.requests.push(ColumnRequest::of_role(role, kind));
                false
            }
        }
    }
}
