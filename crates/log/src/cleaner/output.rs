//! Writes a cleaned segment to files with the suffix `.cleaned` (L-44, L-45).
//!
//! **Crash safety**: the next startup removes files with that suffix.

use std::fs::{File, FileTimes};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use strandline_records::Batch;
use strandline_types::{Offset, millis_or_zero};

use crate::cleaner::plan::GroupFacts;
use crate::error::LogError;
use crate::local_log::FolderGuard;
use crate::segment::{Segment, SegmentFile};
use crate::swap_steps::{CLEANED, CLEANED_KINDS};
use crate::sys;
use crate::transaction_index::{AbortSum, AbortedTransaction};

/// Flush interval in bytes. One large flush at the end would stall other files on the device.
const FLUSH_BYTES: u64 = 16 * 1024 * 1024;
/// Maximum segment size. Kafka's indexes store file positions as signed 32-bit integers.
const MAX_SEGMENT_BYTES: u64 = i32::MAX as u64;

/// A cleaned segment that is being written.
pub(crate) struct CleanedSegment {
    folder: PathBuf,
    file: File,
    segment: Segment,
    index_interval_bytes: u32,
    buffer: Vec<u8>,
    buffer_bytes: usize,
    flushed: u64,
    aborted: Vec<AbortedTransaction>,
}

impl CleanedSegment {
    /// Creates a segment at `base`. Writes are buffered up to about `buffer_bytes`.
    pub(crate) fn create(
        folder: &Path,
        base: Offset,
        index_interval_bytes: u32,
        buffer_bytes: usize,
    ) -> Result<Self, LogError> {
        // Remove leftovers of an earlier attempt.
        for kind in CLEANED_KINDS {
            sys::remove_if_exists(&kind.path_with_suffix(folder, base, CLEANED))?;
        }
        let path = SegmentFile::Log.path_with_suffix(folder, base, CLEANED);
        let file = sys::open(&path, true).map_err(|e| LogError::io("create", path, e))?;
        Ok(Self {
            folder: folder.to_owned(),
            file,
            segment: Segment::new(base, 0, 0),
            index_interval_bytes,
            buffer: Vec::with_capacity(buffer_bytes),
            buffer_bytes,
            flushed: 0,
            aborted: Vec::new(),
        })
    }

    pub(crate) fn facts(&self, has_late_segment: bool) -> GroupFacts {
        GroupFacts {
            has_late_segment,
            base_offset: self.segment.base_offset,
            size: self.segment.size,
            offset_entries: self.segment.offset_index.len(),
            time_entries: self.segment.time_index.len(),
        }
    }

    /// Appends a batch. Fails on a write error or if the segment would exceed the maximum size.
    pub(crate) fn append(&mut self, batch: &Batch, modified_ms: i64) -> Result<(), LogError> {
        if self.segment.size + batch.size_in_bytes() as u64 > MAX_SEGMENT_BYTES {
            let reason = "the cleaned segment would exceed 2 GiB";
            return Err(LogError::corrupt(self.path(SegmentFile::Log), reason));
        }
        self.segment
            .append(&batch.header(), self.index_interval_bytes, modified_ms);
        self.buffer.extend_from_slice(batch.head());
        self.buffer.extend_from_slice(batch.body());
        if self.buffer.len() >= self.buffer_bytes {
            self.write()?;
        }
        Ok(())
    }

    /// Keeps the index entry of an aborted transaction whose marker was appended.
    pub(crate) fn note_aborted(&mut self, aborted: AbortedTransaction) {
        self.aborted.push(aborted);
    }

    fn path(&self, kind: SegmentFile) -> PathBuf {
        kind.path_with_suffix(&self.folder, self.segment.base_offset, CLEANED)
    }

    fn write(&mut self) -> Result<(), LogError> {
        let at = self.segment.size - self.buffer.len() as u64;
        sys::write_all_at(&self.file, &self.buffer, at)
            .map_err(|e| LogError::io("write", self.path(SegmentFile::Log), e))?;
        self.buffer.clear();
        if self.segment.size - self.flushed > FLUSH_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), LogError> {
        self.flushed = self.segment.size;
        sys::sync_data(&self.file)
            .map_err(|e| LogError::io("flush", self.path(SegmentFile::Log), e))
    }

    /// Completes and flushes the files and their directory entries. The segment gets the
    /// modification time of its newest source segment (L-45).
    pub(crate) fn finish(mut self, modified_ms: i64) -> Result<Segment, LogError> {
        self.segment.index_max_timestamp();
        self.write()?;
        let time = UNIX_EPOCH + millis_or_zero(modified_ms);
        self.file
            .set_times(FileTimes::new().set_modified(time))
            .and_then(|()| sys::sync_data(&self.file))
            .map_err(|e| LogError::io("flush", self.path(SegmentFile::Log), e))?;
        let offsets = self.segment.offset_index.encode_buffered(|_| true);
        let times = self.segment.time_index.encode_buffered(|_| true);
        self.put(SegmentFile::OffsetIndex, &offsets.bytes)?;
        self.put(SegmentFile::TimeIndex, &times.bytes)?;
        if !self.aborted.is_empty() {
            let encoded = self.aborted.iter().map(AbortedTransaction::encode);
            let bytes: Vec<u8> = encoded.flatten().collect();
            self.put(SegmentFile::TransactionIndex, &bytes)?;
        }
        sys::sync_parent(&self.path(SegmentFile::Log))?;
        let mut segment = self.segment;
        segment.offset_index.written(offsets.count);
        segment.time_index.written(times.count);
        segment.written_size = segment.size;
        segment.has_aborts = !self.aborted.is_empty();
        segment.aborts = AbortSum::of(&self.aborted);
        segment.modified_ms = modified_ms;
        segment.created_ms = modified_ms;
        Ok(segment)
    }

    fn put(&self, kind: SegmentFile, bytes: &[u8]) -> Result<(), LogError> {
        let path = self.path(kind);
        let write = || {
            let file = sys::create(&path)?;
            sys::write_all_at(&file, bytes, 0)?;
            sys::sync_data(&file)
        };
        write().map_err(|e| LogError::io("write", path.clone(), e))
    }

    /// Removes all `.cleaned` files of earlier rounds. If they remained, recovery could mistake a
    /// later round's complete segment for an unfinished one and discard it (L-25).
    ///
    /// No other round may be working on the log.
    pub(crate) fn discard_all(folder: &FolderGuard<'_>) -> Result<(), LogError> {
        let folder = folder.path();
        let entries = std::fs::read_dir(folder).map_err(|e| LogError::io("list", folder, e))?;
        let mut is_changed = false;
        for entry in entries {
            let path = entry.map_err(|e| LogError::io("list", folder, e))?.path();
            if path.to_string_lossy().ends_with(CLEANED) {
                sys::remove_if_exists(&path)?;
                is_changed = true;
            }
        }
        if is_changed {
            sys::sync_folder(folder)?;
        }
        Ok(())
    }

    /// Removes the `.cleaned` files of the segment at `base`.
    pub(crate) fn discard(folder: &FolderGuard<'_>, base: Offset) -> Result<(), LogError> {
        // Remove the log file last: while it exists, recovery discards the other files.
        for kind in CLEANED_KINDS {
            sys::remove_if_exists(&kind.path_with_suffix(folder.path(), base, CLEANED))?;
        }
        Ok(())
    }
}
