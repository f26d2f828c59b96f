//! A simple model of the expected contents of a log that ends at a given offset.

use std::collections::BTreeMap;

use strandline_types::{LeaderEpoch, Offset};

/// Key and value by offset, as appended.
pub(super) type History = BTreeMap<Offset, (String, String)>;

/// A transaction on one partition.
#[derive(Debug, Clone)]
pub(super) struct Transaction {
    pub(super) pid: i64,
    pub(super) offsets: Vec<Offset>,
    /// Offset of the marker, and whether it commits.
    pub(super) marker: Option<(Offset, bool)>,
}

impl Transaction {
    /// Returns whether the transaction committed, or `None` if it is still open at `end`.
    pub(super) fn outcome(&self, end: Offset) -> Option<bool> {
        let marker = self.marker.filter(|(offset, _)| *offset < end);
        marker.map(|(_, committed)| committed)
    }

    /// Returns the number of the transaction's records below `end`.
    pub(super) fn count_below(&self, end: Offset) -> usize {
        self.offsets.iter().filter(|o| **o < end).count()
    }
}

/// The operations applied to one log.
#[derive(Debug, Default)]
pub(super) struct LogModel {
    pub(super) history: History,
    pub(super) transactions: Vec<Transaction>,
    /// Leader epochs above 0 by first offset.
    pub(super) epochs: BTreeMap<Offset, LeaderEpoch>,
}

impl LogModel {
    /// Returns the last stable offset of a log that ends at `end`.
    pub(super) fn stable(&self, end: Offset) -> Offset {
        let all = self.transactions.iter();
        let open = all.filter(|t| t.outcome(end).is_none());
        open.map(|t| t.offsets[0]).min().unwrap_or(end).min(end)
    }

    /// Returns the producer, first offset and marker offset of each aborted transaction, ordered by
    /// first offset.
    pub(super) fn aborted(&self, end: Offset) -> Vec<(i64, Offset, Offset)> {
        let all = self.transactions.iter();
        let aborted = all.filter(|t| t.outcome(end) == Some(false));
        let mut aborted: Vec<_> = aborted
            .map(|t| (t.pid, t.offsets[0], t.marker.unwrap().0))
            .collect();
        aborted.sort_unstable_by_key(|(_, first, _)| *first);
        aborted
    }

    /// Returns the records that a `read_committed` consumer sees if the log ends at `end`.
    pub(super) fn committed(&self, end: Offset) -> History {
        let all = self.transactions.iter();
        let aborted = all.filter(|t| t.outcome(end) == Some(false));
        let hidden: Vec<Offset> = aborted.flat_map(|t| t.offsets.clone()).collect();
        let below = self.history.range(..self.stable(end));
        let visible = below.filter(|(offset, _)| !hidden.contains(offset));
        visible.map(|(o, r)| (*o, r.clone())).collect()
    }

    /// Returns the leader epoch of `offset`.
    pub(super) fn epoch(&self, offset: Offset) -> LeaderEpoch {
        let begun = self.epochs.range(..=offset);
        begun.last().map_or(0, |(_, epoch)| *epoch)
    }

    /// Returns the highest offset up to `offset` that is not inside a transaction.
    pub(super) fn between_transactions(&self, mut offset: Offset) -> Offset {
        let splits = |t: &&Transaction, at| {
            let marker = t.marker.map_or(Offset::MAX, |(offset, _)| offset);
            t.offsets[0] < at && at <= marker
        };
        while let Some(split) = self.transactions.iter().find(|t| splits(t, offset)) {
            offset = split.offsets[0];
        }
        offset
    }

    /// Returns the producer's next sequence if the log ends at `end`.
    pub(super) fn next_sequence(&self, pid: i64, end: Offset) -> i32 {
        let all = self.transactions.iter().filter(|t| t.pid == pid);
        all.map(|t| t.count_below(end) as i32).sum()
    }
}
