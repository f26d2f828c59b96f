//! Reads whole batches from the tail and the files (F-4, F-5, F-10, F-20).

use std::sync::Arc;

use strandline_env::Buffer;
use strandline_types::Offset;

use crate::error::LogError;
use crate::fetch::{FetchPart, FileSlice, LogRead};
use crate::local_log::LocalLog;
use crate::log::checker::LogChecker;
use crate::log::segment_reader::{Limits, SegmentRead, SegmentReader};

/// Maximum parts per read, so that tiny segments do not make a read slow.
const MAX_PARTS: usize = 256;

/// The position of an offset in the log's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPosition {
    /// The offset.
    pub offset: Offset,
    /// First offset of its segment.
    pub segment_base: Offset,
    /// Byte position within the segment.
    pub position: u64,
}

/// Reads the local records of a log by offset.
#[derive(Debug, Clone)]
pub struct LogReader {
    local: Arc<LocalLog>,
}

impl LogReader {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self { local }
    }

    /// Reads up to `max_bytes` of whole batches, from the batch that holds `start` up to `upper`
    /// (exclusive). With `min_one`, the first batch is returned regardless of its size.
    ///
    /// Reads index files and batch headers, so it may block. [`LogReader::read_from_memory`] does not.
    ///
    /// The result is empty if `start` is at the log end or at `upper`. It is also empty if a
    /// concurrent compaction removed all records in `start..upper`. The caller should then check
    /// the log's offsets again (L-47).
    ///
    /// Fails with [`LogError::OffsetOutOfRange`] if `start` is below the local log start offset or
    /// above the log end offset.
    pub fn read(
        &self,
        start: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Result<LogRead, LogError> {
        let limits = Limits {
            max_bytes,
            upper,
            min_one,
        };
        self.read_range(start, limits, true)
    }

    /// Like [`LogReader::read`] with `min_one`, but loads the batches and ends before damaged ones. Fails with
    /// [`LogError::Corrupt`] if the first is damaged (H-14).
    pub fn read_checked(
        &self,
        start: Offset,
        max_bytes: usize,
        upper: Offset,
    ) -> Result<LogRead, LogError> {
        let mut read = self.read(start, max_bytes, upper, true)?;
        let buffer = Buffer::unpooled(read.file_bytes());
        match self.checker().verify_into(start, &mut read, Some(buffer))? {
            Some(damage) if read.parts.is_empty() => {
                Err(LogError::corrupt(&*self.local.folder(), damage.reason))
            }
            _ => Ok(read),
        }
    }

    /// Like [`LogReader::read`], but reads only files, so the result keeps no batch in memory. Stops at
    /// the written end offset.
    pub fn read_from_files(
        &self,
        start: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Result<LogRead, LogError> {
        let limits = Limits {
            max_bytes,
            upper,
            min_one,
        };
        self.read_range(start, limits, false)
    }

    /// Like [`LogReader::read`], but reads only from memory. Returns `None` if `start` is not in the
    /// tail.
    pub fn read_from_memory(
        &self,
        start: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Option<Result<LogRead, LogError>> {
        let upper = match self.check_range(start) {
            Ok(end) => end.min(upper),
            Err(e) => return Some(Err(e)),
        };
        let mut read = LogRead::empty(start);
        if start < upper {
            read.add_tail(self.local.tail.read(start, max_bytes, upper, min_one)?);
        }
        Some(Ok(read))
    }

    /// Returns the position of the first written batch at or after `offset`, if any. For the
    /// written end offset, returns the position of the next batch.
    pub fn position_of(&self, offset: Offset) -> Result<Option<LogPosition>, LogError> {
        let state = self.local.lock_state();
        if offset == self.local.offsets.written_end() {
            return Ok(state
                .segments()
                .floor(offset)
                .map(|(segment, _)| LogPosition {
                    offset,
                    segment_base: segment.base_offset,
                    position: segment.written_size,
                }));
        }
        drop(state);
        let slice = self.written_slice(offset, Offset::MAX)?;
        let state = self.local.lock_state();
        let segment = state.segments().floor(offset);
        Ok(slice
            .zip(segment)
            .map(|((slice, _), (segment, _))| LogPosition {
                offset,
                segment_base: segment.base_offset,
                position: slice.position,
            }))
    }

    /// Returns the position of the damage that [`LogReader::position_of`] has met, unless it is repaired. Reads the
    /// whole segment.
    pub fn position_of_damage(&self, offset: Offset) -> Result<Option<LogPosition>, LogError> {
        let all = self.checker().find_corruption(offset..offset + 1)?;
        let found = all.iter().find(|corrupt| corrupt.damage.to > offset);
        let state = self.local.lock_state();
        let segment = state.segments().floor(offset);
        Ok(found
            .zip(segment)
            .map(|(corrupt, (segment, _))| LogPosition {
                offset,
                segment_base: segment.base_offset,
                position: corrupt.damage.bytes.start,
            }))
    }

    fn checker(&self) -> LogChecker {
        LogChecker::new(Arc::clone(&self.local))
    }

    /// Returns a file range of written batches within one segment, and the offset after it. The
    /// range runs from the batch that holds `start` up to `upper` (exclusive).
    pub(crate) fn written_slice(
        &self,
        mut start: Offset,
        upper: Offset,
    ) -> Result<Option<(FileSlice, Offset)>, LogError> {
        let limits = Limits {
            max_bytes: usize::MAX,
            upper,
            min_one: true,
        };
        loop {
            match self.read_segment(start, limits)? {
                SegmentRead::Slice(slice, end_offset, _) => return Ok(Some((slice, end_offset))),
                SegmentRead::ContinueAt(next) if next > start && next < upper => start = next,
                SegmentRead::Replaced => {}
                SegmentRead::ContinueAt(_) | SegmentRead::Nothing => return Ok(None),
            }
        }
    }

    fn read_range(
        &self,
        start: Offset,
        all: Limits,
        may_use_tail: bool,
    ) -> Result<LogRead, LogError> {
        let upper = self.check_range(start)?.min(all.upper);
        let mut read = LogRead::empty(start);
        while read.end_offset < upper && read.parts.len() < MAX_PARTS {
            let limits = Limits {
                max_bytes: all.max_bytes.saturating_sub(read.size_in_bytes),
                upper,
                min_one: all.min_one && read.parts.is_empty(),
            };
            let at = read.end_offset;
            if may_use_tail
                && let Some(tail) =
                    self.local
                        .tail
                        .read(at, limits.max_bytes, upper, limits.min_one)
            {
                read.add_tail(tail);
                break;
            }
            match self.read_segment(at, limits) {
                Ok(SegmentRead::Slice(slice, end_offset, ends)) => {
                    read.size_in_bytes += slice.len;
                    read.end_offset = end_offset;
                    read.parts.push(FetchPart::File(slice));
                    if !ends {
                        break;
                    }
                }
                Ok(SegmentRead::ContinueAt(next)) if next > at => read.end_offset = next,
                Ok(SegmentRead::Replaced) => {}
                Ok(_) => break,
                // Retention deleted the segment during the read. The earlier parts are still valid.
                Err(e) if e.is_not_found() && !read.parts.is_empty() => break,
                // The next read starts at the damage, so its caller asks for the repair of the right segment.
                Err(LogError::Corrupt { .. }) if !read.parts.is_empty() => break,
                Err(e) if e.is_not_found() => {
                    self.check_range(start)?;
                    return Err(self.read_failed(e));
                }
                Err(e) => return Err(self.read_failed(e)),
            }
        }
        if read.parts.is_empty() {
            read.end_offset = start;
        }
        Ok(read)
    }

    /// Checks that `start` is in range and returns the log end offset.
    fn check_range(&self, start: Offset) -> Result<Offset, LogError> {
        self.local.check_open(&self.local.lock_state())?;
        let offsets = self.local.offsets.view();
        if start < offsets.local_log_start || start > offsets.log_end {
            return Err(offsets.out_of_range(start));
        }
        Ok(offsets.log_end)
    }

    fn read_failed(&self, error: LogError) -> LogError {
        // The log's owner reports damage, once it has looked for an intact copy.
        if !matches!(error, LogError::Corrupt { .. }) {
            tracing::error!(partition = %self.local.partition, %error, "cannot read the log");
        }
        error
    }

    fn read_segment(&self, at: Offset, limits: Limits) -> Result<SegmentRead, LogError> {
        match SegmentReader::at(&self.local, at, limits)? {
            Some(segment) => segment.read(),
            None => Ok(SegmentRead::Nothing),
        }
    }
}
