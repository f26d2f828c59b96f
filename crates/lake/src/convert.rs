//! Converts a range of tiered records into one Parquet file per day, in memory.
//!
//! The conversion collects the rows of a row group, encodes them, and repeats this until the files
//! are large enough. It may end before the range does, even inside a batch.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use parquet::errors::ParquetError;
use strandline_env::yield_processor;
use strandline_schemas::{Part, Resolved, Wanted};
use strandline_tiering::TableFile;
use strandline_types::Offset;

use crate::columns::file::{Encoded, FileWriter, Layout};
use crate::columns::record::{Decoding, RowWriter};
use crate::columns::rows::{GROUP_BYTES, Row, Rows};
use crate::committed::Committed;
use crate::placement::Placement;
use crate::schema::Schema;
use crate::schema::evolve::ColumnRequest;
use crate::schema::physical::FIXED_LEAVES;

/// Maximum number of files of one conversion. A wide table has fewer.
const MAX_DAYS: usize = 1000;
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
    Columns(Vec<ColumnRequest>),
    /// These schemas from the registry.
    Schemas(Wanted),
    /// Nothing, because it is complete.
    Nothing,
}

/// What a conversion must do.
#[derive(Debug, Clone)]
pub(crate) struct Task {
    pub(crate) partition: i32,
    pub(crate) offsets: Range<Offset>,
    pub(crate) decoding: Decoding,
    pub(crate) placement: Placement,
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
    /// The keys and values of which the columns hold nothing. Only a repair collects them.
    pub(crate) undecoded: Vec<(Part, Offset)>,
}

/// A conversion in progress.
#[derive(Debug)]
pub(crate) struct Conversion {
    task: Task,
    schema: Arc<Schema>,
    resolved: Resolved,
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
    /// Each has the day of its file.
    rows: VecDeque<(i32, Row)>,
    bytes: usize,
    source_bytes: u64,
    unreadable: u64,
    /// Set once the group is full: the offset after it.
    end: Option<Offset>,
    is_last: bool,
}

impl Conversion {
    pub(crate) fn new(task: Task, schema: Arc<Schema>) -> Self {
        let nothing = task.offsets.start..task.offsets.start;
        let mut input = Committed::default();
        input.offsets = nothing.clone();
        Self {
            task,
            schema,
            resolved: Resolved::default(),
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
    pub(crate) fn set_schema(&mut self, schema: Arc<Schema>) {
        self.is_complete |= self.has_files();
        self.schema = schema;
    }

    /// Provides the schemas of [`Need::Schemas`].
    pub(crate) fn set_resolved(&mut self, resolved: Resolved) {
        self.resolved = resolved;
    }

    pub(crate) fn has_files(&self) -> bool {
        !self.files.is_empty()
    }

    /// Works until the conversion needs something.
    pub(crate) fn advance(&mut self) -> Result<Need, ParquetError> {
        while !self.is_complete {
            let Some(end) = self.group.end.or_else(|| self.fill()) else {
                return Ok(Need::Records(self.input.offsets.end));
            };
            self.group.end = Some(end);
            if let Some(wanted) = self.missing_schemas() {
                return Ok(Need::Schemas(wanted));
            }
            if let Some(requests) = self.encode(end)? {
                return Ok(Need::Columns(requests));
            }
        }
        Ok(Need::Nothing)
    }

    pub(crate) fn finish(self, now_ms: i64) -> Result<(Vec<Encoded>, Covered), ParquetError> {
        let finish = |(mut file, writer): (TableFile, FileWriter)| {
            file.converted_ms = now_ms;
            writer.finish(file, self.task.file_bytes)
        };
        let files: Result<_, _> = self.files.into_values().map(finish).collect();
        Ok((files?, self.covered))
    }

    /// Collects rows. Returns the offset after the group if it is full, or `None` to read more.
    fn fill(&mut self) -> Option<Offset> {
        let max_days = MAX_DAYS.min(MAX_COLUMN_CHUNKS / (FIXED_LEAVES + self.schema.leaves()));
        let group = &mut self.group;
        while group.bytes < GROUP_BYTES {
            let row = self.input.next();
            group.unreadable += std::mem::take(&mut self.input.unreadable);
            let Some(row) = row else {
                let next = self.input.offsets.end;
                let read = self.covered.source_bytes + group.source_bytes;
                group.is_last = next >= self.task.offsets.end || read >= self.task.source_bytes;
                return (group.is_last || group.source_bytes >= MAX_PINNED_BYTES).then_some(next);
            };
            // A row that is left out still counts, because its neighbours keep its batch in memory.
            group.bytes += row.memory_bytes();
            let Some(day) = self.task.placement.day(row.record.offset, row.day()) else {
                continue;
            };
            if self.days.insert(day) && self.days.len() > max_days {
                group.is_last = true;
                return Some(row.record.offset);
            }
            group.rows.push_back((day, row));
        }
        Some(self.input.offsets.start)
    }

    /// Returns the schemas of the group, unless its first row can be decoded.
    fn missing_schemas(&self) -> Option<Wanted> {
        let parts = self.task.decoding.parts();
        let mut wanted = Wanted::for_table();
        self.group
            .rows
            .front()
            .filter(|row| !self.resolved.covers(&row.1.record, parts))?;
        self.group
            .rows
            .iter()
            .for_each(|row| wanted.add(&row.1.record, parts));
        Some(wanted)
    }

    /// Writes the first rows of the group to the files, unless they need columns. Returns these.
    fn encode(&mut self, end: Offset) -> Result<Option<Vec<ColumnRequest>>, ParquetError> {
        let layout = Layout::of(&self.schema)?;
        let decoding = &self.task.decoding;
        let mut writer = RowWriter::new(&self.schema, decoding, &self.resolved);
        let mut days = BTreeMap::new();
        let mut bytes = 0;
        let mut count = 0;
        for (day, row) in &self.group.rows {
            let is_full = bytes >= GROUP_BYTES
                || !days.contains_key(day)
                    && days.len() * layout.descriptor.num_columns() >= MAX_COLUMN_CHUNKS;
            if is_full || !self.resolved.covers(&row.record, decoding.parts()) {
                break;
            }
            let rows = days
                .entry(*day)
                .or_insert_with(|| Rows::new(&layout.descriptor));
            bytes -= rows.bytes;
            writer.write(rows, self.task.partition, row);
            bytes += rows.bytes;
            count += 1;
            if writer.lacks_columns() || writer.is_full() {
                break;
            }
            if count % ROWS_PER_YIELD == 0 {
                yield_processor();
            }
        }
        let misfits = writer.misfits;
        let undecoded = std::mem::take(&mut writer.undecoded);
        if let Some(requests) = writer.requests() {
            return Ok(Some(requests));
        }
        self.covered.misfits += misfits;
        if matches!(self.task.placement, Placement::Again { .. }) {
            self.covered.undecoded.extend(undecoded);
        }
        self.write(&layout, days, count, end).map(|()| None)
    }

    /// `days` has the group's first `count` rows.
    fn write(
        &mut self,
        layout: &Layout,
        mut days: BTreeMap<i32, Rows>,
        count: usize,
        end: Offset,
    ) -> Result<(), ParquetError> {
        let group = &mut self.group;
        let source_bytes = (group.source_bytes * count as u64)
            .checked_div(group.rows.len() as u64)
            .unwrap_or(group.source_bytes);
        for (day, row) in group.rows.drain(..count) {
            let (file, _) = match self.files.entry(day) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert((begin(day, &row), FileWriter::new(layout)?)),
            };
            file.rows += 1;
            file.last_offset = row.record.offset;
            file.min_timestamp = file.min_timestamp.min(row.timestamp());
            file.max_timestamp = file.max_timestamp.max(row.timestamp());
            group.bytes -= row.memory_bytes();
        }
        let mut bytes = 0;
        for (day, (_, writer)) in &mut self.files {
            if let Some(rows) = days.remove(day) {
                writer.write(rows)?;
                self.column_chunks += layout.descriptor.num_columns();
            }
            bytes += writer.size_in_bytes();
        }
        group.source_bytes -= source_bytes;
        self.covered.source_bytes += source_bytes;
        self.covered.offsets.end = group.rows.front().map_or(end, |row| row.1.record.offset);
        self.covered.unreadable += std::mem::take(&mut group.unreadable);
        self.is_complete = group.is_last && group.rows.is_empty()
            || bytes >= self.task.file_bytes
            || self.column_chunks >= MAX_COLUMN_CHUNKS;
        // The remaining rows start the next row group.
        group.end = group.end.filter(|_| group.is_last);
        if group.rows.is_empty() {
            group.bytes = 0;
        }
        Ok(())
    }
}

/// Describes a file that will start with `row`.
fn begin(day: i32, row: &Row) -> TableFile {
    TableFile {
        day,
        first_offset: row.record.offset,
        min_timestamp: row.timestamp(),
        max_timestamp: row.timestamp(),
        ..TableFile::default()
    }
}
