//! The segments of one partition on the disk, and the lock under which they change.
//!
//! The parts of a `Log` share one `LocalLog`. Unless documented otherwise, none of them holds its lock
//! during disk I/O.

mod dir_entries;
mod epoch_cache;
mod files;
mod producer_history;
mod state;

use std::fmt;
use std::fs::File;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::Guard;
use parking_lot::{Condvar, Mutex, MutexGuard};
use strandline_types::{Offset, TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::dir::DirShared;
use crate::dir_log::DirLog;
use crate::error::LogError;
use crate::log_parts::LogParts;
use crate::offsets::Offsets;
use crate::pending_writes::{RollItem, WriteItem};
use crate::replay::Extent;
use crate::roll::jitter;
use crate::segment::{Segment, SegmentFile, SegmentId};
use crate::swap_steps::SWAP;
use crate::tail::Tail;
use crate::writers::short_turn;
use crate::{producer_snapshot, sys};
use files::{LogFiles, next_number};
pub(crate) use producer_history::StateCopy;
pub(crate) use state::{Loaded, LogState, Status};

/// The segments, offsets and pending writes of one partition.
pub(crate) struct LocalLog {
    /// Unique within the process.
    pub(crate) number: u64,
    pub(crate) partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) files: LogFiles,
    pub(crate) offsets: Offsets,
    pub(crate) tail: Arc<Tail>,
    /// What the directory's threads are given, to write and flush this log.
    pub(crate) owner: Weak<dyn DirLog>,
    state: Mutex<LogState>,
    /// Notified when the writer makes progress and a thread is waiting.
    progress: Condvar,
    segments_lock: Mutex<()>,
    /// Bytes written since the directory last asked for a resume point. 0 if the next round lacks this log.
    new_bytes: AtomicU64,
}

impl LocalLog {
    pub(crate) fn new(parts: LogParts, dir: &Arc<DirShared>, owner: Weak<dyn DirLog>) -> Self {
        let mut producers = parts.producers;
        let mut offsets = parts.offsets;
        offsets.last_stable = producers.last_stable_offset(offsets.high_watermark);
        let loaded = Loaded {
            segments: parts.segments,
            producers,
            epochs: parts.epochs,
            cleaned_to: parts.cleaned_to,
        };
        let state = LogState::new(parts.config, loaded, parts.is_changed);
        let tail = Arc::new(Tail::default());
        tail.set_written_end(offsets.written_end, &dir.tail);
        Self {
            number: next_number(),
            partition: parts.partition,
            topic_id: parts.topic_id,
            files: LogFiles::new(Arc::clone(dir), parts.folder),
            offsets: Offsets::new(offsets, parts.recovery_point),
            tail,
            owner,
            state: Mutex::new(state),
            progress: Condvar::new(),
            segments_lock: Mutex::new(()),
            new_bytes: AtomicU64::new(0),
        }
    }

    /// Returns the partition's directory.
    pub(crate) fn folder(&self) -> Arc<Path> {
        self.files.folder()
    }

    pub(crate) fn dir(&self) -> Guard<Arc<DirShared>> {
        self.files.dir()
    }

    pub(crate) fn config(&self) -> LogConfig {
        self.lock_state().config().clone()
    }

    pub(crate) fn lock_state(&self) -> MutexGuard<'_, LogState> {
        self.state.lock()
    }

    /// Excludes retention, truncations, moves and repairs, which hold this lock during their disk I/O.
    /// Retention thus deletes files in offset order, so that a crash leaves no gap. Take it before
    /// the state's lock.
    pub(crate) fn lock_segments(&self) -> MutexGuard<'_, ()> {
        self.segments_lock.lock()
    }

    pub(crate) fn try_lock_segments(&self) -> Option<MutexGuard<'_, ()>> {
        self.segments_lock.try_lock()
    }

    /// Fails if the log is offline, halted, closed, deleted or being truncated.
    pub(crate) fn check_open(&self, state: &LogState) -> Result<(), LogError> {
        self.check_open_in(&self.dir(), state)
    }

    /// Like [`LocalLog::check_open`], for a caller that has loaded the directory.
    pub(crate) fn check_open_in(&self, dir: &DirShared, state: &LogState) -> Result<(), LogError> {
        dir.check_online()?;
        match state.status() {
            Status::Open => Ok(()),
            Status::Truncating | Status::Halted | Status::Closed => Err(LogError::Closed),
            Status::Deleted => Err(LogError::Deleted(self.partition.clone())),
        }
    }

    /// Stops all work on this log, and returns the error for the caller. The other logs continue.
    #[cold]
    pub(crate) fn halt(&self, state: &mut LogState, why: &dyn fmt::Display) -> LogError {
        if matches!(state.status(), Status::Open | Status::Truncating) {
            tracing::error!(
                partition = %self.partition, work = "replica", %why,
                "refused a change that breaks an invariant: this replica is offline until the broker restarts. \
                 See docs/operations/alerts.md#strandlineworkhalted"
            );
            self.dir().halted_logs.fetch_add(1, Ordering::Relaxed);
        }
        state.set_status(Status::Halted);
        self.wake_waiters(state);
        LogError::Closed
    }

    /// Returns true if the log was deleted or set aside.
    pub(crate) fn is_deleted(&self) -> bool {
        self.lock_state().status() == Status::Deleted
    }

    /// Waits until `done`, or until the directory is offline. The writer must be running.
    pub(crate) fn wait_until(
        &self,
        state: &mut MutexGuard<'_, LogState>,
        done: impl Fn(&LogState) -> bool,
    ) -> Result<(), LogError> {
        state.users_mut().waiters += 1;
        let result = loop {
            if done(state) {
                break Ok(());
            }
            if let Err(fault) = self.dir().check_running() {
                break Err(fault);
            }
            strandline_env::wait_for_worker(&self.progress, state);
        };
        state.users_mut().waiters -= 1;
        result
    }

    pub(crate) fn wake_waiters(&self, state: &LogState) {
        if state.has_waiters() {
            self.progress.notify_all();
        }
    }

    /// Waits until all appended batches are written, or the disk is full. Returns their end.
    pub(crate) fn wait_until_written(&self) -> Result<Offset, LogError> {
        let mut state = self.lock_state();
        self.check_open(&state)?;
        let end = self.offsets.log_end();
        self.wait_until(&mut state, |s| {
            s.status() != Status::Open
                || s.queue().is_waiting_for_space
                || self.offsets.written_end() >= end
        })?;
        self.check_open(&state)?;
        Ok(end)
    }

    pub(crate) fn disk_full(&self) -> LogError {
        LogError::DiskFull(Arc::clone(&self.dir().path))
    }

    /// Counts written bytes towards the next resume point. Call this after publishing the write.
    pub(crate) fn note_written(&self, dir: &DirShared, bytes: u64) {
        let before = self.new_bytes.fetch_add(bytes.max(1), Ordering::AcqRel);
        if before == 0 {
            dir.resume_schedule.add(self.owner.clone());
        }
        dir.resume_schedule.count(before, bytes);
    }

    /// Records that a round of resume points has reached this log.
    pub(crate) fn begin_resume_round(&self) {
        self.new_bytes.swap(0, Ordering::AcqRel);
    }

    /// Voids the saved resume point. The log must be truncating, moving or deleted, and not locked. Blocks.
    pub(crate) fn forget_resume_point(&self) -> Result<(), LogError> {
        self.dir().resume_file.lock().forget(&self.partition)
    }

    /// Asks for a point that replaces a voided one.
    pub(crate) fn renew_resume_point(&self, state: &LogState) {
        self.new_bytes.store(0, Ordering::Release);
        self.note_written(&self.dir(), state.segments().active().size);
    }

    /// Queues an item for the writer.
    pub(crate) fn push_item(&self, state: &mut LogState, item: WriteItem) {
        state.queue_mut().items.push(item);
        if !state.queue().is_scheduled
            && let Some(owner) = self.owner.upgrade()
        {
            state.queue_mut().is_scheduled = true;
            short_turn::schedule(&self.dir(), owner, state.queue());
        }
    }

    /// Queues the leader epoch checkpoint for the writer.
    pub(crate) fn push_epochs(&self, state: &mut LogState) {
        let text = state.epochs_mut().take_checkpoint();
        self.push_item(state, WriteItem::Epochs(text));
    }

    /// Seals the active segment and starts a new one at `base`.
    pub(crate) fn roll(&self, state: &mut LogState, base: Offset, now_ms: i64) {
        let jitter_ms = jitter(state.config().segment_jitter_ms);
        let next = Segment::new(base, now_ms, jitter_ms);
        if let Err(violation) = state.roll(next, self.offsets.log_end()) {
            self.halt(state, &violation);
            return;
        }
        let producer_snapshot = producer_snapshot::encode(state.producers());
        self.push_item(
            state,
            WriteItem::Roll(Box::new(RollItem {
                base,
                producer_snapshot,
            })),
        );
    }

    /// Returns `true` if it rolled.
    pub(crate) fn roll_if_not_empty(&self, state: &mut LogState, now_ms: i64) -> bool {
        let due = state.segments().active().size > 0;
        if due {
            self.roll(state, self.offsets.log_end(), now_ms);
        }
        due
    }

    /// Keeps a deletion or a move from renaming the directory. Fails if the log is not open, for example during or after deletion.
    pub(crate) fn use_folder(&self) -> Result<FolderGuard<'_>, LogError> {
        let mut state = self.lock_state();
        self.wait_until(&mut state, |s| !s.is_moving())?;
        self.check_open(&state)?;
        Ok(self.use_folder_locked(&mut state))
    }

    /// Like [`LocalLog::use_folder`], for an open log. Release the lock before dropping the guard.
    pub(crate) fn use_folder_locked(&self, state: &mut LogState) -> FolderGuard<'_> {
        state.users_mut().of_folder += 1;
        FolderGuard {
            log: self,
            path: self.folder(),
        }
    }

    /// Opens a file of a sealed segment. Also fails with [`LogError::is_not_found`] if the segment
    /// was replaced: see [`LocalLog::is_replaced`].
    pub(crate) fn open_segment_file(
        &self,
        segment: SegmentId,
        kind: SegmentFile,
    ) -> Result<Arc<File>, LogError> {
        let key = self.files.key(segment, kind);
        let files = &self.dir().files;
        files.with_eviction(|| {
            if let Some(file) = files.get(key) {
                return Ok(file);
            }
            let _paths = self.files.hold_paths();
            let file = self.open_by_name(segment, kind, self.has_swap_suffix(segment))?;
            // After a move, nothing would remove this file from the old directory's cache.
            if key != self.files.key(segment, kind) || !std::ptr::eq(files, &self.dir().files) {
                return Ok(file.into());
            }
            Ok(files.put(key, file))
        })
    }

    /// Opens a segment file. Tries the `.swap` name first if `has_swap_suffix` is set. Works even
    /// if the swap has completed since the caller read that flag.
    pub(crate) fn open_by_name(
        &self,
        segment: SegmentId,
        kind: SegmentFile,
        has_swap_suffix: bool,
    ) -> Result<File, LogError> {
        let path = kind.path(&self.folder(), segment.base_offset);
        let fail = |e| LogError::io("open", path.clone(), e);
        if has_swap_suffix {
            let swap = kind.path_with_suffix(&self.folder(), segment.base_offset, SWAP);
            match sys::open(&swap, false) {
                // Check again: the file could belong to the next swap, which is not published yet.
                Ok(file) if self.has_swap_suffix(segment) => return Ok(file),
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(fail(e)),
                _ => {} // already renamed to its final name
            }
        }
        let file = sys::open(&path, false).map_err(fail)?;
        if self.is_replaced(segment) {
            return Err(fail(std::io::ErrorKind::NotFound.into()));
        }
        Ok(file)
    }

    fn has_swap_suffix(&self, segment: SegmentId) -> bool {
        let mut state = self.lock_state();
        let found = state.segment_mut(segment.base_offset);
        found.is_some_and(|s| s.id() == segment && s.has_swap_suffix)
    }

    /// Returns true if the cleaner has replaced this segment.
    pub(crate) fn is_replaced(&self, segment: SegmentId) -> bool {
        let state = self.lock_state();
        let found = state.segments().floor(segment.base_offset);
        state.status() == Status::Open && found.is_some_and(|(s, _)| s.id() != segment)
    }

    /// Returns the extent of each segment.
    pub(crate) fn extents(&self) -> Vec<Extent> {
        let state = self.lock_state();
        state
            .segments()
            .with_ends(self.offsets.log_end())
            .map(|(segment, end)| Extent::of(segment, end))
            .collect()
    }

    /// Returns the written part of each segment.
    pub(crate) fn written_extents(&self) -> Vec<(SegmentId, Extent)> {
        let state = self.lock_state();
        let end = self.offsets.written_end();
        let all = state.segments().with_ends(end);
        all.map(|(segment, next)| (segment.id(), Extent::of(segment, next.min(end))))
            .collect()
    }

    /// Takes the log directory offline after a fatal error, unless the log was closed or deleted.
    pub(crate) fn fail_dir(&self, error: LogError) {
        let is_gone = matches!(error, LogError::Closed | LogError::Deleted(_)) || self.is_deleted();
        if !is_gone {
            self.dir().fail(error);
        }
    }
}

impl fmt::Debug for LocalLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LocalLog")
            .field("partition", &self.partition)
            .field("offsets", &self.offsets.view())
            .finish_non_exhaustive()
    }
}

/// Makes a deletion wait while a thread accesses the log's files by path. Dropping the guard takes the
/// log's lock.
///
/// A recreated topic reuses the same paths. Without the guard, a thread could rename or remove
/// files of the new log.
#[must_use]
pub(crate) struct FolderGuard<'l> {
    log: &'l LocalLog,
    /// A move waits for the guard, so the path stays valid.
    path: Arc<Path>,
}

impl FolderGuard<'_> {
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for FolderGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.log.lock_state();
        state.users_mut().of_folder -= 1;
        self.log.wake_waiters(&state);
    }
}
