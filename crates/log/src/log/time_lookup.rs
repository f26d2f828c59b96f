//! Exact lookups of records by timestamp (O-5, O-9).

use std::sync::Arc;

use strandline_records::{
    Batch, BatchHeader, MAX_LOOKUP_BYTES, RecordPosition, first_record_at_or_after,
    max_timestamp_record,
};
use strandline_types::{LeaderEpoch, NO_TIMESTAMP, Offset};

use crate::error::LogError;
use crate::index::{Found, search_file};
use crate::local_log::LocalLog;
use crate::log::reader::LogReader;
use crate::segment::{SegmentFile, SegmentId, timestamp_of_records};
use crate::time_index::TimeEntry;

/// Bytes read per scan step. Usually enough for an index interval and the batch that ends it.
const STEP_BYTES: usize = 64 * 1024;

/// A record found by its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampedOffset {
    /// Offset of the record.
    pub offset: Offset,
    /// Timestamp of the record in ms.
    pub timestamp: i64,
    /// Leader epoch of its batch.
    pub leader_epoch: LeaderEpoch,
}

/// The segment to scan, and where to begin.
struct Candidate {
    id: SegmentId,
    base: Offset,
    end: Offset,
    hint: Found<TimeEntry>,
}

/// Finds the local records of a log by their timestamps.
#[derive(Debug)]
pub struct TimeLookup {
    local: Arc<LocalLog>,
    reader: LogReader,
}

impl TimeLookup {
    pub(crate) fn new(local: Arc<LocalLog>, reader: LogReader) -> Self {
        Self { local, reader }
    }

    /// Returns the first local record at or after `timestamp` (ms) and below offset `upper` (O-2,
    /// O-5). May block, because it reads and decompresses batches.
    pub fn offset_for_timestamp(
        &self,
        timestamp: i64,
        upper: Offset,
    ) -> Result<Option<TimestampedOffset>, LogError> {
        let mut from = self.local.offsets.local_log_start();
        while let Some(candidate) = self.candidate(timestamp, from)? {
            match self.scan(&candidate, timestamp, from, upper) {
                Ok(Some(found)) => return Ok((found.offset < upper).then_some(found)),
                Ok(None) => from = candidate.end,
                // Retention advanced the local log start during the scan (O-7).
                Err(LogError::OffsetOutOfRange {
                    local_log_start_offset,
                    ..
                }) if local_log_start_offset > from => {
                    from = local_log_start_offset;
                }
                Err(e) => return Err(e),
            }
            if from >= upper {
                return Ok(None);
            }
        }
        Ok(None)
    }

    /// Returns the first local record with the maximum timestamp (O-9); `None` when no record has
    /// one.
    pub fn max_timestamp_record(&self) -> Result<Option<TimestampedOffset>, LogError> {
        loop {
            let swaps = self.local.lock_state().cleaning().swaps;
            let found = self.find_max_timestamp_record();
            // Retry if the cleaner replaced segments during the search.
            if self.local.lock_state().cleaning().swaps == swaps {
                return found;
            }
        }
    }

    fn candidate(&self, timestamp: i64, from: Offset) -> Result<Option<Candidate>, LogError> {
        let state = self.local.lock_state();
        self.local.check_open(&state)?;
        let mut segments = state.segments().with_ends(self.local.offsets.log_end());
        let found = segments.find(|(s, end)| *end > from && s.max_timestamp >= timestamp);
        Ok(found.map(|(segment, end)| Candidate {
            id: segment.id(),
            base: segment.base_offset,
            end,
            hint: segment.time_index.last_where(|e| e.timestamp <= timestamp),
        }))
    }

    /// Returns the first record at or after `timestamp` in one segment.
    fn scan(
        &self,
        candidate: &Candidate,
        timestamp: i64,
        from: Offset,
        upper: Offset,
    ) -> Result<Option<TimestampedOffset>, LogError> {
        let mut at = self.scan_start(candidate, timestamp)?.max(from);
        while at < candidate.end {
            let read = self.reader.read_checked(at, STEP_BYTES, candidate.end)?;
            for batch in read.batches()? {
                if batch.header().max_timestamp >= timestamp
                    && let Some(found) = first_at_or_after(&batch, timestamp, from)
                {
                    return Ok(Some(found));
                }
            }
            // Check `upper` only after reading. The time index gives a batch's last offset, so the
            // batch may have records below `upper` even if `at` is not below it.
            if read.end_offset <= at || read.end_offset >= upper {
                break;
            }
            at = read.end_offset;
        }
        Ok(None)
    }

    /// Returns the offset at which to start scanning. All earlier batches in the segment are older
    /// than `timestamp`.
    fn scan_start(&self, candidate: &Candidate, timestamp: i64) -> Result<Offset, LogError> {
        let entry = match candidate.hint {
            Found::Entry(entry) => Some(entry),
            Found::Nowhere => None,
            Found::InFile(count) => {
                let file = match self
                    .local
                    .open_segment_file(candidate.id, SegmentFile::TimeIndex)
                {
                    // The segment was deleted or replaced. The following read handles that.
                    Err(e) if e.is_not_found() => return Ok(candidate.base),
                    other => other?,
                };
                search_file(&file, count, |e: &TimeEntry| e.timestamp <= timestamp).map_err(
                    |e| {
                        let path =
                            SegmentFile::TimeIndex.path(&self.local.folder(), candidate.base);
                        LogError::io("read", path, e)
                    },
                )?
            }
        };
        let Some(entry) = entry else {
            return Ok(candidate.base);
        };
        // The index has no checksum, so its batch must confirm the entry.
        let offset = candidate
            .base
            .saturating_add(i64::from(entry.relative_offset));
        let read = self.reader.read(offset, 1, Offset::MAX, true).ok();
        let header = read.and_then(|read| read.parts.first()?.first_header());
        let is_right = header.is_some_and(|header| {
            (header.last_offset(), header.max_timestamp) == (offset, entry.timestamp)
        });
        Ok(if is_right { offset } else { candidate.base })
    }

    fn find_max_timestamp_record(&self) -> Result<Option<TimestampedOffset>, LogError> {
        let start = self.local.offsets.local_log_start();
        let mut best: Option<MaxTimestamp> = None;
        let mut first = None;
        {
            let state = self.local.lock_state();
            self.local.check_open(&state)?;
            for (segment, end) in state.segments().with_ends(self.local.offsets.log_end()) {
                let greatest = MaxTimestamp {
                    timestamp: segment.max_timestamp,
                    offset: segment.offset_of_max_timestamp,
                };
                if end <= start {
                    continue;
                }
                if segment.base_offset < start {
                    first = Some((greatest, end)); // a part of it was deleted
                } else if best.is_none_or(|b| b.timestamp < greatest.timestamp) {
                    best = Some(greatest);
                }
            }
        }
        if let Some((greatest, end)) = first {
            let left = self.max_of_remaining(greatest, start, end)?;
            best = best.filter(|b| b.timestamp > left.timestamp).or(Some(left));
        }
        let Some(best) = best.filter(|b| b.timestamp >= 0) else {
            return Ok(None);
        };
        let batch = self.batch_at(best.offset)?;
        Ok(batch.map(|batch| max_in_batch(&batch, start)))
    }

    fn batch_at(&self, offset: Offset) -> Result<Option<Batch>, LogError> {
        let read = self.reader.read_checked(offset, 1, Offset::MAX)?;
        Ok(read.batches()?.into_iter().next())
    }

    /// Returns the maximum timestamp of the remaining records when the log starts inside a segment.
    fn max_of_remaining(
        &self,
        greatest: MaxTimestamp,
        start: Offset,
        end: Offset,
    ) -> Result<MaxTimestamp, LogError> {
        if greatest.offset >= start
            && let Some(batch) = self.batch_at(greatest.offset)?
            && batch.header().base_offset >= start
        {
            return Ok(greatest);
        }
        self.max_in_range(start, end)
    }

    /// Returns the maximum timestamp in `[start, end)`.
    fn max_in_range(&self, start: Offset, end: Offset) -> Result<MaxTimestamp, LogError> {
        let mut best = MaxTimestamp {
            timestamp: NO_TIMESTAMP,
            offset: start,
        };
        let mut at = start;
        while at < end {
            let read = self.reader.read_checked(at, STEP_BYTES, end)?;
            for batch in read.batches()? {
                let header = batch.header();
                let timestamp = if header.base_offset < start {
                    max_in_batch(&batch, start).timestamp
                } else {
                    timestamp_of_records(&header)
                };
                if timestamp > best.timestamp {
                    let offset = header.last_offset();
                    best = MaxTimestamp { timestamp, offset };
                }
            }
            if read.end_offset <= at {
                break;
            }
            at = read.end_offset;
        }
        Ok(best)
    }
}

/// A maximum timestamp in ms, and the last offset of the first batch that has it.
#[derive(Debug, Clone, Copy)]
struct MaxTimestamp {
    timestamp: i64,
    offset: Offset,
}

/// Returns the first record at or after both `timestamp` and `from`. Falls back to the batch header
/// if the records cannot be parsed, which is possible for a batch stored without validation.
fn first_at_or_after(batch: &Batch, timestamp: i64, from: Offset) -> Option<TimestampedOffset> {
    let header = batch.header();
    let found = first_record_at_or_after(batch, timestamp, from, MAX_LOOKUP_BYTES);
    let found = found.unwrap_or_else(|error| {
        tracing::warn!(
            base_offset = header.base_offset, %error,
            "cannot parse the records of a batch; the timestamp lookup uses its header instead"
        );
        Some(RecordPosition::first_from_header(&header, from))
    });
    found.map(|record| position_in(&header, record))
}

/// Returns the first record with the maximum timestamp among the records at or after `from`.
fn max_in_batch(batch: &Batch, from: Offset) -> TimestampedOffset {
    let header = batch.header();
    let found = max_timestamp_record(batch, from, MAX_LOOKUP_BYTES);
    let found = found.ok().flatten();
    let found = found.unwrap_or_else(|| RecordPosition::max_timestamp_from_header(&header));
    position_in(&header, found)
}

fn position_in(header: &BatchHeader, record: RecordPosition) -> TimestampedOffset {
    TimestampedOffset {
        offset: record.offset,
        timestamp: record.timestamp,
        leader_epoch: header.partition_leader_epoch,
    }
}
