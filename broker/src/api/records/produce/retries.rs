//! Keeps an idempotent producer's pipelined batches in order after a retriable error.
//!
//! A condition such as a small ISR can end between two requests in flight. The second batch must
//! then fail like the first, because both alternatives are harmful:
//!
//! - After OUT_OF_ORDER_SEQUENCE_NUMBER (P-53), librdkafka raises its epoch and resends the
//!   unacknowledged batches of all partitions. The broker cannot detect these duplicates.
//! - If the log does not know the producer yet, it accepts the second batch (P-55). librdkafka then
//!   reports the first batch as delivered, although it was never stored.
//!
//! After a leader change, a batch can also reach the new leader before the retry of its predecessor.
//! It gets a retriable error too. So does a sequence above 0 on a partition that has never held a
//! record. A sequence error would be fatal there for a producer whose topic was recreated.
//!
//! Each batch fails at most once for these reasons. Its retry gets the usual checks.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};

use strandline_records::BatchHeader;
use strandline_types::{ProducerEpoch, ProducerId};
use strandline_wire::ErrorCode;

/// Limits the memory of one connection.
const MAX_PARTITIONS: usize = 16_384;

/// The position of a batch in its producer's sequence.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sequences {
    producer: (ProducerId, ProducerEpoch),
    first: i32,
    next: i32,
}

impl Sequences {
    /// Returns `None` unless the batch is from an idempotent producer.
    pub(super) fn of(records: &[u8]) -> Option<Self> {
        let header = BatchHeader::parse(records).ok()?;
        let first = header.base_sequence;
        (header.has_producer_id() && first >= 0).then_some(Self {
            producer: (header.producer_id, header.producer_epoch),
            first,
            next: first.wrapping_add(header.last_offset_delta).wrapping_add(1) & i32::MAX,
        })
    }
}

/// How a batch relates to the last batch that was rejected on its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Attempt {
    First,
    Retry,
    /// The batch directly follows the one that got this error.
    Follows(ErrorCode),
}

/// The batches of one connection that were rejected and that their producer will retry.
#[derive(Debug, Default)]
pub(crate) struct AwaitedRetries {
    /// The error and the sequence after the batch, by a hash of partition and producer.
    rejected: HashMap<u64, (ErrorCode, i32)>,
}

impl AwaitedRetries {
    /// Classifies a batch before its append.
    pub(super) fn begin(&mut self, partition: impl Hash, batch: Sequences) -> Attempt {
        if self.rejected.is_empty() {
            return Attempt::First;
        }
        match self.rejected.remove(&self.key(partition, batch)) {
            Some((code, next)) if batch.first == next => Attempt::Follows(code),
            // Sequence numbers wrap after 31 bits.
            Some((_, next)) if batch.first.wrapping_sub(next) << 1 < 0 => Attempt::Retry,
            _ => Attempt::First,
        }
    }

    /// Records the result of an append.
    pub(super) fn record(&mut self, partition: impl Hash, batch: Sequences, code: ErrorCode) {
        // The sequence numbers of a corrupt batch cannot be trusted.
        if !code.is_retriable() || code == ErrorCode::CorruptMessage {
            return;
        }
        if self.rejected.len() >= MAX_PARTITIONS {
            self.rejected.clear();
        }
        self.rejected
            .insert(self.key(partition, batch), (code, batch.next));
    }

    fn key(&self, partition: impl Hash, batch: Sequences) -> u64 {
        self.rejected.hasher().hash_one((partition, batch.producer))
    }
}
