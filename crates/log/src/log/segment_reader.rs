//! Finds the file range of a read within one segment, with the help of its offset index (F-4, L-47).

use std::fs::File;

use strandline_types::Offset;

use crate::error::LogError;
use crate::fetch::FileSlice;
use crate::index::{Found, search_file};
use crate::local_log::LocalLog;
use crate::log::index_repair;
use crate::offset_index::OffsetEntry;
use crate::scan::{BatchWalk, FileBatch, WalkError};
use crate::segment::{SegmentFile, SegmentId};

/// Buffer size for scanning batch headers: one index interval.
const WINDOW_BYTES: usize = 4096;
/// Buffer size for verifying a batch.
const CHECK_WINDOW_BYTES: usize = 64 << 10;

/// The limits of one read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) max_bytes: usize,
    pub(super) upper: Offset,
    pub(super) min_one: bool,
}

/// Outcome of reading one segment.
pub(super) enum SegmentRead {
    /// A range, the offset after it, and whether the segment ends there.
    Slice(FileSlice, Offset, bool),
    /// Nothing fits, or nothing is below the upper bound.
    Nothing,
    /// The segment has no batch at or above the requested offset. Continue at this offset.
    ContinueAt(Offset),
    /// The cleaner replaced the segment during the read. Retry (L-47).
    Replaced,
}

/// One read of a segment. It has a snapshot of the segment, taken under the log's lock.
pub(super) struct SegmentReader<'l> {
    local: &'l LocalLog,
    start: Offset,
    limits: Limits,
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

impl<'l> SegmentReader<'l> {
    /// Prepares a read from `at`. Returns `None` if no segment starts at or before it.
    pub(super) fn at(
        local: &'l LocalLog,
        at: Offset,
        limits: Limits,
    ) -> Result<Option<Self>, LogError> {
        let state = local.lock_state();
        local.check_open(&state)?;
        let Some((segment, next_base)) = state.segments().floor(at) else {
            return Ok(None);
        };
        let base = segment.base_offset;
        let last_at_most = |offset: Offset| {
            move |e: &OffsetEntry| base.saturating_add(i64::from(e.relative_offset)) <= offset
        };
        let written_end = local.offsets.written_end();
        let reader = Self {
            local,
            start: at,
            limits,
            id: segment.id(),
            base,
            size: segment.written_size,
            end_offset: next_base.unwrap_or(written_end).min(written_end),
            next_base,
            at_start: segment.offset_index.last_where(last_at_most(at)),
            at_upper: segment
                .offset_index
                .last_where(last_at_most(limits.upper.saturating_sub(1))),
            in_file: segment.offset_index.file_len(),
        };
        Ok(Some(reader))
    }

    /// Reads the index and batch headers, so it may block.
    pub(super) fn read(&self) -> Result<SegmentRead, LogError> {
        match self.read_file() {
            Err(error) if error.is_not_found() && self.local.is_replaced(self.id) => {
                Ok(SegmentRead::Replaced)
            }
            other => other,
        }
    }

    fn read_file(&self) -> Result<SegmentRead, LogError> {
        let at = self.start;
        let limits = self.limits;
        // Skip to the next segment only if this one is fully written. Otherwise its remaining
        // batches are still in memory.
        let skip = self.next_base.filter(|next| *next == self.end_offset);
        let skip = skip.map_or(SegmentRead::Nothing, SegmentRead::ContinueAt);
        if self.size == 0 || at >= self.end_offset {
            return Ok(skip);
        }
        let file = self.local.open_segment_file(self.id, SegmentFile::Log)?;
        let Some(first) = self.find_batch(&file, at)? else {
            return Ok(skip);
        };
        let start = first.position;
        let first_fits = first.end() - start <= limits.max_bytes as u64 || limits.min_one;
        if first.header.next_offset() > limits.upper || !first_fits {
            return Ok(SegmentRead::Nothing);
        }
        let limit = start.saturating_add(limits.max_bytes as u64);
        let (end, end_offset) = if self.end_offset <= limits.upper && self.size <= limit {
            (self.size, self.end_offset)
        } else {
            self.find_end(&file, &first, limit, limits.upper)?
        };
        let len = usize::try_from(end - start).unwrap_or(usize::MAX);
        let ends = end == self.size && self.next_base.is_some();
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

    /// Returns the first batch whose last offset is at least `at`.
    fn find_batch(&self, file: &File, at: Offset) -> Result<Option<FileBatch>, LogError> {
        let base = self.base;
        let wanted = |e: &OffsetEntry| base.saturating_add(i64::from(e.relative_offset)) <= at;
        let from = self.look_up(file, self.at_start, wanted)?;
        let mut walk = BatchWalk::new(file, from, self.size, WINDOW_BYTES);
        let mut previous: Option<FileBatch> = None;
        let found = loop {
            let next = previous.map_or(base, |batch| batch.header.next_offset());
            // The lookup has compared an indexed batch with its entry.
            let is_expected = next == at || previous.is_none() && from > 0;
            match self.step(&mut walk, next) {
                Ok(Some(batch)) if batch.header.last_offset() < at => previous = Some(batch),
                Ok(Some(batch)) if batch.header.base_offset == at && is_expected => {
                    break Ok(Some(batch));
                }
                Ok(found) => break self.confirm(file, at, previous, found).map(|()| found),
                Err(error) => break Err(error),
            }
        };
        found.or_else(|error| {
            let found = self.find_after_damage(file, from, at);
            found.map(Some).ok_or(error)
        })
    }

    /// Confirms that `at` is inside `found`, or in a gap after `previous`. A damaged offset or length has the
    /// same effect, and the reader would miss records (H-14).
    fn confirm(
        &self,
        file: &File,
        at: Offset,
        previous: Option<FileBatch>,
        found: Option<FileBatch>,
    ) -> Result<(), LogError> {
        let path = || SegmentFile::Log.path(&self.local.folder(), self.base);
        if let Some(batch) = found.filter(|batch| self.overlaps_next(file, batch)) {
            let reason = format!("position {}: the offsets are out of order", batch.position);
            return Err(LogError::corrupt(path(), reason));
        }
        let doubted = match found {
            Some(batch) if batch.header.base_offset == at => None,
            Some(batch) if batch.header.base_offset < at => found,
            _ => previous,
        };
        let Some(batch) = doubted else {
            return Ok(());
        };
        let mut walk = BatchWalk::new(file, batch.position, batch.end(), CHECK_WINDOW_BYTES);
        walk.verify(&batch).map_err(|e| e.in_file(path()))
    }

    fn overlaps_next(&self, file: &File, batch: &FileBatch) -> bool {
        let next = BatchWalk::new(file, batch.end(), self.size, 0).next();
        matches!(next, Ok(Some(next)) if next.header.base_offset < batch.header.next_offset())
    }

    /// Finds the batch that holds `at` after a corrupt batch. Searches by checksum, because the
    /// corrupt batch's length may be wrong.
    fn find_after_damage(&self, file: &File, from: u64, at: Offset) -> Option<FileBatch> {
        let mut walk = BatchWalk::new(file, from, self.size, WINDOW_BYTES);
        // The end of the last batch that has continued its predecessor.
        let mut next = (from == 0).then_some(self.base);
        loop {
            let found = walk.next().and_then(|batch| match batch {
                Some(batch) => walk.verify(&batch).map(|()| Some(batch)),
                None => Ok(None),
            });
            match found {
                // The offset can be corrupt even though the checksum, which excludes it, is valid.
                Ok(Some(batch)) if batch.header.next_offset() > self.end_offset => {}
                Ok(Some(batch)) if Some(batch.header.base_offset) < next => {}
                Ok(Some(batch))
                    if next.is_some_and(|next| next < batch.header.base_offset)
                        && self.overlaps_next(file, &batch) => {}
                Ok(Some(batch)) if batch.header.last_offset() >= at => {
                    return Some(batch).filter(|batch| batch.header.base_offset <= at);
                }
                Ok(Some(batch)) if next.is_none_or(|next| next == batch.header.base_offset) => {
                    next = Some(batch.header.next_offset());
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
    /// and offset `upper`. The search starts after `first`.
    fn find_end(
        &self,
        file: &File,
        first: &FileBatch,
        limit: u64,
        upper: Offset,
    ) -> Result<(u64, Offset), LogError> {
        let base = self.base;
        let by_offset = |e: &OffsetEntry| base.saturating_add(i64::from(e.relative_offset)) < upper;
        let by_position = |e: &OffsetEntry| u64::from(e.position) <= limit;
        let mut close = self.look_up(file, self.at_upper, by_offset)?;
        if close > limit {
            let at = self.look_up_by_position(file, by_position)?;
            close = close.min(at);
        }
        let mut end = first.end();
        let mut end_offset = first.header.next_offset();
        let mut walk = BatchWalk::new(file, close.max(end), self.size, WINDOW_BYTES);
        // Stop at corruption. The earlier batches are valid, and the next read reports the error.
        while let Ok(Some(batch)) = self.step(&mut walk, end_offset) {
            if batch.end() > limit || batch.header.next_offset() > upper {
                // End the read before this batch. The index lookup may have jumped ahead of `end`,
                // but the batches that it skipped are within both limits.
                if batch.position > end {
                    end = batch.position;
                    end_offset = batch.header.base_offset;
                }
                return Ok((end, end_offset));
            }
            end = batch.end();
            end_offset = batch.header.next_offset();
        }
        Ok((end, end_offset))
    }

    fn step(&self, walk: &mut BatchWalk<'_>, next: Offset) -> Result<Option<FileBatch>, LogError> {
        let path = || SegmentFile::Log.path(&self.local.folder(), self.base);
        let batch = walk.next().map_err(|e| e.in_file(path()))?;
        match batch {
            Some(batch)
                if batch.header.base_offset < next
                    || batch.header.last_offset() >= self.end_offset =>
            {
                let reason = format!("position {}: the offsets are out of order", batch.position);
                Err(LogError::corrupt(path(), reason))
            }
            batch => Ok(batch),
        }
    }

    /// Returns the position from the offset index, after checking that the expected batch starts
    /// there. Returns 0 if the entry is missing or wrong, which is slower but still correct.
    fn look_up(
        &self,
        file: &File,
        found: Found<OffsetEntry>,
        wanted: impl Fn(&OffsetEntry) -> bool,
    ) -> Result<u64, LogError> {
        let entry = match found {
            Found::Entry(entry) => Some(entry),
            Found::Nowhere => None,
            Found::InFile(count) => {
                let index = self
                    .local
                    .open_segment_file(self.id, SegmentFile::OffsetIndex)?;
                search_file(&index, count, wanted).map_err(|e| {
                    let path = SegmentFile::OffsetIndex.path(&self.local.folder(), self.base);
                    LogError::io("read", path, e)
                })?
            }
        };
        let Some(entry) = entry else { return Ok(0) };
        let position = u64::from(entry.position);
        let mut walk = BatchWalk::new(file, position, self.size, 0);
        let offset = self.base.saturating_add(i64::from(entry.relative_offset));
        match walk.next() {
            Ok(Some(batch)) if batch.header.last_offset() == offset => Ok(position),
            Err(WalkError::Io(e)) => Err(LogError::io(
                "read",
                SegmentFile::Log.path(&self.local.folder(), self.base),
                e,
            )),
            // Only an entry in memory can belong to a batch that is not written yet.
            _ if position >= self.size
                && offset >= self.end_offset
                && matches!(found, Found::Entry(_)) =>
            {
                Ok(self.size)
            }
            _ => {
                self.repair_index(entry);
                Ok(0)
            }
        }
    }

    fn repair_index(&self, wrong: OffsetEntry) {
        let partition = &self.local.partition;
        let base = self.base;
        match index_repair::repair(self.local, self.id, wrong) {
            Ok(true) => {
                tracing::warn!(%partition, base, "the offset index does not match the log; repaired it from the batches")
            }
            // The read needs no index.
            Ok(false) | Err(_) => {
                tracing::error!(%partition, base, suppressed = tracing::field::Empty, "the offset index does not match the log; scanning the segment instead")
            }
        }
    }

    fn look_up_by_position(
        &self,
        file: &File,
        wanted: impl Fn(&OffsetEntry) -> bool + Copy,
    ) -> Result<u64, LogError> {
        let found = {
            let mut state = self.local.lock_state();
            let segment = state.segment_mut(self.base);
            segment.map_or(Found::InFile(self.in_file), |s| {
                s.offset_index.last_where(wanted)
            })
        };
        self.look_up(file, found, wanted)
    }
}
