//! The group coordinator, which manages the groups and committed offsets of one partition
//! of `__consumer_offsets`. It is a state machine without I/O, clock or randomness.
//!
//! A [`GroupShard`] takes requests and the current time. It returns [`Effects`]: responses to send,
//! records to append and the next deadline. The caller appends the records and reports the result
//! with [`on_append_result`](strandline_coordinator::Machine::on_append_result). That call returns
//! the responses that were waiting for the append. After a failover, a [`Loader`] rebuilds the
//! state from the partition.
//!
//! Rules: G-1…G-82, N-1…N-30, SG-1…SG-12, T-20…T-23, T-43.

mod classic;
mod cluster;
mod config;
mod consumer;
mod context;
mod error;
mod group;
mod history;
mod invariants;
mod load;
mod offsets;
mod query;
mod rebalances;
mod records;
mod reply;
mod request;
mod shard;
mod share;
mod share_requests;
mod staged;
mod subscription;
mod subscription_limit;
mod timers;
mod writer;

pub use cluster::{Cluster, ShareTiming, Timing};
pub use config::GroupConfig;
pub use consumer::{
    Assignor, ConsumerGroupDescription, ConsumerHeartbeatReply, ConsumerHeartbeatRequest,
    ConsumerMemberDescription, InvalidPattern, MatchedTopics, Rejection, TopicAssignment,
    TopicPartitions, TopicPattern,
};
pub use error::GroupError;
pub use invariants::BrokenInvariant;
pub use load::Loader;
pub use query::{
    FetchedOffset, FetchedTopic, GroupDescription, GroupState, GroupSummary, ListGroupsFilter,
    ListedGroup, MemberDescription, OffsetFetchQuery,
};
pub use rebalances::{Rebalance, RebalanceMember, RebalanceReason, RecentRebalances};
pub use records::{
    CommittedOffset, ConsumerKey, GroupMetadata, MemberMetadata, RecordKey, ShareGroupKey,
};
pub use reply::{
    Effects, JoinReply, JoinReplyMember, LeaveReply, LeaveReplyMember, OffsetCommitReply,
    OffsetDeleteReply, PartitionErrors, Reply, SyncReply,
};
pub use request::{
    DeleteGroupRequest, HeartbeatRequest, JoinRequest, LeaveRequest, LeavingMember,
    OffsetCommitPartition, OffsetCommitRequest, OffsetCommitTopic, OffsetDeleteRequest, Request,
    SyncRequest, TxnOffsetCommitRequest,
};
pub use shard::GroupShard;
pub use share::{
    ShareHeartbeatRequest, ShareOffsetsChange, ShareOffsetsRequest, StateAction, StateChange,
};
pub use subscription::{
    CONSUMER_PROTOCOL_TYPE, assigned_partitions, encode_assignment, encode_subscription,
    subscribed_topics,
};
