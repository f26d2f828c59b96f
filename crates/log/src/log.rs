//! The `Log` type for one partition, with accessors for its offsets, settings and leader epochs.

mod abort_indexes;
mod append;
mod aside;
mod checking;
mod cleaning;
mod file_names;
mod first_unread;
mod folder_use;
mod follow;
mod hidden_start;
mod import;
mod lifecycle;
mod read;
mod relocate;
mod replace;
mod state;
mod status;
pub(crate) mod succession;
mod time_lookup;
mod transactions;
mod upkeep;

use std::collections::HashMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::{ArcSwap, Guard};
use parking_lot::{Condvar, Mutex, MutexGuard, RwLock};
use strandline_types::{LeaderEpoch, Offset, ProducerId, TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::dir::DirShared;
use crate::error::LogError;
use crate::files::FileKey;
use crate::leader_epochs::{EpochEnd, LeaderEpochs};
use crate::log::hidden_start::HiddenStart;
use crate::offsets::{LogOffsets, Offsets};
use crate::producer_state::ProducerEntry;
use crate::segment::{SegmentFile, SegmentId};
use crate::tail::Tail;
use crate::tombstones::Tombstones;

pub use append::Appended;
pub(crate) use append::jitter;
pub(crate) use cleaning::ProducerPosition;
pub(crate) use file_names::DirEntries;
pub(crate) use folder_use::FolderGuard;
pub(crate) use lifecycle::{MAX_FILE_NAME, marked_name};
pub(crate) use relocate::MOVED;
pub(crate) use replace::{CLEANED, CLEANED_KINDS, DELETED, SWAP, rename as rename_file};
pub(crate) use state::{
    Cleaning, LogParts, LogState, RemovedSegments, RollItem, Status, WriteItem, WriterQueue,
};
pub use status::{LogSuffix, SegmentStatus};
pub use time_lookup::TimestampedOffset;
pub use upkeep::RetentionOutcome;

/// Callback that receives the new written end offset (exclusive), or the error that prevents
/// writing. An error does not affect the batches below `written_end_offset()`.
pub type OnWritten = Box<dyn Fn(Result<Offset, LogError>) + Send + Sync>;

static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);

fn next_number() -> u64 {
    NEXT_NUMBER.fetch_add(1, Ordering::Relaxed)
}

/// The local log of one partition. It is shared and locked internally. Unless documented otherwise,
/// no method holds the lock during disk I/O.
pub struct Log {
    number: u64,
    /// Identifies this log's files in the file cache. A truncation changes it, so that later reads
    /// never use an outdated file that a concurrent reader has put into the cache.
    file_generation: AtomicU64,
    partition: TopicPartition,
    topic_id: TopicId,
    /// A move to another log directory replaces `folder`, `dir` and `names`.
    folder: ArcSwap<Arc<Path>>,
    dir: ArcSwap<DirShared>,
    /// A move holds this lock while it renames `folder`. Readers have no [`FolderGuard`], so they
    /// take it to open a file.
    paths: RwLock<()>,
    offsets: Offsets,
    tail: Arc<Tail>,
    state: Mutex<LogState>,
    /// Serializes retention passes. Files are deleted in offset order, so that a crash leaves no
    /// gap.
    retention_lock: Mutex<()>,
    /// Held while `.cleaned` files are written.
    pub(crate) rewrite_lock: Mutex<()>,
    abort_checks: Mutex<()>,
    /// Notified when the writer makes progress and a thread is waiting.
    progress: Condvar,
    on_written: RwLock<Option<Arc<OnWritten>>>,
    is_log_start_known: AtomicBool,
    /// The recovery point checkpoint does not list this log yet.
    is_unlisted: AtomicBool,
    has_successor: AtomicBool,
    /// The last write took long, so other logs do not wait for the next one.
    is_slow: AtomicBool,
    hidden_start: HiddenStart,
    tombstones: Tombstones,
    names: ArcSwap<DirEntries>,
    me: Weak<Log>,
}

impl Log {
    pub(crate) fn assemble(parts: LogParts, dir: &Arc<DirShared>) -> Arc<Self> {
        let mut producers = parts.producers;
        let mut offsets = parts.offsets;
        offsets.last_stable = producers.last_stable_offset(offsets.high_watermark);
        let writer_base = parts.segments.active().base_offset;
        let tombstones = Tombstones::load(&parts.folder, parts.cleaned_to);
        let state = LogState {
            config: parts.config,
            segments: parts.segments,
            writer_base,
            queue: WriterQueue::default(),
            status: Status::Open,
            producers,
            epochs: parts.epochs,
            min_leader_epoch: LeaderEpoch::MIN,
            unwritten_aborts: Vec::new(),
            waiters: 0,
            folder_users: 0,
            is_moving: false,
            removed: RemovedSegments::default(),
            transactions_end: None,
            is_changed: parts.is_changed,
            has_unsaved_epoch: false,
            flush_due: None,
            cleaning: Cleaning {
                cleaned_to: parts.cleaned_to,
                ..Cleaning::default()
            },
        };
        let tail = Arc::new(Tail::default());
        tail.set_written_end(offsets.written_end, &dir.tail);
        Arc::new_cyclic(|me| Self {
            number: next_number(),
            file_generation: AtomicU64::new(next_number()),
            partition: parts.partition,
            topic_id: parts.topic_id,
            names: ArcSwap::from_pointee(DirEntries::new(Arc::clone(&parts.folder))),
            folder: ArcSwap::from_pointee(parts.folder),
            dir: ArcSwap::new(Arc::clone(dir)),
            paths: RwLock::new(()),
            offsets: Offsets::new(offsets, parts.recovery_point),
            tail,
            state: Mutex::new(state),
            retention_lock: Mutex::new(()),
            rewrite_lock: Mutex::new(()),
            abort_checks: Mutex::new(()),
            progress: Condvar::new(),
            on_written: RwLock::new(None),
            is_log_start_known: AtomicBool::new(parts.is_log_start_known),
            is_unlisted: AtomicBool::new(true),
            has_successor: AtomicBool::new(false),
            is_slow: AtomicBool::new(false),
            hidden_start: HiddenStart::new(parts.hidden_start),
            tombstones,
            me: me.clone(),
        })
    }

    /// Returns the log's number, which is unique within the process.
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// Returns the partition.
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// Returns the topic id.
    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    /// Returns the partition's directory.
    pub fn folder(&self) -> Arc<Path> {
        Arc::clone(&self.folder.load())
    }

    pub(crate) fn names(&self) -> Guard<Arc<DirEntries>> {
        self.names.load()
    }

    pub(crate) fn dir(&self) -> Guard<Arc<DirShared>> {
        self.dir.load()
    }

    /// Sets or replaces the callback for written batches. The writers call it in order, with
    /// no locks held. It must not block.
    pub fn set_on_written(&self, on_written: OnWritten) {
        *self.on_written.write() = Some(Arc::new(on_written));
    }

    pub(crate) fn notify_written(&self, result: Result<Offset, LogError>) {
        let on_written = self.on_written.read().clone();
        if let Some(on_written) = on_written {
            on_written(result);
        }
    }

    /// Returns a consistent view of all offsets (F-9).
    pub fn offsets(&self) -> LogOffsets {
        self.offsets.view()
    }

    /// Returns the first offset across both tiers (inclusive).
    pub fn log_start_offset(&self) -> Offset {
        self.offsets.log_start()
    }

    /// Returns the first offset on the local disk (inclusive).
    pub fn local_log_start_offset(&self) -> Offset {
        self.offsets.local_log_start()
    }

    /// Returns the offset of the next record.
    pub fn log_end_offset(&self) -> Offset {
        self.offsets.log_end()
    }

    /// Returns the end of the written batches (exclusive). Batches below it may be acknowledged.
    pub fn written_end_offset(&self) -> Offset {
        self.offsets.written_end()
    }

    /// Returns the high watermark, below which all records are replicated.
    pub fn high_watermark(&self) -> Offset {
        self.offsets.high_watermark()
    }

    /// Returns the last stable offset, below which no transaction is open.
    pub fn last_stable_offset(&self) -> Offset {
        self.offsets.view().last_stable
    }

    /// Returns the recovery point, below which all records are flushed (L-27).
    pub fn recovery_point(&self) -> Offset {
        self.offsets.recovery_point()
    }

    /// Raises the high watermark, at most to the log end offset, and returns its new value. Ignores
    /// an `offset` below the current high watermark. Also updates the last stable offset.
    pub fn set_high_watermark(&self, offset: Offset) -> Offset {
        if offset <= self.high_watermark() {
            return self.high_watermark();
        }
        let mut state = self.state.lock();
        let target = offset.min(self.log_end_offset());
        if target > self.high_watermark() {
            let last_stable = state.producers.last_stable_offset(target);
            self.offsets.committed(target, last_stable);
            self.dir().note_change();
        }
        self.high_watermark()
    }

    /// Returns the current settings.
    pub fn config(&self) -> LogConfig {
        self.state.lock().config.clone()
    }

    /// Replaces the settings.
    pub fn update_config(&self, config: LogConfig) {
        let flush_ms = config.flush_ms;
        {
            let mut state = self.state.lock();
            if config.remote {
                self.start_tiered_at(self.stored_start_offset(), &config);
            }
            state.config = config;
            self.dir().note_change(); // the settings decide whether the log start is checkpointed
        }
        if self.recovery_point() < self.written_end_offset() {
            self.schedule_flush(flush_ms); // there may be no further append to trigger it
        }
    }

    /// Returns what compaction has removed, and what it must keep for followers.
    pub fn tombstones(&self) -> &Tombstones {
        &self.tombstones
    }

    /// Returns the size of all local segments, including unwritten batches.
    pub fn size_in_bytes(&self) -> u64 {
        self.state.lock().segments.size()
    }

    /// Returns the number of local segments, including the active one.
    pub fn segment_count(&self) -> usize {
        self.state.lock().segments.len()
    }

    /// Returns the state of each producer, for DescribeProducers.
    pub fn producers(&self) -> HashMap<ProducerId, ProducerEntry> {
        self.state.lock().producers.entries().clone()
    }

    /// Returns the offset of a producer's last record, if it has one in its current epoch.
    pub fn last_offset_of(&self, producer_id: ProducerId) -> Option<Offset> {
        let state = self.state.lock();
        let batch = state
            .producers
            .entries()
            .get(&producer_id)?
            .batches()
            .last()?;
        Some(batch.last_offset)
    }

    /// Removes producers that were idle for `producer.id.expiration.ms` and returns their number
    /// (P-59).
    pub fn expire_producers(&self, now_ms: i64) -> usize {
        let mut state = self.state.lock();
        let expiration_ms = state.config.producer_id_expiration_ms;
        state.producers.expire(now_ms, expiration_ms)
    }

    /// Starts a leader epoch at the log end offset. Appends with earlier epochs are then
    /// rejected.
    ///
    /// The checkpoint is written only with the next append, because startup drops an epoch without
    /// records anyway (L-23). Moving the leaders of idle partitions therefore needs no disk I/O.
    pub fn begin_leadership(&self, epoch: LeaderEpoch) -> Result<(), LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        state.min_leader_epoch = state.min_leader_epoch.max(epoch);
        state.has_unsaved_epoch |= state.epochs.assign(epoch, self.log_end_offset());
        Ok(())
    }

    /// Removes trailing epochs without records. A follower gets its epochs from the leader.
    pub fn forget_empty_epochs(&self) {
        let mut state = self.state.lock();
        if state.epochs.truncate_from_end(self.log_end_offset()) && !state.has_unsaved_epoch {
            self.push_epochs(&mut state);
        }
    }

    /// Records the epoch of the next batch, and queues the checkpoint before the batch if needed.
    fn assign_epoch_locked(&self, state: &mut LogState, epoch: LeaderEpoch, start: Offset) {
        if state.epochs.assign(epoch, start) || state.has_unsaved_epoch {
            self.push_epochs(state);
        }
    }

    fn push_epochs(&self, state: &mut LogState) {
        state.has_unsaved_epoch = false;
        let text = state.epochs.encode().into_boxed_str();
        self.push_item(state, WriteItem::Epochs(text));
    }

    /// Returns the newest leader epoch.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.state.lock().epochs.latest()
    }

    /// Returns all leader epochs since the log start offset.
    pub fn leader_epochs(&self) -> LeaderEpochs {
        self.state.lock().epochs.clone()
    }

    /// Returns the leader epoch in which `offset` was, or will be, written.
    pub fn epoch_for_offset(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.state.lock().epochs.epoch_for_offset(offset)
    }

    /// Returns the end offset of `epoch` (O-21).
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        let state = self.state.lock();
        state.epochs.end_offset_for(epoch, self.log_end_offset())
    }

    pub(crate) fn lock_state(&self) -> MutexGuard<'_, LogState> {
        self.state.lock()
    }

    pub(crate) fn live_offsets(&self) -> &Offsets {
        &self.offsets
    }

    pub(crate) fn tail(&self) -> &Arc<Tail> {
        &self.tail
    }

    /// Opens a file of the active segment, or of a segment that was never cleaned. Use
    /// [`Log::open_segment_file`] for sealed segments.
    pub(crate) fn open_file(
        &self,
        base: Offset,
        kind: SegmentFile,
        create: bool,
    ) -> Result<Arc<std::fs::File>, LogError> {
        let key = self.file_key(
            SegmentId {
                base_offset: base,
                incarnation: 0,
            },
            kind,
        );
        self.dir()
            .files
            .with_eviction(|| self.dir().files.open(key, &self.folder(), create))
    }

    fn file_key(&self, segment: SegmentId, kind: SegmentFile) -> FileKey {
        FileKey {
            log: self.file_generation.load(Ordering::Acquire),
            segment,
            kind,
        }
    }

    /// Returns the file generation, which changes on each truncation.
    pub(crate) fn file_generation(&self) -> u64 {
        self.file_generation.load(Ordering::Acquire)
    }

    /// Evicts the cached files of removed segments. Each file closes when its last reader drops it.
    pub(crate) fn evict_files(&self, gone: impl Fn(Offset) -> bool) {
        let number = self.file_generation.load(Ordering::Acquire);
        self.dir().files.forget(number, gone);
    }

    /// Evicts all cached files after a truncation, which reuses their names.
    fn evict_all_files(&self) {
        let old = self.file_generation.swap(next_number(), Ordering::AcqRel);
        self.dir().files.forget(old, |_| true);
    }

    pub(crate) fn shared(&self) -> Option<Arc<Self>> {
        self.me.upgrade()
    }

    /// Fails if the log is offline, closed, deleted or being truncated.
    pub(crate) fn check_open(&self, state: &LogState) -> Result<(), LogError> {
        self.check_open_in(&self.dir(), state)
    }

    fn check_open_in(&self, dir: &DirShared, state: &LogState) -> Result<(), LogError> {
        dir.check_online()?;
        match state.status {
            Status::Open => Ok(()),
            Status::Truncating | Status::Closed => Err(LogError::Closed),
            Status::Deleted => Err(LogError::Deleted(self.partition.clone())),
        }
    }

    /// Queues an item for the writer.
    pub(crate) fn push_item(&self, state: &mut LogState, item: WriteItem) {
        state.queue.items.push(item);
        if !state.queue.is_scheduled
            && let Some(me) = self.me.upgrade()
        {
            state.queue.is_scheduled = true;
            self.dir().queue.push(me);
        }
    }

    /// Waits until `done`, or until the directory is offline. The writer must be running.
    pub(crate) fn wait_until(
        &self,
        state: &mut MutexGuard<'_, LogState>,
        done: impl Fn(&LogState) -> bool,
    ) -> Result<(), LogError> {
        state.waiters += 1;
        let result = loop {
            if done(state) {
                break Ok(());
            }
            if let Err(fault) = self.dir().check_running() {
                break Err(fault);
            }
            self.progress.wait(state);
        };
        state.waiters -= 1;
        result
    }

    pub(crate) fn wake_waiters(&self, state: &LogState) {
        if state.waiters > 0 {
            self.progress.notify_all();
        }
    }
}
