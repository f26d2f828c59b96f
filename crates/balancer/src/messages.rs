//! What the balancer's calls return. See `docs/formats/broker-requests.md`.

use serde::{Deserialize, Serialize};
use strandline_types::TopicId;

use crate::plan::Plan;

/// A plan, and whether it is being carried out.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Report {
    /// Whether the balancer works on an operator's request.
    pub is_requested: bool,
    /// The selected plan.
    pub plan: Plan,
}

/// A broker's disk usage, in the response to DescribeLogDirs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Usage {
    /// Bytes that the broker can take until a disk reaches the watermark.
    pub room_bytes: u64,
    /// The replicas on the broker.
    pub replicas: Vec<ReplicaUsage>,
    /// The recent traffic of partitions, including those that the broker no longer has.
    pub traffic: Vec<(TopicId, i32, Observed)>,
}

/// The clients' bytes that a broker has seen in a partition. Older ones count less. The sum over all
/// brokers gives the partition's rates, whichever of them has led it.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Observed {
    /// From producers.
    pub written: f64,
    /// To consumers.
    pub read: f64,
    /// The time for which the broker has led the partition, with the same weights.
    pub seconds: f64,
}

/// The sizes of one replica, with the meanings of [`crate::Size`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ReplicaUsage {
    /// The replica's topic.
    pub topic_id: TopicId,
    /// The partition's index.
    pub partition: i32,
    /// The size on the local disk.
    pub local_bytes: u64,
    /// The bytes that a new replica must copy.
    pub copy_bytes: u64,
    /// The size in the bucket.
    pub tiered_bytes: Option<u64>,
}
