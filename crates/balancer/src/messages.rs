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
