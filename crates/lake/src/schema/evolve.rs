//! Decides the next schema of a table.

use strandline_types::{DataField, DataType, MAX_COLUMNS, Scalar};

use super::{Column, Kind, Role, Schema, names};

/// A field with a longer name gets no column.
pub(crate) const MAX_NAME_BYTES: usize = 128;

/// A request for a column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ColumnRequest {
    /// The id of a struct, or 0 for the table itself.
    pub(crate) parent: i32,
    pub(crate) role: Role,
    pub(crate) field: DataField,
    pub(crate) cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The field has had its first value. A column of any type will do.
    FirstValue,
    /// Values need this type.
    Values,
    /// A declaration or a registry gives the type.
    Declared,
}

impl ColumnRequest {
    pub(crate) fn declared(field: DataField) -> Self {
        Self {
            parent: 0,
            role: Role::Field,
            field,
            cause: Cause::Declared,
        }
    }

    pub(crate) fn of_role(role: Role, kind: DataType) -> Self {
        Self {
            role,
            ..Self::declared(DataField::new("", kind))
        }
    }

    pub(crate) fn of_column(column: &Column) -> Self {
        let cause = if column.is_declared {
            Cause::Declared
        } else {
            Cause::Values
        };
        Self {
            parent: 0,
            role: column.role,
            field: column.to_field(),
            cause,
        }
    }
}

/// Returns the successor of `schema`, or `None` if it would add nothing. Without `has_format_2`, it
/// adds only columns that release 0.3.3 understands.
pub(crate) fn next(
    schema: &Schema,
    requests: &[ColumnRequest],
    has_format_2: bool,
) -> Option<Schema> {
    let mut columns = schema.columns.clone();
    let mut growth = Growth {
        last_id: schema.last_id(),
        leaves: schema.leaves(),
    };
    for request in requests {
        let Some(siblings) = parts_of(&mut columns, request.parent) else {
            continue;
        };
        let is_known = siblings
            .iter()
            .any(|it| (it.role, &it.field) == (request.role, &request.field.name));
        let is_wanted = match request.cause {
            Cause::FirstValue => !is_known,
            Cause::Values => has_format_2 || !is_known,
            Cause::Declared => has_format_2,
        };
        if is_wanted {
            growth.provide(
                siblings,
                request.role,
                &request.field,
                request.cause == Cause::Declared,
            );
        }
    }
    (growth.last_id > schema.last_id()).then(|| {
        names::assign(&mut columns, true);
        Schema {
            number: schema.number.saturating_add(1),
            columns,
        }
    })
}

fn parts_of(columns: &mut Vec<Column>, parent: i32) -> Option<&mut Vec<Column>> {
    if parent == 0 {
        return Some(columns);
    }
    columns.iter_mut().find_map(|it| {
        parts_of(
            &mut it.parts,
            if (it.id, it.kind) == (parent, Kind::Struct) {
                0
            } else {
                parent
            },
        )
    })
}

struct Growth {
    last_id: i32,
    leaves: usize,
}

impl Growth {
    fn provide(
        &mut self,
        siblings: &mut Vec<Column>,
        role: Role,
        field: &DataField,
        is_declared: bool,
    ) {
        let mut known = siblings
            .iter_mut()
            .filter(|it| (it.role, &it.field) == (role, &field.name));
        if field.name.len() > MAX_NAME_BYTES || known.any(|it| self.widen(it, &field.kind)) {
            return;
        }
        // A full table must still say why a value does not fit.
        let column = match role {
            Role::KeyError | Role::ValueError => {
                Some(self.column(Kind::Scalar(Scalar::String), Vec::new()))
            }
            _ => self.build(&field.kind),
        };
        siblings.extend(column.map(|it| Column {
            field: field.name.clone(),
            aliases: field.aliases.clone(),
            role,
            is_declared,
            ..it
        }));
    }

    /// Adds the missing fields to a column's structs. Returns `false` if it has another type.
    fn widen(&mut self, column: &mut Column, kind: &DataType) -> bool {
        match (column.kind, kind) {
            (Kind::Scalar(ours), DataType::Scalar(theirs)) => ours == *theirs,
            (Kind::List, DataType::List(inner)) | (Kind::Map, DataType::Map(inner)) => column
                .parts
                .last_mut()
                .is_some_and(|it| self.widen(it, inner)),
            (Kind::Struct, DataType::Struct(fields)) => {
                fields
                    .iter()
                    .for_each(|it| self.provide(&mut column.parts, Role::Field, it, true));
                true
            }
            _ => false,
        }
    }

    /// Returns `None` if there is no room for any part of the type.
    fn build(&mut self, kind: &DataType) -> Option<Column> {
        let named = |name: &str, column| Column {
            name: name.to_owned(),
            is_declared: true,
            ..column
        };
        let (kind, parts) = match kind {
            _ if self.leaves >= MAX_COLUMNS => return None,
            DataType::Scalar(scalar) => (Kind::Scalar(*scalar), Vec::new()),
            DataType::List(element) => (Kind::List, vec![named("element", self.build(element)?)]),
            DataType::Map(value) => {
                let value = named("value", self.build(value)?);
                (
                    Kind::Map,
                    vec![
                        named("key", self.column(Kind::Scalar(Scalar::String), Vec::new())),
                        value,
                    ],
                )
            }
            DataType::Struct(fields) => {
                let mut parts = Vec::new();
                fields
                    .iter()
                    .for_each(|it| self.provide(&mut parts, Role::Field, it, true));
                (Kind::Struct, Some(parts).filter(|it| !it.is_empty())?)
            }
        };
        Some(self.column(kind, parts))
    }

    fn column(&mut self, kind: Kind, parts: Vec<Column>) -> Column {
        self.last_id += 1;
        self.leaves += usize::from(parts.is_empty());
        Column {
            id: self.last_id,
            kind,
            parts,
            ..Column::default()
        }
    }
}
