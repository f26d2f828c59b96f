//! Decides the next schema of a table.

use strandline_types::{DataField, DataType, MAX_COLUMNS, Scalar};

use super::{Column, Kind, NANOS, REST, Role, Schema, breadth_first, names};

/// A field with a longer name gets no column.
pub(crate) const MAX_NAME_BYTES: usize = 128;

/// A very wide JSON value, and the old row of a change event, leave this many columns for later fields.
pub(crate) const SPARE_COLUMNS: usize = 100;
/// The columns named `_rest` may exceed the table's limit by this many.
const MAX_RESTS: usize = 100;
/// Those for nanoseconds may use this part of that room.
const MAX_NANOS: usize = MAX_RESTS / 2;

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
    /// The field needs no new column, but its columns must follow no renames.
    Distinct,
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

    /// Requests the column for the last digits of a `timestamp`.
    pub(crate) fn of_nanos(parent: i32, timestamp: &Column) -> Self {
        let name = format!("{NANOS}{}", timestamp.field);
        Self {
            parent,
            role: timestamp.role,
            ..Self::declared(DataField::new(&name, DataType::Scalar(Scalar::Int)))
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

/// Returns the successor of `schema`, or `None` if it would add nothing.
pub(crate) fn next(schema: &Schema, requests: &[ColumnRequest]) -> Option<Schema> {
    let begin = || {
        (
            schema.columns.clone(),
            Growth {
                last_id: schema.last_id(),
                leaves: schema.leaves(),
                limit: MAX_COLUMNS,
                is_short: false,
            },
        )
    };
    let (mut columns, mut growth) = begin();
    requests
        .iter()
        .for_each(|request| growth.fulfil(&mut columns, request, &request.field));
    if growth.is_short && schema.leaves() < MAX_COLUMNS {
        (columns, growth) = begin();
        growth.fulfil_by_breadth(&mut columns, requests);
    }
    (columns != schema.columns).then(|| {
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
    columns.iter_mut().find_map(|column| {
        parts_of(
            &mut column.parts,
            if (column.id, column.kind) == (parent, Kind::Struct) {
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
    limit: usize,
    /// Whether a field has found no room.
    is_short: bool,
}

impl Growth {
    fn fulfil_by_breadth(&mut self, columns: &mut Vec<Column>, requests: &[ColumnRequest]) {
        let mut wanted = 0;
        for rank in 0..2 * breadth_first::OLD_ROW {
            if rank == breadth_first::OLD_ROW {
                self.limit -= SPARE_COLUMNS;
            }
            let mut parts = Vec::from_iter(requests.iter().filter_map(|request| {
                Some((request, breadth_first::up_to(&request.field, rank)?))
            }));
            let count = parts.iter().map(|part| part.1.kind.columns()).sum();
            if std::mem::replace(&mut wanted, count) < count {
                parts.sort_by_cached_key(|part| part.1.kind.columns());
                parts
                    .iter()
                    .for_each(|(request, part)| self.fulfil(columns, request, part));
            }
        }
    }

    /// `field` is the request's, or a part of it.
    fn fulfil(&mut self, columns: &mut Vec<Column>, request: &ColumnRequest, field: &DataField) {
        let Some(siblings) = parts_of(columns, request.parent) else {
            return;
        };
        let mut known = siblings
            .iter_mut()
            .filter(|column| (column.role, &column.field) == (request.role, &field.name));
        let is_wanted = match request.cause {
            Cause::FirstValue => known.next().is_none(),
            Cause::Values | Cause::Declared => true,
            Cause::Distinct => return known.for_each(|column| column.is_distinct = true),
        };
        if is_wanted {
            self.provide(
                siblings,
                request.role,
                field,
                request.cause == Cause::Declared,
            );
        }
    }

    fn provide(
        &mut self,
        siblings: &mut Vec<Column>,
        role: Role,
        field: &DataField,
        is_declared: bool,
    ) {
        let mut known = siblings
            .iter_mut()
            .filter(|column| (column.role, &column.field) == (role, &field.name));
        let nanos_of = field
            .name
            .strip_prefix(NANOS)
            .filter(|_| field.kind == DataType::Scalar(Scalar::Int));
        if nanos_of.unwrap_or(&field.name).len() > MAX_NAME_BYTES
            || known.any(|column| self.widen(column, &field.kind))
        {
            return;
        }
        // A full table must still say why a value does not fit.
        let column = match role {
            Role::KeyError | Role::ValueError | Role::AfterFields => {
                Some(self.column(Kind::Scalar(Scalar::String), Vec::new()))
            }
            _ if field.name == REST => (field.kind == DataType::JSON
                && self.leaves < MAX_COLUMNS + MAX_RESTS)
                .then(|| self.column(Kind::Scalar(Scalar::Json), Vec::new())),
            _ if nanos_of.is_some() => (self.leaves < MAX_COLUMNS + MAX_NANOS)
                .then(|| self.column(Kind::Scalar(Scalar::Int), Vec::new())),
            _ => self.build(&field.kind),
        };
        siblings.extend(column.map(|column| Column {
            field: field.name.clone(),
            aliases: field.aliases.clone(),
            role,
            is_declared,
            ..column
        }));
    }

    /// Adds the missing fields to a column's structs. Returns `false` if it has another type.
    fn widen(&mut self, column: &mut Column, kind: &DataType) -> bool {
        match (column.kind, kind) {
            (Kind::Scalar(ours), DataType::Scalar(theirs)) => ours == *theirs,
            (Kind::List, DataType::List(inner)) | (Kind::Map, DataType::Map(inner)) => column
                .parts
                .last_mut()
                .is_some_and(|part| self.widen(part, inner)),
            (Kind::Struct, DataType::Struct(fields)) => {
                fields
                    .iter()
                    .for_each(|field| self.provide(&mut column.parts, Role::Field, field, true));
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
            _ if self.leaves >= self.limit => {
                self.is_short = true;
                return None;
            }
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
                    .for_each(|field| self.provide(&mut parts, Role::Field, field, true));
                (Kind::Struct, Some(parts).filter(|parts| !parts.is_empty())?)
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
