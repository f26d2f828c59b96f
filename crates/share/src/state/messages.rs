//! The requests to a share coordinator, and its replies. Brokers exchange them as JSON.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_coordinator::partition_for_key;
use strandline_types::{LeaderEpoch, Offset, TopicId};

use crate::progress::Progress;

/// Names a share partition.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShareKey {
    /// The group.
    pub group_id: Arc<str>,
    /// The topic.
    pub topic_id: TopicId,
    /// The partition's index.
    pub partition: i32,
}

impl ShareKey {
    /// Returns which of the `count` partitions of `__share_group_state` has the state.
    pub fn state_partition(&self, count: i32) -> i32 {
        let Self {
            group_id,
            topic_id,
            partition,
        } = self;
        partition_for_key(&format!("{group_id}:{topic_id}:{partition}"), count)
    }
}

/// The right to save. It ends with the next load, reset or deletion.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Distinguishes the state from that of an earlier group with the same name.
    pub(crate) created_ms: i64,
    pub(crate) state_epoch: i32,
}

/// A leader's whole progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Save {
    pub(crate) lease: Lease,
    /// The latest change that it includes. A delayed save does not replace a later one.
    pub ticket: u64,
    pub(crate) log_epoch: LeaderEpoch,
    /// The progress.
    pub progress: Progress,
}

/// A request about one share partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateRequest {
    /// Creates the state unless it exists.
    Ensure {
        /// Without it, `share.auto.offset.reset` decides at the first fetch.
        start_offset: Option<Offset>,
    },
    /// Creates or replaces the state.
    Reset {
        /// If it is negative, `share.auto.offset.reset` decides at the next fetch.
        start_offset: Offset,
    },
    /// Removes the state, if it exists.
    Delete,
    /// Reads the summary.
    Describe,
    /// Gives the state and a new lease to the partition's leader.
    Load {
        /// The epoch in which the sender leads.
        leader_epoch: LeaderEpoch,
        /// A random number. A repeated request gets the same lease.
        claim: u64,
    },
    /// Stores the leader's progress.
    Save(Save),
}

/// The state after a request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSummary {
    /// `None` if there is no state, or no member has fetched yet.
    pub start_offset: Option<Offset>,
    /// The epoch of the last leader that loaded the state.
    pub leader_epoch: LeaderEpoch,
    /// The number of complete offsets after the start offset.
    pub complete_count: i64,
    /// The reply to [`StateRequest::Load`].
    pub loaded: Option<Loaded>,
}

/// What a partition's leader starts with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loaded {
    /// The right to save.
    pub lease: Lease,
    /// `None` if the leader must choose the start offset.
    pub progress: Option<Progress>,
    /// The leader epoch of the last save, or -1. The progress is not about records of later epochs.
    pub log_epoch: LeaderEpoch,
}

/// Why a request failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum StateError {
    /// The request may have taken effect. The caller can repeat it.
    #[error("the share coordinator is not available: check the replicas of __share_group_state")]
    Unavailable,
    /// There is no state.
    #[error("the share group does not consume this partition")]
    Unknown,
    /// A later leader has loaded the state.
    #[error("another broker leads the partition")]
    StaleLeader,
    /// The lease has ended.
    #[error("the share group's state was reset, or another leader has loaded it")]
    Fenced,
    /// The state cannot be encoded or decoded.
    #[error("the share group's state of this partition is invalid: reset its offset")]
    Invalid,
}

/// The result of a request.
pub type StateReply = Result<StateSummary, StateError>;
