//! Remembers how far the timestamps of a segment's validated batches are out of order (S-9).
//!
//! An upload then need not decompress them again. Nothing of this is stored.

use std::ops::Range;

use strandline_records::BatchHeader;
use strandline_types::{LeaderEpoch, Offset};

use crate::leader_epochs::LeaderEpochs;

/// The newest consecutive batches of a segment that this broker has validated as their leader.
#[derive(Debug, Clone, Default)]
pub(crate) struct Lateness {
    offsets: Range<Offset>,
    /// After a truncation, other batches can have the offsets, but not this epoch.
    epoch: LeaderEpoch,
    max_ms: u64,
}

impl Lateness {
    /// Adds a batch with its `Batch::max_lateness_ms`.
    #[inline]
    pub(crate) fn add(&mut self, header: &BatchHeader, lateness_ms: Option<u64>) {
        let Some(lateness_ms) = lateness_ms.or(header.attributes.is_control().then_some(0)) else {
            return;
        };
        if self.offsets.end != header.base_offset || self.epoch != header.partition_leader_epoch {
            self.offsets.start = header.base_offset;
            self.epoch = header.partition_leader_epoch;
            self.max_ms = 0;
        }
        self.offsets.end = header.next_offset();
        self.max_ms = self.max_ms.max(lateness_ms);
    }

    /// Returns the limit for the batches with these offsets and epochs, if it is known.
    pub(crate) fn of(&self, offsets: Range<Offset>, epochs: &LeaderEpochs) -> Option<u64> {
        let is_known = self.offsets.start <= offsets.start
            && offsets.end <= self.offsets.end
            && matches!(epochs.entries(), [only] if only.epoch == self.epoch);
        is_known.then_some(self.max_ms)
    }
}
