//! The writes that a log has accepted, and that its writer has not done yet.

use std::sync::Arc;

use strandline_records::Batch;
use strandline_types::Offset;

use crate::transaction_index::AbortedTransaction;

/// Copying this much to the page cache takes about as long as waking a thread.
const SHORT_TURN_BYTES: usize = 64 << 10;

/// The pending writes of a log.
#[derive(Debug, Default)]
pub(crate) struct PendingWrites {
    /// Pending items, in write order.
    pub(crate) items: Vec<WriteItem>,
    /// Total size of the batches in `items`.
    pub(crate) bytes: usize,
    /// The log is in the directory's write queue or is being written.
    pub(crate) is_scheduled: bool,
    /// The writer found the disk full, and will try again.
    pub(crate) is_waiting_for_space: bool,
    /// The log counts as scheduled, but is in no write queue until its move has ended.
    pub(crate) is_parked: bool,
}

impl PendingWrites {
    /// Moves the items for one writer turn into the empty `items` and returns the size of their
    /// batches. A turn is limited to about `max_bytes` bytes, so that one log cannot delay the others.
    pub(crate) fn take_turn(&mut self, items: &mut Vec<WriteItem>, max_bytes: usize) -> usize {
        if self.bytes <= max_bytes {
            std::mem::swap(&mut self.items, items);
            return std::mem::take(&mut self.bytes);
        }
        let mut bytes = 0;
        let in_turn = |item: &&WriteItem| {
            let has_room = bytes < max_bytes;
            if has_room && let WriteItem::Batch(batch) = item {
                bytes += batch.size_in_bytes();
            }
            has_room
        };
        let count = self.items.iter().take_while(in_turn).count();
        items.extend(self.items.drain(..count));
        self.bytes -= bytes;
        bytes
    }

    /// Returns true if the pending items are only a few small batches.
    pub(crate) fn is_short_turn(&self) -> bool {
        let is_batch = |item: &WriteItem| matches!(item, WriteItem::Batch(_));
        self.bytes <= SHORT_TURN_BYTES && self.items.iter().all(is_batch)
    }

    /// Returns true if no write is pending or in progress.
    pub(crate) fn is_done(&self) -> bool {
        self.items.is_empty() && !self.is_scheduled
    }

    /// Drops the pending items and returns the size of their batches.
    pub(crate) fn clear(&mut self) -> usize {
        self.items = Vec::new();
        std::mem::take(&mut self.bytes)
    }
}

/// One step of the writer.
#[derive(Debug)]
pub(crate) enum WriteItem {
    Batch(Arc<Batch>),
    /// Finish the current segment and start a new one.
    Roll(Box<RollItem>),
    /// Replace `leader-epoch-checkpoint`.
    Epochs(Box<str>),
    /// Add to `.txnindex` of the segment being written.
    Aborted(Box<AbortedTransaction>),
    /// Give the file of the segment with this base offset the segment's time.
    Arrival(Offset),
}

#[derive(Debug)]
pub(crate) struct RollItem {
    pub(crate) base: Offset,
    pub(crate) producer_snapshot: bytes::Bytes,
}
