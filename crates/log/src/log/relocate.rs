//! Switches an open log to a copy of its files in another log directory.
//!
//! The log accepts appends and serves reads all the time. Only its writer pauses, so nothing is
//! acknowledged between the last copy and the switch. The pause includes the wait for a flush in
//! progress, and for an upload that is reading the producer state.
//!
//! **Crash safety**: at most one directory has the partition's name at any time. The switch renames
//! the old directory to `…-moved`, then the copy to the partition's name, and then the old directory
//! to `…-delete`. Each rename is flushed before the next. Startup resolves a `…-moved` directory.
//! If a step fails and cannot be undone, the old log directory goes offline.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{DirEntries, Log, marked_name};
use crate::dir::DirShared;
use crate::error::LogError;
use crate::janitor::Task;
use crate::sys;

/// Marks the old directory of a partition during the switch.
pub(crate) const MOVED: &str = "moved";

/// Keeps the writer, the cleaner, flushes and deletion away from the log's files.
struct Pause<'l>(&'l Log);

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        let log = self.0;
        let mut state = log.state.lock();
        state.is_moving = false;
        if std::mem::take(&mut state.queue.is_parked) {
            let me = log.shared().filter(|_| !state.queue.items.is_empty());
            state.queue.is_scheduled = me.is_some();
            me.into_iter().for_each(|me| log.dir().queue.push(me));
        }
        log.wake_waiters(&state);
    }
}

impl Log {
    /// Returns the log directory that contains this log.
    pub fn log_dir(&self) -> Arc<Path> {
        Arc::clone(&self.dir().path)
    }

    /// Returns `true` if the log is in this log directory.
    pub fn is_in(&self, log_dir: &Path) -> bool {
        *self.dir().path == *log_dir
    }

    /// Moves the log to `target`. `complete` must make `copy` equal to the log's files and flush it.
    /// Blocks. After an error, the log stays in its old directory.
    pub(crate) fn relocate(
        self: &Arc<Self>,
        target: &Arc<DirShared>,
        copy: &Path,
        complete: impl FnOnce() -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        let source = self.dir.load_full();
        let _no_close = (source.moving.lock(), target.moving.lock());
        target.check_running()?;
        // This also excludes truncations.
        let _no_retention = self.retention_lock.lock();
        let _pause = self.pause()?;
        complete()?;
        let _no_paths = self.paths.write();
        let renamed = self
            .add_to_checkpoints(target)
            .and_then(|()| self.rename_folders(&source, target, copy));
        // Every checkpoint must list the log once: either as unloaded, or as a log of the target.
        let _no_checkpoint = target.hold_checkpoints();
        let switched = renamed.and_then(|()| self.switch(&source, target));
        if switched.is_ok() || copy.try_exists().unwrap_or(false) {
            target.unloaded.lock().forget(&self.partition);
        } else {
            // The copy has the partition's name, so the next startup loads it.
            let mut unloaded = target.unloaded.lock();
            unloaded.partitions.insert(self.partition.clone());
        }
        target.mark_checkpoints_stale();
        switched
    }

    fn pause(&self) -> Result<Pause<'_>, LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        state.is_moving = true;
        let is_idle = self.wait_until(&mut state, |s| {
            s.folder_users == 0 && (s.queue.is_parked || !s.queue.is_scheduled)
        });
        if is_idle.is_ok() {
            // A log that counts as scheduled does not enter the writer's queue again.
            (state.queue.is_scheduled, state.queue.is_parked) = (true, true);
        }
        drop(state);
        let pause = Pause(self);
        is_idle.map(|()| pause)
    }

    /// Writes the log's offsets to the checkpoints of `target`, which does not list the log yet.
    fn add_to_checkpoints(&self, target: &DirShared) -> Result<(), LogError> {
        let (recovery, high_watermark, log_start) = self.checkpoint_offsets();
        let cleaned_to = self.state.lock().cleaning.cleaned_to;
        let entry = |offset: Option<i64>| offset.map(|offset| (self.partition.clone(), offset));
        let mut offsets = target.unloaded.lock();
        offsets.recovery.extend(entry(Some(recovery)));
        offsets.high_watermark.extend(entry(Some(high_watermark)));
        offsets.log_start.extend(entry(log_start));
        offsets.cleaned_to.extend(entry(cleaned_to));
        target.note_change();
        drop(offsets);
        target.write_checkpoints()
    }

    fn rename_folders(
        &self,
        source: &DirShared,
        target: &DirShared,
        copy: &Path,
    ) -> Result<(), LogError> {
        let rename = |from: &Path, to: &Path| {
            sys::rename(from, to).map_err(|e| LogError::io("rename", from, e))
        };
        let flush = |dir: &DirShared| dir.with_handles(|| sys::sync_folder(&dir.path));
        let fail = |error: &LogError| {
            let why = std::io::Error::other(error.to_string());
            source.go_offline("move", self.folder().to_path_buf(), why);
        };
        let [moved, deleted] =
            [MOVED, "delete"].map(|mark| source.path.join(marked_name(&self.partition, mark)));
        source.check_running()?;
        rename(&self.folder(), &moved)?;
        flush(source).inspect_err(fail)?;
        if let Err(error) = rename(copy, &target.path.join(self.partition.to_string())) {
            let undone = rename(&moved, &self.folder()).and_then(|()| flush(source));
            undone.inspect_err(fail)?;
            return Err(error);
        }
        flush(target)
            .inspect_err(|error| target.fail(error.clone()))
            .and_then(|()| rename(&moved, &deleted))
            .and_then(|()| flush(source))
            .inspect_err(fail)?;
        let delay_ms = self.state.lock().config.file_delete_delay_ms;
        source.janitor.add(Task::RemoveFolder(deleted), delay_ms);
        Ok(())
    }

    fn switch(
        self: &Arc<Self>,
        source: &DirShared,
        target: &Arc<DirShared>,
    ) -> Result<(), LogError> {
        let mut old = source.logs.write();
        let mut new = target.logs.write();
        let mut state = self.state.lock();
        // A failed directory drops the pending batches, so its logs must stay offline.
        source.check_running()?;
        self.evict_all_files();
        let folder: Arc<Path> = target.path.join(self.partition.to_string()).into();
        self.names
            .store(Arc::new(DirEntries::new(Arc::clone(&folder))));
        self.folder.store(Arc::new(folder));
        self.dir.store(Arc::clone(target));
        let pending = state.queue.bytes;
        source.backlog_bytes.fetch_sub(pending, Ordering::Relaxed);
        target.backlog_bytes.fetch_add(pending, Ordering::Relaxed);
        state.is_changed = true;
        old.remove(&self.partition);
        new.insert(self.partition.clone(), Arc::clone(self));
        source.mark_checkpoints_stale();
        target.note_change();
        Ok(())
    }
}
