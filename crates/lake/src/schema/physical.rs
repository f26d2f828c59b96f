//! A table's schema in Parquet, with the physical types that Iceberg prescribes.

use std::sync::Arc;

use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::ParquetError;
use parquet::file::metadata::FileMetaData;
use parquet::schema::types::{SchemaDescriptor, Type, TypePtr};
use strandline_types::Scalar;

use super::names::FIXED;
use super::{Column, FIRST_COLUMN_ID, Kind, Schema};

/// The key under which a file's footer has the table's schema.
pub(crate) const SCHEMA_KEY: &str = "strandline.schema";
/// The number of leaves in the fixed columns.
pub(crate) const FIXED_LEAVES: usize = 8;

const REQUIRED: Repetition = Repetition::REQUIRED;
const OPTIONAL: Repetition = Repetition::OPTIONAL;
const REPEATED: Repetition = Repetition::REPEATED;

type Built = Result<TypePtr, ParquetError>;

/// Returns the schema of a file with all columns.
pub(crate) fn descriptor(schema: &Schema) -> Result<SchemaDescriptor, ParquetError> {
    // The headers are a list of pairs, because a map could not keep duplicate keys.
    let pair = vec![
        leaf(9, "key", REQUIRED, Scalar::String)?,
        leaf(10, "value", OPTIONAL, Scalar::Binary)?,
    ];
    let mut fields = vec![
        leaf(1, "partition", REQUIRED, Scalar::Int)?,
        leaf(2, "offset", REQUIRED, Scalar::Long)?,
        leaf(3, "timestamp", REQUIRED, Scalar::Timestamp)?,
        leaf(4, "leader_epoch", REQUIRED, Scalar::Int)?,
        leaf(5, "key", OPTIONAL, Scalar::Binary)?,
        leaf(6, "value", OPTIONAL, Scalar::Binary)?,
        group(
            7,
            "headers",
            REQUIRED,
            Kind::List,
            vec![group(8, "element", REQUIRED, Kind::Struct, pair)?],
        )?,
    ];
    for each in &schema.columns {
        fields.push(column(each, OPTIONAL)?);
    }
    let root = Type::group_type_builder("record")
        .with_fields(fields)
        .build()?;
    Ok(SchemaDescriptor::new(Arc::new(root)))
}

/// Returns the schema that a file was written with.
pub(crate) fn schema_of(file: &FileMetaData) -> Result<Schema, ParquetError> {
    let stored = file
        .key_value_metadata()
        .into_iter()
        .flatten()
        .find(|entry| entry.key == SCHEMA_KEY);
    let schema = match stored.and_then(|entry| entry.value.as_ref()) {
        Some(text) => Schema::decode(text.as_bytes()),
        None => Some(guess(file.schema_descr())),
    };
    let schema =
        schema.filter(|schema| FIXED_LEAVES + schema.leaves() == file.schema_descr().num_columns());
    schema.ok_or_else(|| ParquetError::General("the file's schema is invalid".into()))
}

/// Reads the columns in a file of release 0.3.3.
fn guess(file: &SchemaDescriptor) -> Schema {
    let columns = Vec::from_iter(
        (FIRST_COLUMN_ID..)
            .zip(file.columns().iter().skip(FIXED_LEAVES))
            .map(|(id, leaf)| {
                let renamed = leaf
                    .name()
                    .strip_prefix("value_")
                    .filter(|name| FIXED.contains(&&*name.to_lowercase()));
                let scalar = match leaf.physical_type() {
                    Physical::BOOLEAN => Scalar::Boolean,
                    Physical::INT64 => Scalar::Long,
                    Physical::DOUBLE => Scalar::Double,
                    _ => Scalar::String,
                };
                Column {
                    id,
                    name: leaf.name().to_owned(),
                    field: renamed.unwrap_or(leaf.name()).to_owned(),
                    kind: Kind::Scalar(scalar),
                    is_guessed: true,
                    ..Column::default()
                }
            }),
    );
    // Each schema adds a column, so the lost one had no greater number.
    Schema {
        number: columns.len() as u32,
        columns,
    }
}

fn column(column: &Column, repetition: Repetition) -> Built {
    if let Kind::Scalar(scalar) = column.kind {
        return leaf(column.id, &column.name, repetition, scalar);
    }
    let part = |(at, part)| {
        self::column(
            part,
            if (column.kind, at) == (Kind::Map, 0) {
                REQUIRED
            } else {
                OPTIONAL
            },
        )
    };
    group(
        column.id,
        &column.name,
        repetition,
        column.kind,
        column
            .parts
            .iter()
            .enumerate()
            .map(part)
            .collect::<Result<_, _>>()?,
    )
}

fn group(
    id: i32,
    name: &str,
    repetition: Repetition,
    kind: Kind,
    mut parts: Vec<TypePtr>,
) -> Built {
    let repeated = match kind {
        Kind::List => Some(("list", LogicalType::List)),
        Kind::Map => Some(("key_value", LogicalType::Map)),
        _ => None,
    };
    if let Some((name, _)) = repeated {
        parts = vec![Arc::new(
            Type::group_type_builder(name)
                .with_repetition(REPEATED)
                .with_fields(parts)
                .build()?,
        )];
    }
    let group = Type::group_type_builder(name)
        .with_id(Some(id))
        .with_repetition(repetition);
    group
        .with_logical_type(repeated.map(|repeated| repeated.1))
        .with_fields(parts)
        .build()
        .map(Arc::new)
}

fn leaf(id: i32, name: &str, repetition: Repetition, scalar: Scalar) -> Built {
    let of =
        |physical, logical| Type::primitive_type_builder(name, physical).with_logical_type(logical);
    let field = match scalar {
        Scalar::Boolean => of(Physical::BOOLEAN, None),
        Scalar::Int => of(Physical::INT32, None),
        Scalar::Long => of(Physical::INT64, None),
        Scalar::Double => of(Physical::DOUBLE, None),
        Scalar::Date => of(Physical::INT32, Some(LogicalType::Date)),
        Scalar::Timestamp | Scalar::TimestampNtz => of(
            Physical::INT64,
            Some(LogicalType::timestamp(
                scalar == Scalar::Timestamp,
                TimeUnit::MICROS,
            )),
        ),
        Scalar::String | Scalar::Json => of(Physical::BYTE_ARRAY, Some(LogicalType::String)),
        Scalar::Binary => of(Physical::BYTE_ARRAY, None),
        Scalar::Decimal(precision, scale) => {
            let logical = Some(LogicalType::decimal(scale.into(), precision.into()));
            let bits = 10_u128.pow(precision.into()).ilog2() + 2;
            let field = match precision {
                ..=9 => of(Physical::INT32, logical),
                10..=18 => of(Physical::INT64, logical),
                _ => {
                    of(Physical::FIXED_LEN_BYTE_ARRAY, logical).with_length(bits.div_ceil(8) as i32)
                }
            };
            field
                .with_precision(precision.into())
                .with_scale(scale.into())
        }
    };
    field
        .with_id(Some(id))
        .with_repetition(repetition)
        .build()
        .map(Arc::new)
}
