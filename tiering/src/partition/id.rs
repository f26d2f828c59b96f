//! The identity of a partition in the cold tier.

use strandline_types::TopicId;

/// Identifies a partition in the bucket.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RemotePartitionId {
    /// Id of the topic. A recreated topic has a new id.
    pub topic_id: TopicId,
    /// Name of the topic, for metrics and diagnostics.
    pub topic: String,
    /// Index of the partition.
    pub partition: i32,
}
