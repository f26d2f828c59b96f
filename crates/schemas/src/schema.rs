//! A compiled schema of any format.

use serde_json::value::RawValue;
use strandline_types::DataType;

use crate::avro::AvroSchema;
use crate::datum::{Datum, Decoded, Undecodable};
use crate::frame::{Frame, without_bom};
use crate::json_schema;
use crate::limits::Budget;
use crate::protobuf::{ProtobufSchema, split_selector};
use crate::source::{Format, Source};

/// Decodes the records that were written with one schema.
pub struct Schema {
    compiled: Compiled,
    pub(crate) source_bytes: usize,
}

enum Compiled {
    Avro(AvroSchema),
    Protobuf(ProtobufSchema),
    Json(DataType),
}

impl Schema {
    /// Parses a schema and its references.
    pub fn compile(source: &Source) -> Result<Self, Undecodable> {
        let compiled = match source.format {
            Format::Avro => Compiled::Avro(AvroSchema::compile(source)?),
            Format::Protobuf => Compiled::Protobuf(ProtobufSchema::compile(source)?),
            Format::Json => Compiled::Json(json_schema::data_type(source)?),
        };
        Ok(Self {
            compiled,
            source_bytes: source.size_in_bytes(),
        })
    }

    /// Decodes a key or value. JSON is not validated against its schema.
    pub fn decode<'a>(&self, frame: Frame<'a>) -> Result<Decoded<'a>, Undecodable> {
        let complete = |datum| Decoded {
            datum,
            has_unknown_fields: false,
        };
        let decoded =
            Budget::new()
                .spend(frame.payload.len())
                .and_then(|()| match &self.compiled {
                    Compiled::Avro(_) if frame.is_avro_json => Err(Undecodable::new(
                        "Apicurio's JSON encoding of Avro is not supported",
                    )),
                    Compiled::Avro(schema) => schema.decode(frame.payload).map(complete),
                    Compiled::Protobuf(schema) => schema.decode(frame),
                    Compiled::Json(_) => {
                        serde_json::from_slice::<&RawValue>(without_bom(frame.payload))
                            .map(|raw| complete(Datum::Json(raw.get())))
                            .map_err(Undecodable::new)
                    }
                });
        decoded.map_err(|why| {
            Undecodable::new(format!("cannot decode it with schema {}: {why}", frame.id))
        })
    }

    /// Returns the bytes that select one of the schema's types. Only Protobuf has several.
    pub fn selector<'a>(&self, frame: Frame<'a>) -> &'a [u8] {
        match self.compiled {
            Compiled::Protobuf(_) => split_selector(frame).map_or(&[], |split| split.0),
            _ => &[],
        }
    }

    /// Returns the type of all records with this frame's selector.
    pub fn data_type(&self, frame: Frame<'_>) -> Result<DataType, Undecodable> {
        match &self.compiled {
            Compiled::Avro(schema) => Ok(schema.data_type()),
            Compiled::Protobuf(schema) => schema.data_type(frame),
            Compiled::Json(kind) => Ok(kind.clone()),
        }
    }
}

impl std::fmt::Debug for Schema {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Schema").finish_non_exhaustive()
    }
}
