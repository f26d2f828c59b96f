//! The rows of one row group in memory, stored by column as Parquet needs them.

use std::borrow::Cow;

use bytes::Bytes;
use parquet::basic::Type as Physical;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::ParquetError;
use parquet::file::reader::RowGroupReader;
use parquet::schema::types::SchemaDescriptor;
use strandline_records::Record;
use strandline_types::LeaderEpoch;

use crate::json::Cell;

/// The memory that the rows of a row group may use, in bytes.
pub(crate) const GROUP_BYTES: usize = 16 << 20;
/// The memory of a reference to a key, a value or a part of one.
pub(crate) const SLICE_BYTES: usize = size_of::<ByteArray>();

/// A record with the epoch of its batch.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) record: Record,
    pub(crate) leader_epoch: LeaderEpoch,
}

impl Row {
    /// Returns the timestamp in ms, limited to the years 1 to 9999, which all readers support.
    pub(crate) fn timestamp(&self) -> i64 {
        let (min, max) = (-62_135_596_800_000, 253_402_300_799_999);
        self.record.timestamp.clamp(min, max)
    }

    pub(crate) fn day(&self) -> i32 {
        day_of(self.timestamp())
    }

    /// Estimates the memory of the row in a table with `columns` JSON columns.
    pub(crate) fn memory_bytes(&self, columns: usize) -> usize {
        let size = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let header = |(key, value): &(Bytes, _)| key.len() + size(value) + 2 * SLICE_BYTES;
        let headers: usize = self.record.headers.iter().map(header).sum();
        size_of::<Self>()
            + size(&self.record.key)
            + size(&self.record.value)
            + headers
            + 2 * columns
    }
}

/// Returns the days since 1970-01-01.
pub(crate) fn day_of(timestamp_ms: i64) -> i32 {
    timestamp_ms.div_euclid(86_400_000) as i32
}

#[derive(Debug)]
enum Values {
    Boolean(Vec<bool>),
    Int(Vec<i32>),
    Long(Vec<i64>),
    Double(Vec<f64>),
    Bytes(Vec<ByteArray>),
}

/// One leaf column. The definition levels of an optional column omit its trailing nulls.
#[derive(Debug)]
struct Leaf {
    values: Values,
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    is_required: bool,
    is_repeated: bool,
}

/// The rows of a row group.
#[derive(Debug)]
pub(crate) struct Rows {
    pub(crate) count: usize,
    leaves: Vec<Leaf>,
}

impl Rows {
    pub(crate) fn new(schema: &SchemaDescriptor) -> Self {
        let leaves = schema.columns().iter().map(|column| Leaf {
            values: match column.physical_type() {
                Physical::BOOLEAN => Values::Boolean(Vec::new()),
                Physical::INT32 => Values::Int(Vec::new()),
                Physical::INT64 => Values::Long(Vec::new()),
                Physical::DOUBLE => Values::Double(Vec::new()),
                _ => Values::Bytes(Vec::new()),
            },
            definitions: Vec::new(),
            repetitions: Vec::new(),
            is_required: column.max_def_level() == 0,
            is_repeated: column.max_rep_level() > 0,
        });
        Self {
            count: 0,
            leaves: leaves.collect(),
        }
    }

    /// Appends a row. `value` replaces the record's value. Takes the content of `cells`.
    pub(crate) fn push(
        &mut self,
        partition: i32,
        row: &Row,
        value: Option<&Bytes>,
        cells: &mut [Option<Cell>],
    ) {
        let at = self.count;
        let [
            index,
            offset,
            time,
            epoch,
            key,
            raw,
            names,
            contents,
            json @ ..,
        ] = &mut self.leaves[..]
        else {
            return;
        };
        index.values.push_int(partition);
        offset.values.push(Cell::Long(row.record.offset));
        time.values.push(Cell::Long(row.timestamp() * 1000));
        epoch.values.push_int(row.leader_epoch);
        key.set(at, row.record.key.clone().map(Cell::Text));
        raw.set(at, value.cloned().map(Cell::Text));
        if row.record.headers.is_empty() {
            names.push_nested(0, 0, None);
            contents.push_nested(0, 0, None);
        }
        for (number, (name, content)) in row.record.headers.iter().enumerate() {
            let repetition = i16::from(number > 0);
            let name = match String::from_utf8_lossy(name) {
                Cow::Borrowed(_) => name.clone(),
                Cow::Owned(repaired) => repaired.into(),
            };
            names.push_nested(1, repetition, Some(name));
            let definition = 1 + i16::from(content.is_some());
            contents.push_nested(definition, repetition, content.clone());
        }
        for (leaf, cell) in json.iter_mut().zip(cells) {
            leaf.set(at, cell.take());
        }
        self.count += 1;
    }

    /// Appends a row group whose columns are a prefix of these columns. Returns an estimate of the
    /// added memory.
    pub(crate) fn append(&mut self, group: &dyn RowGroupReader) -> Result<usize, ParquetError> {
        let rows = usize::try_from(group.metadata().num_rows())?;
        let mut bytes = usize::try_from(group.metadata().total_byte_size())?;
        for (at, leaf) in self.leaves.iter_mut().enumerate() {
            bytes += 2 * rows;
            if at < group.num_columns() {
                leaf.pad(self.count);
                bytes += leaf.read(group.get_column_reader(at)?, rows)?;
            }
        }
        self.count += rows;
        Ok(bytes)
    }

    /// Passes each column to the writer that `write_column` provides.
    pub(crate) fn write(
        self,
        mut write_column: impl FnMut(&mut WriteLeaf<'_>) -> Result<(), ParquetError>,
    ) -> Result<(), ParquetError> {
        for mut leaf in self.leaves {
            leaf.pad(self.count);
            write_column(&mut |writer| leaf.write(writer))?;
        }
        Ok(())
    }
}

/// Writes the content of one column.
pub(crate) type WriteLeaf<'a> = dyn FnMut(&mut ColumnWriter<'_>) -> Result<(), ParquetError> + 'a;

impl Values {
    /// Cells and columns get their types from the same schema. A mismatch would leave the column
    /// too short, which the file's writer rejects.
    fn push(&mut self, cell: Cell) {
        match (self, cell) {
            (Self::Boolean(values), Cell::Boolean(value)) => values.push(value),
            (Self::Long(values), Cell::Long(value)) => values.push(value),
            (Self::Double(values), Cell::Double(value)) => values.push(value),
            (Self::Bytes(values), Cell::Text(value)) => values.push(value.into()),
            _ => {}
        }
    }

    fn push_int(&mut self, value: i32) {
        if let Self::Int(values) = self {
            values.push(value);
        }
    }
}

impl Leaf {
    fn set(&mut self, row: usize, cell: Option<Cell>) {
        if let Some(cell) = cell {
            self.pad(row);
            self.definitions.push(1);
            self.values.push(cell);
        }
    }

    fn push_nested(&mut self, definition: i16, repetition: i16, value: Option<Bytes>) {
        self.definitions.push(definition);
        self.repetitions.push(repetition);
        if let Some(value) = value {
            self.values.push(Cell::Text(value));
        }
    }

    /// Adds nulls until an optional column has `rows` rows.
    fn pad(&mut self, rows: usize) {
        if !self.is_required && !self.is_repeated {
            self.definitions.resize(rows, 0);
        }
    }

    /// Returns the memory of the values that were read.
    fn read(&mut self, reader: ColumnReader, rows: usize) -> Result<usize, ParquetError> {
        let levels = (&mut self.definitions, &mut self.repetitions);
        match (reader, &mut self.values) {
            (ColumnReader::BoolColumnReader(r), Values::Boolean(v)) => read(r, rows, levels, v),
            (ColumnReader::Int32ColumnReader(r), Values::Int(v)) => read(r, rows, levels, v),
            (ColumnReader::Int64ColumnReader(r), Values::Long(v)) => read(r, rows, levels, v),
            (ColumnReader::DoubleColumnReader(r), Values::Double(v)) => read(r, rows, levels, v),
            (ColumnReader::ByteArrayColumnReader(r), Values::Bytes(v)) => read(r, rows, levels, v),
            _ => Err(type_mismatch()),
        }
    }

    fn write(&self, writer: &mut ColumnWriter<'_>) -> Result<(), ParquetError> {
        let def = (!self.is_required).then_some(&self.definitions[..]);
        let rep = self.is_repeated.then_some(&self.repetitions[..]);
        let written = match (writer, &self.values) {
            (ColumnWriter::BoolColumnWriter(w), Values::Boolean(v)) => w.write_batch(v, def, rep),
            (ColumnWriter::Int32ColumnWriter(w), Values::Int(v)) => w.write_batch(v, def, rep),
            (ColumnWriter::Int64ColumnWriter(w), Values::Long(v)) => w.write_batch(v, def, rep),
            (ColumnWriter::DoubleColumnWriter(w), Values::Double(v)) => w.write_batch(v, def, rep),
            (ColumnWriter::ByteArrayColumnWriter(w), Values::Bytes(v)) => {
                w.write_batch(v, def, rep)
            }
            _ => Err(type_mismatch()),
        };
        written.map(drop)
    }
}

fn read<T: DataType>(
    mut reader: ColumnReaderImpl<T>,
    rows: usize,
    (definitions, repetitions): (&mut Vec<i16>, &mut Vec<i16>),
    values: &mut Vec<T::T>,
) -> Result<usize, ParquetError> {
    let (found, count, _) =
        reader.read_records(rows, Some(definitions), Some(repetitions), values)?;
    if found != rows {
        return Err(ParquetError::EOF("a column is too short".into()));
    }
    Ok(count * size_of::<T::T>())
}

fn type_mismatch() -> ParquetError {
    ParquetError::General("a column has different types in two files".into())
}
