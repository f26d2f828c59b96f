//! Follows the source cluster through its bucket.

pub(crate) mod discovery;
pub(crate) mod follower;
pub(crate) mod snapshot;
