//! Encodes one Parquet file in memory.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, ZstdLevel};
use parquet::column::writer::{ColumnCloseResult, get_column_writer};
use parquet::errors::ParquetError;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::{SerializedFileWriter, SerializedPageWriter, TrackedWrite};
use parquet::schema::types::{ColumnDescPtr, ColumnPath, SchemaDescriptor};
use strandline_env::yield_processor;
use strandline_tiering::TableFile;

use super::rows::{Rows, WriteLeaf};
use crate::schema::Schema;
use crate::schema::physical::{self, SCHEMA_KEY};

/// The length of the smallest and the greatest string in the statistics.
const BOUND_BYTES: usize = 32;

/// A finished file and its description. It has no id yet.
pub(crate) type Encoded = (TableFile, Bytes);

/// What all files with one schema share.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) descriptor: SchemaDescriptor,
    properties: Arc<WriterProperties>,
}

impl Layout {
    pub(crate) fn of(schema: &Schema) -> Result<Self, ParquetError> {
        Ok(Self {
            descriptor: physical::descriptor(schema)?,
            properties: Arc::new(properties(schema)?),
        })
    }
}

/// A file that is being written.
#[derive(Debug)]
pub(crate) struct FileWriter(SerializedFileWriter<Vec<u8>>);

impl FileWriter {
    pub(crate) fn new(layout: &Layout) -> Result<Self, ParquetError> {
        let schema = &layout.descriptor;
        let properties = Arc::clone(&layout.properties);
        SerializedFileWriter::new(Vec::new(), schema.root_schema_ptr(), properties).map(Self)
    }

    /// Appends `rows` as one row group.
    pub(crate) fn write(&mut self, rows: Rows) -> Result<(), ParquetError> {
        let mut columns = self.0.schema_descr().columns().to_vec().into_iter();
        let mut group = self.0.next_row_group()?;
        rows.write(|write_leaf, has_nan| {
            if let Some(column) = columns.next().filter(|_| has_nan) {
                let (chunk, closed) = without_statistics(column, write_leaf)?;
                return group.append_column(&chunk, closed);
            }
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

/// Bounds leave NaN out, so DuckDB would filter such a column wrongly.
fn without_statistics(
    column: ColumnDescPtr,
    write_leaf: &mut WriteLeaf<'_>,
) -> Result<(Bytes, ColumnCloseResult), ParquetError> {
    let properties = properties(&Schema::default())?
        .into_builder()
        .set_statistics_enabled(EnabledStatistics::None)
        .build();
    let mut chunk = TrackedWrite::new(Vec::new());
    let mut writer = get_column_writer(
        column,
        Arc::new(properties),
        Box::new(SerializedPageWriter::new(&mut chunk)),
    );
    write_leaf(&mut writer)?;
    let closed = writer.close()?;
    Ok((chunk.into_inner()?.into(), closed))
}

/// Spark's reader knows only the plain and the dictionary encoding before Iceberg 1.10.
fn properties(schema: &Schema) -> Result<WriterProperties, ParquetError> {
    let mut properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::try_new(1)?))
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true)
        .set_statistics_truncate_length(Some(BOUND_BYTES))
        .set_key_value_metadata(Some(vec![KeyValue::new(
            SCHEMA_KEY.to_owned(),
            schema.encode(),
        )]));
    for name in ["offset", "timestamp", "value"] {
        properties = properties.set_column_dictionary_enabled(ColumnPath::from(name), false);
    }
    Ok(properties.build())
}
