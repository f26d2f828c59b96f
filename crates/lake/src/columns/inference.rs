//! Chooses the types of JSON fields that have no declared one, and further columns for values that fit none.

use std::collections::{BTreeMap, BTreeSet};

use strandline_schemas::Datum;
use strandline_types::{DataField, DataType, MAX_COLUMNS, Scalar};

use super::numbers::MAX_EXACT;
use crate::schema::evolve::{Cause, ColumnRequest, MAX_NAME_BYTES, SPARE_COLUMNS};
use crate::schema::{Column, Kind, REST, Role};

/// The type of integers that need 64 bits without a sign.
const UNSIGNED: Scalar = Scalar::Decimal(20, 0);

/// The columns that some rows need.
#[derive(Debug)]
pub(super) struct Inference {
    /// The id of the struct, the field, its type and the cause. `Int` stands for integers that a double holds.
    wanted: Vec<(i32, String, Scalar, Cause)>,
    /// How many of them the earlier rows need.
    accepted: usize,
    room: usize,
    /// The structs that have fields without columns, and no column for these.
    rests: BTreeSet<i32>,
    /// By the id of a timestamp's column, the request for its last digits.
    nanos: BTreeMap<i32, ColumnRequest>,
}

impl Inference {
    pub(super) fn new(leaves: usize) -> Self {
        Self {
            wanted: Vec::new(),
            accepted: 0,
            rests: BTreeSet::new(),
            nanos: BTreeMap::new(),
            room: MAX_COLUMNS.saturating_sub(leaves),
        }
    }

    /// Notes the value of a field without a column.
    pub(super) fn unknown(&mut self, parent: i32, field: &str, text: &str) {
        self.want(parent, field, scalar_of(text), Cause::FirstValue);
    }

    /// Notes a value that a column cannot hold. A number gets a further column.
    pub(super) fn misfit(&mut self, parent: i32, column: &Column, value: &Datum<'_>) {
        use Scalar::{Decimal, Double, Long};
        match (column.kind, value) {
            (Kind::Scalar(ours), Datum::Json(text)) => {
                let scalar = scalar_of(text);
                if matches!(
                    (ours, scalar, column.is_declared),
                    (Long | UNSIGNED, Double, false)
                        | (Double, Long | UNSIGNED, false)
                        | (Long, UNSIGNED, _)
                ) {
                    self.want(parent, &column.field, scalar, Cause::Values);
                }
            }
            // A database's numbers can have more digits than any decimal column.
            (Kind::Scalar(Decimal(..)), Datum::Decimal(_)) => {
                self.want(parent, &column.field, Scalar::String, Cause::Declared)
            }
            _ => {}
        }
    }

    pub(super) fn lacks_rest(&mut self, parent: i32) {
        self.rests.insert(parent);
    }

    pub(super) fn rests(&self) -> Vec<ColumnRequest> {
        let request = |&parent| ColumnRequest {
            parent,
            ..ColumnRequest::declared(DataField::new(REST, DataType::JSON))
        };
        self.rests.iter().map(request).collect()
    }

    pub(super) fn lacks_nanos(&mut self, parent: i32, timestamp: &Column) {
        self.nanos
            .entry(timestamp.id)
            .or_insert_with(|| ColumnRequest::of_nanos(parent, timestamp));
    }

    pub(super) fn nanos(&self) -> impl Iterator<Item = ColumnRequest> {
        self.nanos.values().cloned()
    }

    /// One very wide value must not use up the columns.
    pub(super) fn end_row(&mut self) {
        if self.wanted.len() > self.room {
            self.wanted
                .truncate(self.accepted.max(self.room.saturating_sub(SPARE_COLUMNS)));
        }
        self.accepted = self.wanted.len();
    }

    pub(super) fn requests(&self) -> impl Iterator<Item = ColumnRequest> {
        self.wanted
            .iter()
            .map(|&(parent, ref field, scalar, cause)| {
                // JavaScript and Go write 10.0 as 10, so any number may have a fraction later.
                let kind = DataType::Scalar(if scalar == Scalar::Int {
                    Scalar::Double
                } else {
                    scalar
                });
                ColumnRequest {
                    parent,
                    role: Role::Field,
                    field: DataField::new(field, kind),
                    cause,
                }
            })
    }

    fn want(&mut self, parent: i32, field: &str, scalar: Scalar, cause: Cause) {
        if field.len() > MAX_NAME_BYTES || field == REST || self.wanted.len() > self.room {
            return;
        }
        match self.wanted.iter_mut().find(|wanted| {
            wanted.0 == parent
                && wanted.1 == field
                && (cause == Cause::FirstValue || wanted.2 == scalar)
        }) {
            Some((_, _, known @ (Scalar::Int | Scalar::Long), _))
                if matches!(scalar, Scalar::Long | Scalar::Double | UNSIGNED) =>
            {
                *known = scalar
            }
            Some(_) => {}
            None => self.wanted.push((parent, field.to_owned(), scalar, cause)),
        }
    }
}

fn scalar_of(text: &str) -> Scalar {
    match (text.as_bytes().first(), text.parse().map(i64::unsigned_abs)) {
        (Some(b't' | b'f'), _) => Scalar::Boolean,
        (Some(b'"'), _) => Scalar::String,
        (Some(b'{' | b'[' | b'n'), _) => Scalar::Json,
        (_, Ok(..=MAX_EXACT)) => Scalar::Int,
        (_, Ok(_)) => Scalar::Long,
        _ if text.parse::<u64>().is_ok() => UNSIGNED,
        _ => Scalar::Double,
    }
}
