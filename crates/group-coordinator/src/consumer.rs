//! Consumer groups (KIP-848): the coordinator assigns the partitions, and each member moves to its
//! target through its own heartbeats.
//!
//! The handlers change the group in memory and note the changed record keys. `writer.rs` stores
//! those keys, and holds each response until the log has the state that the response reveals.

mod assignor;
mod classic_members;
mod convert;
mod describe;
mod group;
mod heartbeat;
mod matches;
mod member;
mod messages;
mod reconcile;
mod restore;
mod target;
mod topic_pattern;

pub use assignor::Assignor;
pub(crate) use classic_members::{classic_heartbeat, classic_join, classic_sync, leave};
pub(crate) use convert::{downgrade, upgrade};
pub(crate) use describe::with_names;
pub(crate) use group::ConsumerGroup;
pub(crate) use heartbeat::{check_request, heartbeat};
pub(crate) use member::Member;
pub use messages::{
    ConsumerGroupDescription, ConsumerHeartbeatReply, ConsumerHeartbeatRequest,
    ConsumerMemberDescription, MatchedTopics, Rejection, TopicAssignment, TopicPartitions,
};
pub(crate) use restore::StoredGroup;
pub use topic_pattern::{InvalidPattern, TopicPattern};
