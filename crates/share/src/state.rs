//! The share coordinator, which stores the progress of share partitions in `__share_group_state`.

pub(crate) mod messages;
pub(crate) mod shard;
mod snapshot;
