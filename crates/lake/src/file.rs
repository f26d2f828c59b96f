//! Encodes one Parquet file in memory.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, Encoding, Type as Physical, ZstdLevel};
use parquet::errors::ParquetError;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{ColumnPath, SchemaDescriptor};
use strandline_env::yield_processor;
use strandline_tiering::TableFile;

use crate::rows::Rows;

/// A finished file and its description. It has no id yet.
pub(crate) type Encoded = (TableFile, Bytes);

/// A file that is being written.
#[derive(Debug)]
pub(crate) struct FileWriter(SerializedFileWriter<Vec<u8>>);

impl FileWriter {
    pub(crate) fn new(schema: &SchemaDescriptor) -> Result<Self, ParquetError> {
        let properties = Arc::new(properties(schema)?);
        SerializedFileWriter::new(Vec::new(), schema.root_schema_ptr(), properties).map(Self)
    }

    /// Appends `rows` as one row group.
    pub(crate) fn write(&mut self, rows: Rows) -> Result<(), ParquetError> {
        let mut group = self.0.next_row_group()?;
        rows.write(|write_leaf| {
            let missing = || ParquetError::General("the rows have too many columns".into());
            let mut column = group.next_column()?.ok_or_else(missing)?;
            write_leaf(column.untyped())?;
            yield_processor();
            column.close()
        })?;
        group.close().map(drop)
    }

    pub(crate) fn size_in_bytes(&self) -> u64 {
        self.0.bytes_written() as u64
    }

    /// Ends the file. It counts as small if it has less than half of `file_bytes`.
    pub(crate) fn finish(self, file: TableFile, file_bytes: u64) -> Result<Encoded, ParquetError> {
        let content = self.0.into_inner()?;
        let file = TableFile {
            crc: crc32c::crc32c(&content),
            is_small: (content.len() as u64) < file_bytes / 2,
            ..file
        };
        Ok((file, content.into()))
    }
}

fn properties(schema: &SchemaDescriptor) -> Result<WriterProperties, ParquetError> {
    let mut properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::try_new(1)?))
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true)
        .set_column_dictionary_enabled(ColumnPath::from("value"), false);
    for name in ["offset", "timestamp"] {
        properties = properties
            .set_column_dictionary_enabled(ColumnPath::from(name), false)
            .set_column_encoding(ColumnPath::from(name), Encoding::DELTA_BINARY_PACKED);
    }
    // The smallest and the greatest value would keep their whole batches in memory.
    for column in schema.columns() {
        if column.physical_type() == Physical::BYTE_ARRAY {
            let path = column.path().clone();
            properties = properties.set_column_statistics_enabled(path, EnabledStatistics::None);
        }
    }
    Ok(properties.build())
}
