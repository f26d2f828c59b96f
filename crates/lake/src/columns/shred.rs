//! Distributes one key or value over the leaves of its columns, with Parquet's levels.
//!
//! Whatever the columns do not hold exactly sets the misfit, so that the row keeps its bytes.

use std::collections::HashSet;
use std::fmt::Arguments;

use strandline_schemas::{Datum, FieldName, MAX_EXPANDED_BYTES, Shape};
use strandline_types::{MAX_COLUMNS, Scalar};

use super::cell::{Cell, cell};
use super::inference::Inference;
use super::json::{for_each_element, for_each_field};
use super::rows::{LEVEL_BYTES, Level, Rows};
use super::tree::{Node, Parts};
use crate::schema::evolve::MAX_NAME_BYTES;
use crate::schema::{Kind, Role};

/// What an element of a list or a map needs beside its levels.
const ELEMENT_BYTES: usize = 32;
const MAX_ELEMENTS: usize = MAX_EXPANDED_BYTES / ELEMENT_BYTES;

/// Writes a part of the current row.
#[derive(Debug)]
pub(super) struct Shredder<'a> {
    rows: &'a mut Rows,
    inference: &'a mut Inference,
    /// The memory that further lists and maps may use.
    room: usize,
    /// The first thing that the columns do not hold.
    pub(super) misfit: Option<String>,
}

impl<'a> Shredder<'a> {
    pub(super) fn new(rows: &'a mut Rows, inference: &'a mut Inference) -> Self {
        Self {
            rows,
            inference,
            room: MAX_EXPANDED_BYTES,
            misfit: None,
        }
    }

    pub(super) fn note(&mut self, why: Arguments<'_>) {
        self.misfit.get_or_insert_with(|| why.to_string());
    }

    /// Writes a value to the table's columns with this role.
    pub(super) fn whole(&mut self, table: &Parts<'_>, role: Role, value: &Datum<'_>) {
        let mut nodes = table
            .nodes
            .iter()
            .filter(|it| it.column.role == role)
            .peekable();
        if nodes.peek().is_none() {
            self.note(format_args!(
                "the table has its limit of {MAX_COLUMNS} columns"
            ));
        }
        nodes.for_each(|it| self.write(it, value, Level::default()));
    }

    pub(super) fn record(
        &mut self,
        parts: &Parts<'_>,
        shape: &Shape,
        values: &[Datum<'_>],
        at: Level,
    ) {
        let binding = parts.binding(shape);
        // The struct may have the fields of a record from before its type became a union.
        let inner = match branch(shape, values) {
            Some(Datum::Record(shape, values)) => Some((parts.binding(shape), values)),
            _ => None,
        };
        for (position, (node, field)) in parts.nodes.iter().zip(&binding.fields).enumerate() {
            let value = match (field, &inner) {
                (Some(field), _) => &values[*field],
                (None, Some((binding, values))) if !FieldName::is_branch(&node.column.aliases) => {
                    binding.fields[position].map_or(&Datum::Null, |it| &values[it])
                }
                _ => &Datum::Null,
            };
            self.field(node, value, at);
        }
        if let Some(field) = binding.unbound.iter().find(|it| !values[**it].is_null()) {
            self.note_without_column(&shape[*field].name);
        }
    }

    /// Writes nothing if `text` is not an object.
    pub(super) fn object(
        &mut self,
        parts: &Parts<'_>,
        text: &str,
        at: Level,
    ) -> serde_json::Result<()> {
        let (mut slots, mut unknown) = (vec![None; parts.nodes.len()], Vec::new());
        let (mut next, mut repeated) = (0, None);
        for_each_field(text, |name, text| match parts.slot(&name, next) {
            Some(slot) => {
                next = slot + 1;
                if slots[slot].replace(text).is_some() {
                    repeated = Some(name);
                }
            }
            None if text != "null" && unknown.len() <= MAX_COLUMNS => unknown.push((name, text)),
            None => {}
        })?;
        if let Some(name) = repeated {
            self.note(format_args!("the field '{name}' appears twice"));
        }
        for (name, text) in unknown {
            self.inference.unknown(parts.id, &name, text);
            self.note_without_column(&name);
        }
        for node in &parts.nodes {
            match slots[node.slot] {
                Some(text) => self.field(node, &Datum::Json(text), at),
                None => self.rows.push_nulls(&node.leaves, at),
            }
        }
        Ok(())
    }

    #[inline]
    fn field(&mut self, node: &Node<'_>, value: &Datum<'_>, at: Level) {
        let is_excused = node.is_superseded && self.misfit.is_none();
        self.write(node, value, at);
        if is_excused {
            self.misfit = None;
        }
    }

    fn write(&mut self, node: &Node<'_>, value: &Datum<'_>, at: Level) {
        let (column, inside) = (node.column, at.inside());
        let written = match (column.kind, value) {
            _ if value.is_null() => return self.rows.push_nulls(&node.leaves, at),
            (Kind::Scalar(Scalar::String), Datum::Json(text))
                if column.is_guessed && text.starts_with(['{', '[']) =>
            {
                self.scalar(node, Scalar::Json, value, inside)
            }
            (Kind::Scalar(scalar), _) => self.scalar(node, scalar, value, inside),
            (Kind::Struct, Datum::Record(shape, values)) => {
                return self.record(&node.parts, shape, values, inside);
            }
            (Kind::Struct, Datum::Json(text)) => self.object(&node.parts, text, inside).ok(),
            (Kind::List, Datum::List(items)) => self.list(node, items, inside),
            (Kind::List, Datum::Json(text)) => {
                elements(text).and_then(|it| self.list(node, &it, inside))
            }
            (Kind::Map, Datum::Map(entries)) => self.map(node, entries, inside),
            (Kind::Map, Datum::Json(text)) => {
                entries(text).and_then(|it| self.map(node, &it, inside))
            }
            _ => None,
        };
        if written.is_none() {
            self.refuse(node, value, at);
        }
    }

    #[cold]
    fn refuse(&mut self, node: &Node<'_>, value: &Datum<'_>, at: Level) {
        // The column may be from before its field became a union.
        if let Datum::Record(shape, values) = value
            && let Some(inner) = branch(shape, values)
        {
            return self.write(node, inner, at);
        }
        let column = node.column;
        let hint = match column.kind {
            _ if matches!(value, Datum::Timestamp { .. } | Datum::Date(_)) => {
                ": it has another type, or is outside the years 1 to 9999"
            }
            Kind::Map => ": it takes objects with distinct keys",
            Kind::Scalar(Scalar::Timestamp) => {
                ": it takes ISO times with a zone, in the years 1 to 9999"
            }
            Kind::Scalar(Scalar::TimestampNtz) => {
                ": it takes ISO times without a zone, in the years 1 to 9999"
            }
            _ => "",
        };
        self.rows.push_nulls(&node.leaves, at);
        self.note(format_args!(
            "the column '{}' of type {} cannot hold its value{hint}",
            column.name,
            column.signature()
        ));
        if let (Some(parent), Datum::Json(text)) = (node.alone_in, value) {
            self.inference.misfit(parent, column, text);
        }
    }

    #[inline]
    fn scalar(
        &mut self,
        node: &Node<'_>,
        scalar: Scalar,
        value: &Datum<'_>,
        at: Level,
    ) -> Option<()> {
        let found = cell(scalar, value);
        let (cell, is_exact) = found.as_ref()?;
        self.rows.push(node.leaves.start, at, cell);
        if !is_exact {
            self.note(format_args!(
                "the column '{}' of type {scalar} lacks the last digits of its value",
                node.column.name
            ));
        }
        Some(())
    }

    fn list(&mut self, node: &Node<'_>, items: &[Datum<'_>], at: Level) -> Option<()> {
        let element = node.parts.nodes.first()?;
        self.begin_elements(node, items.len(), at)?;
        for (number, item) in items.iter().enumerate() {
            self.write(element, item, at.element(number));
        }
        Some(())
    }

    fn map(&mut self, node: &Node<'_>, entries: &[(String, Datum<'_>)], at: Level) -> Option<()> {
        let mut keys = HashSet::new();
        let values = node
            .parts
            .nodes
            .last()
            .filter(|_| entries.iter().all(|it| keys.insert(&it.0)))?;
        self.begin_elements(node, entries.len(), at)?;
        for (number, (key, value)) in entries.iter().enumerate() {
            self.rows.push(
                node.leaves.start,
                at.element(number),
                &Cell::Bytes(key.as_bytes().into()),
            );
            self.write(values, value, at.element(number));
        }
        Some(())
    }

    /// Each element has levels in every leaf, even if it is empty.
    fn begin_elements(&mut self, node: &Node<'_>, count: usize, at: Level) -> Option<()> {
        let Some(room) = self
            .room
            .checked_sub(count * (ELEMENT_BYTES + node.leaves.len() * LEVEL_BYTES))
        else {
            self.note(format_args!(
                "the column '{}' expands to more than {} MiB",
                node.column.name,
                MAX_EXPANDED_BYTES >> 20
            ));
            return None;
        };
        self.room = room;
        if count == 0 {
            self.rows.push_nulls(&node.leaves, at);
        }
        Some(())
    }

    fn note_without_column(&mut self, field: &str) {
        self.note(format_args!("the field '{field:.MAX_NAME_BYTES$}' has no column: the limits are {MAX_COLUMNS} columns, and {MAX_NAME_BYTES} bytes per name"));
    }
}

/// Returns the value of a union.
fn branch<'d, 'v>(shape: &Shape, values: &'d [Datum<'v>]) -> Option<&'d Datum<'v>> {
    values
        .first()
        .filter(|_| matches!(&shape[..], [only] if FieldName::is_branch(&only.aliases)))
}

/// Stops after more elements than any row has room for.
fn elements(text: &str) -> Option<Vec<Datum<'_>>> {
    let mut all = Vec::new();
    for_each_element(text, |it| {
        all.extend((all.len() < MAX_ELEMENTS).then_some(Datum::Json(it)))
    })
    .ok()?;
    Some(all)
}

fn entries(text: &str) -> Option<Vec<(String, Datum<'_>)>> {
    let mut all = Vec::new();
    for_each_field(text, |name, it| {
        all.extend((all.len() < MAX_ELEMENTS).then(|| (name.into_owned(), Datum::Json(it))))
    })
    .ok()?;
    Some(all)
}
