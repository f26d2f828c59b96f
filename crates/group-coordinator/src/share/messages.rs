//! The requests of share groups, and their actions for the share coordinator.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_types::{Offset, TopicId};

/// A ShareGroupHeartbeat request. `None` means that a field is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShareHeartbeatRequest {
    /// The group id.
    pub group_id: String,
    /// The member id, which the client chooses.
    pub member_id: String,
    /// 0 to join, and -1 to leave.
    pub member_epoch: i32,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The client id from the request header, or "" if it is null.
    pub client_id: String,
    /// The client's address in Kafka's format, such as `/127.0.0.1`.
    pub client_host: String,
    /// The topics that the member subscribes to.
    pub topic_names: Option<BTreeSet<String>>,
}

/// A request that changes the offsets of a share group without members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareOffsetsRequest {
    /// The group id.
    pub group_id: String,
    /// The change.
    pub change: ShareOffsetsChange,
}

/// What a [`ShareOffsetsRequest`] does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareOffsetsChange {
    /// AlterShareGroupOffsets: the new start offset of each partition. It creates a missing group.
    Alter(BTreeMap<(TopicId, i32), Offset>),
    /// DeleteShareGroupOffsets.
    Delete(BTreeSet<TopicId>),
}

/// Changes that the caller must send to the share coordinator. It then calls
/// [`GroupShard::on_state_result`](crate::GroupShard::on_state_result).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateAction {
    /// The group id. A group has at most one order in progress.
    pub group_id: Arc<str>,
    /// The change of each partition.
    pub changes: Vec<((TopicId, i32), StateChange)>,
}

/// A change of the delivery state of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StateChange {
    /// Creates missing state. Without a start offset, `share.auto.offset.reset` decides.
    Ensure(Option<Offset>),
    /// Creates or replaces the state.
    Reset(Offset),
    /// Removes the state, if there is any.
    Delete,
}
