//! The requests and responses of ConsumerGroupHeartbeat and ConsumerGroupDescribe.
//!
//! Rules: N-1, N-20, N-21, N-29.

use std::collections::BTreeSet;

use strandline_types::TopicId;

use crate::error::GroupError;
use crate::query::GroupState;

/// Partition indexes by topic.
pub type TopicPartitions = Vec<(TopicId, Vec<i32>)>;

/// A ConsumerGroupHeartbeat request. `None` means that a field is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConsumerHeartbeatRequest {
    /// The group id.
    pub group_id: String,
    /// The member id. With version 0, a joining member may send "" to get one (N-20).
    pub member_id: String,
    /// 0 to join, -1 to leave, and -2 if a static member will return.
    pub member_epoch: i32,
    /// Set for a static member.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The client id from the request header, or "" if it is null.
    pub client_id: String,
    /// The client's address in Kafka's format, such as `/127.0.0.1`.
    pub client_host: String,
    /// The time that the member may take to revoke partitions.
    pub rebalance_timeout_ms: Option<i32>,
    /// The topics that the member subscribes to by name.
    pub topic_names: Option<BTreeSet<String>>,
    /// The regular expression that the member subscribes to, or "" for none.
    pub topic_regex: Option<String>,
    /// The assignor that the member prefers.
    pub server_assignor: Option<String>,
    /// The partitions that the member owns.
    pub owned: Option<TopicPartitions>,
    /// True from version 1, in which the client chooses its member id.
    pub requires_member_id: bool,
    /// Equal for clients that may describe the same topics. They share the matches of an expression.
    pub viewer: String,
    /// The caller's answer to [`GroupShard::regex_to_match`](crate::GroupShard::regex_to_match).
    pub matched: Option<MatchedTopics>,
}

/// The topics that a regular expression matches and that the client may describe (N-3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MatchedTopics {
    /// The regular expression.
    pub regex: String,
    /// The names of the topics.
    pub topics: BTreeSet<String>,
    /// The [`names_version`](crate::Cluster::names_version) of the metadata that was searched.
    pub names_version: i64,
}

/// A successful ConsumerGroupHeartbeat or ShareGroupHeartbeat response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerHeartbeatReply {
    /// The member id.
    pub member_id: String,
    /// The epoch for the member's next requests.
    pub member_epoch: i32,
    /// The time until the next heartbeat, or 0 for a member that left.
    pub heartbeat_interval_ms: i32,
    /// The partitions that the member may own, or `None` if they are unchanged (N-21).
    pub assignment: Option<TopicPartitions>,
}

/// An error response that can have a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    /// The error.
    pub error: GroupError,
    /// The explanation that clients show, if the error does not say enough.
    pub message: Option<String>,
}

impl From<GroupError> for Rejection {
    fn from(error: GroupError) -> Self {
        Self {
            error,
            message: None,
        }
    }
}

impl GroupError {
    /// Adds an explanation.
    pub(crate) fn because(self, message: impl Into<String>) -> Rejection {
        Rejection {
            error: self,
            message: Some(message.into()),
        }
    }
}

/// One group in a ConsumerGroupDescribe or ShareGroupDescribe response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerGroupDescription {
    /// The group state.
    pub state: GroupState,
    /// The group epoch.
    pub group_epoch: i32,
    /// The group epoch for which the assignor last ran.
    pub assignment_epoch: i32,
    /// The name of the assignor.
    pub assignor: &'static str,
    /// The members, sorted by id.
    pub members: Vec<ConsumerMemberDescription>,
}

/// One member of a described group. For a share group, `instance_id`, `topic_regex` and
/// `target_assignment` are empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConsumerMemberDescription {
    /// The member id.
    pub member_id: String,
    /// Set for a static member.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The member epoch.
    pub member_epoch: i32,
    /// The client id.
    pub client_id: String,
    /// The host of the member's last heartbeat.
    pub client_host: String,
    /// The topics that the member subscribes to by name.
    pub topic_names: Vec<String>,
    /// The regular expression that the member subscribes to, or "".
    pub topic_regex: String,
    /// The partitions that the member owns now, including those that it must revoke.
    pub assignment: Vec<TopicAssignment>,
    /// The partitions that the member will own.
    pub target_assignment: Vec<TopicAssignment>,
    /// Whether the member uses the classic protocol.
    pub is_classic: bool,
}

/// The partitions of one topic in a member's assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicAssignment {
    /// The topic id.
    pub id: TopicId,
    /// The topic name.
    pub name: String,
    /// The partition indexes, sorted.
    pub partitions: Vec<i32>,
}
