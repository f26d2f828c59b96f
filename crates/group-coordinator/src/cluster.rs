//! What the coordinator knows about the cluster: its topics, and the settings of single groups.
//!
//! Rules: N-22, N-25, D-37.

use std::fmt;

use strandline_types::{Offset, TopicId};

/// An immutable view of the cluster's metadata.
pub trait Cluster: fmt::Debug + Send + Sync {
    /// Returns a number that grows with each change of the metadata.
    fn version(&self) -> i64;
    /// Returns a number that grows whenever a regular expression may match other topics.
    fn names_version(&self) -> i64;
    /// Returns the id and the partition count of a topic.
    fn topic(&self, name: &str) -> Option<(TopicId, i32)>;
    /// Returns the name of a topic.
    fn topic_name(&self, id: TopicId) -> Option<&str>;
    /// Returns the timing of a consumer group.
    fn timing(&self, group_id: &str) -> Timing;
    /// Returns the timing of a share group.
    fn share_timing(&self, group_id: &str) -> ShareTiming;
    /// Returns true if the topic does not exist and cannot be undeleted.
    fn is_purged(&self, id: TopicId) -> bool;
    /// Returns true if the topic is deleted, and can be undeleted.
    fn is_kept(&self, _: TopicId) -> bool {
        false
    }
    /// Returns the stamp of the latest rewind of a topic's partitions, or 0 (H-10).
    fn last_rewind(&self, _: TopicId) -> i64 {
        0
    }
    /// Returns the topics that have a rewind with a higher stamp.
    fn rewound_after(&self, _stamp: i64) -> Vec<TopicId> {
        Vec::new()
    }
    /// Returns the lowest end from which a partition has continued after the rewind with this stamp.
    fn lowest_end_after(&self, _id: TopicId, _index: i32, _stamp: i64) -> Option<Offset> {
        None
    }
    /// Returns when the import of a topic ended, or `i64::MAX` while it lasts (I-5).
    fn imported_until_ms(&self, _topic: &str) -> Option<i64> {
        None
    }
    /// Returns the longest `offsets.retention.minutes` of all brokers in ms, or 0 (H-12).
    fn offsets_retention_ms(&self) -> i64 {
        0
    }
    /// Returns how long a topic keeps its records in ms, or `i64::MAX` for no limit. Returns `None`
    /// for an unknown topic (G-63).
    fn record_retention_ms(&self, _topic: &str) -> Option<i64> {
        None
    }
}

/// The settings of a share group's membership. All are in ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareTiming {
    /// `share.session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// `share.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: i32,
}

/// The settings that each consumer group can override. All are in ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// `consumer.session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// `consumer.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: i32,
    /// `consumer.assignment.interval.ms`: the minimum time between two runs of the assignor.
    pub assignment_interval_ms: i32,
}

/// The view of a shard that has not received one yet.
#[derive(Debug)]
pub(crate) struct EmptyCluster;

impl Cluster for EmptyCluster {
    fn version(&self) -> i64 {
        i64::MIN
    }

    fn names_version(&self) -> i64 {
        i64::MIN
    }

    fn topic(&self, _: &str) -> Option<(TopicId, i32)> {
        None
    }

    fn topic_name(&self, _: TopicId) -> Option<&str> {
        None
    }

    fn is_purged(&self, _: TopicId) -> bool {
        false
    }

    fn share_timing(&self, _: &str) -> ShareTiming {
        ShareTiming {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
        }
    }

    fn timing(&self, _: &str) -> Timing {
        Timing {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
        }
    }
}
