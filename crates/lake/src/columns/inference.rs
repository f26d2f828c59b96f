//! Chooses the types of JSON fields that have no declared one.

use strandline_types::{DataField, DataType, MAX_COLUMNS, Scalar};

use super::numbers::MAX_EXACT;
use crate::schema::evolve::{Cause, ColumnRequest, MAX_NAME_BYTES};
use crate::schema::{Column, Kind, Role};

/// The columns that some rows need.
#[derive(Debug)]
pub(super) struct Inference {
    /// The id of the struct, the field, its type and the cause. `Int` stands for integers that a double holds.
    wanted: Vec<(i32, String, Scalar, Cause)>,
    /// How many of them the earlier rows need.
    accepted: usize,
    room: usize,
}

impl Inference {
    pub(super) fn new(leaves: usize) -> Self {
        Self {
            wanted: Vec::new(),
            accepted: 0,
            room: MAX_COLUMNS.saturating_sub(leaves),
        }
    }

    /// Notes the value of a field without a column.
    pub(super) fn unknown(&mut self, parent: i32, field: &str, text: &str) {
        self.want(parent, field, scalar_of(text), Cause::FirstValue);
    }

    /// Notes a value that the only column of its field cannot hold. A number gets a second column.
    pub(super) fn misfit(&mut self, parent: i32, column: &Column, text: &str) {
        let scalar = scalar_of(text);
        if !column.is_declared
            && matches!(
                (column.kind, scalar),
                (Kind::Scalar(Scalar::Long), Scalar::Double)
                    | (Kind::Scalar(Scalar::Double), Scalar::Long)
            )
        {
            self.want(parent, &column.field, scalar, Cause::Values);
        }
    }

    /// One very wide value must not use up the columns.
    pub(super) fn end_row(&mut self) {
        if self.wanted.len() > self.room {
            self.wanted.truncate(self.accepted);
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
        if field.len() > MAX_NAME_BYTES || self.wanted.len() > self.room {
            return;
        }
        match self
            .wanted
            .iter_mut()
            .find(|it| it.0 == parent && it.1 == field)
        {
            Some((_, _, known @ (Scalar::Int | Scalar::Long), _))
                if matches!(scalar, Scalar::Long | Scalar::Double) =>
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
        _ => Scalar::Double,
    }
}
