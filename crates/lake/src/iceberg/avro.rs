//! Writes and reads Avro container files whose fields have Iceberg's ids.

use apache_avro::{AvroResult, Codec, Reader, Schema, Writer};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strandline_schemas::configure_avro;

/// The marker of every file. A file that does not end with it is truncated, or from another writer.
const SYNC: [u8; 16] = *b"strandline-avro1";
const BLOCK_BYTES: usize = 256 * 1024;

/// A value of Avro's type `bytes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Binary(#[serde(with = "apache_avro::serde::bytes")] pub(super) Vec<u8>);

/// Returns the schema of a record field that has an Iceberg field id.
pub(super) fn field(id: i32, name: &str, kind: impl Into<Value>) -> Value {
    json!({"name": name, "type": kind.into(), "field-id": id})
}

/// Like [`field`], but the value may be null.
pub(super) fn optional(id: i32, name: &str, kind: impl Into<Value>) -> Value {
    json!({"name": name, "type": ["null", kind.into()], "default": null, "field-id": id})
}

pub(super) fn record(name: &str, fields: &[Value]) -> Value {
    json!({"type": "record", "name": name, "fields": fields})
}

/// Returns a file. A tuple stands for a record.
pub(super) fn write_file(
    schema: &Value,
    records: impl Iterator<Item = impl Serialize>,
    metadata: &[(&str, String)],
) -> AvroResult<Vec<u8>> {
    configure_avro();
    let schema = Schema::parse_str(&schema.to_string())?;
    let mut writer = Writer::builder()
        .schema(&schema)
        .writer(Vec::new())
        .codec(Codec::Deflate(Default::default()))
        .marker(SYNC)
        .block_size(BLOCK_BYTES)
        .build()?;
    for (name, value) in metadata {
        writer.add_user_metadata((*name).to_owned(), value)?;
    }
    for record in records {
        writer.append_ser(record)?;
    }
    writer.into_inner()
}

/// Returns `None` if the file is invalid.
pub(super) fn read_file<T: DeserializeOwned>(file: &[u8]) -> Option<Vec<T>> {
    configure_avro();
    let reader = Reader::new(file).ok().filter(|_| file.ends_with(&SYNC))?;
    reader.into_deser_iter().collect::<AvroResult<_>>().ok()
}

/// Returns an entry of a file's metadata.
pub(super) fn header_of(file: &[u8], key: &str) -> Option<Vec<u8>> {
    configure_avro();
    Reader::new(file).ok()?.user_metadata().get(key).cloned()
}
