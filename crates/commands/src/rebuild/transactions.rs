//! Decides how a rebuild ends each open transaction, and lists those that may have lost a part.
//! This module does no I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use strandline_transaction_coordinator::{RecordKey, Transaction, TransactionState, decode_value};
use strandline_types::{Offset, ProducerId, TopicPartition};

/// The clocks of the old brokers may have differed by this much.
const CLOCK_MARGIN_MS: i64 = 1000;

/// What happened to a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fate {
    /// Some of its records or offsets may be missing, although others are committed.
    LostPart,
    /// It was open at the recovery point.
    Aborted,
    /// Its commit was decided before the recovery point.
    Committed,
}

/// The affected partitions, by fate and producer.
pub(super) type Fates = BTreeMap<(Fate, ProducerId), BTreeSet<TopicPartition>>;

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

/// The contents of `__transaction_state`.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    taken_ms: i64,
    /// The partitions that lack records, each with its recovery point.
    incomplete: HashMap<TopicPartition, i64>,
    /// The last state of each producer, and whether it is the state at the cut.
    producers: HashMap<ProducerId, (String, Transaction, bool)>,
    pub(super) fates: Fates,
}

impl Transactions {
    pub(super) fn new(taken_ms: i64, incomplete: HashMap<TopicPartition, i64>) -> Self {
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
            let decided_ms = transaction.last_update_ms.saturating_add(CLOCK_MARGIN_MS);
            let lacks =
                |it: &&TopicPartition| self.incomplete.get(it).is_some_and(|ms| *ms <= decided_ms);
            for partition in transaction.partitions.iter().filter(lacks) {
                self.fates
                    .entry((Fate::LostPart, id))
                    .or_default()
                    .insert(partition.clone());
            }
        }
        let is_current = !self.incomplete.contains_key(shard);
        self.producers.insert(id, (name, transaction, is_current));
        Some(key)
    }

    /// Returns how to end the producer's open transaction, which begins at `first` in the partition.
    pub(super) fn fate(&self, partition: &Rebuilt<'_>, id: ProducerId, first: Offset) -> Fate {
        // A transaction that begins after the cut is a later one than the decided one.
        if self.is_decided(partition, id) && first < partition.cut_end && !partition.is_short {
            return Fate::Committed;
        }
        let is_outdated = self.producers.get(&id).is_some_and(|it| !it.2);
        match partition.is_short || partition.end > partition.cut_end || is_outdated {
            true => Fate::LostPart,
            false => Fate::Aborted,
        }
    }

    /// Returns `true` if a marker with this timestamp may have come from the chain, after the cut.
    pub(super) fn may_be_after_cut(&self, partition: &Rebuilt<'_>, marker_ms: i64) -> bool {
        partition.end > partition.cut_end && marker_ms >= self.taken_ms - CLOCK_MARGIN_MS
    }

    fn is_decided(&self, partition: &Rebuilt<'_>, id: ProducerId) -> bool {
        self.producers.get(&id).is_some_and(|(_, it, is_current)| {
            *is_current
                && it.state == TransactionState::PrepareCommit
                && it.partitions.contains(partition.id)
        })
    }

    /// Returns the transactional id of a producer, if the cut knows it.
    pub(super) fn name(&self, id: ProducerId) -> Option<&str> {
        self.producers.get(&id).map(|(name, ..)| name.as_str())
    }
}

#[cfg(test)]
mod tests;
