//! What a rewound log knows of a transaction that it has open, and what the coordinator replies. Rules: H-10.

use serde::{Deserialize, Serialize};

use crate::{Offset, ProducerEpoch, ProducerId};

/// A transaction without a marker. All times are in ms since the Unix epoch.
///
/// Without KIP-890, a producer's transactions share an epoch, so only these times tell them apart.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenTransaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// The epoch of its records.
    pub epoch: ProducerEpoch,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The timestamp of its first batch, which the client has chosen.
    pub written_ms: i64,
    /// The time of the producer's previous marker in the log, if that was found. 0 if there never was one.
    pub previous_marker_ms: Option<i64>,
    /// The time of any marker after the first record. The transaction was open then.
    pub later_marker_ms: Option<i64>,
    /// A time at which it had not ended yet, or 0.
    pub unfinished_ms: i64,
}

/// How a transaction has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// It was committed.
    Committed,
    /// It was aborted.
    Aborted,
    /// The coordinator knows the producer, but no longer this transaction.
    Forgotten,
    /// The coordinator will still send its marker.
    Pending,
}
