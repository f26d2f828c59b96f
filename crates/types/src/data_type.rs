//! The types of the fields in a record's key or value, and of a table's columns.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Maximum nesting of structs, lists and maps in a column.
pub const MAX_TYPE_DEPTH: usize = 16;
/// Maximum number of a table's columns for fields. Each scalar in a nested column counts.
pub const MAX_COLUMNS: usize = 500;

/// A type without parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scalar {
    /// True or false.
    Boolean,
    /// An integer of 32 bits.
    Int,
    /// An integer of 64 bits.
    Long,
    /// A floating-point number of 64 bits.
    Double,
    /// A number with a precision of at most 38 digits, and a scale.
    Decimal(u8, u8),
    /// A day.
    Date,
    /// An instant, in microseconds.
    Timestamp,
    /// A day and a time without a zone, in microseconds.
    TimestampNtz,
    /// UTF-8.
    String,
    /// Any bytes.
    Binary,
    /// Any value, as JSON text.
    Json,
}

/// The type of a field. Every value may be null.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataType {
    /// A type without parts.
    Scalar(Scalar),
    /// A list with elements of this type.
    List(Box<DataType>),
    /// A map from strings to this type.
    Map(Box<DataType>),
    /// At least one field.
    Struct(Vec<DataField>),
}

/// A part of a struct.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataField {
    /// The name in the record.
    pub name: String,
    /// What identifies the field after a change of its name.
    pub aliases: Vec<String>,
    /// The type.
    pub kind: DataType,
}

impl DataType {
    /// The type that holds any value.
    pub const JSON: Self = Self::Scalar(Scalar::Json);

    /// Returns a struct, or JSON text if there are no fields. Parquet has no empty structs.
    pub fn of_fields(fields: Vec<DataField>) -> Self {
        if fields.is_empty() {
            Self::JSON
        } else {
            Self::Struct(fields)
        }
    }

    /// Returns the number of columns that the type needs.
    pub fn columns(&self) -> usize {
        match self {
            Self::Scalar(_) => 1,
            Self::List(element) => element.columns(),
            Self::Map(value) => 1 + value.columns(),
            Self::Struct(fields) => fields.iter().map(|field| field.kind.columns()).sum(),
        }
    }
}

impl DataField {
    /// Returns a field without aliases.
    pub fn new(name: impl Into<String>, kind: DataType) -> Self {
        Self {
            name: name.into(),
            aliases: Vec::new(),
            kind,
        }
    }
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Double => "double",
            Self::Decimal(precision, scale) => return write!(f, "decimal({precision},{scale})"),
            Self::Date => "date",
            Self::Timestamp => "timestamp",
            Self::TimestampNtz => "timestamp_ntz",
            Self::String => "string",
            Self::Binary => "binary",
            Self::Json => "json",
        })
    }
}
