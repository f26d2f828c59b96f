//! Decides how a rebuild ends each open transaction, and lists those that may have lost a part.
//! This module does no I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use strandline_transaction_coordinator::{RecordKey, Transaction, TransactionState, decode_value};
use strandline_types::{Offset, ProducerEpoch, ProducerId, TopicPartition};

/// The clocks of the old brokers may have differed by this much.
const CLOCK_MARGIN_MS: i64 = 1000;

/// What happened to a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TransactionOutcome {
    /// Some of its records or offsets may be missing, although others are committed.
    LostPart,
    /// It was open at the recovery point.
    Aborted,
    /// Its commit was decided before the recovery point.
    Committed,
}

/// The affected partitions, by outcome and producer.
pub(super) type Outcomes = BTreeMap<(TransactionOutcome, ProducerId), BTreeSet<TopicPartition>>;

/// A rebuilt partition, compared with the cut.
#[derive(Debug)]
pub(super) struct Rebuilt<'a> {
    pub(super) id: &'a TopicPartition,
    /// The partition's end in the cut, or 0 if the cut does not know it.
    pub(super) cut_end: Offset,
    pub(super) end: Offset,
    /// Whether the last records before the recovery point are missing.
    pub(super) is_short: bool,
}

/// The recovery point of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Point {
    pub(super) ms: i64,
    /// Whether the bucket has exactly the partition's state in the cut of this time.
    pub(super) is_cut: bool,
}

/// The contents of `__transaction_state`.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    taken_ms: i64,
    /// The partitions that lack records, each with its recovery point.
    incomplete: HashMap<TopicPartition, Point>,
    /// The last state of each producer, and its shard's recovery point if that lacks records.
    producers: HashMap<ProducerId, (String, Transaction, Option<Point>)>,
    pub(super) outcomes: Outcomes,
}

impl Transactions {
    pub(super) fn new(taken_ms: i64, incomplete: HashMap<TopicPartition, Point>) -> Self {
        Self {
            taken_ms,
            incomplete,
            ..Self::default()
        }
    }

    /// Replays a record of the partition `shard`. Returns its key if it belongs to a transactional id.
    pub(super) fn replay(
        &mut self,
        shard: &TopicPartition,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Option<Bytes> {
        let RecordKey::TransactionalId(name) = RecordKey::decode(&key).ok()? else {
            return None;
        };
        let Some(Ok(transaction)) = value.map(|value| decode_value(&value)) else {
            return Some(key);
        };
        let id = transaction.producer.id;
        if transaction.state == TransactionState::PrepareCommit && transaction.partitions.len() > 1
        {
            self.note_commit(&transaction);
        }
        let point = self.incomplete.get(shard).copied();
        self.producers.insert(id, (name, transaction, point));
        Some(key)
    }

    fn note_commit(&mut self, transaction: &Transaction) {
        let id = transaction.producer.id;
        let decided_ms = transaction.last_update_ms.saturating_add(CLOCK_MARGIN_MS);
        let lacks = |partition: &&TopicPartition| {
            self.incomplete
                .get(partition)
                .is_some_and(|point| point.ms <= decided_ms)
        };
        for partition in transaction.partitions.iter().filter(lacks) {
            let listed = self
                .outcomes
                .entry((TransactionOutcome::LostPart, id))
                .or_default();
            listed.insert(partition.clone());
        }
    }

    /// Returns how to end the producer's open transaction, which begins at `first` in the partition.
    pub(super) fn outcome(
        &self,
        partition: &Rebuilt<'_>,
        id: ProducerId,
        epoch: ProducerEpoch,
        first: Offset,
    ) -> TransactionOutcome {
        // A transaction that begins after the cut is a later one than the decided one.
        let is_in_cut = first < partition.cut_end && partition.cut_end <= partition.end;
        if is_in_cut && self.is_decided(partition, id, epoch) {
            return TransactionOutcome::Committed;
        }
        let is_outdated = self
            .producers
            .get(&id)
            .is_some_and(|producer| producer.2.is_some());
        match partition.is_short || partition.end > partition.cut_end || is_outdated {
            true => TransactionOutcome::LostPart,
            false => TransactionOutcome::Aborted,
        }
    }

    /// Returns `true` if a marker with this timestamp may have come from the chain, after the partition's cut.
    pub(super) fn may_be_after_cut(&self, partition: &Rebuilt<'_>, marker_ms: i64) -> bool {
        let cut_ms = self
            .incomplete
            .get(partition.id)
            .map_or(self.taken_ms, |point| point.ms);
        partition.end > partition.cut_end && marker_ms >= cut_ms - CLOCK_MARGIN_MS
    }

    /// Returns `true` if the commit of the open transaction was decided before the partition's cut.
    fn is_decided(&self, partition: &Rebuilt<'_>, id: ProducerId, epoch: ProducerEpoch) -> bool {
        let Some((_, last, shard)) = self.producers.get(&id) else {
            return false;
        };
        let is_same = match (partition.is_short, shard) {
            (false, None) => true,
            (false, Some(_)) => own_epoch(last) == Some(epoch),
            // The partition may lack records that came before the decision.
            (true, None) => false,
            // A cut that lacks a broker keeps both from the same earlier cut.
            (true, Some(shard)) => shard.is_cut && self.incomplete.get(partition.id) == Some(shard),
        };
        is_same
            && last.state == TransactionState::PrepareCommit
            && last.partitions.contains(partition.id)
    }

    /// Returns the transactional id of a producer, if the cut knows it.
    pub(super) fn name(&self, id: ProducerId) -> Option<&str> {
        self.producers.get(&id).map(|(name, ..)| name.as_str())
    }
}

/// Returns the epoch of a decided transaction's records, if no later transaction shares it (KIP-890).
fn own_epoch(decided: &Transaction) -> Option<ProducerEpoch> {
    let epoch = decided.producer.epoch.checked_sub(1);
    epoch.filter(|_| decided.client_version.bumps_epoch())
}

#[cfg(test)]
mod tests;
