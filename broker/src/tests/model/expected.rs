//! The model: the expected batches of each partition and the outcomes of their transactions.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as MapEntry;

use bytes::Bytes;
use strandline_types::Offset;

use crate::tests::model::client::Pid;

/// A data record or a control record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ModelRecord {
    pub(super) offset: Offset,
    pub(super) timestamp: i64,
    pub(super) key: Bytes,
    /// `None` for a tombstone.
    pub(super) value: Option<Bytes>,
}

/// The index of a transaction in its history.
pub(super) type TransactionNumber = usize;

#[derive(Debug, Clone)]
pub(super) struct ModelBatch {
    pub(super) base: Offset,
    pub(super) last: Offset,
    pub(super) size: usize,
    pub(super) transaction: Option<TransactionNumber>,
    pub(super) is_control: bool,
    /// The records that compaction has not removed.
    pub(super) records: Vec<ModelRecord>,
    /// The earliest time at which the cleaner could have seen the batch.
    pub(super) cleaned_ms: Option<i64>,
}

/// A transaction, which may span several partitions.
#[derive(Debug, Clone)]
pub(super) struct Transaction {
    pub(super) which: usize,
    /// The producer id and epoch of its records.
    pub(super) pid: Pid,
    pub(super) start_ms: i64,
    /// The added partitions. Each gets a marker.
    pub(super) topics: Vec<usize>,
    /// Whether the transaction was committed, or `None` while it is open.
    pub(super) outcome: Option<bool>,
}

/// An expected or observed transaction marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Marker {
    pub(super) transaction: TransactionNumber,
    pub(super) producer_id: i64,
    pub(super) committed: bool,
}

/// An aborted transaction, as reported to consumers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Aborted {
    pub(super) producer_id: i64,
    pub(super) first: Offset,
    /// Offset of the marker.
    pub(super) last: Offset,
}

/// The expected content of a partition.
#[derive(Debug, Default)]
pub(super) struct ModelPartition {
    pub(super) batches: BTreeMap<Offset, ModelBatch>,
    pub(super) start: Offset,
    pub(super) end: Offset,
    /// The first offset of each open transaction.
    pub(super) open: BTreeMap<TransactionNumber, Offset>,
    pub(super) aborted: Vec<Aborted>,
    /// Markers that are expected but not seen yet.
    pub(super) due: Vec<Marker>,
    /// Markers that may be written twice, because the coordinator stopped before it recorded the
    /// completion.
    pub(super) may_repeat: Vec<Marker>,
    /// The most recently observed last stable offset, which must never decrease.
    pub(super) seen_stable: Offset,
}

impl ModelPartition {
    /// Returns the first retained offset of any open transaction, or the log end (F-30).
    pub(super) fn last_stable(&self) -> Offset {
        let first = self.open.values().copied().min();
        first.map_or(self.end, |first| first.max(self.start))
    }

    pub(super) fn upper(&self, committed: bool) -> Offset {
        if committed {
            self.last_stable()
        } else {
            self.end
        }
    }

    /// Records a batch that was appended to the log.
    pub(super) fn insert(&mut self, batch: ModelBatch) {
        if let Some(number) = batch.transaction
            && !batch.is_control
        {
            let first = self.open.entry(number).or_insert(batch.base);
            *first = batch.base.min(*first);
        }
        self.end = self.end.max(batch.last + 1);
        match self.batches.entry(batch.base) {
            MapEntry::Vacant(free) => free.insert(batch),
            MapEntry::Occupied(other) => {
                panic!("{batch:?} has the same offset as {:?}", other.get())
            }
        };
    }

    /// Matches a marker found in the log with an expected marker.
    pub(super) fn take_marker(&mut self, producer_id: i64, committed: bool) -> Marker {
        let is_it = |m: &Marker| m.producer_id == producer_id && m.committed == committed;
        if let Some(at) = self.due.iter().position(is_it) {
            return self.due.remove(at);
        }
        let repeated = self.may_repeat.iter().find(|m| is_it(m)).copied();
        repeated.unwrap_or_else(|| panic!("unexpected marker for producer {producer_id}"))
    }

    /// Ends a transaction whose marker is at offset `last`.
    pub(super) fn end_transaction(&mut self, marker: Marker, last: Offset) {
        let first = self.open.remove(&marker.transaction);
        if let Some(first) = first
            && !marker.committed
        {
            let producer_id = marker.producer_id;
            self.aborted.push(Aborted {
                producer_id,
                first,
                last,
            });
        }
    }

    /// Returns the first offset for which the model has no batch.
    pub(super) fn first_unknown(&self) -> Offset {
        let mut next = 0;
        for batch in self.batches.values() {
            if batch.base > next {
                break;
            }
            next = batch.last + 1;
        }
        next
    }

    /// Returns the records in `[from, to)`.
    pub(super) fn records(&self, from: Offset, to: Offset) -> Vec<(&ModelBatch, &ModelRecord)> {
        let batches = self.batches.values();
        let all = batches.flat_map(|b| b.records.iter().map(move |r| (b, r)));
        all.filter(|(_, r)| (from.max(self.start)..to).contains(&r.offset))
            .collect()
    }

    /// Returns the size of the batches from `offset` to the end.
    pub(super) fn bytes_from(&self, offset: Offset) -> i64 {
        let batches = self.batches.values();
        let batches = batches.filter(|b| b.last >= offset);
        batches.map(|b| b.size as i64).sum()
    }

    /// Returns the aborted transactions that overlap `[from, to)`, sorted by first offset (F-31).
    pub(super) fn aborted_in(&self, from: Offset, to: Offset) -> Vec<(i64, Offset)> {
        let aborted = self.aborted.iter();
        let aborted = aborted.filter(|a| a.last >= from && a.first < to);
        let mut out: Vec<_> = aborted.map(|a| (a.producer_id, a.first)).collect();
        out.sort_unstable_by_key(|(_, first)| *first);
        out
    }
}
