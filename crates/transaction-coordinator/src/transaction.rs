//! The metadata of a transactional id, as stored in its record.
//!
//! Rules: T-3, T-33.

use std::collections::BTreeSet;

use strandline_coordinator::Producer;
use strandline_types::{
    NO_PRODUCER_EPOCH, NO_PRODUCER_ID, ProducerEpoch, ProducerId, TopicPartition,
};

use crate::state::TransactionState;

/// The highest epoch that a producer can get. The next epoch is reserved for fencing (T-3).
pub(crate) const LAST_EPOCH: ProducerEpoch = ProducerEpoch::MAX - 1;
/// The value of [`Transaction::start_ms`] before a transaction starts.
pub(crate) const NO_START_MS: i64 = -1;

/// The transaction protocol version of a client request, numbered like `transaction.version`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct TransactionVersion(pub i16);

impl TransactionVersion {
    /// Clients that add partitions themselves and keep their epoch.
    pub const V0: Self = Self(0);
    /// Clients that get a new epoch with each commit or abort (KIP-890).
    pub const V2: Self = Self(2);

    /// Returns true if each commit or abort bumps the epoch.
    pub fn bumps_epoch(self) -> bool {
        self >= Self::V2
    }
}

/// The metadata of a transactional id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// The current producer id and epoch. In PrepareCommit and PrepareAbort, the transaction
    /// markers carry this id and epoch.
    pub producer: Producer,
    /// The previous epoch of the same producer, or -1 after fencing. It is written to the log only
    /// in the Empty state.
    pub last_producer_epoch: ProducerEpoch,
    /// The previous producer id, which was replaced when it ran out of epochs, or -1 for none.
    pub previous_producer_id: ProducerId,
    /// The producer id to use after the prepared transaction completes, or -1 if it does not
    /// change.
    pub next_producer_id: ProducerId,
    /// The time in ms after which an ongoing transaction is aborted.
    pub timeout_ms: i32,
    /// The transaction state.
    pub state: TransactionState,
    /// The partitions in the transaction.
    pub partitions: BTreeSet<TopicPartition>,
    /// Time when the first partition was added, in ms since the Unix epoch, or -1 if none was
    /// added.
    pub start_ms: i64,
    /// Time of the last change, in ms since the Unix epoch (T-51).
    pub last_update_ms: i64,
    /// The transaction version of the client's last request.
    pub client_version: TransactionVersion,
    /// The stamp of the cluster's latest rewind when the producer or its transaction began, or 0 (H-10).
    pub seen_rewind: i64,
}

impl Transaction {
    /// Creates the metadata for a new transactional id, which has no epoch yet.
    pub(crate) fn unused(producer_id: ProducerId, timeout_ms: i32, now_ms: i64) -> Self {
        Self {
            producer: Producer {
                id: producer_id,
                epoch: NO_PRODUCER_EPOCH,
            },
            last_producer_epoch: NO_PRODUCER_EPOCH,
            previous_producer_id: NO_PRODUCER_ID,
            next_producer_id: NO_PRODUCER_ID,
            timeout_ms,
            state: TransactionState::Empty,
            partitions: BTreeSet::new(),
            start_ms: NO_START_MS,
            last_update_ms: now_ms,
            client_version: TransactionVersion::V0,
            seen_rewind: 0,
        }
    }

    /// Returns true if the producer id has no epochs left (T-3).
    pub(crate) fn is_exhausted(&self) -> bool {
        self.producer.epoch >= LAST_EPOCH
    }

    /// Returns the producer id and epoch that apply after any prepared transaction completes.
    pub(crate) fn next_producer(&self) -> Producer {
        if self.next_producer_id == NO_PRODUCER_ID {
            self.producer
        } else {
            Producer {
                id: self.next_producer_id,
                epoch: 0,
            }
        }
    }
}
