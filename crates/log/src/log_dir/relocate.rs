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

use crate::dir::DirShared;
use crate::dir_log::DirLog;
use crate::error::LogError;
use crate::folder_names::{MOVED, marked_name};
use crate::janitor::Task;
use crate::local_log::LocalLog;
use crate::log::Log;
use crate::sys;

/// Moves the log to `target`. `complete` must make `copy` equal to the log's files and flush it.
/// Blocks. After an error, the log stays in its old directory.
pub(super) fn relocate(
    log: &Arc<Log>,
    target: &Arc<DirShared>,
    copy: &Path,
    complete: impl FnOnce() -> Result<(), LogError>,
) -> Result<(), LogError> {
    let source = Arc::clone(&log.local.dir());
    let _no_close = (source.moving.lock(), target.moving.lock());
    target.check_running()?;
    // This also excludes truncations.
    let _no_retention = log.local.lock_segments();
    let _pause = pause(&log.local)?;
    complete()?;
    log.local.forget_resume_point()?;
    let _no_paths = log.local.files.block_paths();
    let renamed =
        add_to_checkpoints(log, target).and_then(|()| rename_folders(log, &source, target, copy));
    // Every checkpoint must list the log once: either as unloaded, or as a log of the target.
    let _no_checkpoint = target.hold_checkpoints();
    let switched = renamed.and_then(|()| switch(log, &source, target));
    if switched.is_ok() || copy.try_exists().unwrap_or(false) {
        target.unloaded.lock().forget(&log.local.partition);
    } else {
        // The copy has the partition's name, so the next startup loads it.
        let mut unloaded = target.unloaded.lock();
        unloaded.partitions.insert(log.local.partition.clone());
    }
    target.mark_checkpoints_stale();
    switched
}

fn pause(log: &LocalLog) -> Result<Pause<'_>, LogError> {
    let mut state = log.lock_state();
    log.check_open(&state)?;
    state.users_mut().is_moving = true;
    let is_idle = log.wait_until(&mut state, |s| {
        s.folder_users() == 0 && (s.queue().is_parked || !s.queue().is_scheduled)
    });
    if is_idle.is_ok() {
        // A log that counts as scheduled does not enter the writer's queue again.
        state.queue_mut().is_scheduled = true;
        state.queue_mut().is_parked = true;
    }
    drop(state);
    let pause = Pause { log };
    is_idle.map(|()| pause)
}

/// Writes the log's offsets to the checkpoints of `target`, which does not list the log yet.
fn add_to_checkpoints(log: &Log, target: &DirShared) -> Result<(), LogError> {
    let own = log.checkpoint_offsets();
    let entry = |offset: Option<i64>| offset.map(|offset| (log.local.partition.clone(), offset));
    let mut offsets = target.unloaded.lock();
    offsets.recovery.extend(entry(Some(own.recovery_point)));
    offsets
        .high_watermark
        .extend(entry(Some(own.high_watermark)));
    offsets.log_start.extend(entry(own.log_start));
    offsets.cleaned_to.extend(entry(own.cleaned_to));
    target.note_change();
    drop(offsets);
    target.write_checkpoints()
}

fn rename_folders(
    log: &Log,
    source: &DirShared,
    target: &DirShared,
    copy: &Path,
) -> Result<(), LogError> {
    let rename =
        |from: &Path, to: &Path| sys::rename(from, to).map_err(|e| LogError::io("rename", from, e));
    let flush = |dir: &DirShared| dir.with_handles(|| sys::sync_folder(&dir.path));
    let fail = |error: &LogError| {
        let why = std::io::Error::other(error.to_string());
        source.go_offline("move", log.local.folder().to_path_buf(), why);
    };
    let [moved, deleted] =
        [MOVED, "delete"].map(|mark| source.path.join(marked_name(&log.local.partition, mark)));
    source.check_running()?;
    rename(&log.local.folder(), &moved)?;
    flush(source).inspect_err(fail)?;
    if let Err(error) = rename(copy, &target.path.join(log.local.partition.to_string())) {
        let undone = rename(&moved, &log.local.folder()).and_then(|()| flush(source));
        undone.inspect_err(fail)?;
        return Err(error);
    }
    flush(target)
        .inspect_err(|error| target.fail(error.clone()))
        .and_then(|()| rename(&moved, &deleted))
        .and_then(|()| flush(source))
        .inspect_err(fail)?;
    let delay_ms = log.local.lock_state().config().file_delete_delay_ms;
    source.janitor.add(Task::RemoveFolder(deleted), delay_ms);
    Ok(())
}

fn switch(log: &Arc<Log>, source: &DirShared, target: &Arc<DirShared>) -> Result<(), LogError> {
    let mut old = source.logs.write();
    let mut new = target.logs.write();
    let mut state = log.local.lock_state();
    // A failed directory drops the pending batches, so its logs must stay offline.
    source.check_running()?;

    let folder: Arc<Path> = target.path.join(log.local.partition.to_string()).into();
    log.local.files.switch_to(Arc::clone(target), folder);
    let pending = state.queue().bytes;
    source.backlog_bytes.fetch_sub(pending, Ordering::Relaxed);
    target.backlog_bytes.fetch_add(pending, Ordering::Relaxed);
    state.mark_changed();
    old.remove(&log.local.partition);
    new.insert(log.local.partition.clone(), log.clone());
    source.mark_checkpoints_stale();
    target.note_change();
    Ok(())
}

/// Keeps the writer, the cleaner, flushes and deletion away from the log's files.
struct Pause<'l> {
    log: &'l LocalLog,
}

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        let log = self.log;
        let mut state = log.lock_state();
        state.users_mut().is_moving = false;
        log.renew_resume_point(&state);
        if std::mem::take(&mut state.queue_mut().is_parked) {
            let owner = log
                .owner
                .upgrade()
                .filter(|_| !state.queue().items.is_empty());
            state.queue_mut().is_scheduled = owner.is_some();
            if let Some(owner) = owner {
                log.dir().queue.push(owner);
            }
        }
        log.wake_waiters(&state);
    }
}
