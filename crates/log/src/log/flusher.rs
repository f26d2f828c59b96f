//! Flushes the files of a log, and advances its recovery point (L-27, P-60).

use std::fs::File;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use strandline_types::Offset;

use crate::dir_log::Flush;
use crate::error::LogError;
use crate::janitor::Task;
use crate::local_log::{LocalLog, LogState};
use crate::log::start::LogStart;
use crate::segment::{SegmentFile, SegmentId};
use crate::sys;

/// Delay before retrying a flush that lacked a file handle or disk space.
const RETRY_MS: i64 = 1000;

/// Makes the written batches of a log durable.
#[derive(Debug)]
pub struct LogFlusher {
    local: Arc<LocalLog>,
    /// Time of the next flush scheduled for `flush.ms`.
    due: Mutex<Option<Instant>>,
}

impl LogFlusher {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self {
            local,
            due: Mutex::default(),
        }
    }

    /// Flushes all written batches and advances the recovery point (L-27). Blocks on disk I/O.
    pub fn flush(&self) -> Result<(), LogError> {
        self.flush_to(self.local.offsets.written_end())
    }

    /// Flushes everything that was appended before the call; waits for the writer. Blocks.
    pub fn flush_appended(&self) -> Result<(), LogError> {
        let end = self.local.wait_until_written()?;
        if self.local.offsets.written_end() < end {
            return Err(self.local.disk_full());
        }
        self.flush_to(end)
    }

    /// Flushes the written batches below `offset`.
    pub(crate) fn flush_to(&self, offset: Offset) -> Result<(), LogError> {
        self.flush_when(offset, |state| !state.is_moving())
    }

    /// Like [`LogFlusher::flush_to`], for the writer. It must not wait for a move, which waits for the writer.
    pub(crate) fn flush_as_writer(&self, offset: Offset) -> Result<(), LogError> {
        self.flush_when(offset, |_| true)
    }

    /// Schedules a flush after `flush.ms`, unless one is already scheduled by then.
    pub(crate) fn schedule_flush(&self, flush_ms: i64) {
        if flush_ms == i64::MAX {
            return;
        }
        let Some(at) = self.local.dir().janitor.due(flush_ms) else {
            return;
        };
        let mut due = self.due.lock();
        if due.is_none_or(|planned| at < planned) {
            *due = Some(at);
            drop(due);
            self.local.dir().janitor.add_at(self.task(Flush::Due), at);
        }
    }

    /// Runs a flush for the directory's background thread, and handles its failure.
    pub(crate) fn run_in_background(&self, flush: Flush, start: &LogStart) {
        let result = match flush {
            Flush::Rolled { base, next } => self.flush_rolled(base, next),
            Flush::Due => self.run_scheduled_flush(),
            Flush::Start => start.run_scheduled_save(),
        };
        // The log may have moved during the flush.
        let dir = self.local.dir();
        match result {
            Err(error) if error.is_transient() => {
                dir.release_reserve_if_full(&error);
                tracing::warn!(%error, "cannot flush the log; retrying later");
                dir.janitor.add(self.task(flush), RETRY_MS);
            }
            Ok(()) | Err(LogError::Deleted(_) | LogError::Closed | LogError::Storage(_)) => {}
            Err(error) => dir.fail(error),
        }
    }

    /// Returns the task with which the background thread calls [`LogFlusher::run_in_background`].
    pub(crate) fn task(&self, flush: Flush) -> Task {
        Task::Flush(self.local.owner.clone(), flush)
    }

    /// Flushes the transaction index if it exists. This is needed even for the active segment,
    /// because recovery can detect missing entries only in the offset and time indexes.
    pub(crate) fn flush_transaction_index(&self, base: Offset) -> Result<(), LogError> {
        self.local
            .files
            .flush_if_exists(&SegmentFile::TransactionIndex.path(&self.local.folder(), base))
    }

    /// Flushes the files of a closed log.
    pub(crate) fn flush_closed(&self) -> Result<(), LogError> {
        let from = self.local.offsets.recovery_point();
        let end = self.local.offsets.log_end();
        let segments: Vec<(SegmentId, Offset)> = {
            let state = self.local.lock_state();
            let ends = state.segments().with_ends(end);
            ends.filter(|(_, next)| *next > from)
                .map(|(s, next)| (s.id(), next))
                .collect()
        };
        for (segment, end) in segments {
            self.flush_segment(segment, Some(end))?;
        }
        self.local.files.flush_entries()?;
        let path = SegmentFile::ProducerSnapshot.path(&self.local.folder(), end);
        self.local
            .dir()
            .files
            .with_eviction(|| sys::sync_path(&path))
    }

    /// Records that a closed log is fully flushed.
    pub(crate) fn mark_fully_flushed(&self) {
        let _state = self.local.lock_state();
        self.local.offsets.flushed(self.local.offsets.log_end());
        self.local.dir().note_change();
    }

    /// Releases the preallocated blocks after the end of a segment that is no longer written.
    pub(crate) fn release_preallocated(
        &self,
        segment: SegmentId,
        file: &File,
    ) -> Result<(), LogError> {
        let size = {
            let mut state = self.local.lock_state();
            let sealed = state.segment_mut(segment.base_offset);
            let sealed = sealed.filter(|s| s.id() == segment && s.preallocated_to > 0);
            sealed.map(|sealed| {
                sealed.preallocated_to = 0;
                sealed.written_size
            })
        };
        let Some(size) = size else {
            return Ok(());
        };
        let modified = file.metadata().and_then(|metadata| metadata.modified());
        let path = || SegmentFile::Log.path(&self.local.folder(), segment.base_offset);
        sys::set_len(file, size).map_err(|e| LogError::io("trim", path(), e))?;
        // No record has changed. A new time would void the resume point, which costs only a longer start.
        let _ = modified.and_then(|time| file.set_modified(time));
        Ok(())
    }

    fn flush_when(&self, offset: Offset, may_start: fn(&LogState) -> bool) -> Result<(), LogError> {
        // Holding this guard makes a truncation wait until this flush has moved the recovery point.
        let _folder;
        let end;
        let segments: Vec<(SegmentId, Option<Offset>)> = {
            let mut state = self.local.lock_state();
            self.local.wait_until(&mut state, may_start)?;
            let from = self.local.offsets.recovery_point();
            end = offset.min(self.local.offsets.written_end());
            if end <= from {
                return Ok(());
            }
            self.local.check_open(&state)?;
            _folder = self.local.use_folder_locked(&mut state);
            let ends = state.segments().with_ends(self.local.offsets.log_end());
            let ends = ends.map(|(segment, next)| (segment.id(), next));
            // A power loss can bring back a segment that retention is deleting. If its end were
            // missing, recovery would remove the flushed segments after it.
            let all = state.deleting().iter().copied().chain(ends);
            let touched = all.filter(|(s, next)| *next > from && s.base_offset < end);
            touched
                .map(|(s, next)| {
                    let is_sealed = next <= end && s.base_offset < state.writer_base();
                    (s, is_sealed.then_some(next))
                })
                .collect()
        };
        for (segment, sealed_at) in segments {
            let flushed = match self.flush_segment(segment, sealed_at) {
                // Retention has renamed the segment, but may not have flushed that change yet.
                Err(e) if e.is_not_found() => self.local.files.flush_folder(),
                other => other,
            };
            match flushed {
                Err(e) if e.is_not_found() => {} // the whole directory is gone
                other => other?,
            }
        }
        // If retention has removed all these segments, nothing has flushed the topic id yet.
        if !self.local.files.entries().are_durable() {
            match self.local.files.flush_entries() {
                Err(e) if e.is_not_found() => {} // the whole directory is gone
                other => other?,
            }
        }
        let state = self.local.lock_state();
        if end > self.local.offsets.recovery_point() {
            self.local.offsets.flushed(end);
            self.local.dir().note_change();
        }
        drop(state);
        Ok(())
    }

    /// Runs a scheduled flush. After a change of `flush.ms`, another flush may be scheduled for
    /// later. That flush is not cancelled.
    fn run_scheduled_flush(&self) -> Result<(), LogError> {
        {
            let mut due = self.due.lock();
            let now = self.local.dir().clock.instant();
            *due = due.filter(|at| *at > now);
        }
        self.flush()
    }

    /// Flushes the segment `base..next` with its indexes, and all earlier segments.
    pub(crate) fn flush_rolled(&self, base: Offset, next: Offset) -> Result<(), LogError> {
        if self.local.offsets.recovery_point() < next {
            return self.flush_to(next);
        }
        // The segment's records were flushed while it was active. Its indexes still need a flush.
        let _no_truncation = self.local.use_folder()?;
        let segment = {
            let mut state = self.local.lock_state();
            if base >= state.writer_base() {
                // A truncation has made the segment active again. Trimming it could cut a write.
                return Ok(());
            }
            state.segment_mut(base).map(|s| s.id())
        };
        match segment.map(|segment| self.flush_segment(segment, Some(next))) {
            Some(Err(e)) if e.is_not_found() => Ok(()),
            Some(result) => result,
            None => Ok(()), // removed by retention or compaction
        }
    }

    /// Flushes a segment. If it is sealed, also flushes its indexes and the producer snapshot at
    /// `sealed_at`, from which recovery of later segments starts (P-60).
    fn flush_segment(&self, segment: SegmentId, sealed_at: Option<Offset>) -> Result<(), LogError> {
        let base = segment.base_offset;
        let sync = |kind: SegmentFile, file: &File| {
            sys::sync_data(file)
                .map_err(|e| LogError::io("flush", kind.path(&self.local.folder(), base), e))
        };
        let file = self.local.open_segment_file(segment, SegmentFile::Log)?;
        sync(SegmentFile::Log, &file)?;
        if let Some(end) = sealed_at {
            // Release the unused blocks before the recovery point passes this segment. Startup only
            // releases them for segments that it recovers.
            self.release_preallocated(segment, &file)?;
            for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
                sync(kind, &*self.local.open_segment_file(segment, kind)?)?;
            }
            self.local
                .files
                .flush_if_exists(&SegmentFile::ProducerSnapshot.path(&self.local.folder(), end))?;
        }
        self.flush_transaction_index(base)?;
        self.local.files.flush_entries()
    }
}
