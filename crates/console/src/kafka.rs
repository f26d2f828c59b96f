//! Sends Kafka requests as the caller, so that the brokers' handlers apply ACLs, quotas and auditing.

pub(crate) mod client;
pub(crate) mod partitions;
pub(crate) mod produce;
