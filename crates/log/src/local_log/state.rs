//! The parts of a log that change together, under its lock.
//!
//! Only this file changes the list of segments, the writer's segment and the status. Each such change returns a
//! [`Violation`] if it breaks an invariant, and the caller then halts the log.

use strandline_records::{BatchHeader, EndTransactionMarker};
use strandline_types::Offset;

use crate::config::LogConfig;
use crate::invariants::{self, Violation};
use crate::leader_epochs::LeaderEpochs;
use crate::local_log::epoch_cache::EpochCache;
use crate::local_log::producer_history::{ProducerHistory, StateCopy};
use crate::pending_writes::PendingWrites;
use crate::producer_state::ProducerState;
use crate::segment::{Segment, SegmentId};
use crate::segments::Segments;
use crate::transaction_index::AbortedTransaction;

/// The state guarded by the log's lock.
pub(crate) struct LogState {
    config: LogConfig,
    segments: Segments,
    /// Base offset of the writer's current segment.
    writer_base: Offset,
    queue: PendingWrites,
    status: Status,
    producers: ProducerState,
    /// Earlier states of `producers`. Only a tiered log has them.
    producer_history: ProducerHistory,
    epochs: EpochCache,
    /// Aborted transactions that are not in their segment's file yet.
    unwritten_aborts: Vec<AbortedTransaction>,
    users: Users,
    /// Removed segments whose deletion is not durable yet, with their end offsets.
    deleting: Vec<(SegmentId, Offset)>,
    /// No transactional batch is at or above this offset. `None` until the first append.
    transactions_end: Option<Offset>,
    /// The log was appended to or recovered since the last clean shutdown.
    is_changed: bool,
    cleaning: Cleaning,
}

/// What the loader has found in a log's files.
pub(crate) struct Loaded {
    pub(crate) segments: Segments,
    pub(crate) producers: ProducerState,
    pub(crate) epochs: LeaderEpochs,
    pub(crate) cleaned_to: Option<Offset>,
}

/// The threads that a change of the log must wake, or wait for.
#[derive(Debug, Default)]
pub(crate) struct Users {
    /// Number of threads that wait for the condition variable `LocalLog::progress`.
    pub(super) waiters: usize,
    /// Number of threads that access the log's files by path. Deletion waits for them.
    pub(super) of_folder: usize,
    /// A move to another log directory needs the files to stay unchanged.
    pub(crate) is_moving: bool,
}

/// The compaction state of a log.
#[derive(Debug, Default)]
pub(crate) struct Cleaning {
    /// Where the last cleaning ended, `None` before the first (L-49).
    pub(crate) cleaned_to: Option<Offset>,
    /// Number of segment swaps so far.
    pub(crate) swaps: u32,
    /// A swap is in progress. No other segment may be removed until it completes.
    pub(crate) is_swapping: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Open,
    /// A truncation is in progress. Reads and appends fail until it completes.
    Truncating,
    /// An invariant is broken. The files stay as they are, and the next start recovers the log from them.
    Halted,
    Closed,
    Deleted,
}

impl LogState {
    pub(super) fn new(config: LogConfig, loaded: Loaded, is_changed: bool) -> Self {
        Self {
            config,
            writer_base: loaded.segments.active().base_offset,
            segments: loaded.segments,
            queue: PendingWrites::default(),
            status: Status::Open,
            producers: loaded.producers,
            producer_history: ProducerHistory::default(),
            epochs: EpochCache::new(loaded.epochs),
            unwritten_aborts: Vec::new(),
            users: Users::default(),
            deleting: Vec::new(),
            transactions_end: None,
            is_changed,
            cleaning: Cleaning {
                cleaned_to: loaded.cleaned_to,
                ..Cleaning::default()
            },
        }
    }

    /// Replaces the state with that of the truncated files, which end at `log_end`.
    pub(crate) fn reload(&mut self, loaded: Loaded, log_end: Offset) -> Result<(), Violation> {
        invariants::check_order(&loaded.segments, log_end)?;
        self.writer_base = loaded.segments.active().base_offset;
        self.segments = loaded.segments;
        self.producers = loaded.producers;
        self.producer_history = ProducerHistory::default();
        self.epochs.history = loaded.epochs;
        self.cleaning.cleaned_to = loaded.cleaned_to;
        self.unwritten_aborts.clear();
        self.is_changed = true;
        Ok(())
    }

    /// Adds a batch to the active segment and to its producer's state. Returns the transaction that it aborts.
    #[inline]
    pub(crate) fn append(
        &mut self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        now_ms: i64,
    ) -> Option<AbortedTransaction> {
        self.is_changed = true;
        let is_transactional = header.attributes.is_transactional();
        self.transactions_end = match is_transactional {
            true => Some(header.next_offset()),
            false => self.transactions_end.or(Some(header.base_offset)),
        };
        let active = self.segments.active_mut();
        active.append(header, self.config.index_interval_bytes, now_ms);
        let mut aborted = None;
        match marker {
            // Compaction emptied this marker, so its transaction is already complete.
            None if header.attributes.is_control() => {}
            None => {
                self.producers.apply_data(header);
                if is_transactional {
                    self.producers
                        .observe_transaction(header.base_offset, now_ms);
                }
            }
            Some(marker) => aborted = self.producers.apply_marker(header, marker),
        }
        if let Some(aborted) = aborted {
            active.has_aborts = true;
            active.aborts.add(&aborted);
            self.unwritten_aborts.push(aborted);
        }
        if self.config.remote {
            let size = header.size_in_bytes();
            self.producer_history
                .appended(size, &self.producers, header.next_offset());
        }
        aborted
    }

    /// Seals the active segment, whose records end at `log_end`.
    pub(super) fn roll(&mut self, next: Segment, log_end: Offset) -> Result<(), Violation> {
        invariants::check_roll(&self.segments, next.base_offset, log_end)?;
        self.is_changed = true;
        self.segments.active_mut().index_max_timestamp();
        self.segments.roll(next);
        Ok(())
    }

    /// Moves the writer to the segment at `base`, whose file it has created.
    pub(crate) fn roll_writer(&mut self, base: Offset) -> Result<(), Violation> {
        invariants::check_writer(&self.segments, self.writer_base, base)?;
        self.writer_base = base;
        Ok(())
    }

    /// Removes the segments below `end`, and remembers them until their deletion is durable.
    pub(crate) fn remove_below(
        &mut self,
        end: Offset,
        limits: &invariants::Removal,
    ) -> Result<Vec<Segment>, Violation> {
        invariants::check_removal(end, self.writer_base, self.cleaning.is_swapping, limits)?;
        let below = self
            .segments
            .with_ends(end)
            .take_while(|(segment, _)| segment.base_offset < end);
        let known = self.deleting.len();
        self.deleting
            .extend(below.map(|(segment, end)| (segment.id(), end)));
        Ok(self.segments.remove_first(self.deleting.len() - known))
    }

    /// Forgets the removed segments whose deletion is durable.
    pub(crate) fn end_deletions(&mut self, is_deleted: impl Fn(Offset) -> bool) {
        self.deleting
            .retain(|(segment, _)| !is_deleted(segment.base_offset));
    }

    /// Replaces consecutive sealed segments with their compacted or repaired form.
    pub(crate) fn swap(&mut self, old: &[SegmentId], mut new: Segment) -> Result<(), Violation> {
        invariants::check_swap(&self.segments, old, new.base_offset)?;
        self.cleaning.swaps += 1;
        new.incarnation = self.cleaning.swaps;
        new.has_swap_suffix = true;
        self.segments.replace(old, new);
        Ok(())
    }

    /// Changes the status, unless the log is halted, closed or deleted. Those last until its end.
    pub(crate) fn set_status(&mut self, status: Status) {
        if matches!(self.status, Status::Open | Status::Truncating) {
            self.status = status;
        }
    }

    /// Removes the idle producers, and returns their number.
    pub(crate) fn expire_producers(&mut self, now_ms: i64) -> usize {
        let expired = self
            .producers
            .expire(now_ms, self.config.producer_id_expiration_ms);
        self.producer_history.shrink(&self.producers);
        expired
    }

    /// Takes the last copy of the producers' state at or before `offset`.
    pub(crate) fn take_producers_near(&mut self, offset: Offset) -> Option<StateCopy> {
        self.producer_history.take_nearest(offset)
    }

    pub(crate) fn note_abort_written(&mut self, aborted: &AbortedTransaction) {
        self.unwritten_aborts.retain(|other| other != aborted);
    }

    /// Makes a clean shutdown write and flush the log's files.
    pub(crate) fn mark_changed(&mut self) {
        self.is_changed = true;
    }

    pub(crate) fn set_config(&mut self, config: LogConfig) {
        self.config = config;
    }

    pub(crate) fn segment_mut(&mut self, base: Offset) -> Option<&mut Segment> {
        self.segments.at_mut(base)
    }

    pub(crate) fn active_mut(&mut self) -> &mut Segment {
        self.segments.active_mut()
    }

    pub(crate) fn is_truncating(&self) -> bool {
        self.status == Status::Truncating
    }

    pub(crate) fn is_moving(&self) -> bool {
        self.users.is_moving
    }

    pub(crate) fn folder_users(&self) -> usize {
        self.users.of_folder
    }

    pub(crate) fn has_waiters(&self) -> bool {
        self.users.waiters > 0
    }

    pub(crate) fn config(&self) -> &LogConfig {
        &self.config
    }

    pub(crate) fn segments(&self) -> &Segments {
        &self.segments
    }

    pub(crate) fn writer_base(&self) -> Offset {
        self.writer_base
    }

    pub(crate) fn queue(&self) -> &PendingWrites {
        &self.queue
    }

    pub(crate) fn status(&self) -> Status {
        self.status
    }

    pub(crate) fn producers(&self) -> &ProducerState {
        &self.producers
    }

    pub(crate) fn epochs(&self) -> &EpochCache {
        &self.epochs
    }

    pub(crate) fn unwritten_aborts(&self) -> &[AbortedTransaction] {
        &self.unwritten_aborts
    }

    pub(crate) fn deleting(&self) -> &[(SegmentId, Offset)] {
        &self.deleting
    }

    pub(crate) fn transactions_end(&self) -> Option<Offset> {
        self.transactions_end
    }

    pub(crate) fn is_changed(&self) -> bool {
        self.is_changed
    }

    pub(crate) fn cleaning(&self) -> &Cleaning {
        &self.cleaning
    }

    pub(crate) fn queue_mut(&mut self) -> &mut PendingWrites {
        &mut self.queue
    }

    pub(crate) fn producers_mut(&mut self) -> &mut ProducerState {
        &mut self.producers
    }

    pub(crate) fn epochs_mut(&mut self) -> &mut EpochCache {
        &mut self.epochs
    }

    pub(crate) fn users_mut(&mut self) -> &mut Users {
        &mut self.users
    }

    pub(crate) fn cleaning_mut(&mut self) -> &mut Cleaning {
        &mut self.cleaning
    }
}
