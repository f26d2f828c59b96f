//! Flushing, closing and deleting a log, and handling a failed log directory (L-27, S-24).

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_types::{Offset, TopicId, TopicPartition};

use super::{Log, LogState, Status};
use crate::error::LogError;
use crate::janitor::Task;
use crate::segment::{SegmentFile, SegmentId};
use crate::{index_files, producer_snapshot, sys};

pub(crate) const MAX_FILE_NAME: usize = 255;

impl Log {
    /// Flushes all written batches and advances the recovery point (L-27). Blocks on disk I/O.
    pub fn flush(&self) -> Result<(), LogError> {
        self.flush_to(self.written_end_offset())
    }

    /// Flushes everything that was appended before the call; waits for the writer. Blocks.
    pub fn flush_appended(&self) -> Result<(), LogError> {
        let end = self.wait_until_written()?;
        if self.written_end_offset() < end {
            return Err(self.disk_full());
        }
        self.flush_to(end)
    }

    /// Waits until all appended batches are written, or the disk is full. Returns their end.
    pub(crate) fn wait_until_written(&self) -> Result<Offset, LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        let end = self.log_end_offset();
        self.wait_until(&mut state, |s| {
            s.status != Status::Open
                || s.queue.is_waiting_for_space
                || self.written_end_offset() >= end
        })?;
        self.check_open(&state)?;
        Ok(end)
    }

    fn disk_full(&self) -> LogError {
        LogError::DiskFull(Arc::clone(&self.dir().path))
    }

    /// Flushes the written batches below `offset`.
    pub(crate) fn flush_to(&self, offset: Offset) -> Result<(), LogError> {
        self.flush_when(offset, |state| !state.is_moving)
    }

    /// Like [`Log::flush_to`], for the writer. It must not wait for a move, which waits for the writer.
    pub(crate) fn flush_as_writer(&self, offset: Offset) -> Result<(), LogError> {
        self.flush_when(offset, |_| true)
    }

    fn flush_when(&self, offset: Offset, may_start: fn(&LogState) -> bool) -> Result<(), LogError> {
        // Holding this guard makes a truncation wait until this flush has moved the recovery point.
        let _folder;
        let end;
        let segments: Vec<(SegmentId, Option<Offset>)> = {
            let mut state = self.state.lock();
            self.wait_until(&mut state, may_start)?;
            let from = self.recovery_point();
            end = offset.min(self.written_end_offset());
            if end <= from {
                return Ok(());
            }
            self.check_open(&state)?;
            _folder = self.use_folder_locked(&mut state);
            let ends = state.segments.with_ends(self.log_end_offset());
            let ends = ends.map(|(segment, next)| (segment.id(), next));
            // A power loss can bring back a segment that retention is deleting. If its end were
            // missing, recovery would remove the flushed segments after it.
            let all = state.removed.not_durable.iter().copied().chain(ends);
            let touched = all.filter(|(s, next)| *next > from && s.base_offset < end);
            touched
                .map(|(s, next)| {
                    let is_sealed = next <= end && s.base_offset < state.writer_base;
                    (s, is_sealed.then_some(next))
                })
                .collect()
        };
        for (segment, sealed_at) in segments {
            let flushed = match self.flush_segment(segment, sealed_at) {
                // Retention has renamed the segment, but may not have flushed that change yet.
                Err(e) if e.is_not_found() => self.names().flush_folder(&self.dir().files),
                other => other,
            };
            match flushed {
                Err(e) if e.is_not_found() => {} // the whole directory is gone
                other => other?,
            }
        }
        let state = self.state.lock();
        if end > self.recovery_point() {
            self.offsets.flushed(end);
            self.dir().note_change();
        }
        drop(state);
        Ok(())
    }

    /// Schedules a flush after `flush.ms`, unless one is already scheduled by then.
    pub(crate) fn schedule_flush(&self, flush_ms: i64) {
        if flush_ms == i64::MAX {
            return;
        }
        let Some(at) = self.dir().janitor.due(flush_ms) else {
            return;
        };
        let mut state = self.state.lock();
        if state.flush_due.is_none_or(|planned| at < planned) {
            state.flush_due = Some(at);
            drop(state);
            let task = Task::FlushDue(self.me.clone());
            self.dir().janitor.add_at(task, at);
        }
    }

    /// Runs a scheduled flush. After a change of `flush.ms`, another flush may be scheduled for
    /// later. That flush is not cancelled.
    pub(crate) fn run_scheduled_flush(&self) -> Result<(), LogError> {
        {
            let mut state = self.state.lock();
            let now = self.dir().clock.instant();
            state.flush_due = state.flush_due.filter(|at| *at > now);
        }
        self.flush()
    }

    /// Flushes the segment `base..next` with its indexes, and all earlier segments.
    pub(crate) fn flush_rolled(&self, base: Offset, next: Offset) -> Result<(), LogError> {
        if self.recovery_point() < next {
            return self.flush_to(next);
        }
        // The segment's records were flushed while it was active. Its indexes still need a flush.
        let _no_truncation = self.use_folder()?;
        let segment = {
            let mut state = self.state.lock();
            if base >= state.writer_base {
                // A truncation has made the segment active again. Trimming it could cut a write.
                return Ok(());
            }
            state.segments.at_mut(base).map(|s| s.id())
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
                .map_err(|e| LogError::io("flush", kind.path(&self.folder(), base), e))
        };
        let file = self.open_segment_file(segment, SegmentFile::Log)?;
        sync(SegmentFile::Log, &file)?;
        if let Some(end) = sealed_at {
            // Release the unused blocks before the recovery point passes this segment. Startup only
            // releases them for segments that it recovers.
            self.release_preallocated(segment, &file)?;
            for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
                sync(kind, &*self.open_segment_file(segment, kind)?)?;
            }
            self.names().flush_if_exists(
                &self.dir().files,
                &SegmentFile::ProducerSnapshot.path(&self.folder(), end),
            )?;
        }
        self.flush_transaction_index(base)?;
        self.names().flush(&self.dir().files)
    }

    /// Releases the preallocated blocks after the end of a segment that is no longer written.
    fn release_preallocated(&self, segment: SegmentId, file: &File) -> Result<(), LogError> {
        let size = {
            let mut state = self.state.lock();
            let sealed = state.segments.at_mut(segment.base_offset);
            let sealed = sealed.filter(|s| s.id() == segment && s.preallocated_to > 0);
            sealed.map(|sealed| {
                sealed.preallocated_to = 0;
                sealed.written_size
            })
        };
        let path = || SegmentFile::Log.path(&self.folder(), segment.base_offset);
        size.map_or(Ok(()), |size| sys::set_len(file, size))
            .map_err(|e| LogError::io("trim", path(), e))
    }

    /// Flushes the transaction index if it exists. This is needed even for the active segment,
    /// because recovery can detect missing entries only in the offset and time indexes.
    pub(crate) fn flush_transaction_index(&self, base: Offset) -> Result<(), LogError> {
        self.names().flush_if_exists(
            &self.dir().files,
            &SegmentFile::TransactionIndex.path(&self.folder(), base),
        )
    }

    /// Drops the batches that will never be written and empties the tail.
    /// [`crate::tail::TailBudget::sweep`] removes the tail's eviction queue entries later.
    pub(crate) fn drop_pending(&self, why: &LogError) {
        let mut state = self.state.lock();
        let is_lost = self.log_end_offset() > self.written_end_offset();
        let bytes = state.queue.clear();
        self.dir().backlog_bytes.fetch_sub(bytes, Ordering::Relaxed);
        state.queue.is_scheduled = false;
        if matches!(why, LogError::Closed) && state.status == Status::Open {
            state.status = Status::Closed;
        }
        self.wake_waiters(&state);
        drop(state);
        // The log is now unusable, and unwritten batches would never be evicted.
        self.tail.drop_batches(&self.dir().tail);
        if is_lost {
            self.notify_written(Err(why.clone()));
        }
    }

    /// Closes the log without flushing it: writes all batches, the indexes and the producer
    /// snapshot. Returns true if the log had changed, in which case [`Log::mark_fully_flushed`] must
    /// follow.
    pub(crate) fn close_files(&self) -> Result<bool, LogError> {
        let (segment, end, snapshot) = {
            let mut state = self.state.lock();
            self.wait_until(&mut state, |s| s.status != Status::Truncating)?;
            self.check_open(&state)?;
            state.status = Status::Closed;
            self.wait_until(&mut state, |s| {
                s.queue.is_waiting_for_space || s.queue.is_done()
            })?;
            if state.queue.is_waiting_for_space {
                return Err(self.disk_full());
            }
            if !state.is_changed {
                return Ok(false);
            }
            let active = state.segments.active_mut();
            active.index_max_timestamp();
            (
                active.id(),
                self.log_end_offset(),
                producer_snapshot::encode(&state.producers),
            )
        };
        let base = segment.base_offset;
        index_files::seal_files(self, base)?;
        let file = self.open_segment_file(segment, SegmentFile::Log)?;
        self.release_preallocated(segment, &file)?;
        let path = SegmentFile::ProducerSnapshot.path(&self.folder(), end);
        // If the active segment is empty, a snapshot may already exist at this offset. It may hold
        // the only state of producers whose batches were deleted, so it must be replaced durably
        // (P-60). A new snapshot file can wait for the final flush.
        let files = &self.dir().files;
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

    /// Flushes the files of a closed log.
    pub(crate) fn flush_closed(&self) -> Result<(), LogError> {
        let from = self.recovery_point();
        let end = self.log_end_offset();
        let segments: Vec<(SegmentId, Offset)> = {
            let state = self.state.lock();
            let ends = state.segments.with_ends(end);
            ends.filter(|(_, next)| *next > from)
                .map(|(s, next)| (s.id(), next))
                .collect()
        };
        for (segment, end) in segments {
            self.flush_segment(segment, Some(end))?;
        }
        self.names().flush(&self.dir().files)?;
        let path = SegmentFile::ProducerSnapshot.path(&self.folder(), end);
        self.dir().files.with_eviction(|| sys::sync_path(&path))
    }

    /// Records that a closed log is fully flushed.
    pub(crate) fn mark_fully_flushed(&self) {
        let _state = self.state.lock();
        self.offsets.flushed(self.log_end_offset());
        self.dir().note_change();
    }

    /// Deletes the log. Its directory is renamed immediately and removed after
    /// `file.delete.delay.ms`. Waits for the writer, retention and the cleaner to release the log.
    pub fn delete(&self) -> Result<(), LogError> {
        let (target, delay_ms) = self.stop_and_rename("delete")?;
        self.dir().janitor.add(Task::RemoveFolder(target), delay_ms);
        Ok(())
    }

    /// Like [`Log::delete`], but keeps the renamed directory and returns its path.
    pub fn set_aside(&self) -> Result<PathBuf, LogError> {
        Ok(self.stop_and_rename("stray")?.0)
    }

    /// Stops the log and renames its directory. Returns the new path and the deletion delay in ms.
    pub(crate) fn stop_and_rename(&self, mark: &str) -> Result<(PathBuf, i64), LogError> {
        let (delay_ms, target) = {
            let mut state = self.state.lock();
            self.wait_until(&mut state, |s| !s.is_truncating() && !s.is_moving)?;
            self.check_open(&state)?;
            state.status = Status::Deleted;
            self.wake_waiters(&state); // a thread may be waiting for a write dropped below
            let bytes = state.queue.clear();
            self.dir().backlog_bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.wait_until(&mut state, |s| !s.queue.is_scheduled && s.folder_users == 0)?;
            (state.config.file_delete_delay_ms, self.marked_folder(mark))
        };
        self.tail.clear(&self.dir().tail);
        self.notify_written(Err(LogError::Deleted(self.partition.clone())));
        {
            let dir = self.dir();
            let mut logs = dir.logs.write();
            logs.remove(&self.partition);
            self.note_removal();
        }
        sys::rename(&self.folder(), &target)
            .map_err(|e| LogError::io("rename", self.folder().to_path_buf(), e))?;
        // Another thread may have flushed the directory before the rename.
        self.note_removal();
        self.evict_files(|_| true);
        Ok((target, delay_ms))
    }

    fn marked_folder(&self, mark: &str) -> PathBuf {
        self.dir().path.join(marked_name(&self.partition, mark))
    }

    /// Returns true if the log was deleted or set aside.
    pub fn is_deleted(&self) -> bool {
        self.state.lock().status == Status::Deleted
    }

    pub(crate) fn checkpoint_offsets(&self) -> (Offset, Offset, Option<Offset>) {
        let state = self.state.lock();
        let offsets = self.offsets.view();
        // Checkpoint the log start offset only if it may differ from the base offset of the first
        // segment on disk.
        let is_needed = if state.config.remote {
            // L-26: the next start would trust a guess, and retention would then delete the tiered
            // records below it.
            self.is_log_start_known()
        } else {
            !state.removed.not_durable.is_empty() || offsets.log_start > state.segments.first_base()
        };
        let log_start = self
            .hidden_start
            .get()
            .or(is_needed.then_some(offsets.log_start));
        (
            self.offsets.recovery_point(),
            offsets.high_watermark,
            log_start,
        )
    }
}

/// Returns Kafka's name for a deleted or stray directory: `<topic>-<n>.<uuid>-<mark>`, at most 255
/// bytes.
pub(crate) fn marked_name(partition: &TopicPartition, mark: &str) -> String {
    let suffix = format!(
        "-{}.{}-{mark}",
        partition.partition,
        TopicId::random().0.simple()
    );
    let room = MAX_FILE_NAME.saturating_sub(suffix.len());
    let topic = partition.topic.as_str();
    format!("{}{suffix}", topic.get(..room).unwrap_or(topic))
}

#[cfg(test)]
mod tests {
    use super::*;
    use strandline_types::TopicName;

    #[test]
    fn a_long_name_stays_a_legal_file_name() {
        let topic = TopicName::new(&"x".repeat(249)).unwrap();
        let name = marked_name(&TopicPartition::new(topic, 12345), "delete");
        assert_eq!(name.len(), 255);
        assert!(name.ends_with("-delete"));
    }
}
