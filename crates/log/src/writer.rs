//! A writer of a log directory: grouped writes, rolls and flushes (L-1, L-27).
//!
//! A log has at most one writer at a time. Before a step that often waits for the disk, that writer
//! lets the other logs pass.
//!
//! **Retries**: on a full disk, the writer retries a log's pending items in order until there is
//! space. In the meantime, pending batches are not acknowledged and new batches are rejected. A
//! retry starts at the same file position, so it overwrites a partial write with the same bytes. A
//! flush error or any other write error takes the directory offline.

use std::fs::File;
use std::io::{self, IoSlice};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_records::Batch;
use strandline_types::Offset;

use crate::dir::DirShared;
use crate::error::LogError;
use crate::index_files::{seal_files, write_indexes};
use crate::janitor::Task;
use crate::leader_epochs;
use crate::log::{Log, RollItem, Status, WriteItem};
use crate::pending::Operation;
use crate::reserve::Urgency;
use crate::segment::SegmentFile;
use crate::sys;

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

/// Serves logs until the queue no longer needs this writer.
pub(crate) fn run(dir: &Arc<DirShared>) {
    let mut items = Vec::new();
    let mut last = None;
    while let Some(turn) = dir.queue.next_turn(last.take()) {
        let log = &last.insert(turn).log;
        let _running = dir.pending.begin(Operation::Write);
        if dir.reserve.is_full() {
            dir.reserve.refresh();
        }
        let done = catch_unwind(AssertUnwindSafe(|| serve(dir, log, &mut items)));
        let failed = match done {
            Ok(Ok(())) => None,
            Ok(Err(error)) => Some(error),
            Err(_) => Some(LogError::io(
                "write",
                &*log.folder(),
                io::Error::other("the writer panicked"),
            )),
        };
        if let Some(error) = failed {
            dir.fail(error);
            log.drop_pending(&dir.fault().map_or(LogError::Closed, |f| f.clone().into()));
        }
    }
}

/// Writes up to one turn of a log's pending items. `items` is a reusable buffer that is swapped
/// with the log's list to avoid allocations.
fn serve(dir: &Arc<DirShared>, log: &Arc<Log>, items: &mut Vec<WriteItem>) -> Result<(), LogError> {
    items.clear();
    if items.capacity() > KEPT_ITEMS {
        *items = Vec::new();
    }
    let mut backlog = {
        let mut state = log.lock_state();
        dir.check_online()?;
        state.queue.is_waiting_for_space = false;
        if state.is_moving {
            state.queue.is_parked = true;
            log.wake_waiters(&state);
            return Ok(());
        }
        let bytes = state.queue.take_turn(items, TURN_BYTES);
        Backlog { dir, bytes }
    };
    let mut done = 0;
    let result = write_items(&mut backlog, log, items, &mut done);
    drop(backlog);
    match result {
        Err(error) if error.is_disk_full() => {
            dir.release_reserve_if_full(&error);
            retry_later(dir, log, items.drain(done..));
            Ok(())
        }
        Err(error) => Err(error),
        Ok(()) => {
            items.clear();
            finish(dir, log);
            Ok(())
        }
    }
}

fn bytes_of(items: &[WriteItem]) -> usize {
    let batches = items.iter().map(|item| match item {
        WriteItem::Batch(batch) => batch.size_in_bytes(),
        _ => 0,
    });
    batches.sum()
}

/// Writes the items in order and counts the completed ones in `done`. After an error, the caller
/// can retry the rest at the same file positions.
fn write_items(
    backlog: &mut Backlog<'_>,
    log: &Arc<Log>,
    items: &[WriteItem],
    done: &mut usize,
) -> Result<(), LogError> {
    let dir = backlog.dir;
    let mut group = Vec::with_capacity(GROUP_BATCHES.min(items.len()));
    while let Some(rest) = items.get(*done..)
        && let Some(item) = rest.first()
    {
        if !matches!(item, WriteItem::Batch(_)) {
            dir.queue.let_others_pass(log);
            dir.with_handles(|| write_item(dir, log, item))?;
            *done += 1;
            continue;
        }
        // On a full disk, the remaining space is reserved for operations that free space.
        dir.check_room(|| {
            let state = log.lock_state();
            let is_awaited = state.transactions_end > Some(log.written_end_offset())
                || state.producers.open_transactions().count > 0;
            (is_awaited || log.partition().topic.is_internal()).then_some(Urgency::Accepted)
        })?;
        group.clear();
        let batches = rest.iter().map_while(|item| match item {
            WriteItem::Batch(batch) => Some(Arc::clone(batch)),
            _ => None,
        });
        group.extend(batches.take(GROUP_BATCHES));
        write_group(backlog, log, &group)?;
        dir.queue.record_write(log, group.len());
        *done += group.len();
    }
    Ok(())
}

/// Puts unwritten items back at the front of the log's queue and schedules a retry. Notifies
/// waiting requests of the full disk so that they stop waiting.
fn retry_later(dir: &Arc<DirShared>, log: &Arc<Log>, rest: impl Iterator<Item = WriteItem>) {
    {
        let mut state = log.lock_state();
        if state.status != Status::Deleted {
            let held: Vec<_> = rest.collect();
            let bytes = bytes_of(&held);
            dir.backlog_bytes.fetch_add(bytes, Ordering::Relaxed);
            state.queue.bytes += bytes;
            state.queue.items.splice(0..0, held);
        }
        state.queue.is_waiting_for_space = true;
        dir.queue.retry_later(Arc::clone(log));
        log.wake_waiters(&state);
    }
    log.notify_written(Err(LogError::DiskFull(Arc::clone(&dir.path))));
}

/// Bytes that the writer is processing. Dropping this removes them from the directory's backlog.
struct Backlog<'d> {
    dir: &'d Arc<DirShared>,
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

/// Requeues the log if it has more pending items.
fn finish(dir: &DirShared, log: &Arc<Log>) {
    let mut state = log.lock_state();
    if !state.queue.items.is_empty() {
        dir.queue.requeue(Arc::clone(log));
        return;
    }
    state.queue.is_scheduled = false;
    log.wake_waiters(&state);
}

/// Writes an item other than a batch. Safe to retry after running out of file handles.
fn write_item(dir: &Arc<DirShared>, log: &Arc<Log>, item: &WriteItem) -> Result<(), LogError> {
    match item {
        WriteItem::Batch(_) => Ok(()),
        WriteItem::Roll(roll) => roll_files(dir, log, roll),
        WriteItem::Epochs(text) => {
            let path = log.folder().join(leader_epochs::FILE_NAME);
            sys::replace_file(&path, text.as_bytes(), false)?;
            log.names().epochs_written();
            Ok(())
        }
        WriteItem::Aborted(aborted) => {
            let base = log.lock_state().writer_base;
            let file = log.open_file(base, SegmentFile::TransactionIndex, true)?;
            let path = || SegmentFile::TransactionIndex.path(&log.folder(), base);
            let found = file
                .metadata()
                .map_err(|e| LogError::io("stat", path(), e))?;
            // Overwrite any partial entry left by a full disk.
            let end = found.len() - found.len() % aborted.encode().len() as u64;
            sys::write_all_at(&file, &aborted.encode(), end)
                .map_err(|e| LogError::io("write", path(), e))?;
            let mut state = log.lock_state();
            if let Some(segment) = state.segments.at_mut(base) {
                segment.has_unflushed_aborts = true;
            }
            state.unwritten_aborts.retain(|a| a != &**aborted);
            Ok(())
        }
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

fn target(log: &Log) -> Option<Target> {
    let mut state = log.lock_state();
    let segment_bytes = state.config.segment_bytes;
    let base = state.writer_base;
    let flush_messages = state.config.flush_messages;
    let flush_ms = state.config.flush_ms;
    let segment = state.segments.at_mut(base)?;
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
fn write_group(
    backlog: &mut Backlog<'_>,
    log: &Arc<Log>,
    group: &[Arc<Batch>],
) -> Result<(), LogError> {
    let dir = backlog.dir;
    let (Some(last), Some(mut target)) = (group.last(), target(log)) else {
        return Err(LogError::corrupt(
            &*log.folder(),
            "the segment being written is gone",
        ));
    };
    let size: usize = group.iter().map(|b| b.size_in_bytes()).sum();
    let file = dir.with_handles(|| log.open_file(target.base, SegmentFile::Log, true))?;
    preallocate(dir, log, &file, &mut target, size as u64);
    let pieces = group
        .iter()
        .flat_map(|b| [IoSlice::new(b.head()), IoSlice::new(b.body())]);
    let mut pieces: Vec<_> = pieces.collect();
    let path = || SegmentFile::Log.path(&log.folder(), target.base);
    sys::write_all_vectored_at(&file, &mut pieces, target.position)
        .map_err(|e| LogError::io("write", path(), e))?;
    let end = last.header().next_offset();
    let is_flushed = dir.with_handles(|| flush_if_due(dir, log, &file, &target, end))?;
    backlog.done(size);
    publish_write(dir, log, &target, size as u64, end, is_flushed)?;
    if !is_flushed {
        // Schedule the flush after publishing the write, so that even an immediate flush covers it.
        log.schedule_flush(target.flush_ms);
    }
    dir.tail.enforce();
    log.notify_written(Ok(end));
    Ok(())
}

/// Preallocates blocks for a growing segment. Ignores errors, because the write reports any real
/// problem.
fn preallocate(dir: &DirShared, log: &Log, file: &File, target: &mut Target, size: u64) {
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
    dir.queue.let_others_pass(log);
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
    dir: &DirShared,
    log: &Log,
    file: &File,
    target: &Target,
    end: Offset,
) -> Result<bool, LogError> {
    if end - log.recovery_point() < target.flush_messages {
        return Ok(false);
    }
    dir.queue.let_others_pass(log);
    if log.recovery_point() < target.base {
        match log.flush_as_writer(target.base) {
            // The thread that closes or deletes the log decides whether to flush it.
            Ok(()) | Err(LogError::Closed | LogError::Deleted(_)) => {}
            Err(error) => return Err(error),
        }
    }
    let path = || SegmentFile::Log.path(&log.folder(), target.base);
    sys::sync_data(file).map_err(|e| LogError::io("flush", path(), e))?;
    if target.has_unflushed_aborts {
        log.flush_transaction_index(target.base)?;
    }
    if target.has_unflushed_aborts || !log.names().are_durable() {
        log.names().flush(&dir.files)?;
    }
    if target.has_unflushed_aborts
        && let Some(segment) = log.lock_state().segments.at_mut(target.base)
    {
        segment.has_unflushed_aborts = false;
    }
    Ok(true)
}

/// Publishes the new written end offset and writes the index buffers if they are full.
fn publish_write(
    dir: &DirShared,
    log: &Log,
    target: &Target,
    size: u64,
    end: Offset,
    is_flushed: bool,
) -> Result<(), LogError> {
    let mut state = log.lock_state();
    let all_before_flushed = log.recovery_point() >= target.base;
    let is_deleted = state.status == Status::Deleted;
    let mut is_full = false;
    if let Some(segment) = state.segments.at_mut(target.base) {
        segment.written_size += size;
        segment.preallocated_to = target.preallocated_to;
        is_full = segment.offset_index.buffered() >= INDEX_BUFFER
            || segment.time_index.buffered() >= INDEX_BUFFER;
    }
    let offsets = log.live_offsets();
    if offsets.written(end) {
        log.tail().set_written_end(end, &dir.tail);
    }
    if is_flushed && all_before_flushed {
        offsets.flushed(end);
        dir.note_change();
    }
    log.wake_waiters(&state);
    drop(state);
    if !is_full || is_deleted {
        return Ok(());
    }
    match dir.with_handles(|| write_indexes(log, target.base, end)) {
        // The entries stay in memory. An error would make the caller write the batches again.
        Err(error) if error.is_disk_full() => {
            dir.release_reserve_if_full(&error);
            Ok(())
        }
        other => other,
    }
}

fn roll_files(dir: &DirShared, log: &Arc<Log>, roll: &RollItem) -> Result<(), LogError> {
    let sealed = {
        let state = log.lock_state();
        if state.status == Status::Deleted {
            return Ok(());
        }
        state.writer_base
    };
    log.list_before_roll()?;
    seal_files(log, sealed)?;
    let snapshot = SegmentFile::ProducerSnapshot.path(&log.folder(), roll.base);
    sys::replace_file(&snapshot, &roll.producer_snapshot, false)?;
    log.open_file(roll.base, SegmentFile::Log, true)?;
    log.names().file_created();
    let mut state = log.lock_state();
    state.writer_base = roll.base;
    log.wake_waiters(&state);
    drop(state);
    dir.janitor
        .add(Task::FlushRolled(Arc::downgrade(log), sealed, roll.base), 0);
    Ok(())
}
