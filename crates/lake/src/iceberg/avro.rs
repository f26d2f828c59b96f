//! Writes and reads Avro container files. The callers know the layout of their records.
//!
//! Avro encodes integers as Kafka's records do. The reader accepts only files from this writer.

use std::io::{self, Read, Write};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde_json::{Value, json};
use strandline_records::{put_varlong, read_varlong};

const MAGIC: &[u8; 4] = b"Obj\x01";
/// Separates the blocks. A file has at most one, so no reader needs to search for this.
const SYNC: &[u8; 16] = b"strandline-avro1";
const MAX_BLOCK_BYTES: u64 = 256 << 20;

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

/// Encodes values.
#[derive(Debug, Default)]
pub(super) struct Writer(Vec<u8>);

impl Writer {
    pub(super) fn long(&mut self, value: impl Into<i64>) -> &mut Self {
        put_varlong(&mut self.0, value.into());
        self
    }

    pub(super) fn bytes(&mut self, value: impl AsRef<[u8]>) -> &mut Self {
        let value = value.as_ref();
        self.long(value.len() as i64).0.extend_from_slice(value);
        self
    }

    pub(super) fn optional(&mut self, value: Option<i64>) -> &mut Self {
        match value {
            Some(value) => self.long(1).long(value),
            None => self.long(0),
        }
    }

    /// Returns a file with the `count` records that were written.
    pub(super) fn into_file(
        self,
        schema: &Value,
        count: usize,
        metadata: &[(&str, String)],
    ) -> io::Result<Vec<u8>> {
        let mut file = Self(MAGIC.to_vec());
        file.long(metadata.len() as i64 + 2);
        file.bytes("avro.schema").bytes(schema.to_string());
        file.bytes("avro.codec").bytes("deflate");
        for (name, value) in metadata {
            file.bytes(name).bytes(value);
        }
        file.long(0).0.extend_from_slice(SYNC);
        if count > 0 {
            let mut block = DeflateEncoder::new(Vec::new(), Compression::fast());
            block.write_all(&self.0)?;
            file.long(count as i64).bytes(block.finish()?);
            file.0.extend_from_slice(SYNC);
        }
        Ok(file.0)
    }
}

/// Decodes values. Each method returns `None` if the input is invalid.
#[derive(Debug)]
pub(super) struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn long<T: TryFrom<i64>>(&mut self) -> Option<T> {
        let (value, used) = read_varlong(self.0).ok()?;
        self.0 = self.0.get(used..)?;
        value.try_into().ok()
    }

    pub(super) fn bytes(&mut self) -> Option<&'a [u8]> {
        let length: usize = self.long()?;
        self.0.split_off(..length)
    }

    pub(super) fn text(&mut self) -> Option<String> {
        String::from_utf8(self.bytes()?.to_vec()).ok()
    }

    pub(super) fn optional(&mut self) -> Option<Option<i64>> {
        match self.long::<i64>()? {
            0 => Some(None),
            _ => self.long().map(Some),
        }
    }

    /// Reads a number that must be `expected`.
    pub(super) fn expect_long(&mut self, expected: i64) -> Option<&mut Self> {
        (self.long::<i64>()? == expected).then_some(self)
    }
}

/// Decodes all records of a file.
pub(super) fn read_file<T>(
    file: &[u8],
    mut record: impl FnMut(&mut Reader<'_>) -> Option<T>,
) -> Option<Vec<T>> {
    let mut r = Reader(file.strip_prefix(MAGIC)?);
    for _ in 0..r.long::<u16>()? {
        r.bytes().and(r.bytes())?;
    }
    r.expect_long(0)?;
    r.0 = r.0.strip_prefix(SYNC)?;
    if r.0.is_empty() {
        return Some(Vec::new());
    }
    let (count, mut block) = (r.long::<u32>()?, Vec::new());
    let mut compressed = DeflateDecoder::new(r.bytes()?).take(MAX_BLOCK_BYTES);
    compressed.read_to_end(&mut block).ok()?;
    let mut records = Reader(&block);
    let decoded: Option<_> = (0..count).map(|_| record(&mut records)).collect();
    decoded.filter(|_| records.0.is_empty() && r.0 == SYNC)
}
