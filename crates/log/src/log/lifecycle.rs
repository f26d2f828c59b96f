//! Closes, deletes and replaces a log (L-27, S-24, X-58).

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use strandline_types::Offset;

use crate::error::LogError;
use crate::folder_names::marked_name;
use crate::janitor::Task;
use crate::local_log::{LocalLog, Status};
use crate::log::flusher::LogFlusher;
use crate::log::index_files;
use crate::log::start::LogStart;
use crate::log::writer::LogWriter;
use crate::segment::SegmentFile;
use crate::{producer_snapshot, sys};

/// Ends the use of a log.
#[derive(Debug)]
pub struct LogLifecycle {
    local: Arc<LocalLog>,
    start: Arc<LogStart>,
    writer: Arc<LogWriter>,
    flusher: Arc<LogFlusher>,
    has_successor: AtomicBool,
}

impl LogLifecycle {
    pub(crate) fn new(
        local: Arc<LocalLog>,
        start: Arc<LogStart>,
        writer: Arc<LogWriter>,
        flusher: Arc<LogFlusher>,
    ) -> Self {
        Self {
            local,
            start,
            writer,
            flusher,
            has_successor: AtomicBool::new(false),
        }
    }

    /// Deletes the log. Its directory is renamed immediately and removed after
    /// `file.delete.delay.ms`. Waits for the writer, retention and the cleaner to release the log.
    pub fn delete(&self) -> Result<(), LogError> {
        let (target, delay_ms) = self.stop_and_rename("delete")?;
        self.local
            .dir()
            .janitor
            .add(Task::RemoveFolder(target), delay_ms);
        Ok(())
    }

    /// Like [`LogLifecycle::delete`], but keeps the renamed directory and returns its path.
    pub fn set_aside(&self) -> Result<PathBuf, LogError> {
        Ok(self.stop_and_rename("stray")?.0)
    }

    /// Stops the log and renames its directory. Returns the new path and the deletion delay in ms.
    pub(crate) fn stop_and_rename(&self, mark: &str) -> Result<(PathBuf, i64), LogError> {
        let (delay_ms, target) = {
            let mut state = self.local.lock_state();
            self.local
                .wait_until(&mut state, |s| !s.is_truncating() && !s.is_moving())?;
            self.local.check_open(&state)?;
            state.set_status(Status::Deleted);
            self.local.wake_waiters(&state); // a thread may be waiting for a write dropped below
            let bytes = state.queue_mut().clear();
            self.local
                .dir()
                .backlog_bytes
                .fetch_sub(bytes, Ordering::Relaxed);
            self.local.wait_until(&mut state, |s| {
                !s.queue().is_scheduled && s.folder_users() == 0
            })?;
            (
                state.config().file_delete_delay_ms,
                self.marked_folder(mark),
            )
        };
        self.local.forget_resume_point()?;
        self.local.tail.clear(&self.local.dir().tail);
        self.writer
            .notify_written(Err(LogError::Deleted(self.local.partition.clone())));
        {
            let dir = self.local.dir();
            let mut logs = dir.logs.write();
            logs.remove(&self.local.partition);
            self.note_removal();
        }
        sys::rename(&self.local.folder(), &target)
            .map_err(|e| LogError::io("rename", self.local.folder().to_path_buf(), e))?;
        // Another thread may have flushed the directory before the rename.
        self.note_removal();
        self.local.files.evict(|_| true);
        Ok((target, delay_ms))
    }

    /// Closes the log without flushing it: writes all batches, the indexes and the producer
    /// snapshot. Returns true if the log had changed, in which case [`LogFlusher::mark_fully_flushed`] must
    /// follow.
    pub(crate) fn close_files(&self) -> Result<bool, LogError> {
        let (segment, end, snapshot) = {
            let mut state = self.local.lock_state();
            self.local
                .wait_until(&mut state, |s| s.status() != Status::Truncating)?;
            if state.status() == Status::Halted {
                // Its state must not reach the disk, and the other logs must still be flushed.
                return Ok(false);
            }
            self.local.check_open(&state)?;
            state.set_status(Status::Closed);
            self.local.wait_until(&mut state, |s| {
                s.queue().is_waiting_for_space || s.queue().is_done()
            })?;
            if state.queue().is_waiting_for_space {
                return Err(self.local.disk_full());
            }
            if !state.is_changed() {
                return Ok(false);
            }
            let active = state.active_mut();
            active.index_max_timestamp();
            (
                active.id(),
                self.local.offsets.log_end(),
                producer_snapshot::encode(state.producers()),
            )
        };
        let base = segment.base_offset;
        index_files::seal_files(&self.local, base)?;
        let file = self.local.open_segment_file(segment, SegmentFile::Log)?;
        self.flusher.release_preallocated(segment, &file)?;
        let path = SegmentFile::ProducerSnapshot.path(&self.local.folder(), end);
        // If the active segment is empty, a snapshot may already exist at this offset. It may hold
        // the only state of producers whose batches were deleted, so it must be replaced durably
        // (P-60). A new snapshot file can wait for the final flush.
        let files = &self.local.dir().files;
        let old = if base == end {
            files.with_eviction(|| sys::read_if_exists(&path))?
        } else {
            None
        };
        if old.as_deref() != Some(&*snapshot) {
            files.with_eviction(|| sys::replace_file(&path, &snapshot, old.is_some()))?;
        }
        Ok(true)
    }

    /// Announces a log of the same topic that has these offsets in the bucket, and none on the disk. It can
    /// then replace this log without a write of the checkpoints in between.
    ///
    /// Until the next checkpoint, a crash gives the new log the offsets of the old one. They are lower
    /// than its own, so the log is only recovered more thoroughly.
    pub fn expect_successor(&self, start: Offset, end: Offset) -> Succession<'_> {
        let is_harmless = match self.local.config().remote {
            // Only tiered records can correct an inherited start.
            true => self.start.stored_offset() <= start && start < end,
            false => !self.start.may_be_checkpointed(),
        };
        let is_harmless = is_harmless && self.local.offsets.log_end() <= end;
        self.has_successor.store(is_harmless, Ordering::Release);
        Succession {
            old: is_harmless.then_some(self),
        }
    }

    /// Records that the log has left its directory.
    fn note_removal(&self) {
        match self.has_successor.load(Ordering::Acquire) {
            true => self.local.dir().note_change(),
            false => self.local.dir().mark_checkpoints_stale(),
        }
    }

    fn marked_folder(&self, mark: &str) -> PathBuf {
        self.local
            .dir()
            .path
            .join(marked_name(&self.local.partition, mark))
    }
}

/// While this exists, the deletion of the log does not delay the next new log.
#[derive(Debug)]
pub struct Succession<'a> {
    old: Option<&'a LogLifecycle>,
}

impl Succession<'_> {
    /// Confirms that the log of `new` has taken the old one's place.
    pub fn complete(mut self, new: &LogLifecycle) {
        self.old
            .take_if(|old| Arc::ptr_eq(&old.local.dir(), &new.local.dir()));
    }
}

impl Drop for Succession<'_> {
    fn drop(&mut self) {
        if let Some(old) = self.old {
            old.has_successor.store(false, Ordering::Release);
            if old.local.is_deleted() {
                old.local.dir().mark_checkpoints_stale();
            }
        }
    }
}
