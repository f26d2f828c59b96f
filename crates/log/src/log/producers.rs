//! The producer state of an open log, and the verification of new transactions (P-59, P-60, P-70…P-74).

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use strandline_types::{Offset, ProducerEpoch, ProducerId};

use crate::error::LogError;
use crate::local_log::{LocalLog, StateCopy};
use crate::log::abort_indexes::AbortIndexes;
use crate::producer_state::{OpenTransactions, ProducerEntry};
use crate::segment::SegmentFile;
use crate::transaction_index::AbortedTransaction;
use crate::verification::{VerificationGuard, VerificationRequest};
use crate::{producer_snapshot, replay, sys};

/// The idempotent and transactional producers of a log.
#[derive(Debug)]
pub struct LogProducers {
    local: Arc<LocalLog>,
    aborts: Arc<AbortIndexes>,
}

impl LogProducers {
    pub(crate) fn new(local: Arc<LocalLog>, aborts: Arc<AbortIndexes>) -> Self {
        Self { local, aborts }
    }

    /// Returns the state of each producer, for DescribeProducers.
    pub fn entries(&self) -> HashMap<ProducerId, ProducerEntry> {
        self.local.lock_state().producers().entries().clone()
    }

    /// Returns the number of producers whose state the log keeps.
    pub fn count(&self) -> usize {
        self.local.lock_state().producers().entries().len()
    }

    /// Returns the offset of a producer's last record, if it has one in its current epoch.
    pub fn last_offset_of(&self, producer_id: ProducerId) -> Option<Offset> {
        let state = self.local.lock_state();
        let batch = state
            .producers()
            .entries()
            .get(&producer_id)?
            .batches()
            .last()?;
        Some(batch.last_offset)
    }

    /// Removes producers that were idle for `producer.id.expiration.ms` and returns their number
    /// (P-59).
    pub fn expire(&self, now_ms: i64) -> usize {
        self.local.lock_state().expire_producers(now_ms)
    }

    /// Returns the highest producer id below `limit` in the producer state.
    pub(crate) fn highest_id(&self, limit: ProducerId) -> Option<ProducerId> {
        let state = self.local.lock_state();
        let ids = state.producers().entries().keys().copied();
        ids.filter(|id| *id < limit).max()
    }

    /// Starts verifying a transactional batch. Returns the guard to pass to the append once the
    /// coordinator agrees, or `None` if the transaction is already open (P-70, P-74).
    pub fn begin_verification(
        &self,
        request: &VerificationRequest,
        now_ms: i64,
    ) -> Option<VerificationGuard> {
        self.local
            .lock_state()
            .producers_mut()
            .begin_verification(request, now_ms)
    }

    /// Returns true if no marker has invalidated this guard from [`LogProducers::begin_verification`]
    /// (P-74).
    pub fn holds_guard(
        &self,
        producer_id: ProducerId,
        epoch: ProducerEpoch,
        guard: VerificationGuard,
    ) -> bool {
        let state = self.local.lock_state();
        state.producers().holds_guard(producer_id, epoch, guard)
    }

    /// Cancels [`LogProducers::begin_verification`] after a permanent rejection by the coordinator.
    pub fn end_verification(&self, producer_id: ProducerId, epoch: ProducerEpoch) {
        let mut state = self.local.lock_state();
        state.producers_mut().end_verification(producer_id, epoch);
    }

    /// Returns true if a producer that has not expired has used a transaction on this partition.
    pub fn has_transactions(&self) -> bool {
        let state = self.local.lock_state();
        let mut producers = state.producers().entries().values();
        producers.any(|producer| {
            producer.coordinator_epoch >= 0 || producer.current_txn_first_offset >= 0
        })
    }

    /// Returns an offset from which the log has no transactional batch and no marker.
    pub fn transactions_end(&self) -> Offset {
        let state = self.local.lock_state();
        state
            .transactions_end()
            .unwrap_or(self.local.offsets.log_end())
    }

    /// Returns true if this producer's open transaction holds back the last stable offset.
    pub fn is_awaited(&self, producer_id: ProducerId) -> bool {
        let state = self.local.lock_state();
        let entry = state.producers().entries().get(&producer_id);
        entry.is_some_and(|producer| {
            producer.current_txn_first_offset == self.local.offsets.view().last_stable
        })
    }

    /// Returns the producer of the open transaction that starts at this offset, and the time since
    /// its first append. Producers choose the timestamps, so those do not tell it. If the log was
    /// loaded with the transaction, the time starts at the first call.
    pub fn transaction_at(&self, first_offset: Offset, now_ms: i64) -> Option<(ProducerId, i64)> {
        let mut state = self.local.lock_state();
        let (id, since_ms) = state
            .producers_mut()
            .observe_transaction(first_offset, now_ms)?;
        Some((id, now_ms.saturating_sub(since_ms).max(0)))
    }

    /// Returns a summary of the open transactions.
    pub fn open_transactions(&self) -> OpenTransactions {
        self.local.lock_state().producers().open_transactions()
    }

    /// Returns the producers of the open imported transactions.
    pub fn imported_transactions(&self) -> Vec<(ProducerId, ProducerEntry)> {
        self.local.lock_state().producers().imported_transactions()
    }

    /// Returns the state of the producers before the batch at `offset`, which must be on the disk or
    /// be the next one. Fails if the state lacks a transaction that a later marker aborts. Blocks.
    pub fn checked_snapshot(&self, offset: Offset) -> Result<Bytes, LogError> {
        let snapshot = self.snapshot_at(offset)?;
        let state = producer_snapshot::decode(&snapshot).unwrap_or_default();
        let is_lacking = |abort: &AbortedTransaction| {
            let known = state.entries().get(&abort.producer_id);
            (abort.first_offset + 1..=abort.last_offset).contains(&offset)
                && known.is_none_or(|known| known.current_txn_first_offset != abort.first_offset)
        };
        if self
            .aborts
            .aborted_transactions(offset, offset + 1)?
            .iter()
            .any(is_lacking)
        {
            let path = SegmentFile::ProducerSnapshot.path(&self.local.folder(), offset);
            return Err(LogError::corrupt(
                path,
                "it lacks an open transaction".to_owned(),
            ));
        }
        Ok(snapshot)
    }

    /// Replays the log from the nearest known state, if no snapshot was taken at `offset`.
    pub(crate) fn snapshot_at(&self, offset: Offset) -> Result<Bytes, LogError> {
        let _same_folder = self.local.files.hold_paths();
        let folder = &self.local.folder();
        let path = SegmentFile::ProducerSnapshot.path(folder, offset);
        if let Some(bytes) = sys::read_if_exists(&path)?
            && producer_snapshot::decode(&bytes).is_some()
        {
            return Ok(bytes.into());
        }
        let extents = self.local.extents();
        let producers = match self.copy_near(offset) {
            Some(copy) => replay::producers_at(
                folder,
                &extents,
                Some((copy.to_state(), copy.offset)),
                offset,
            ),
            None => replay::producers_before(folder, &extents, offset),
        };
        Ok(producer_snapshot::encode(&producers?))
    }

    /// Returns a state at or before `offset` from memory, unless its segment's snapshot is nearer.
    fn copy_near(&self, offset: Offset) -> Option<StateCopy> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state).ok()?;
        if offset == self.local.offsets.log_end() {
            return Some(StateCopy::of(state.producers(), offset));
        }
        let base = state.segments().floor(offset - 1)?.0.base_offset;
        let copy = state.take_producers_near(offset);
        copy.filter(|copy| copy.offset >= base)
    }
}
