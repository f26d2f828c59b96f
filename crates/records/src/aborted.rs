//! Tells which batches of one read belong to aborted transactions. Rules: F-31.

use std::collections::BTreeSet;

use strandline_types::{Offset, ProducerId};

use crate::batch::Batch;
use crate::control::EndTransactionMarker;
use crate::error::BatchError;

/// The aborted transactions of one read whose markers are still to come.
#[derive(Debug, Clone, Default)]
pub struct AbortedBatches(BTreeSet<(ProducerId, Offset)>);

impl AbortedBatches {
    /// Takes the producer and the first offset of each aborted transaction that overlaps the read.
    pub fn new(transactions: impl IntoIterator<Item = (ProducerId, Offset)>) -> Self {
        Self(transactions.into_iter().collect())
    }

    /// Returns `false` for an aborted, empty or control batch. It must get all batches of the read, in
    /// their order. Fails if a marker is malformed.
    pub fn has_visible_records(&mut self, batch: &Batch) -> Result<bool, BatchError> {
        let header = batch.header();
        // Compaction can also leave a control batch without its marker.
        if header.record_count <= 0 {
            return Ok(false);
        }
        let begun = (header.producer_id, Offset::MIN)..=(header.producer_id, header.last_offset());
        if !header.attributes.is_control() {
            let is_aborted =
                header.attributes.is_transactional() && self.0.range(begun).next().is_some();
            return Ok(!is_aborted);
        }
        if EndTransactionMarker::of_batch(batch)?.is_some_and(|marker| !marker.committed) {
            self.0.extract_if(begun, |_| true).for_each(drop);
        }
        Ok(false)
    }
}
