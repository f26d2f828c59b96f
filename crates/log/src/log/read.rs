//! Reading whole batches from the tail and the files (F-4, F-5, F-10, F-20).

use std::fs::File;

use strandline_types::Offset;

use super::Log;
use crate::error::LogError;
use crate::fetch::{FetchPart, FileSlice, LogRead};
use crate::index::{Found, search_file};
use crate::offset_index::OffsetEntry;
use crate::scan::{BatchWalk, FileBatch, WalkError};
use crate::segment::{SegmentFile, SegmentId};

/// Buffer size for scanning batch headers: one index interval.
const WINDOW_BYTES: usize = 4096;
/// Maximum parts per read, so that tiny segments do not make a read slow.
const MAX_PARTS: usize = 256;

/// Returns the start position, end position and next offset of a batch.
fn batch_bounds(batch: &FileBatch) -> (u64, u64, Offset) {
    (batch.position, batch.end(), batch.header.next_offset())
}

/// The limits of one read.
#[derive(Debug, Clone, Copy)]
struct Limits {
    max_bytes: usize,
    upper: Offset,
    min_one: bool,
}

/// A snapshot of a segment, taken under the log's lock.
struct SegmentView {
    id: SegmentId,
    base: Offset,
    /// Number of written bytes.
    size: u64,
    /// Offset after the last written batch.
    end_offset: Offset,
    /// Base offset of the next segment, if any.
    next_base: Option<Offset>,
    at_start: Found<OffsetEntry>,
    at_upper: Found<OffsetEntry>,
    /// Entries of the offset index that are in its file.
    in_file: u32,
}

/// Outcome of reading one segment.
enum SegmentRead {
    /// A range, the offset after it, and whether the segment ends there.
    Slice(FileSlice, Offset, bool),
    /// Nothing fits, or nothing is below the upper bound.
    Nothing,
    /// The segment has no batch at or above the requested offset. Continue at this offset.
    ContinueAt(Offset),
    /// The cleaner replaced the segment during the read. Retry (L-47).
    Replaced,
}

impl Log {
    /// Reads up to `max_bytes` of whole batches, from the batch that holds `start` up to `upper`
    /// (exclusive). With `min_one`, the first batch is returned regardless of its size.
    ///
    /// Reads index files and batch headers, so it may block. [`Log::read_from_memory`] does not.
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

    /// Like [`Log::read`], but reads only files, so the result keeps no batch in memory. Stops at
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
                && let Some(tail) = self.tail.read(at, limits.max_bytes, upper, limits.min_one)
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

    /// Like [`Log::read`], but reads only from memory. Returns `None` if `start` is not in the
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
            read.add_tail(self.tail.read(start, max_bytes, upper, min_one)?);
        }
        Some(Ok(read))
    }

    /// Checks that `start` is in range and returns the log end offset.
    fn check_range(&self, start: Offset) -> Result<Offset, LogError> {
        self.check_open(&self.state.lock())?;
        let offsets = self.offsets.view();
        if start < offsets.local_log_start || start > offsets.log_end {
            return Err(offsets.out_of_range(start));
        }
        Ok(offsets.log_end)
    }

    fn read_failed(&self, error: LogError) -> LogError {
        // The log's owner reports damage, once it has looked for an intact copy.
        if !matches!(error, LogError::Corrupt { .. }) {
            tracing::error!(partition = %self.partition, %error, "cannot read the log");
        }
        error
    }

    fn view_segment(&self, at: Offset, upper: Offset) -> Result<Option<SegmentView>, LogError> {
        let state = self.state.lock();
        self.check_open(&state)?;
        let Some((segment, next_base)) = state.segments.floor(at) else {
            return Ok(None);
        };
        let base = segment.base_offset;
        let last_at_most = |offset: Offset| {
            move |e: &OffsetEntry| base.saturating_add(i64::from(e.relative_offset)) <= offset
        };
        let written_end = self.offsets.written_end();
        let view = SegmentView {
            id: segment.id(),
            base,
            size: segment.written_size,
            end_offset: next_base.unwrap_or(written_end).min(written_end),
            next_base,
            at_start: segment.offset_index.last_where(last_at_most(at)),
            at_upper: segment
                .offset_index
                .last_where(last_at_most(upper.saturating_sub(1))),
            in_file: segment.offset_index.file_len(),
        };
        Ok(Some(view))
    }

    fn read_segment(&self, at: Offset, limits: Limits) -> Result<SegmentRead, LogError> {
        let Some(view) = self.view_segment(at, limits.upper)? else {
            return Ok(SegmentRead::Nothing);
        };
        match self.read_view(&view, at, limits) {
            Err(e) if e.is_not_found() && self.is_replaced(view.id) => Ok(SegmentRead::Replaced),
            other => other,
        }
    }

    fn read_view(
        &self,
        view: &SegmentView,
        at: Offset,
        limits: Limits,
    ) -> Result<SegmentRead, LogError> {
        // Skip to the next segment only if this one is fully written. Otherwise its remaining
        // batches are still in memory.
        let skip = view.next_base.filter(|next| *next == view.end_offset);
        let skip = skip.map_or(SegmentRead::Nothing, SegmentRead::ContinueAt);
        if view.size == 0 || at >= view.end_offset {
            return Ok(skip);
        }
        let file = self.open_segment_file(view.id, SegmentFile::Log)?;
        let Some((start, first_end, first_next)) = self.find_batch(view, &file, at)? else {
            return Ok(skip);
        };
        let first_fits = first_end - start <= limits.max_bytes as u64 || limits.min_one;
        if first_next > limits.upper || !first_fits {
            return Ok(SegmentRead::Nothing);
        }
        let limit = start.saturating_add(limits.max_bytes as u64);
        let (end, end_offset) = if view.end_offset <= limits.upper && view.size <= limit {
            (view.size, view.end_offset)
        } else {
            self.find_end(view, &file, (first_end, first_next), limit, limits.upper)?
        };
        let len = usize::try_from(end - start).unwrap_or(usize::MAX);
        let ends = end == view.size && view.next_base.is_some();
        Ok(SegmentRead::Slice(
            FileSlice {
                file,
                position: start,
                len,
            },
            end_offset,
            ends,
        ))
    }

    /// Returns the start position, end position and next offset of the first batch whose last
    /// offset is at least `at`.
    fn find_batch(
        &self,
        view: &SegmentView,
        file: &File,
        at: Offset,
    ) -> Result<Option<(u64, u64, Offset)>, LogError> {
        let base = view.base;
        let wanted = |e: &OffsetEntry| base.saturating_add(i64::from(e.relative_offset)) <= at;
        let from = self.look_up(view, file, view.at_start, wanted)?;
        let mut walk = BatchWalk::new(file, from, view.size, WINDOW_BYTES);
        let mut next = base;
        loop {
            match self.step(view, &mut walk, next) {
                Ok(Some(batch)) if batch.header.last_offset() >= at => {
                    return Ok(Some(batch_bounds(&batch)));
                }
                Ok(Some(batch)) => next = batch.header.next_offset(),
                Ok(None) => return Ok(None),
                Err(error) => {
                    let found = self.find_after_damage(view, file, from, at);
                    return found.map(|batch| Some(batch_bounds(&batch))).ok_or(error);
                }
            }
        }
    }

    /// Finds the batch that holds `at` after a corrupt batch. Searches by checksum, because the
    /// corrupt batch's length may be wrong.
    fn find_after_damage(
        &self,
        view: &SegmentView,
        file: &File,
        from: u64,
        at: Offset,
    ) -> Option<FileBatch> {
        let mut walk = BatchWalk::new(file, from, view.size, WINDOW_BYTES);
        // The end of the last batch that has continued its predecessor.
        let mut next = (from == 0).then_some(view.base);
        loop {
            let found = walk.next().and_then(|batch| match batch {
                Some(batch) => walk.verify(&batch).map(|()| Some(batch)),
                None => Ok(None),
            });
            match found {
                // The offset can be corrupt even though the checksum, which excludes it, is valid.
                Ok(Some(batch)) if batch.header.next_offset() > view.end_offset => {}
                Ok(Some(batch)) if Some(batch.header.base_offset) < next => {}
                Ok(Some(batch)) if batch.header.last_offset() >= at => {
                    return Some(batch).filter(|batch| batch.header.base_offset <= at);
                }
                Ok(Some(it)) if next.is_none_or(|next| next == it.header.base_offset) => {
                    next = Some(it.header.next_offset());
                }
                Ok(Some(_)) => {}
                Ok(None) => return None,
                Err(_) => {
                    if !walk.skip_damage().unwrap_or(false) {
                        return None;
                    }
                }
            }
        }
    }

    /// Returns the position and offset of the last batch boundary at or below both position `limit`
    /// and offset `upper`. The search starts at the boundary `from`.
    fn find_end(
        &self,
        view: &SegmentView,
        file: &File,
        from: (u64, Offset),
        limit: u64,
        upper: Offset,
    ) -> Result<(u64, Offset), LogError> {
        let base = view.base;
        let by_offset = |e: &OffsetEntry| base.saturating_add(i64::from(e.relative_offset)) < upper;
        let by_position = |e: &OffsetEntry| u64::from(e.position) <= limit;
        let mut close = self.look_up(view, file, view.at_upper, by_offset)?;
        if close > limit {
            let at = self.look_up_by_position(view, file, by_position)?;
            close = close.min(at);
        }
        let (mut end, mut end_offset) = from;
        let mut walk = BatchWalk::new(file, close.max(end), view.size, WINDOW_BYTES);
        // Stop at corruption. The earlier batches are valid, and the next read reports the error.
        while let Ok(Some(batch)) = self.step(view, &mut walk, end_offset) {
            if batch.end() > limit || batch.header.next_offset() > upper {
                // End the read before this batch. The index lookup may have jumped ahead of `end`,
                // but the batches that it skipped are within both limits.
                if batch.position > end {
                    (end, end_offset) = (batch.position, batch.header.base_offset);
                }
                return Ok((end, end_offset));
            }
            (end, end_offset) = (batch.end(), batch.header.next_offset());
        }
        Ok((end, end_offset))
    }

    fn step(
        &self,
        view: &SegmentView,
        walk: &mut BatchWalk<'_>,
        next: Offset,
    ) -> Result<Option<FileBatch>, LogError> {
        let path = || SegmentFile::Log.path(&self.folder(), view.base);
        let batch = walk.next().map_err(|e| e.in_file(path()))?;
        match batch {
            Some(it)
                if it.header.base_offset < next || it.header.last_offset() >= view.end_offset =>
            {
                let reason = format!("position {}: the offsets are out of order", it.position);
                Err(LogError::corrupt(path(), reason))
            }
            batch => Ok(batch),
        }
    }

    /// Returns the position from the offset index, after checking that the expected batch starts
    /// there. Returns 0 if the entry is missing or wrong, which is slower but still correct.
    fn look_up(
        &self,
        view: &SegmentView,
        file: &File,
        found: Found<OffsetEntry>,
        wanted: impl Fn(&OffsetEntry) -> bool,
    ) -> Result<u64, LogError> {
        let entry = match found {
            Found::Entry(entry) => Some(entry),
            Found::Nowhere => None,
            Found::InFile(count) => {
                let index = self.open_segment_file(view.id, SegmentFile::OffsetIndex)?;
                search_file(&index, count, wanted).map_err(|e| {
                    let path = SegmentFile::OffsetIndex.path(&self.folder(), view.base);
                    LogError::io("read", path, e)
                })?
            }
        };
        let Some(entry) = entry else { return Ok(0) };
        let position = u64::from(entry.position);
        let mut walk = BatchWalk::new(file, position, view.size, 0);
        let offset = view.base.saturating_add(i64::from(entry.relative_offset));
        match walk.next() {
            Ok(Some(batch)) if batch.header.last_offset() == offset => Ok(position),
            Err(WalkError::Io(e)) => Err(LogError::io(
                "read",
                SegmentFile::Log.path(&self.folder(), view.base),
                e,
            )),
            // Only an entry in memory can belong to a batch that is not written yet.
            _ if position >= view.size
                && offset >= view.end_offset
                && matches!(found, Found::Entry(_)) =>
            {
                Ok(view.size)
            }
            _ => {
                let base = view.base;
                tracing::error!(
                    partition = %self.partition, base,
                    "the offset index does not match the log; scanning the segment instead"
                );
                Ok(0)
            }
        }
    }

    fn look_up_by_position(
        &self,
        view: &SegmentView,
        file: &File,
        wanted: impl Fn(&OffsetEntry) -> bool + Copy,
    ) -> Result<u64, LogError> {
        let found = {
            let mut state = self.state.lock();
            let segment = state.segments.at_mut(view.base);
            segment.map_or(Found::InFile(view.in_file), |s| {
                s.offset_index.last_where(wanted)
            })
        };
        self.look_up(view, file, found, wanted)
    }
}
