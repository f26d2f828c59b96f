//! The invariants of the transaction coordinator, which tests and simulators check between calls.
//!
//! Invariants: TC-1…TC-6.

use strandline_types::NO_PRODUCER_ID;

use crate::shard::{Entry, TimerKey, TransactionShard};
use crate::state::TransactionState;

/// An invariant that does not hold.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{id}: {claim} (transactional id {transactional_id})")]
pub struct BrokenInvariant {
    /// The invariant's id.
    pub id: &'static str,
    /// The statement of the invariant.
    pub claim: &'static str,
    /// The transactional id that violates it.
    pub transactional_id: String,
}

type Rule = (
    &'static str,
    &'static str,
    fn(&TransactionShard, &str, &Entry) -> bool,
);

const RULES: [Rule; 5] = [
    (
        "TC-1",
        "a pending change has an append in progress",
        |shard, _, entry| entry.pending.is_none_or(|token| shard.is_staged(token)),
    ),
    (
        "TC-2",
        "ongoing and prepared transactions have a start time; other transactions have no partitions",
        |_, _, entry| {
            let t = &entry.transaction;
            let is_open = t.state == TransactionState::Ongoing || t.state.is_prepared();
            (is_open || t.partitions.is_empty()) && (!is_open || t.start_ms >= 0)
        },
    ),
    (
        "TC-3",
        "markers are missing only on partitions of a prepared transaction",
        |_, _, entry| {
            let t = &entry.transaction;
            entry.missing_markers.is_empty()
                || (t.state.is_prepared() && entry.missing_markers.is_subset(&t.partitions))
        },
    ),
    (
        "TC-4",
        "a prepared transaction waits for markers, for its last append, or for a retry",
        |shard, id, entry| {
            let retry = TimerKey::Complete(id.into());
            !entry.transaction.state.is_prepared()
                || !entry.missing_markers.is_empty()
                || entry.pending.is_some()
                || shard.parts().1.is_set(&retry)
        },
    ),
    (
        "TC-5",
        "a next producer id is set only while the transaction is prepared",
        |_, _, entry| {
            let t = &entry.transaction;
            t.next_producer_id == NO_PRODUCER_ID || t.state.is_prepared()
        },
    ),
];

impl TransactionShard {
    /// Checks every invariant of every transactional id.
    ///
    /// # Errors
    /// Returns the first violated invariant.
    pub fn check(&self) -> Result<(), BrokenInvariant> {
        let (entries, timers) = self.parts();
        for (transactional_id, entry) in entries {
            for (id, claim, holds) in RULES {
                if !holds(self, transactional_id, entry) {
                    return Err(BrokenInvariant {
                        id,
                        claim,
                        transactional_id: transactional_id.to_string(),
                    });
                }
            }
        }
        let is_ongoing = |e: &Entry| e.transaction.state == TransactionState::Ongoing;
        if let Some((id, _)) = entries.iter().find(|(_, e)| is_ongoing(e))
            && !timers.is_set(&TimerKey::AbortScan)
        {
            return Err(BrokenInvariant {
                id: "TC-6",
                claim: "while a transaction is ongoing, the timeout scan is scheduled",
                transactional_id: id.to_string(),
            });
        }
        Ok(())
    }
}
