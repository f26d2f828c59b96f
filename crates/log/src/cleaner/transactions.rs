//! Tracks transactions during a cleaner scan, to find aborted data and obsolete markers (L-43,
//! L-44). Does no I/O.

use std::collections::{HashMap, HashSet, VecDeque};

use strandline_records::{BatchHeader, EndTransactionMarker};
use strandline_types::{Offset, ProducerId};

use crate::transaction_index::AbortedTransaction;

/// The status of a marker when the scan reaches it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MarkerStatus {
    /// The scan saw no batch of the transaction, so the marker is obsolete.
    pub(crate) is_orphan: bool,
    /// The transaction index entry, which is kept as long as the marker.
    pub(crate) aborted: Option<AbortedTransaction>,
}

/// Tracks the transactions of a log that is scanned from its start.
#[derive(Debug)]
pub(crate) struct CleanedTransactions {
    /// Aborted transactions that the scan has not reached, ordered by first offset.
    ahead: VecDeque<AbortedTransaction>,
    /// Aborted transactions that span the scan position, and whether any of their batches was seen.
    aborted: HashMap<ProducerId, (AbortedTransaction, bool)>,
    /// Producers whose current transaction ends in a commit and has at least one scanned batch.
    committed: HashSet<ProducerId>,
}

impl CleanedTransactions {
    /// Creates a tracker from all aborted transactions in the range.
    pub(crate) fn new(mut aborted: Vec<AbortedTransaction>) -> Self {
        aborted.sort_unstable_by_key(|a| a.first_offset);
        Self {
            ahead: aborted.into(),
            aborted: HashMap::new(),
            committed: HashSet::new(),
        }
    }

    fn advance(&mut self, offset: Offset) {
        while let Some(next) = self.ahead.pop_front_if(|a| a.first_offset <= offset) {
            self.aborted
                .entry(next.producer_id)
                .or_insert((next, false));
        }
    }

    /// Processes a data batch. Returns true if it was aborted.
    pub(crate) fn on_data(&mut self, header: &BatchHeader) -> bool {
        self.advance(header.last_offset());
        if !header.attributes.is_transactional() {
            return false;
        }
        if let Some((_, is_seen)) = self.aborted.get_mut(&header.producer_id) {
            *is_seen = true;
            return true;
        }
        self.committed.insert(header.producer_id);
        false
    }

    /// Processes a control batch. `marker` is `None` if the batch is empty or of another control
    /// type.
    pub(crate) fn on_control(
        &mut self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
    ) -> MarkerStatus {
        self.advance(header.last_offset());
        let id = header.producer_id;
        match marker {
            Some(marker) if marker.committed => MarkerStatus {
                is_orphan: !self.committed.remove(&id),
                aborted: None,
            },
            Some(_) => {
                let known = self.aborted.remove(&id);
                MarkerStatus {
                    is_orphan: known.is_none_or(|(_, is_seen)| !is_seen),
                    aborted: known.map(|(aborted, _)| aborted),
                }
            }
            None => MarkerStatus {
                is_orphan: header.record_count == 0,
                aborted: None,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::batches::{BatchSpec, marker_batch};

    fn data(pid: i64, base: Offset) -> BatchHeader {
        let mut batch = BatchSpec {
            producer: Some((pid, 0, 0)),
            transactional: true,
            ..BatchSpec::default()
        }
        .build();
        batch.set_offset_and_epoch(base, 0);
        batch.header()
    }

    fn end(txns: &mut CleanedTransactions, pid: i64, base: Offset, is_abort: bool) -> MarkerStatus {
        let mut batch = marker_batch(pid, 0, is_abort, 1);
        batch.set_offset_and_epoch(base, 0);
        let marker = EndTransactionMarker::of_batch(&batch).unwrap();
        txns.on_control(&batch.header(), marker)
    }

    fn aborted(producer_id: i64, first_offset: Offset, last_offset: Offset) -> AbortedTransaction {
        AbortedTransaction {
            producer_id,
            first_offset,
            last_offset,
            last_stable_offset: last_offset + 1,
        }
    }

    // L-44
    #[test]
    fn data_is_aborted_from_its_first_offset_to_its_marker() {
        let one = aborted(1, 10, 20);
        let two = aborted(1, 30, 40);
        let mut txns = CleanedTransactions::new(vec![two, one]);
        assert!(!txns.on_data(&data(1, 9)));
        assert!(txns.on_data(&data(1, 10)));
        assert!(!txns.on_data(&data(2, 11)));
        let status = end(&mut txns, 1, 20, true);
        assert_eq!(
            status,
            MarkerStatus {
                is_orphan: false,
                aborted: Some(one)
            }
        );
        assert!(!txns.on_data(&data(1, 25)));
        assert!(!end(&mut txns, 1, 26, false).is_orphan);
        assert!(txns.on_data(&data(1, 30)));
        assert!(!end(&mut txns, 1, 40, true).is_orphan);
        assert!(!end(&mut txns, 2, 41, false).is_orphan);
    }

    // L-43: a marker is removed only after all data of its transaction.
    #[test]
    fn a_marker_is_an_orphan_when_no_batch_of_its_transaction_is_left() {
        let gone = aborted(1, 10, 20);
        let mut txns = CleanedTransactions::new(vec![gone]);
        let status = end(&mut txns, 1, 20, true);
        assert_eq!(
            status,
            MarkerStatus {
                is_orphan: true,
                aborted: Some(gone)
            }
        );
        assert!(end(&mut txns, 2, 21, false).is_orphan);
        assert!(end(&mut txns, 3, 22, true).is_orphan); // without an entry nothing was aborted
        assert!(!txns.on_data(&data(2, 30)));
        assert!(!end(&mut txns, 2, 31, false).is_orphan);
        let mut emptied = marker_batch(4, 0, true, 1).emptied();
        emptied.set_offset_and_epoch(32, 0);
        assert!(txns.on_control(&emptied.header(), None).is_orphan);
    }
}
