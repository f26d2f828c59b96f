//! The `Log` methods for finding aborted transactions (F-31) and verifying new ones (P-70…P-74).

use strandline_types::{Offset, ProducerEpoch, ProducerId};

use super::Log;
use crate::error::LogError;
use crate::producer_state::OpenTransactions;
use crate::transaction_index::{self, AbortedTransaction};
use crate::verification::{VerificationGuard, VerificationRequest};

impl Log {
    /// Starts verifying a transactional batch. Returns the guard to pass to the append once the
    /// coordinator agrees, or `None` if the transaction is already open (P-70, P-74).
    pub fn begin_verification(
        &self,
        request: &VerificationRequest,
        now_ms: i64,
    ) -> Option<VerificationGuard> {
        self.state
            .lock()
            .producers
            .begin_verification(request, now_ms)
    }

    /// Returns true if no marker has invalidated this guard from [`Log::begin_verification`]
    /// (P-74).
    pub fn holds_guard(
        &self,
        producer_id: ProducerId,
        epoch: ProducerEpoch,
        guard: VerificationGuard,
    ) -> bool {
        let state = self.state.lock();
        state.producers.holds_guard(producer_id, epoch, guard)
    }

    /// Cancels [`Log::begin_verification`] after a permanent rejection by the coordinator.
    pub fn end_verification(&self, producer_id: ProducerId, epoch: ProducerEpoch) {
        let mut state = self.state.lock();
        state.producers.end_verification(producer_id, epoch);
    }

    /// Returns true if a producer that has not expired has used a transaction on this partition.
    pub fn has_transactions(&self) -> bool {
        let state = self.state.lock();
        let mut producers = state.producers.entries().values();
        producers.any(|it| it.coordinator_epoch >= 0 || it.current_txn_first_offset >= 0)
    }

    /// Returns an offset from which the log has no transactional batch and no marker.
    pub fn transactions_end(&self) -> Offset {
        let state = self.state.lock();
        state.transactions_end.unwrap_or(self.log_end_offset())
    }

    /// Returns true if this producer's open transaction holds back the last stable offset.
    pub fn is_awaited(&self, producer_id: ProducerId) -> bool {
        let state = self.state.lock();
        let entry = state.producers.entries().get(&producer_id);
        entry.is_some_and(|it| it.current_txn_first_offset == self.last_stable_offset())
    }

    /// Returns the number of producers whose state the log keeps.
    pub fn producer_count(&self) -> usize {
        self.state.lock().producers.entries().len()
    }

    /// Returns a summary of the open transactions.
    pub fn open_transactions(&self) -> OpenTransactions {
        self.state.lock().producers.open_transactions()
    }

    /// Returns true if a read starting at `from` may include aborted transactions. Otherwise the
    /// caller can skip [`Log::aborted_transactions`]. Does no I/O.
    pub fn may_have_aborted_from(&self, from: Offset) -> bool {
        let state = self.state.lock();
        !state.unwritten_aborts.is_empty() || state.segments.from(from).any(|s| s.may_have_aborts())
    }

    /// Returns the local aborted transactions that overlap `[from, to)`, ordered by first offset.
    /// May block on reading `.txnindex` files.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<AbortedTransaction>, LogError> {
        let mut found = Vec::new();
        while !self.collect_aborted(from, to, &mut found)? {
            found.clear(); // entries may have moved between files
        }
        found.sort_by_key(|a| (a.first_offset, a.last_offset));
        Ok(found)
    }

    /// Collects aborted transactions. Returns false if the cleaner, a truncation or a move changed
    /// the files in the meantime, because the result may then be incomplete.
    fn collect_aborted(
        &self,
        from: Offset,
        to: Offset,
        found: &mut Vec<AbortedTransaction>,
    ) -> Result<bool, LogError> {
        for index in self.abort_indexes(from..Offset::MAX)? {
            if self.is_after_transactions(&index, to)? {
                break;
            }
            let Some(entries) = self.read_aborts(&index)? else {
                return Ok(false);
            };
            if transaction_index::collect(&entries, from, to, found) {
                break;
            }
        }
        Ok(true)
    }
}
