//! Work that the transaction coordinator queues for its caller, mainly writing transaction markers.
//!
//! Rules: T-31, T-32, T-40…T-42.

use std::sync::Arc;

use strandline_coordinator::TransactionEnd;
use strandline_types::TopicPartition;

/// Work for the caller of a shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Write a marker to each partition, and retry until it succeeds.
    WriteMarkers(Markers),
    /// The pending update of this transactional id has finished. Requests that got
    /// CONCURRENT_TRANSACTIONS may be retried.
    WakeWaiters(Arc<str>),
}

/// The markers to write for a transaction that has ended. If a partition no longer exists, the
/// caller reports its marker as written (T-40).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Markers {
    /// The transactional id, which the caller passes back when it reports a written marker.
    pub transactional_id: Arc<str>,
    /// The content of the markers.
    pub end: TransactionEnd,
    /// The partitions that need a marker. Never empty.
    pub partitions: Vec<TopicPartition>,
}
