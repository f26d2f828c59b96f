//! The APIs for the members of share groups and for their offsets.

pub(crate) mod alter_share_group_offsets;
mod coordinator;
pub(crate) mod delete_share_group_offsets;
pub(crate) mod describe_share_group_offsets;
pub(crate) mod share_group_describe;
pub(crate) mod share_group_heartbeat;
