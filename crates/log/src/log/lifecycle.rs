//! Flushing, closing cleanly, deleting, and what happens when the directory fails (L-27, S-24).

use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_types::{Offset, TopicId, TopicPartition};

use super::{Log, Status};
use crate::error::LogError;
use crate::janitor::Chore;
use crate::segment::{SegmentFile, SegmentId};
use crate::{producer_snapshot, sys, writer};

pub(crate) const MAX_FILE_NAME: usize = 255;

impl Log {
    /// Flushes everything that is written to the device and moves the recovery point (L-27).
    /// Blocks on the device.
    pub fn flush(&self) -> Result<(), LogError> {
        self.flush_to(self.written_end_offset())
    }

    /// Flushes everything that was appended before the call; waits for the writer. Blocks.
    pub(crate) fn flush_appended(&self) -> Result<(), LogError> {
        let end = {
            let mut state = self.state.lock();
            self.check_open(&state)?;
            let end = self.log_end_offset();
            self.wait_until(&mut state, |s| {
                s.status != Status::Open || s.queue.is_held || self.written_end_offset() >= end
            })?;
            self.check_open(&state)?;
            if self.written_end_offset() < end {
                return Err(self.disk_full());
            }
            end
        };
        self.flush_to(end)
    }

    fn disk_full(&self) -> LogError {
        LogError::DiskFull(Arc::clone(&self.dir.path))
    }

    /// Flushes what is written below `offset`.
    pub(crate) fn flush_to(&self, offset: Offset) -> Result<(), LogError> {
        // A truncation waits until the recovery point is moved.
        let _folder;
        let end;
        let segments: Vec<(SegmentId, Option<Offset>)> = {
            let mut state = self.state.lock();
            let from = self.recovery_point();
            end = offset.min(self.written_end_offset());
            if end <= from {
                return Ok(());
            }
            self.check_open(&state)?;
            _folder = self.use_folder_locked(&mut state);
            let ends = state.segments.with_ends(self.log_end_offset());
            let touched = ends.filter(|(s, next)| *next > from && s.base_offset < end);
            touched
                .map(|(s, next)| {
                    let is_sealed = next <= end && s.base_offset < state.writing;
                    (s.id(), is_sealed.then_some(next))
                })
                .collect()
        };
        for (segment, sealed_at) in segments {
            match self.flush_segment(segment, sealed_at) {
                Err(e) if e.is_not_found() => {} // retention was faster
                other => other?,
            }
        }
        let state = self.state.lock();
        if end > self.recovery_point() {
            self.offsets.flushed(end);
            self.dir.note_change();
        }
        drop(state);
        Ok(())
    }

    /// Plans the flush that `flush.ms` asks for, unless one is planned that comes as soon.
    pub(crate) fn plan_flush(&self, flush_ms: i64) {
        if flush_ms == i64::MAX {
            return;
        }
        let Some(at) = self.dir.janitor.due(flush_ms) else {
            return;
        };
        let mut state = self.state.lock();
        if state.flush_due.is_none_or(|planned| at < planned) {
            state.flush_due = Some(at);
            drop(state);
            let chore = Chore::FlushDue(self.me.clone());
            self.dir.janitor.add_at(chore, at);
        }
    }

    /// The flush that was planned. One that was planned for later, when `flush.ms` was larger, stays.
    pub(crate) fn flush_planned(&self) -> Result<(), LogError> {
        {
            let mut state = self.state.lock();
            let now = self.dir.clock.instant();
            state.flush_due = state.flush_due.filter(|at| *at > now);
        }
        self.flush()
    }

    /// Flushes the segment at `base`, which ends at `next`, with its indexes, and all before it.
    pub(crate) fn flush_rolled(&self, base: Offset, next: Offset) -> Result<(), LogError> {
        if self.recovery_point() < next {
            return self.flush_to(next);
        }
        // Its records were flushed while it was active; its indexes were not.
        let segment = {
            let mut state = self.state.lock();
            state.segments.at_mut(base).map(|s| s.id())
        };
        match segment.map(|segment| self.flush_segment(segment, Some(next))) {
            Some(Err(e)) if e.is_not_found() => Ok(()),
            Some(result) => result,
            None => Ok(()), // retention, or cleaning, was faster
        }
    }

    /// Flushes a segment; one that is sealed at an offset with its indexes, and the producers there, from
    /// which a recovery of what follows begins (P-60).
    fn flush_segment(&self, segment: SegmentId, sealed_at: Option<Offset>) -> Result<(), LogError> {
        let base = segment.base_offset;
        let sync = |kind: SegmentFile, file: &File| {
            sys::sync_data(file)
                .map_err(|e| LogError::io("flush", kind.path(&self.folder, base), e))
        };
        let file = self.open_segment_file(segment, SegmentFile::Log)?;
        sync(SegmentFile::Log, &file)?;
        if let Some(end) = sealed_at {
            // Before the recovery point moves behind it, as no start looks at it again then.
            self.give_back_reserved(segment, &file)?;
            for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
                sync(kind, &*self.open_segment_file(segment, kind)?)?;
            }
            self.names.flush_if_there(
                &self.dir.files,
                &SegmentFile::ProducerSnapshot.path(&self.folder, end),
            )?;
        }
        self.flush_transaction_index(base)?;
        self.names.flush(&self.dir.files)
    }

    /// Gives back the blocks that are reserved behind the end of a segment that is not written any more.
    fn give_back_reserved(&self, segment: SegmentId, file: &File) -> Result<(), LogError> {
        let size = {
            let mut state = self.state.lock();
            let sealed = state.segments.at_mut(segment.base_offset);
            let sealed = sealed.filter(|s| s.id() == segment && s.reserved_to > 0);
            sealed.map(|sealed| {
                sealed.reserved_to = 0;
                sealed.written_size
            })
        };
        let path = || SegmentFile::Log.path(&self.folder, segment.base_offset);
        size.map_or(Ok(()), |size| sys::set_len(file, size))
            .map_err(|e| LogError::io("trim", path(), e))
    }

    /// Flushes a file that is only there when something was aborted. Of an active segment, too: unlike
    /// the other indexes it does not show at a start that something is missing in it (5.8).
    pub(crate) fn flush_transaction_index(&self, base: Offset) -> Result<(), LogError> {
        self.names.flush_if_there(
            &self.dir.files,
            &SegmentFile::TransactionIndex.path(&self.folder, base),
        )
    }

    /// Drops what the writer has not written, because it never will be, and what is in memory. The
    /// arrivals of the tail are left to [`crate::tail::TailBudget::sweep`].
    pub(crate) fn drop_pending(&self, why: &LogError) {
        let mut state = self.state.lock();
        let is_lost = self.log_end_offset() > self.written_end_offset();
        let bytes = state.queue.forget();
        self.dir.backlog_bytes.fetch_sub(bytes, Ordering::Relaxed);
        state.queue.is_scheduled = false;
        if matches!(why, LogError::Closed) && state.status == Status::Open {
            state.status = Status::Closed;
        }
        self.wake_waiters(&state);
        drop(state);
        // Nothing is appended or read any more, and what is not written would stay in memory for ever.
        self.tail.empty(&self.dir.tail);
        if is_lost {
            self.notify_written(Err(why.clone()));
        }
    }

    /// Ends cleanly, the device aside: everything written, indexes complete, producers saved.
    /// Whether anything had changed, so that [`Log::closed_on_device`] must follow.
    pub(crate) fn close_files(&self) -> Result<bool, LogError> {
        let (segment, end, snapshot) = {
            let mut state = self.state.lock();
            self.wait_until(&mut state, |s| s.status != Status::Truncating)?;
            self.check_open(&state)?;
            state.status = Status::Closed;
            self.wait_until(&mut state, |s| s.queue.is_held || s.queue.is_done())?;
            if state.queue.is_held {
                return Err(self.disk_full());
            }
            if !state.is_changed {
                return Ok(false);
            }
            let active = state.segments.active_mut();
            active.index_time();
            (
                active.id(),
                self.log_end_offset(),
                producer_snapshot::encode(&state.producers),
            )
        };
        let base = segment.base_offset;
        writer::seal_files(self, base)?;
        let file = self.open_segment_file(segment, SegmentFile::Log)?;
        self.give_back_reserved(segment, &file)?;
        let path = SegmentFile::ProducerSnapshot.path(&self.folder, end);
        // Where the active segment is empty it may replace all that is known of producers whose batches
        // are gone (P-60); elsewhere batches are there, and one flush for all of it follows.
        let files = &self.dir.files;
        let old = if base == end {
            files.spare(|| match fs::read(&path) {
                Ok(old) => Ok(Some(old)),
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(None),
                Err(e) => Err(LogError::io("read", &path, e)),
            })?
        } else {
            None
        };
        if old.as_deref() != Some(&*snapshot) {
            files.spare(|| sys::replace_file(&path, &snapshot, old.is_some()))?;
        }
        Ok(true)
    }

    /// Flushes the files of a closed log.
    pub(crate) fn flush_closed(&self) -> Result<(), LogError> {
        let (from, end) = (self.recovery_point(), self.log_end_offset());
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
        self.names.flush(&self.dir.files)?;
        let path = SegmentFile::ProducerSnapshot.path(&self.folder, end);
        self.dir.files.spare(|| sys::sync_path(&path))
    }

    /// Notes that a closed log is on the device as a whole.
    pub(crate) fn closed_on_device(&self) {
        let _state = self.state.lock();
        self.offsets.flushed(self.log_end_offset());
        self.dir.note_change();
    }

    /// Deletes the log: its folder is renamed at once and removed after `file.delete.delay.ms`.
    /// Waits for the writer to let go of it, and for retention and the cleaner to let go of the folder.
    pub fn delete(&self) -> Result<(), LogError> {
        let (target, delay_ms) = self.retire("delete")?;
        self.dir.janitor.add(Chore::RemoveFolder(target), delay_ms);
        Ok(())
    }

    /// Ends the log like [`Log::delete`], but keeps its folder under another name, which is returned.
    pub fn set_aside(&self) -> Result<PathBuf, LogError> {
        Ok(self.retire("stray")?.0)
    }

    /// Ends the log and renames its folder; the new name, and the delay of deletions in ms.
    fn retire(&self, mark: &str) -> Result<(PathBuf, i64), LogError> {
        let (delay_ms, target) = {
            let mut state = self.state.lock();
            self.wait_until(&mut state, |s| s.status != Status::Truncating)?;
            self.check_open(&state)?;
            state.status = Status::Deleted;
            self.wake_waiters(&state); // what they wait for may be in the list that is dropped here
            let bytes = state.queue.forget();
            self.dir.backlog_bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.wait_until(&mut state, |s| !s.queue.is_scheduled && s.folder_users == 0)?;
            (state.config.file_delete_delay_ms, self.marked_folder(mark))
        };
        self.tail.clear(&self.dir.tail);
        self.notify_written(Err(LogError::Deleted(self.partition.clone())));
        {
            let mut logs = self.dir.logs.write();
            logs.remove(&self.partition);
            self.dir.owe_checkpoints();
        }
        sys::rename(&self.folder, &target)
            .map_err(|e| LogError::io("rename", self.folder.to_path_buf(), e))?;
        self.forget_files(|_| true);
        Ok((target, delay_ms))
    }

    fn marked_folder(&self, mark: &str) -> PathBuf {
        self.dir.path.join(marked_name(&self.partition, mark))
    }

    /// True once nothing can be appended or read any more.
    pub fn is_deleted(&self) -> bool {
        self.state.lock().status == Status::Deleted
    }

    pub(crate) fn checkpoint_offsets(&self) -> (Offset, Offset, Option<Offset>) {
        let state = self.state.lock();
        let offsets = self.offsets.view();
        // Elsewhere it is where the first segment on the device begins.
        let is_needed = state.config.remote
            || state.removed.unsettled > 0
            || offsets.log_start > state.segments.first_base();
        let log_start = is_needed.then_some(offsets.log_start);
        (
            self.offsets.recovery_point(),
            offsets.high_watermark,
            log_start,
        )
    }
}

/// Kafka's name of a folder on its way out: `<topic>-<n>.<uuid>-<mark>`, at most 255 bytes.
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
