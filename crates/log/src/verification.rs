//! Tracks transactions that are being verified with their coordinator (P-55, P-56, P-70…P-74).
//!
//! The broker gets a guard before it contacts the coordinator and passes the guard to the append. A
//! marker that arrives in between invalidates the guard, so a stale response cannot reopen a
//! completed transaction.

use std::collections::HashMap;

use strandline_types::{ProducerEpoch, ProducerId};

/// A token from [`crate::LogProducers::begin_verification`], valid for one transaction of one producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerificationGuard(u64);

/// Additional checks for an append. The default enables none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AppendChecks {
    /// Reject a transactional batch unless its transaction is open on this partition or `guard` is
    /// valid (P-70, P-74).
    pub must_be_verified: bool,
    /// The guard from [`crate::LogProducers::begin_verification`], once the coordinator has agreed.
    pub guard: Option<VerificationGuard>,
    /// A marker must have a higher epoch than the records of the transaction that it ends (T-42).
    pub marker_epoch_must_rise: bool,
}

/// A transactional batch that is about to be verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerificationRequest {
    /// The producer id.
    pub producer_id: ProducerId,
    /// The producer epoch.
    pub producer_epoch: ProducerEpoch,
    /// First sequence, -1 for a coordinator's own batch.
    pub base_sequence: i32,
    /// The client bumps its epoch for each transaction (KIP-890), so each transaction starts at
    /// sequence 0 (P-55).
    pub epoch_rises: bool,
}

#[derive(Debug, Clone, Copy)]
struct Entry {
    guard: u64,
    epoch: ProducerEpoch,
    lowest_sequence: i32,
    epoch_rises: bool,
    begun_ms: i64,
}

/// The guards of one log.
#[derive(Debug, Default)]
pub(crate) struct Verifications {
    entries: HashMap<ProducerId, Entry>,
    last_guard: u64,
}

impl Verifications {
    /// Returns the producer's guard. Creates a new one if there is none or its epoch is older.
    pub(crate) fn begin(
        &mut self,
        request: &VerificationRequest,
        now_ms: i64,
    ) -> VerificationGuard {
        let known = self.entries.get_mut(&request.producer_id);
        if let Some(entry) = known.filter(|entry| entry.epoch >= request.producer_epoch) {
            if entry.epoch == request.producer_epoch {
                entry.lowest_sequence = entry.lowest_sequence.min(request.base_sequence);
            }
            return VerificationGuard(entry.guard);
        }
        self.last_guard += 1;
        let entry = Entry {
            guard: self.last_guard,
            epoch: request.producer_epoch,
            lowest_sequence: request.base_sequence,
            epoch_rises: request.epoch_rises,
            begun_ms: now_ms,
        };
        self.entries.insert(request.producer_id, entry);
        VerificationGuard(self.last_guard)
    }

    /// Returns true if `guard` was issued to the producer after its last transaction on this log
    /// ended.
    pub(crate) fn holds(
        &self,
        producer_id: ProducerId,
        epoch: ProducerEpoch,
        guard: Option<VerificationGuard>,
    ) -> bool {
        let entry = self.entry(producer_id, epoch);
        entry.is_some_and(|e| guard == Some(VerificationGuard(e.guard)))
    }

    /// Returns the lowest sequence seen during a pending verification. Higher sequences are
    /// rejected until that batch is appended (P-56).
    pub(crate) fn lowest_sequence(
        &self,
        producer_id: ProducerId,
        epoch: ProducerEpoch,
    ) -> Option<i32> {
        self.entry(producer_id, epoch).map(|e| e.lowest_sequence)
    }

    /// Returns true if the producer is being verified and starts each transaction at sequence 0
    /// (P-55).
    pub(crate) fn begins_at_zero(&self, producer_id: ProducerId, epoch: ProducerEpoch) -> bool {
        self.entry(producer_id, epoch)
            .is_some_and(|e| e.epoch_rises)
    }

    fn entry(&self, producer_id: ProducerId, epoch: ProducerEpoch) -> Option<&Entry> {
        let entry = self.entries.get(&producer_id);
        entry.filter(|e| e.epoch == epoch)
    }

    /// Drops the producer's guard. Called when a transactional batch or a marker is appended.
    pub(crate) fn end(&mut self, producer_id: ProducerId) {
        self.entries.remove(&producer_id);
    }

    /// Drops the guard for `epoch` because the coordinator rejected the transaction.
    pub(crate) fn reject(&mut self, producer_id: ProducerId, epoch: ProducerEpoch) {
        if self.entry(producer_id, epoch).is_some() {
            self.entries.remove(&producer_id);
        }
    }

    /// Removes unused guards that have expired.
    pub(crate) fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        self.entries
            .retain(|_, e| now_ms.saturating_sub(e.begun_ms) < expiration_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(epoch: i16, sequence: i32) -> VerificationRequest {
        VerificationRequest {
            producer_id: 7,
            producer_epoch: epoch,
            base_sequence: sequence,
            epoch_rises: false,
        }
    }

    // P-74
    #[test]
    fn guard_is_valid_until_the_next_marker() {
        let mut all = Verifications::default();
        let guard = all.begin(&request(0, 5), 0);
        assert_eq!(all.begin(&request(0, 3), 0), guard);
        assert!(all.holds(7, 0, Some(guard)) && !all.holds(7, 0, None) && !all.holds(8, 0, None));
        assert_eq!(all.lowest_sequence(7, 0), Some(3)); // P-56
        assert_eq!(all.lowest_sequence(7, 1), None);
        all.end(7);
        assert!(!all.holds(7, 0, Some(guard)));
        let next = all.begin(&request(0, 0), 0);
        assert!(next != guard && all.holds(7, 0, Some(next)));
    }

    #[test]
    fn a_newer_epoch_gets_a_guard_of_its_own() {
        let mut all = Verifications::default();
        let old = all.begin(&request(0, 0), 0);
        let new = all.begin(&request(1, 0), 0);
        assert!(old != new && !all.holds(7, 0, Some(old)) && all.holds(7, 1, Some(new)));
        // Rejecting the old epoch does not affect the new one.
        all.reject(7, 0);
        assert!(all.holds(7, 1, Some(new)));
        all.reject(7, 1);
        assert!(all.entries.is_empty());
        let again = all.begin(&request(1, 0), 0);
        all.expire(100, 100);
        assert!(!all.holds(7, 1, Some(again)));
    }
}
