//! The columns of a table: seven fixed ones, followed by one for each known JSON field.
//!
//! Columns are only ever appended. The columns of each file are therefore a prefix of the newest
//! schema, and a column's position determines its field id.

pub(crate) mod store;

use std::sync::Arc;

use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::ParquetError;
use parquet::schema::types::{Type, TypePtr};
use serde::{Deserialize, Serialize};

/// Maximum number of columns for JSON fields.
pub(crate) const MAX_COLUMNS: usize = 500;
/// Field id of the first JSON column.
pub(crate) const FIRST_COLUMN_ID: i32 = 11;
/// The fixed columns, and the name of the partition directories.
const RESERVED: [&str; 8] = [
    "partition",
    "offset",
    "timestamp",
    "leader_epoch",
    "key",
    "value",
    "headers",
    "timestamp_day",
];

const REQUIRED: Repetition = Repetition::REQUIRED;
const OPTIONAL: Repetition = Repetition::OPTIONAL;
const REPEATED: Repetition = Repetition::REPEATED;

/// The type of a JSON column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Boolean,
    Long,
    Double,
    String,
    /// Any JSON, as text.
    Json,
}

/// The column of a JSON field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) name: String,
    /// The name in the JSON object.
    pub(crate) field: String,
    #[serde(rename = "type")]
    pub(crate) kind: Kind,
}

/// The JSON columns of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Schema {
    /// 0 for the empty schema, which is not stored.
    pub(crate) number: u32,
    pub(crate) columns: Vec<Column>,
}

impl Schema {
    /// Returns the next schema, with columns for the unknown `fields`. Returns `None` if it would
    /// add nothing.
    pub(crate) fn with(&self, fields: &[(String, Kind)]) -> Option<Self> {
        let mut next = self.clone();
        next.number += 1;
        for (field, kind) in fields {
            let is_known = next.columns.iter().any(|column| column.field == *field);
            if !is_known && next.columns.len() < MAX_COLUMNS {
                next.columns.push(Column {
                    name: next.free_name(field),
                    field: field.clone(),
                    kind: *kind,
                });
            }
        }
        (next.columns.len() > self.columns.len()).then_some(next)
    }

    /// Query engines ignore the case of names, and treat some punctuation as syntax.
    fn free_name(&self, field: &str) -> String {
        let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
        let base: String = field.chars().map(plain).collect();
        let is_free = |name: &String| {
            let taken = self.columns.iter().map(|column| column.name.as_str());
            let mut taken = taken.chain(RESERVED);
            !name.is_empty() && !taken.any(|other| other.eq_ignore_ascii_case(name))
        };
        let numbered = (2..).map(|number| format!("value_{base}_{number}"));
        let mut names = [base.clone(), format!("value_{base}")]
            .into_iter()
            .chain(numbered);
        names.find(is_free).unwrap_or_default()
    }

    /// Returns the schema of a Parquet file with all columns.
    pub(crate) fn to_parquet(&self) -> Result<TypePtr, ParquetError> {
        use Physical::{BOOLEAN, BYTE_ARRAY, DOUBLE, INT32, INT64};
        let time = LogicalType::timestamp(true, TimeUnit::MICROS);
        let mut fields = vec![
            leaf((1, "partition"), REQUIRED, INT32, None)?,
            leaf((2, "offset"), REQUIRED, INT64, None)?,
            leaf((3, "timestamp"), REQUIRED, INT64, Some(time))?,
            leaf((4, "leader_epoch"), REQUIRED, INT32, None)?,
            leaf((5, "key"), OPTIONAL, BYTE_ARRAY, None)?,
            leaf((6, "value"), OPTIONAL, BYTE_ARRAY, None)?,
            headers()?,
        ];
        for (id, column) in (FIRST_COLUMN_ID..).zip(&self.columns) {
            let (physical, logical) = match column.kind {
                Kind::Boolean => (BOOLEAN, None),
                Kind::Long => (INT64, None),
                Kind::Double => (DOUBLE, None),
                Kind::String | Kind::Json => (BYTE_ARRAY, Some(LogicalType::String)),
            };
            fields.push(leaf((id, &column.name), OPTIONAL, physical, logical)?);
        }
        let root = Type::group_type_builder("record").with_fields(fields);
        root.build().map(Arc::new)
    }
}

fn leaf(
    (id, name): (i32, &str),
    repetition: Repetition,
    physical: Physical,
    logical: Option<LogicalType>,
) -> Result<TypePtr, ParquetError> {
    let field = Type::primitive_type_builder(name, physical).with_id(Some(id));
    let field = field.with_repetition(repetition).with_logical_type(logical);
    field.build().map(Arc::new)
}

/// A list of pairs, because a map could not keep duplicate keys.
fn headers() -> Result<TypePtr, ParquetError> {
    let group = |name, repetition, fields| {
        let group = Type::group_type_builder(name).with_repetition(repetition);
        group.with_fields(fields)
    };
    let text = Some(LogicalType::String);
    let pair = vec![
        leaf((9, "key"), REQUIRED, Physical::BYTE_ARRAY, text)?,
        leaf((10, "value"), OPTIONAL, Physical::BYTE_ARRAY, None)?,
    ];
    let element = group("element", REQUIRED, pair).with_id(Some(8)).build()?;
    let list = group("list", REPEATED, vec![Arc::new(element)]).build()?;
    let headers = group("headers", REQUIRED, vec![Arc::new(list)]).with_id(Some(7));
    let headers = headers.with_logical_type(Some(LogicalType::List));
    headers.build().map(Arc::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_get_distinct_plain_names() {
        let fields = ["a.b", "a_b", "A_B", "Offset", "", "a.b"];
        let fields = fields.map(|field| (field.to_owned(), Kind::Long));
        let schema = Schema::default().with(&fields).unwrap();
        let names: Vec<_> = schema.columns.iter().map(|column| &column.name).collect();
        assert_eq!(
            names,
            ["a_b", "value_a_b", "value_A_B_2", "value_Offset", "value_"]
        );
        assert_eq!(schema.with(&fields), None);
    }
}
