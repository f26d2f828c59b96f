//! What the cleaner reads from a log, and what limits and records its progress (L-40, L-42, L-49).

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use strandline_types::{Offset, ProducerEpoch, ProducerId};

use crate::cleaner::plan::{LogFacts, SealedView, SegmentFacts};
use crate::error::LogError;
use crate::local_log::{LocalLog, Status};
use crate::segment::Segment;
use crate::tombstones::Tombstones;

/// The last position of an unexpired producer (L-42).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProducerPosition {
    /// Offset of its last record; `None` when only markers are known.
    pub(crate) last_offset: Option<Offset>,
    pub(crate) epoch: ProducerEpoch,
}

/// The compaction state of a log.
#[derive(Debug)]
pub struct LogCompaction {
    local: Arc<LocalLog>,
    tombstones: Arc<Tombstones>,
    /// Offsets at which the cleaner stops, as long as their owners keep them. Use it under the log's lock.
    limits: Mutex<Vec<Weak<Offset>>>,
    rewrite_lock: Mutex<()>,
}

impl LogCompaction {
    pub(crate) fn new(local: Arc<LocalLog>, tombstones: Arc<Tombstones>) -> Self {
        Self {
            local,
            tombstones,
            limits: Mutex::default(),
            rewrite_lock: Mutex::new(()),
        }
    }

    /// Returns what compaction has removed, and what it must keep for followers.
    pub fn tombstones(&self) -> &Tombstones {
        &self.tombstones
    }

    /// Keeps compaction below the current last stable offset until the result is dropped.
    pub fn hold_at_last_stable(&self) -> Arc<Offset> {
        let _state = self.local.lock_state();
        let limit = Arc::new(self.local.offsets.view().last_stable);
        let mut limits = self.limits.lock();
        limits.retain(|limit| limit.strong_count() > 0);
        limits.push(Arc::downgrade(&limit));
        limit
    }

    /// Returns a number that changes when compaction rewrites a segment, or `None` if the log was
    /// never compacted.
    pub fn cleanings(&self) -> Option<u32> {
        let state = self.local.lock_state();
        let cleaning = state.cleaning();
        (cleaning.cleaned_to.is_some() || cleaning.swaps > 0).then_some(cleaning.swaps)
    }

    /// Records that the log lacks tombstones or markers below `end`, because it is a copy of a
    /// compacted log. Blocks.
    pub fn note_removed_tombstones(&self, end: Offset) -> Result<(), LogError> {
        let _folder = self.local.use_folder()?;
        self.tombstones.raise(&self.local.folder(), end)
    }

    /// Excludes other writers of `.cleaned` files.
    pub(crate) fn lock_rewrites(&self) -> MutexGuard<'_, ()> {
        self.rewrite_lock.lock()
    }

    pub(crate) fn try_lock_rewrites(&self) -> Option<MutexGuard<'_, ()>> {
        self.rewrite_lock.try_lock()
    }

    /// Returns the inputs for planning a round. Returns `None` if the log is not compacted, is
    /// closed, or has a swap in progress.
    pub(crate) fn cleaner_view(&self) -> Option<LogFacts> {
        let state = self.local.lock_state();
        if self.local.check_open(&state).is_err()
            || !state.config().is_compacted_locally()
            || state.cleaning().is_swapping
        {
            return None;
        }
        let offsets = self.local.offsets.view();
        // After a roll, the writer may still be writing the old segment. Treat that as active too.
        let active_base = state
            .segments()
            .active()
            .base_offset
            .min(state.writer_base());
        let sealed = state.segments().iter().map_while(|s| {
            (s.base_offset < active_base).then_some(SegmentFacts {
                base_offset: s.base_offset,
                size: s.size,
                largest_timestamp: s.largest_timestamp(),
                first_timestamp: s.first_timestamp,
            })
        });
        let limits = self.limits.lock();
        let limits = limits.iter().filter_map(Weak::upgrade);
        Some(LogFacts {
            sealed: sealed.collect(),
            active_base,
            cleaned_to: state.cleaning().cleaned_to,
            log_start: offsets.log_start,
            log_end: offsets.log_end,
            last_stable: limits
                .map(|limit| *limit)
                .fold(offsets.last_stable, Offset::min),
        })
    }

    /// Returns the sealed segments that begin below `end`, oldest first.
    pub(crate) fn sealed_below(&self, end: Offset) -> Result<Vec<SealedView>, LogError> {
        let state = self.local.lock_state();
        self.local.check_open(&state)?;
        let views = state
            .segments()
            .with_ends(self.local.offsets.log_end())
            .take_while(|(s, _)| s.base_offset < end)
            .map(|(s, next_offset)| SealedView {
                id: s.id(),
                next_offset,
                size: s.written_size,
                offset_entries: s.offset_index.len(),
                time_entries: s.time_index.len(),
                modified_ms: s.modified_ms,
                largest_timestamp: s.largest_timestamp(),
            });
        Ok(views.collect())
    }

    /// Returns the last position of each unexpired producer.
    pub(crate) fn producer_positions(&self) -> HashMap<ProducerId, ProducerPosition> {
        let state = self.local.lock_state();
        let entries = state.producers().entries().iter();
        entries
            .map(|(id, entry)| {
                let last_offset = entry.last_data_offset();
                let last = ProducerPosition {
                    last_offset: (last_offset >= 0).then_some(last_offset),
                    epoch: entry.epoch,
                };
                (*id, last)
            })
            .collect()
    }

    /// Records and checkpoints that the log is clean below `end` (L-49). Blocks.
    pub(crate) fn set_cleaned_to(&self, end: Offset) -> Result<(), LogError> {
        {
            let mut state = self.local.lock_state();
            self.local.check_open(&state)?;
            state.cleaning_mut().cleaned_to = Some(end);
            self.local.dir().note_change();
        }
        self.local.dir().write_cleaner_checkpoint()
    }

    /// Rolls the active segment if its first batch is older than `max.compaction.lag.ms`. An idle
    /// log would otherwise not roll until the next append (L-40). Returns true if it rolled.
    pub(crate) fn roll_for_compaction(&self, now_ms: i64) -> Result<bool, LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        let lag_ms = state.config().max_compaction_lag_ms;
        let active: &Segment = state.segments().active();
        let age = now_ms.saturating_sub(active.first_append_ms);
        Ok(state.config().compact
            && age > lag_ms
            && self.local.roll_if_not_empty(&mut state, now_ms))
    }

    /// Returns true if the log is being truncated or moved, or is closed or deleted. The cleaner must
    /// then release the partition directory.
    pub(crate) fn must_release_folder(&self) -> bool {
        let state = self.local.lock_state();
        state.status() != Status::Open || state.is_moving()
    }
}
