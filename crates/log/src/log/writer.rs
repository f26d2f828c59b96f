//! Writes the pending items of a log: grouped batches, rolls and the flushes of `flush.messages` (L-1, L-27).
//!
//! A log has at most one writer at a time. Before a step that often waits for the disk, that writer
//! lets the other logs pass.
//!
//! **Retries**: on a full disk, the writer retries a log's pending items in order until there is
//! space. In the meantime, pending batches are not acknowledged and new batches are rejected. A
//! retry starts at the same file position, so it overwrites a partial write with the same bytes. A
//! flush error or any other write error takes the directory offline.

use std::fmt;
use std::fs::File;
use std::io::{self, IoSlice};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::UNIX_EPOCH;

use parking_lot::RwLock;
use strandline_records::Batch;
use strandline_types::{Offset, millis_or_zero};

use crate::dir::DirShared;
use crate::dir_log::Flush;
use crate::error::LogError;
use crate::local_log::{LocalLog, Status};
use crate::log::flusher::LogFlusher;
use crate::log::index_files::{seal_files, write_indexes};
use crate::pending_writes::{RollItem, WriteItem};
use crate::reserve::Urgency;
use crate::segment::SegmentFile;
use crate::{invariants, leader_epochs, sys};

/// Maximum batches per vectored write. Each batch needs two buffers.
const GROUP_BATCHES: usize = sys::IOV_MAX / 2;
/// Bytes written per log and turn: about a millisecond of work, and enough to amortize the system
/// call.
const TURN_BYTES: usize = 1 << 20;
/// Capacity that an idle log keeps in its list of pending items.
const KEPT_ITEMS: usize = 16;
/// Index entries that may wait in memory.
const INDEX_BUFFER: usize = 128;
/// Minimum segment size for preallocation, so that a quiet partition wastes no disk space. Each
/// preallocation about doubles the segment's space, adding up to `PREALLOCATE_MAX_BYTES`.
///
/// Preallocation saves a tenth of the CPU in a bulk load. But the file system may have to read its
/// free block maps, and those reads wait for pending writeback. That can delay single records by
/// seconds, so only fast-growing logs preallocate.
const PREALLOCATE_MIN_BYTES: u64 = 64 * 1024;
const PREALLOCATE_MIN_BYTES_PER_S: u64 = 16_000_000;
const PREALLOCATE_MAX_BYTES: u64 = 32 * 1024 * 1024;
const PREALLOCATE_FREE_DIVISOR: u64 = 16;

/// Callback that receives the new written end offset (exclusive), or the error that prevents
/// writing. An error does not affect the batches below `written_end_offset()`.
pub type OnWritten = Box<dyn Fn(Result<Offset, LogError>) + Send + Sync>;

/// Moves the appended batches of a log to its files, on a writer thread of the log's directory or on the event loop.
pub struct LogWriter {
    local: Arc<LocalLog>,
    flusher: Arc<LogFlusher>,
    on_written: RwLock<Option<Arc<OnWritten>>>,
    /// The recovery point checkpoint does not list this log yet.
    is_unlisted: AtomicBool,
    /// The last write took long, so other logs do not wait for the next one.
    is_slow: AtomicBool,
}

impl LogWriter {
    pub(crate) fn new(local: Arc<LocalLog>, flusher: Arc<LogFlusher>) -> Self {
        Self {
            local,
            flusher,
            on_written: RwLock::new(None),
            is_unlisted: AtomicBool::new(true),
            is_slow: AtomicBool::new(false),
        }
    }

    /// Sets or replaces the callback for written batches. The writers call it in order, with
    /// no locks held. It must not block.
    pub fn set_on_written(&self, on_written: OnWritten) {
        *self.on_written.write() = Some(Arc::new(on_written));
    }

    /// Returns this log's queued bytes, excluding the write in progress.
    pub fn pending_bytes(&self) -> usize {
        self.local.lock_state().queue().bytes
    }

    pub(crate) fn notify_written(&self, result: Result<Offset, LogError>) {
        let on_written = self.on_written.read().clone();
        if let Some(on_written) = on_written {
            on_written(result);
        }
    }

    /// Returns `true` if the next turn writes only a few small batches, and does not flush them.
    pub(crate) fn has_short_turn(&self) -> bool {
        let state = self.local.lock_state();
        let offsets = &self.local.offsets;
        let unflushed = offsets.log_end() - offsets.recovery_point();
        state.queue().is_short_turn() && unflushed < state.config().flush_messages
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Relaxed)
    }

    pub(crate) fn set_slow(&self, is_slow: bool) {
        self.is_slow.store(is_slow, Ordering::Relaxed);
    }

    /// Records that a roll no longer needs to write the recovery point checkpoint.
    pub(crate) fn mark_listed(&self) {
        self.is_unlisted.store(false, Ordering::Release);
    }

    /// Drops the batches that will never be written and empties the tail.
    /// [`crate::tail::TailBudget::sweep`] removes the tail's eviction queue entries later.
    pub(crate) fn drop_pending(&self, why: &LogError) {
        let mut state = self.local.lock_state();
        let is_lost = self.local.offsets.log_end() > self.local.offsets.written_end();
        let bytes = state.queue_mut().clear();
        self.local
            .dir()
            .backlog_bytes
            .fetch_sub(bytes, Ordering::Relaxed);
        state.queue_mut().is_scheduled = false;
        if matches!(why, LogError::Closed) && state.status() == Status::Open {
            state.set_status(Status::Closed);
        }
        self.local.wake_waiters(&state);
        drop(state);
        // The log is now unusable, and unwritten batches would never be evicted.
        self.local.tail.drop_batches(&self.local.dir().tail);
        if is_lost {
            self.notify_written(Err(why.clone()));
        }
    }

    /// Writes up to one turn of the pending items. An error takes the directory offline.
    pub(crate) fn write_turn(&self, items: &mut Vec<WriteItem>) {
        // A move waits for the end of the turn.
        let dir = Arc::clone(&self.local.dir());
        let error = match catch_unwind(AssertUnwindSafe(|| self.serve(&dir, items))) {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error,
            Err(_) => LogError::io(
                "write",
                &*self.local.folder(),
                io::Error::other("the writer panicked"),
            ),
        };
        if self.local.lock_state().status() != Status::Halted {
            dir.fail(error);
        }
        self.drop_pending(
            &dir.fault()
                .map_or(LogError::Closed, |fault| fault.clone().into()),
        );
    }

    /// `items` is a reusable buffer that is swapped with the log's list to avoid allocations.
    fn serve(&self, dir: &DirShared, items: &mut Vec<WriteItem>) -> Result<(), LogError> {
        items.clear();
        if items.capacity() > KEPT_ITEMS {
            *items = Vec::new();
        }
        let mut backlog = {
            let mut state = self.local.lock_state();
            dir.check_online()?;
            state.queue_mut().is_waiting_for_space = false;
            if state.is_moving() {
                state.queue_mut().is_parked = true;
                self.local.wake_waiters(&state);
                return Ok(());
            }
            let bytes = state.queue_mut().take_turn(items, TURN_BYTES);
            Backlog { dir, bytes }
        };
        let mut done = 0;
        let result = self.write_items(&mut backlog, items, &mut done);
        drop(backlog);
        match result {
            Err(error) if error.is_disk_full() => {
                dir.release_reserve_if_full(&error);
                self.retry_later(dir, items.drain(done..));
                Ok(())
            }
            Err(error) => Err(error),
            Ok(()) => {
                items.clear();
                self.finish(dir);
                Ok(())
            }
        }
    }

    /// Writes the items in order and counts the completed ones in `done`. After an error, the caller
    /// can retry the rest at the same file positions.
    fn write_items(
        &self,
        backlog: &mut Backlog<'_>,
        items: &[WriteItem],
        done: &mut usize,
    ) -> Result<(), LogError> {
        let dir = backlog.dir;
        let mut group = Vec::with_capacity(GROUP_BATCHES.min(items.len()));
        while let Some(rest) = items.get(*done..)
            && let Some(item) = rest.first()
        {
            if !matches!(item, WriteItem::Batch(_)) {
                dir.queue.let_others_pass(self.local.number);
                dir.with_handles(|| self.write_item(dir, item))?;
                *done += 1;
                continue;
            }
            // On a full disk, the remaining space is reserved for operations that free space.
            dir.check_room(|| {
                let state = self.local.lock_state();
                let is_awaited = state.transactions_end() > Some(self.local.offsets.written_end())
                    || state.producers().open_transactions().count > 0;
                (is_awaited || self.local.partition.topic.is_internal())
                    .then_some(Urgency::Accepted)
            })?;
            group.clear();
            let batches = rest.iter().map_while(|item| match item {
                WriteItem::Batch(batch) => Some(Arc::clone(batch)),
                _ => None,
            });
            group.extend(batches.take(GROUP_BATCHES));
            self.write_group(backlog, &group)?;
            dir.queue.record_write(&self.local.partition, group.len());
            *done += group.len();
        }
        Ok(())
    }

    /// Puts unwritten items back at the front of the log's queue and schedules a retry. Notifies
    /// waiting requests of the full disk so that they stop waiting.
    fn retry_later(&self, dir: &DirShared, rest: impl Iterator<Item = WriteItem>) {
        {
            let mut state = self.local.lock_state();
            if state.status() != Status::Deleted {
                let held: Vec<_> = rest.collect();
                let bytes = bytes_of(&held);
                dir.backlog_bytes.fetch_add(bytes, Ordering::Relaxed);
                state.queue_mut().bytes += bytes;
                state.queue_mut().items.splice(0..0, held);
            }
            state.queue_mut().is_waiting_for_space = true;
            if let Some(owner) = self.local.owner.upgrade() {
                dir.queue.retry_later(owner);
            }
            self.local.wake_waiters(&state);
        }
        self.notify_written(Err(LogError::DiskFull(Arc::clone(&dir.path))));
    }

    /// Requeues the log if it has more pending items.
    fn finish(&self, dir: &DirShared) {
        let mut state = self.local.lock_state();
        if !state.queue().items.is_empty() {
            if let Some(owner) = self.local.owner.upgrade() {
                dir.queue.requeue(owner);
            }
            return;
        }
        state.queue_mut().is_scheduled = false;
        self.local.wake_waiters(&state);
    }

    /// Writes an item other than a batch. Safe to retry after running out of file handles.
    fn write_item(&self, dir: &DirShared, item: &WriteItem) -> Result<(), LogError> {
        match item {
            WriteItem::Batch(_) => Ok(()),
            WriteItem::Roll(roll) => self.roll_files(dir, roll),
            WriteItem::Arrival(base) => {
                // A failure only lets the records stay longer after a restart.
                let _ = self.write_arrival(*base);
                Ok(())
            }
            WriteItem::Epochs(text) => {
                let path = self.local.folder().join(leader_epochs::FILE_NAME);
                sys::replace_file(&path, text.as_bytes(), false)?;
                self.local.files.entries().epochs_written();
                Ok(())
            }
            WriteItem::Aborted(aborted) => {
                let base = self.local.lock_state().writer_base();
                let file = self
                    .local
                    .files
                    .open(base, SegmentFile::TransactionIndex, true)?;
                let path = || SegmentFile::TransactionIndex.path(&self.local.folder(), base);
                let found = file
                    .metadata()
                    .map_err(|e| LogError::io("stat", path(), e))?;
                // Overwrite any partial entry left by a full disk.
                let end = found.len() - found.len() % aborted.encode().len() as u64;
                sys::write_all_at(&file, &aborted.encode(), end)
                    .map_err(|e| LogError::io("write", path(), e))?;
                let mut state = self.local.lock_state();
                if let Some(segment) = state.segment_mut(base) {
                    segment.has_unflushed_aborts = true;
                }
                state.note_abort_written(aborted);
                Ok(())
            }
        }
    }

    fn write_arrival(&self, base: Offset) -> Option<()> {
        let modified_ms = self.local.lock_state().segment_mut(base)?.modified_ms;
        let path = SegmentFile::Log.path(&self.local.folder(), base);
        let file = sys::open(&path, false).ok()?;
        file.set_modified(UNIX_EPOCH + millis_or_zero(modified_ms))
            .ok()
    }

    fn target(&self) -> Option<Target> {
        let mut state = self.local.lock_state();
        let segment_bytes = state.config().segment_bytes;
        let base = state.writer_base();
        let flush_messages = state.config().flush_messages;
        let flush_ms = state.config().flush_ms;
        let segment = state.segment_mut(base)?;
        let age_ms = segment.modified_ms.saturating_sub(segment.first_append_ms);
        let age_ms = u64::try_from(age_ms).unwrap_or(0);
        Some(Target {
            base,
            position: segment.written_size,
            bytes_per_s: segment.size.saturating_mul(1000) / (age_ms + 1),
            preallocated_to: segment.preallocated_to,
            segment_bytes,
            has_unflushed_aborts: segment.has_unflushed_aborts,
            flush_messages,
            flush_ms,
        })
    }

    /// Writes consecutive batches in one call and notifies the log's owner. On error, none of them
    /// counts as written.
    fn write_group(&self, backlog: &mut Backlog<'_>, group: &[Arc<Batch>]) -> Result<(), LogError> {
        let dir = backlog.dir;
        let gone = || LogError::corrupt(&*self.local.folder(), "the segment being written is gone");
        let last = group.last().ok_or_else(gone)?;
        let mut target = self.target().ok_or_else(gone)?;
        let size: usize = group.iter().map(|b| b.size_in_bytes()).sum();
        let file =
            dir.with_handles(|| self.local.files.open(target.base, SegmentFile::Log, true))?;
        self.preallocate(dir, &file, &mut target, size as u64);
        let pieces = group
            .iter()
            .flat_map(|b| [IoSlice::new(b.head()), IoSlice::new(b.body())]);
        let mut pieces: Vec<_> = pieces.collect();
        let path = || SegmentFile::Log.path(&self.local.folder(), target.base);
        sys::write_all_vectored_at(&file, &mut pieces, target.position)
            .map_err(|e| LogError::io("write", path(), e))?;
        let end = last.header().next_offset();
        let is_flushed = dir.with_handles(|| self.flush_if_due(dir, &file, &target, end))?;
        backlog.done(size);
        self.publish_write(dir, &target, size as u64, end, is_flushed)?;
        if !is_flushed {
            // Schedule the flush after publishing the write, so that even an immediate flush covers it.
            self.flusher.schedule_flush(target.flush_ms);
        }
        dir.tail.enforce();
        self.notify_written(Ok(end));
        self.local.note_written(dir, size as u64);
        Ok(())
    }

    /// Preallocates blocks for a growing segment. Ignores errors, because the write reports any real
    /// problem.
    fn preallocate(&self, dir: &DirShared, file: &File, target: &mut Target, size: u64) {
        let end = target.position + size;
        let is_slow = target.bytes_per_s < PREALLOCATE_MIN_BYTES_PER_S;
        if end <= target.preallocated_to
            || end < PREALLOCATE_MIN_BYTES
            || is_slow
            || !dir.can_preallocate.load(Ordering::Relaxed)
        {
            return;
        }
        let from = target.position.max(target.preallocated_to);
        let step = target
            .position
            .clamp(PREALLOCATE_MIN_BYTES, PREALLOCATE_MAX_BYTES)
            // Even a request that fails can take all free blocks, so that the disk counts as full.
            .min(dir.reserve.free_bytes() / PREALLOCATE_FREE_DIVISOR);
        if step < PREALLOCATE_MIN_BYTES {
            return;
        }
        let to = (end + step).min(target.segment_bytes.max(end));
        dir.queue.let_others_pass(self.local.number);
        match sys::preallocate(file, from, to - from) {
            Ok(()) => target.preallocated_to = to,
            Err(e)
                if matches!(
                    e.kind(),
                    io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput
                ) =>
            {
                dir.can_preallocate.store(false, Ordering::Relaxed);
            }
            Err(_) => {}
        }
    }

    /// Flushes before the acknowledgement if `flush.messages` requires it. Returns true if it flushed.
    fn flush_if_due(
        &self,
        dir: &DirShared,
        file: &File,
        target: &Target,
        end: Offset,
    ) -> Result<bool, LogError> {
        if end - self.local.offsets.recovery_point() < target.flush_messages {
            return Ok(false);
        }
        dir.queue.let_others_pass(self.local.number);
        if self.local.offsets.recovery_point() < target.base {
            match self.flusher.flush_as_writer(target.base) {
                // The thread that closes or deletes the log decides whether to flush it.
                Ok(()) | Err(LogError::Closed | LogError::Deleted(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let path = || SegmentFile::Log.path(&self.local.folder(), target.base);
        sys::sync_data(file).map_err(|e| LogError::io("flush", path(), e))?;
        if target.has_unflushed_aborts {
            self.flusher.flush_transaction_index(target.base)?;
        }
        if target.has_unflushed_aborts || !self.local.files.entries().are_durable() {
            self.local.files.flush_entries()?;
        }
        if target.has_unflushed_aborts
            && let Some(segment) = self.local.lock_state().segment_mut(target.base)
        {
            segment.has_unflushed_aborts = false;
        }
        Ok(true)
    }

    /// Publishes the new written end offset and writes the index buffers if they are full.
    fn publish_write(
        &self,
        dir: &DirShared,
        target: &Target,
        size: u64,
        end: Offset,
        is_flushed: bool,
    ) -> Result<(), LogError> {
        let mut state = self.local.lock_state();
        let all_before_flushed = self.local.offsets.recovery_point() >= target.base;
        let is_deleted = state.status() == Status::Deleted;
        let mut is_full = false;
        if let Some(segment) = state.segment_mut(target.base) {
            segment.written_size += size;
            segment.preallocated_to = target.preallocated_to;
            is_full = segment.offset_index.buffered() >= INDEX_BUFFER
                || segment.time_index.buffered() >= INDEX_BUFFER;
        }
        let offsets = &self.local.offsets;
        if let Err(violation) = invariants::check_written(end, offsets.log_end()) {
            self.local.halt(&mut state, &violation);
        } else if offsets.written(end) {
            self.local.tail.set_written_end(end, &dir.tail);
        }
        if is_flushed && all_before_flushed {
            offsets.flushed(end);
            dir.note_change();
        }
        self.local.wake_waiters(&state);
        drop(state);
        if !is_full || is_deleted {
            return Ok(());
        }
        match dir.with_handles(|| write_indexes(&self.local, target.base, end)) {
            // The entries stay in memory. An error would make the caller write the batches again.
            Err(error) if error.is_disk_full() => {
                dir.release_reserve_if_full(&error);
                Ok(())
            }
            other => other,
        }
    }

    fn roll_files(&self, dir: &DirShared, roll: &RollItem) -> Result<(), LogError> {
        let sealed = {
            let state = self.local.lock_state();
            if state.status() == Status::Deleted {
                return Ok(());
            }
            state.writer_base()
        };
        self.list_before_roll()?;
        seal_files(&self.local, sealed)?;
        let snapshot = SegmentFile::ProducerSnapshot.path(&self.local.folder(), roll.base);
        sys::replace_file(&snapshot, &roll.producer_snapshot, false)?;
        self.local.files.open(roll.base, SegmentFile::Log, true)?;
        self.local.files.entries().file_created();
        let mut state = self.local.lock_state();
        state
            .roll_writer(roll.base)
            .map_err(|violation| self.local.halt(&mut state, &violation))?;
        self.local.wake_waiters(&state);
        let sealed_bytes = state.segment_mut(sealed).map_or(0, |old| old.size);
        drop(state);
        // The flush changes the sealed file, which can void the resume point in it.
        self.local.note_written(dir, sealed_bytes);
        dir.janitor.add(
            self.flusher.task(Flush::Rolled {
                base: sealed,
                next: roll.base,
            }),
            0,
        );
        Ok(())
    }

    /// Adds a new log to the recovery point checkpoint before its first roll. Without an entry,
    /// recovery cannot tell lost records from compacted ones (L-20). Blocks only if the roll precedes
    /// the periodic checkpoint. A tiered log is never compacted, so it does not wait.
    fn list_before_roll(&self) -> Result<(), LogError> {
        if !self.is_unlisted.load(Ordering::Acquire) || self.local.lock_state().config().remote {
            return Ok(());
        }
        self.local.dir().write_recovery_checkpoint()
    }
}

impl fmt::Debug for LogWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogWriter")
            .field("local", &self.local)
            .finish_non_exhaustive()
    }
}

/// The destination of the next write.
struct Target {
    base: Offset,
    position: u64,
    preallocated_to: u64,
    /// Average growth rate of the segment.
    bytes_per_s: u64,
    segment_bytes: u64,
    has_unflushed_aborts: bool,
    /// Records that may stay unflushed.
    flush_messages: i64,
    flush_ms: i64,
}

/// Bytes that the writer is processing. Dropping this removes them from the directory's backlog.
struct Backlog<'d> {
    dir: &'d DirShared,
    bytes: usize,
}

impl Backlog<'_> {
    fn done(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.dir.backlog_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Drop for Backlog<'_> {
    fn drop(&mut self) {
        self.dir
            .backlog_bytes
            .fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

fn bytes_of(items: &[WriteItem]) -> usize {
    let batches = items.iter().map(|item| match item {
        WriteItem::Batch(batch) => batch.size_in_bytes(),
        _ => 0,
    });
    batches.sum()
}
