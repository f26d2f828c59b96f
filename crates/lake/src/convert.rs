//! Converts a range of tiered records into one Parquet file per day, in memory.
//!
//! The conversion collects the rows of a row group, encodes them, and repeats this until the files
//! are large enough. It may end before the range does, even inside a batch.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use parquet::errors::ParquetError;
use parquet::schema::types::SchemaDescriptor;
use strandline_env::yield_processor;
use strandline_tiering::TableFile;
use strandline_types::Offset;

use crate::committed::Committed;
use crate::file::{Encoded, FileWriter};
use crate::json::Splitter;
use crate::rows::{GROUP_BYTES, Row, Rows, SLICE_BYTES};
use crate::schema::{Kind, Schema};

/// Maximum number of files of one conversion.
const MAX_DAYS: usize = 100;
/// The open files keep the metadata of each column of each row group in memory.
const MAX_COLUMN_CHUNKS: usize = 20_000;
/// Maximum size of the batches that the rows of a row group keep in memory.
const MAX_PINNED_BYTES: u64 = 2 * GROUP_BYTES as u64;
const ROWS_PER_YIELD: usize = 256;

/// What a conversion needs next.
#[derive(Debug)]
pub(crate) enum Need {
    /// A read that starts at this offset.
    Records(Offset),
    /// Columns for these fields.
    Columns(Vec<(String, Kind)>),
    /// Nothing, because it is complete.
    Nothing,
}

/// The limits of a conversion.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// Size at which the files together are large enough.
    pub(crate) file_bytes: u64,
    /// Size of the batches after which the conversion ends.
    pub(crate) source_bytes: u64,
}

/// What a conversion has covered.
#[derive(Debug, Clone, Default)]
pub(crate) struct Covered {
    pub(crate) offsets: Range<Offset>,
    pub(crate) source_bytes: u64,
    pub(crate) misfits: u64,
    pub(crate) unreadable: u64,
}

/// A conversion in progress.
#[derive(Debug)]
pub(crate) struct Conversion {
    partition: i32,
    /// `None` if the values stay as they are.
    schema: Option<Schema>,
    limits: Limits,
    end: Offset,
    input: Committed,
    group: Group,
    days: BTreeSet<i32>,
    files: BTreeMap<i32, (TableFile, FileWriter)>,
    column_chunks: usize,
    covered: Covered,
    is_complete: bool,
}

/// The rows of the next row groups.
#[derive(Debug, Default)]
struct Group {
    rows: Vec<Row>,
    bytes: usize,
    source_bytes: u64,
    unreadable: u64,
    /// Set once the group is full: the offset after it.
    end: Option<Offset>,
    is_last: bool,
}

impl Conversion {
    pub(crate) fn new(
        partition: i32,
        offsets: Range<Offset>,
        schema: Option<Schema>,
        limits: Limits,
    ) -> Self {
        let nothing = offsets.start..offsets.start;
        let mut input = Committed::default();
        input.offsets = nothing.clone();
        Self {
            partition,
            schema,
            limits,
            end: offsets.end,
            input,
            group: Group::default(),
            days: BTreeSet::new(),
            files: BTreeMap::new(),
            column_chunks: 0,
            covered: Covered {
                offsets: nothing,
                ..Covered::default()
            },
            is_complete: false,
        }
    }

    /// Provides the records of [`Need::Records`], which were read from `bytes` of batches.
    pub(crate) fn set_input(&mut self, input: Committed, bytes: u64) {
        self.input = input;
        self.group.source_bytes += bytes;
    }

    /// Provides the columns of [`Need::Columns`]. A file has one schema, so this ends a conversion
    /// that has begun its files.
    pub(crate) fn set_schema(&mut self, schema: Schema) {
        self.is_complete |= !self.files.is_empty();
        self.schema = Some(schema);
    }

    /// Works until the conversion needs something.
    pub(crate) fn advance(&mut self) -> Result<Need, ParquetError> {
        while !self.is_complete {
            let Some(end) = self.group.end.or_else(|| self.fill()) else {
                return Ok(Need::Records(self.input.offsets.end));
            };
            self.group.end = Some(end);
            let new_fields = self.encode(end)?;
            if !new_fields.is_empty() {
                return Ok(Need::Columns(new_fields));
            }
        }
        Ok(Need::Nothing)
    }

    pub(crate) fn finish(self, now_ms: i64) -> Result<(Vec<Encoded>, Covered), ParquetError> {
        let finish = |(mut file, writer): (TableFile, FileWriter)| {
            file.converted_ms = now_ms;
            writer.finish(file, self.limits.file_bytes)
        };
        let files: Result<_, _> = self.files.into_values().map(finish).collect();
        Ok((files?, self.covered))
    }

    /// Collects rows. Returns the offset after the group if it is full, or `None` to read more.
    fn fill(&mut self) -> Option<Offset> {
        let columns = self.schema.as_ref().map_or(0, |s| s.columns.len());
        let group = &mut self.group;
        while group.bytes < GROUP_BYTES {
            let row = self.input.next();
            group.unreadable += std::mem::take(&mut self.input.unreadable);
            let Some(row) = row else {
                let next = self.input.offsets.end;
                let read = self.covered.source_bytes + group.source_bytes;
                group.is_last = next >= self.end || read >= self.limits.source_bytes;
                return (group.is_last || group.source_bytes >= MAX_PINNED_BYTES).then_some(next);
            };
            if self.days.insert(row.day()) && self.days.len() > MAX_DAYS {
                group.is_last = true;
                return Some(row.record.offset);
            }
            // A field takes at least six bytes of the value.
            let fields = row.record.value.as_ref().map_or(0, |value| value.len() / 6);
            group.bytes += row.memory_bytes(columns) + fields.min(columns) * SLICE_BYTES;
            group.rows.push(row);
        }
        Some(self.input.offsets.start)
    }

    /// Writes the group to the files, unless it has fields that need columns. Returns these.
    fn encode(&mut self, end: Offset) -> Result<Vec<(String, Kind)>, ParquetError> {
        let empty = Schema::default();
        let schema = self.schema.as_ref().unwrap_or(&empty);
        let descriptor = SchemaDescriptor::new(schema.to_parquet()?);
        let (mut splitter, mut misfits) = (Splitter::new(&schema.columns), 0);
        let mut days = BTreeMap::new();
        for (number, row) in self.group.rows.iter().enumerate() {
            let mut value = row.record.value.as_ref();
            if let Some(json) = value.filter(|_| self.schema.is_some()) {
                let fits = splitter.split(json);
                misfits += u64::from(!fits);
                // Without any cell, the row would look like a tombstone.
                value = value.filter(|_| !fits || splitter.cells.iter().all(Option::is_none));
            }
            let rows = days.entry(row.day());
            let rows = rows.or_insert_with(|| Rows::new(&descriptor));
            rows.push(self.partition, row, value, &mut splitter.cells);
            if number % ROWS_PER_YIELD == 0 {
                yield_processor();
            }
        }
        if !splitter.new_fields.is_empty() {
            return Ok(splitter.new_fields);
        }
        let group = std::mem::take(&mut self.group);
        for row in &group.rows {
            let (file, _) = match self.files.entry(row.day()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert((begin(row), FileWriter::new(&descriptor)?)),
            };
            file.rows += 1;
            file.last_offset = row.record.offset;
            file.min_timestamp = file.min_timestamp.min(row.timestamp());
            file.max_timestamp = file.max_timestamp.max(row.timestamp());
        }
        let mut bytes = 0;
        for (day, (_, writer)) in &mut self.files {
            if let Some(rows) = days.remove(day) {
                writer.write(rows)?;
                self.column_chunks += descriptor.num_columns();
            }
            bytes += writer.size_in_bytes();
        }
        self.covered.offsets.end = end;
        self.covered.source_bytes += group.source_bytes;
        self.covered.unreadable += group.unreadable;
        self.covered.misfits += misfits;
        self.is_complete = group.is_last
            || bytes >= self.limits.file_bytes
            || self.column_chunks >= MAX_COLUMN_CHUNKS;
        Ok(Vec::new())
    }
}

/// Describes a file that will start with `row`.
fn begin(row: &Row) -> TableFile {
    TableFile {
        day: row.day(),
        first_offset: row.record.offset,
        min_timestamp: row.timestamp(),
        max_timestamp: row.timestamp(),
        ..TableFile::default()
    }
}
