//! A small Kafka client for the commands that work with any Kafka cluster.

pub(super) mod codes;
pub(super) mod offsets;
pub(super) mod router;
mod versions;
