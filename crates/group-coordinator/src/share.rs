//! Share groups (KIP-932): the coordinator assigns the partitions, and several members may read the
//! same one. Nothing is revoked, so a member reaches its target with one heartbeat.
//!
//! The share coordinator has the delivery state of each partition. A group records which partitions
//! may have such state, and changes it through [`StateAction`]s. `writer.rs` stores the group.

mod actions;
mod assignor;
mod describe;
mod group;
mod heartbeat;
mod members;
mod messages;
mod partitions;
mod restore;

pub(crate) use actions::Operation;
pub(crate) use describe::{describe, describe_as_classic};
pub(crate) use group::ShareGroup;
pub(crate) use heartbeat::{check_request, heartbeat};
pub use messages::{
    ShareHeartbeatRequest, ShareOffsetsChange, ShareOffsetsRequest, StateAction, StateChange,
};
pub(crate) use restore::StoredShareGroup;
