//! The responses of the group coordinator. The broker encodes them in the version of the request.
//!
//! Rules: G-8, G-9, G-31, G-42, G-50, G-59.

use std::collections::BTreeSet;

use bytes::Bytes;
use strandline_coordinator::AppendError;
use strandline_types::TopicId;

use crate::consumer::{ConsumerHeartbeatReply, Rejection};
use crate::error::GroupError;

/// The effects of one call into a shard. The caller must carry out all of them.
pub type Effects = strandline_coordinator::Effects<Reply>;

/// The response to the [`crate::Request`] variant of the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// JoinGroup.
    Join(JoinReply),
    /// SyncGroup.
    Sync(SyncReply),
    /// Heartbeat.
    Heartbeat(Result<(), GroupError>),
    /// LeaveGroup.
    Leave(LeaveReply),
    /// ConsumerGroupHeartbeat.
    ConsumerHeartbeat(Result<ConsumerHeartbeatReply, Rejection>),
    /// ShareGroupHeartbeat.
    ShareHeartbeat(Result<ConsumerHeartbeatReply, Rejection>),
    /// The topics that were skipped, because they lack a partition or have no offsets to delete.
    ShareOffsets(Result<BTreeSet<TopicId>, Rejection>),
    /// OffsetCommit.
    OffsetCommit(OffsetCommitReply),
    /// TxnOffsetCommit, which has the same response as OffsetCommit.
    TxnOffsetCommit(OffsetCommitReply),
    /// The result of writing a marker with [`crate::GroupShard::end_transaction`].
    TransactionEnd(Result<(), AppendError>),
    /// OffsetDelete.
    OffsetDelete(OffsetDeleteReply),
    /// One group of DeleteGroups.
    DeleteGroup(Result<(), GroupError>),
}

impl Reply {
    /// Replaces the response to a member of a consumer group or share group with an error.
    pub(crate) fn into_failure(self, error: GroupError) -> Self {
        match self {
            Self::Join(reply) => Self::Join(JoinReply::failed(reply.member_id, error)),
            Self::Sync(_) => Self::Sync(SyncReply::failed(error)),
            Self::Heartbeat(_) => Self::Heartbeat(Err(error)),
            Self::Leave(_) => Self::Leave(LeaveReply::failed(error)),
            Self::ShareHeartbeat(_) => Self::ShareHeartbeat(Err(error.into())),
            _ => Self::ConsumerHeartbeat(Err(error.into())),
        }
    }
}

/// A JoinGroup response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinReply {
    /// `None` for success.
    pub error: Option<GroupError>,
    /// The generation, or -1 in an error response. As an exception, the generation is set if the
    /// join failed because a static member's new id could not be stored (G-20).
    pub generation_id: i32,
    /// The group's protocol type (v7+).
    pub protocol_type: Option<String>,
    /// The chosen protocol. `None` is encoded as "" before v7 and as null from v7 (G-9).
    pub protocol_name: Option<String>,
    /// The leader's member id. It is "" whenever `generation_id` is -1.
    pub leader: String,
    /// True if the leader must not compute an assignment (v9+, G-20).
    pub skip_assignment: bool,
    /// The newly assigned member id, or the id from the request.
    pub member_id: String,
    /// All members if the recipient is the leader, otherwise empty (G-8).
    pub members: Vec<JoinReplyMember>,
}

impl JoinReply {
    /// Creates an error response (G-9).
    pub fn failed(member_id: impl Into<String>, error: GroupError) -> Self {
        Self {
            error: Some(error),
            generation_id: -1,
            protocol_type: None,
            protocol_name: None,
            leader: String::new(),
            skip_assignment: false,
            member_id: member_id.into(),
            members: Vec::new(),
        }
    }
}

/// One member in the leader's JoinGroup response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinReplyMember {
    /// Member id.
    pub member_id: String,
    /// The group instance id of a static member (v5+).
    pub group_instance_id: Option<String>,
    /// The member's metadata for the chosen protocol.
    pub metadata: Bytes,
}

/// A SyncGroup response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncReply {
    /// `None` for success.
    pub error: Option<GroupError>,
    /// The group's protocol type (v5+).
    pub protocol_type: Option<String>,
    /// The chosen protocol (v5+).
    pub protocol_name: Option<String>,
    /// The member's assignment. It may be empty but is never null (G-31, X-21).
    pub assignment: Bytes,
}

impl SyncReply {
    /// Creates an error response.
    pub fn failed(error: GroupError) -> Self {
        Self {
            error: Some(error),
            protocol_type: None,
            protocol_name: None,
            assignment: Bytes::new(),
        }
    }
}

/// A LeaveGroup response. Before v3, a request has exactly one member, and that member's error
/// becomes the top-level error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaveReply {
    /// The error if the whole request failed. In that case `members` is empty.
    pub error: Option<GroupError>,
    /// The result for each member, in request order.
    pub members: Vec<LeaveReplyMember>,
}

impl LeaveReply {
    /// Creates an error response.
    pub fn failed(error: GroupError) -> Self {
        Self {
            error: Some(error),
            members: Vec::new(),
        }
    }
}

/// One member in a LeaveGroup response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaveReplyMember {
    /// The member id from the request.
    pub member_id: String,
    /// The group instance id from the request.
    pub group_instance_id: Option<String>,
    /// `None` for success.
    pub error: Option<GroupError>,
}

/// An OffsetCommit response. It lists all partitions in request order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetCommitReply {
    /// The results for each topic.
    pub topics: Vec<PartitionErrors>,
}

impl OffsetCommitReply {
    /// Sets `error` on every partition that has no error yet.
    pub(crate) fn fail_pending(&mut self, error: GroupError) {
        for (_, outcome) in self
            .topics
            .iter_mut()
            .flat_map(|topic| &mut topic.partitions)
        {
            outcome.get_or_insert(error);
        }
    }
}

/// Outcome per partition of one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionErrors {
    /// Topic name.
    pub name: String,
    /// Partition index and error, `None` for success.
    pub partitions: Vec<(i32, Option<GroupError>)>,
}

/// An OffsetDelete response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetDeleteReply {
    /// The error if the whole request failed. In that case `topics` is empty.
    pub error: Option<GroupError>,
    /// The results for each topic, in request order.
    pub topics: Vec<PartitionErrors>,
}

impl OffsetDeleteReply {
    /// Creates an error response.
    pub fn failed(error: GroupError) -> Self {
        Self {
            error: Some(error),
            topics: Vec::new(),
        }
    }
}
