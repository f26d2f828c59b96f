//! Bit fields of authorized operations, indexed by the codes of Kafka's AclOperation.
//!
//! There is no authorizer, so responses list every operation that the resource supports.

const READ: u32 = 3;
const WRITE: u32 = 4;
const CREATE: u32 = 5;
const DELETE: u32 = 6;
const ALTER: u32 = 7;
const DESCRIBE: u32 = 8;
const CLUSTER_ACTION: u32 = 9;
const DESCRIBE_CONFIGS: u32 = 10;
const ALTER_CONFIGS: u32 = 11;
const IDEMPOTENT_WRITE: u32 = 12;

/// The value for a client that did not request the authorized operations.
pub(super) const NOT_REQUESTED: i32 = i32::MIN;

/// All operations on a topic.
const TOPIC: i32 = bits(&[
    READ,
    WRITE,
    CREATE,
    DELETE,
    ALTER,
    DESCRIBE,
    DESCRIBE_CONFIGS,
    ALTER_CONFIGS,
]);
const CLUSTER: i32 = bits(&[
    CREATE,
    ALTER,
    DESCRIBE,
    CLUSTER_ACTION,
    DESCRIBE_CONFIGS,
    ALTER_CONFIGS,
    IDEMPOTENT_WRITE,
]);
const GROUP: i32 = bits(&[READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS]);

const fn bits(operations: &[u32]) -> i32 {
    let (mut out, mut at) = (0, 0);
    while at < operations.len() {
        out |= 1 << operations[at];
        at += 1;
    }
    out
}

pub(super) const fn of_topic(requested: bool) -> i32 {
    if requested { TOPIC } else { NOT_REQUESTED }
}

pub(super) const fn of_cluster(requested: bool) -> i32 {
    if requested { CLUSTER } else { NOT_REQUESTED }
}

pub(super) const fn of_group(requested: bool) -> i32 {
    if requested { GROUP } else { NOT_REQUESTED }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Kafka returns these values when it has no authorizer.
    #[test]
    fn authorized_operations_match_kafka() {
        assert_eq!([TOPIC, CLUSTER, GROUP], [3576, 8096, 3400]);
    }
}
