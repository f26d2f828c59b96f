//! Finds the outcomes of past transactions in the records of a shard. This module does no I/O. Rules: H-10.

use std::collections::{BTreeSet, HashMap};

use strandline_types::{OpenTransaction, Outcome, ProducerEpoch, ProducerId, TopicPartition};

use crate::state::TransactionState;
use crate::transaction::Transaction;

/// A decided transaction.
#[derive(Debug)]
struct Decided {
    epoch: ProducerEpoch,
    has_own_epoch: bool,
    is_commit: bool,
    start_ms: i64,
    decided_ms: i64,
    ended_ms: i64,
    seen_rewind: i64,
    /// `false` if compaction has left only its last record, which names no partitions.
    has_partitions: bool,
    /// Its partitions among the wanted ones.
    partitions: Vec<TopicPartition>,
}

/// Tells a record from its retry, which a coordinator appends if the first write has timed out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Transition {
    state: TransactionState,
    epoch: ProducerEpoch,
    start_ms: i64,
}

/// The decided transactions of some partitions.
#[derive(Debug, Default)]
pub struct History {
    wanted: BTreeSet<TopicPartition>,
    /// Each producer's transactional id, its last record, and its transactions.
    producers: HashMap<ProducerId, (String, Option<Transition>, Vec<Decided>)>,
    /// No record is missing from this time on.
    whole_since_ms: i64,
}

impl History {
    /// The brokers' clocks may differ by this much.
    pub const MAX_SKEW_MS: i64 = 60_000;

    /// Creates an empty history of these partitions.
    pub fn of(wanted: BTreeSet<TopicPartition>) -> Self {
        Self {
            wanted,
            ..Self::default()
        }
    }

    /// Notes that compaction has removed records from before this time.
    pub fn note_gap(&mut self, before_ms: i64) {
        self.whole_since_ms = self.whole_since_ms.max(before_ms);
    }

    /// Adds the next record.
    pub fn feed(&mut self, id: &str, transaction: &Transaction) {
        let new = || (id.to_owned(), None, Vec::new());
        let (_, last, all) = self
            .producers
            .entry(transaction.producer.id)
            .or_insert_with(new);
        let transition = Transition {
            state: transaction.state,
            epoch: transaction.producer.epoch,
            start_ms: transaction.start_ms,
        };
        let previous = last.replace(transition);
        if previous == Some(transition) {
            return;
        }
        let was_prepared = previous.is_some_and(|previous| previous.state.is_prepared());
        let is_complete = transaction.state.is_complete();
        if is_complete && was_prepared {
            let last = all.last_mut().filter(|last| last.ended_ms == i64::MAX);
            last.into_iter()
                .for_each(|last| last.ended_ms = transaction.last_update_ms);
            return;
        }
        let partitions: Vec<_> = transaction
            .partitions
            .intersection(&self.wanted)
            .cloned()
            .collect();
        if is_complete || transaction.state.is_prepared() && !partitions.is_empty() {
            all.push(Decided {
                epoch: transaction.producer.epoch,
                has_own_epoch: transaction.client_version.bumps_epoch(),
                is_commit: matches!(
                    transaction.state,
                    TransactionState::PrepareCommit | TransactionState::CompleteCommit
                ),
                start_ms: transaction.start_ms,
                decided_ms: transaction.last_update_ms,
                ended_ms: if is_complete {
                    transaction.last_update_ms
                } else {
                    i64::MAX
                },
                seen_rewind: transaction.seen_rewind,
                has_partitions: !is_complete,
                partitions,
            });
        }
    }

    /// Returns the transactional ids that have committed on a partition since this time, in a transaction
    /// that began before the rewind with this stamp.
    pub fn committed_since<'a>(
        &'a self,
        names: &'a [TopicPartition],
        since_ms: i64,
        stamp: i64,
    ) -> impl Iterator<Item = &'a str> {
        let is_listed = move |decided: &Decided| {
            decided.is_commit
                && decided.decided_ms >= since_ms
                && decided.seen_rewind < stamp
                && decided.includes(names)
        };
        let listed = self
            .producers
            .values()
            .filter(move |producer| producer.2.iter().any(is_listed));
        listed.map(|producer| producer.0.as_str())
    }

    /// Returns the outcome of a transaction that is open in a partition, which has had these names.
    /// Returns `None` if the producer is not in the history.
    pub fn outcome(&self, names: &[TopicPartition], open: &OpenTransaction) -> Option<Outcome> {
        let ended_ms = open.unfinished_ms.max(open.later_marker_ms.unwrap_or(0));
        let all = self.producers.get(&open.producer_id)?.2.iter();
        let candidates = all.filter(|decided| {
            // Fencing raises the epoch too.
            let is_raised = decided.epoch.checked_sub(1) == Some(open.epoch);
            let has_epoch = match decided.has_own_epoch {
                true => is_raised,
                false => decided.epoch == open.epoch || is_raised && !decided.is_commit,
            };
            // `ended_ms` is from other brokers' clocks. The producer's own marker is better evidence.
            let ended_ms = match open.previous_marker_ms.is_some() && decided.has_partitions {
                true => ended_ms.saturating_sub(Self::MAX_SKEW_MS),
                false => ended_ms,
            };
            has_epoch
                && (decided.has_own_epoch
                    || decided.ended_ms >= ended_ms && decided.follows(open.previous_marker_ms))
                && (!decided.has_partitions || decided.includes(names))
        });
        let found = self.choose(&candidates.collect::<Vec<_>>(), open);
        Some(found.map_or(Outcome::Forgotten, |decided| {
            if decided.is_commit {
                Outcome::Committed
            } else {
                Outcome::Aborted
            }
        }))
    }

    /// Chooses among transactions that may be the open one, oldest first.
    fn choose<'a>(
        &self,
        candidates: &[&'a Decided],
        open: &OpenTransaction,
    ) -> Option<&'a Decided> {
        let first = *candidates.first()?;
        let marker_ms = open.previous_marker_ms.max(open.later_marker_ms);
        let known_ms = marker_ms.unwrap_or(0).max(open.unfinished_ms);
        // Otherwise the right one may be gone.
        let is_whole = self.whole_since_ms <= known_ms || first.start_ms <= known_ms;
        let agree = candidates
            .iter()
            .all(|candidate| candidate.is_commit == first.is_commit);
        if first.has_own_epoch || is_whole && (marker_ms.is_some() || agree) {
            return Some(first);
        }
        // The client's timestamp counts only if it looks like the time of the write.
        let written = candidates
            .iter()
            .find(|candidate| candidate.decided_ms >= open.written_ms)?;
        (is_whole && written.start_ms.saturating_sub(open.written_ms) <= 1_000).then_some(written)
    }
}

impl Decided {
    /// Returns `false` if a marker of this time may be the transaction's own, or a later one's.
    fn follows(&self, marker_ms: Option<i64>) -> bool {
        match self.has_partitions {
            true => Some(self.decided_ms) > marker_ms,
            // Only the time of its completion is left, which follows its own markers.
            false => Some(self.start_ms) >= marker_ms,
        }
    }

    fn includes(&self, names: &[TopicPartition]) -> bool {
        self.partitions
            .iter()
            .any(|partition| names.contains(partition))
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::TopicName;

    use super::*;
    use crate::transaction::TransactionVersion;

    fn partition() -> TopicPartition {
        TopicPartition::new(TopicName::new("t").unwrap(), 0)
    }

    /// Transaction n starts at 100 n + 10, is decided 50 ms later, and ends 10 ms after that.
    fn history(commits: &[bool], version: TransactionVersion) -> History {
        let mut history = History::of([partition()].into());
        for (n, is_commit) in (0..).zip(commits) {
            let mut transaction = Transaction::unused(7, 1_000, 100 * i64::from(n) + 60);
            transaction.producer.epoch = if version.bumps_epoch() { n + 1 } else { 0 };
            transaction.start_ms = transaction.last_update_ms - 50;
            transaction.client_version = version;
            transaction.partitions.insert(partition());
            transaction.state = if *is_commit {
                TransactionState::PrepareCommit
            } else {
                TransactionState::PrepareAbort
            };
            history.feed("app", &transaction);
            history.feed(
                "app",
                &crate::decide::complete(&transaction, transaction.last_update_ms + 10),
            );
        }
        history
    }

    fn open() -> OpenTransaction {
        OpenTransaction {
            producer_id: 7,
            written_ms: -5_000,
            ..OpenTransaction::default()
        }
    }

    fn outcome(history: &History, evidence: fn(&mut OpenTransaction)) -> Option<Outcome> {
        let mut open = open();
        evidence(&mut open);
        history.outcome(&[partition()], &open)
    }

    // H-10
    #[test]
    fn a_repeated_completion_does_not_commit_a_transaction_of_another_partition() {
        let mut history = History::of([partition()].into());
        let mut elsewhere = Transaction::unused(7, 1_000, 60);
        elsewhere.producer.epoch = 0;
        elsewhere.start_ms = 10;
        elsewhere.client_version = TransactionVersion::V0;
        elsewhere.state = TransactionState::PrepareCommit;
        history.feed("app", &elsewhere);
        for completed_ms in [70, 80] {
            history.feed("app", &crate::decide::complete(&elsewhere, completed_ms));
        }
        let mut aborted = elsewhere;
        aborted.start_ms = 110;
        aborted.last_update_ms = 160;
        aborted.state = TransactionState::PrepareAbort;
        aborted.partitions.insert(partition());
        history.feed("app", &aborted);
        let found = outcome(&history, |open| open.previous_marker_ms = Some(5));
        assert_eq!(found, Some(Outcome::Aborted));
    }

    // H-10
    #[test]
    fn a_compacted_commit_does_not_apply_after_its_own_marker() {
        let mut history = History::of([partition()].into());
        let mut prepared = Transaction::unused(7, 1_000, 60);
        prepared.producer.epoch = 0;
        prepared.start_ms = 10;
        prepared.client_version = TransactionVersion::V0;
        prepared.state = TransactionState::PrepareCommit;
        history.feed("app", &crate::decide::complete(&prepared, 70));
        let found = outcome(&history, |open| open.previous_marker_ms = Some(65));
        assert_eq!(found, Some(Outcome::Forgotten));
        let found = outcome(&history, |open| open.previous_marker_ms = Some(5));
        assert_eq!(found, Some(Outcome::Committed));
    }

    #[test]
    fn other_clocks_do_not_overrule_the_previous_marker() {
        let mixed = history(&[true, false, true], TransactionVersion::V0);
        let ahead: fn(&mut OpenTransaction) = |open| {
            open.previous_marker_ms = Some(65);
            open.unfinished_ms = 200;
            open.later_marker_ms = Some(210);
        };
        assert_eq!(outcome(&mixed, ahead), Some(Outcome::Aborted));
    }

    #[test]
    fn an_outcome_needs_evidence_that_singles_out_the_transaction() {
        use Outcome::{Aborted, Committed, Forgotten};
        let mut mixed = history(&[true, false, true], TransactionVersion::V0);
        let after_first: fn(&mut OpenTransaction) = |open| open.previous_marker_ms = Some(65);
        assert_eq!(outcome(&mixed, |_| {}), Some(Forgotten));
        assert_eq!(outcome(&mixed, after_first), Some(Aborted));
        assert_eq!(
            outcome(&mixed, |open| open.later_marker_ms = Some(165)),
            Some(Aborted)
        );
        assert_eq!(outcome(&mixed, |open| open.written_ms = 105), Some(Aborted));
        assert_eq!(
            outcome(&mixed, |open| open.unfinished_ms = 171),
            Some(Committed)
        );
        assert_eq!(outcome(&mixed, |open| open.producer_id = 8), None);
        let own_epochs = history(&[true, false, true], TransactionVersion::V2);
        assert_eq!(outcome(&own_epochs, |open| open.epoch = 1), Some(Aborted));
        assert!(mixed.committed_since(&[partition()], 260, 1).eq(["app"]));
        assert_eq!(mixed.committed_since(&[partition()], 261, 1).count(), 0);
        assert_eq!(mixed.committed_since(&[partition()], 260, 0).count(), 0);
        // Compaction may have removed a transaction that came after this marker.
        mixed.note_gap(105);
        assert_eq!(outcome(&mixed, after_first), Some(Forgotten));
    }
}
