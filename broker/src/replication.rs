//! Copies the leaders' logs to this broker's follower partitions.

pub(crate) mod followed;
pub(crate) mod followers;
