//! Schemas of the partition reassignment requests.

use kafka_protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::list_partition_reassignments_request::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};

use crate::bounds::schema::{
    BOOL, INT32, INT32_ARRAY, NULLABLE_INT32_ARRAY, STRING, Struct, array, field, nullable_array,
};

pub(super) static ALTER: Struct = Struct::of::<AlterPartitionReassignmentsRequest>(&[
    field("timeout_ms", INT32),
    field("allow_replication_factor_change", BOOL).since(1),
    field("topics", array(&ALTERED_TOPIC)).with_response::<ReassignableTopicResponse>(),
]);

static ALTERED_TOPIC: Struct = Struct::of::<ReassignableTopic>(&[
    field("name", STRING),
    field("partitions", array(&ALTERED_PARTITION)).with_response::<ReassignablePartitionResponse>(),
]);

static ALTERED_PARTITION: Struct = Struct::of::<ReassignablePartition>(&[
    field("partition_index", INT32),
    field("replicas", NULLABLE_INT32_ARRAY),
]);

pub(super) static LIST: Struct = Struct::of::<ListPartitionReassignmentsRequest>(&[
    field("timeout_ms", INT32),
    field("topics", nullable_array(&LISTED_TOPIC)),
]);

static LISTED_TOPIC: Struct = Struct::of::<ListPartitionReassignmentsTopics>(&[
    field("name", STRING),
    field("partition_indexes", INT32_ARRAY),
]);
