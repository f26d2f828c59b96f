//! The types of Protobuf's fields.

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use strandline_types::{DataField, DataType, Scalar};

use super::options::Notes;
use crate::limits::TreeBuilder;
use crate::logical::ANY_DECIMAL;

/// A message that stands for a simpler value.
#[derive(Debug, Clone, Copy)]
pub(super) enum WellKnown {
    Timestamp,
    Date,
    Time,
    Decimal,
    /// Its only field is the value.
    Wrapper,
    /// `Struct`, `ListValue` or `Value`. The field that is set is the value.
    Json,
}

impl WellKnown {
    pub(super) fn of(message: &MessageDescriptor) -> Option<Self> {
        Some(match (message.package_name(), message.name()) {
            ("google.protobuf", "Timestamp") => Self::Timestamp,
            ("google.protobuf", "Struct" | "ListValue" | "Value") => Self::Json,
            ("google.protobuf", _)
                if message.parent_file().name() == "google/protobuf/wrappers.proto" =>
            {
                Self::Wrapper
            }
            ("google.type", "Date") => Self::Date,
            ("google.type", "TimeOfDay") => Self::Time,
            ("confluent.type", "Decimal") => Self::Decimal,
            _ => return None,
        })
    }
}

pub(super) fn of_message(
    message: &MessageDescriptor,
    notes: &Notes,
    tree: &mut TreeBuilder<String>,
) -> DataType {
    match WellKnown::of(message) {
        Some(WellKnown::Timestamp) => DataType::Scalar(Scalar::Timestamp),
        Some(WellKnown::Date) => DataType::Scalar(Scalar::Date),
        Some(WellKnown::Time) => DataType::Scalar(Scalar::String),
        Some(WellKnown::Decimal) => DataType::Scalar(ANY_DECIMAL),
        Some(WellKnown::Json) => DataType::JSON,
        Some(WellKnown::Wrapper) => message
            .get_field(1)
            .map_or(DataType::JSON, |field| of_field(&field, notes, tree)),
        None => tree.nest(
            message.full_name().to_owned(),
            message.fields().len(),
            |tree| {
                let field = |field: FieldDescriptor| DataField {
                    name: field.name().to_owned(),
                    aliases: notes.aliases(&field),
                    kind: of_field(&field, notes, tree),
                };
                DataType::of_fields(message.fields().map(field).collect())
            },
        ),
    }
}

fn of_field(field: &FieldDescriptor, notes: &Notes, tree: &mut TreeBuilder<String>) -> DataType {
    let key = field.full_name().to_owned();
    let one = |kind, tree: &mut _| {
        notes
            .of(field)
            .logical
            .map_or_else(|| of_kind(kind, notes, tree), |logical| logical.data_type())
    };
    match field.kind() {
        Kind::Message(entry) if field.is_map() => tree.nest(key, 1, |tree| {
            DataType::Map(of_field(&entry.map_entry_value_field(), notes, tree).into())
        }),
        kind if field.is_list() => tree.nest(key, 1, |tree| DataType::List(one(kind, tree).into())),
        kind => one(kind, tree),
    }
}

fn of_kind(kind: Kind, notes: &Notes, tree: &mut TreeBuilder<String>) -> DataType {
    DataType::Scalar(match kind {
        Kind::Message(message) => return of_message(&message, notes, tree),
        Kind::Bool => Scalar::Boolean,
        Kind::Float | Kind::Double => Scalar::Double,
        Kind::Uint64 | Kind::Fixed64 => Scalar::Decimal(20, 0),
        Kind::Int32
        | Kind::Int64
        | Kind::Uint32
        | Kind::Sint32
        | Kind::Sint64
        | Kind::Fixed32
        | Kind::Sfixed32
        | Kind::Sfixed64 => Scalar::Long,
        Kind::String | Kind::Enum(_) => Scalar::String,
        Kind::Bytes => Scalar::Binary,
    })
}
