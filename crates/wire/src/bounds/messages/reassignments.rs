//! Schemas of the partition reassignment requests and responses.

use kafka_protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::list_partition_reassignments_request::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use kafka_protocol::messages::list_partition_reassignments_response::{
    ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};

use crate::bounds::schema::{
    BOOL, INT16, INT32, INT32_ARRAY, NULLABLE_INT32_ARRAY, NULLABLE_STRING, STRING, Struct, array,
    field, nullable_array,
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

pub(super) static ALTERED: Struct = Struct::of::<AlterPartitionReassignmentsResponse>(&[
    field("throttle_time_ms", INT32),
    field("allow_replication_factor_change", BOOL).since(1),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("responses", array(&TOPIC_RESULT)),
]);

static TOPIC_RESULT: Struct = Struct::of::<ReassignableTopicResponse>(&[
    field("name", STRING),
    field("partitions", array(&PARTITION_RESULT)),
]);

static PARTITION_RESULT: Struct = Struct::of::<ReassignablePartitionResponse>(&[
    field("partition_index", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
]);

pub(super) static LISTED: Struct = Struct::of::<ListPartitionReassignmentsResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("topics", array(&ONGOING_TOPIC)),
]);

static ONGOING_TOPIC: Struct = Struct::of::<OngoingTopicReassignment>(&[
    field("name", STRING),
    field("partitions", array(&ONGOING_PARTITION)),
]);

static ONGOING_PARTITION: Struct = Struct::of::<OngoingPartitionReassignment>(&[
    field("partition_index", INT32),
    field("replicas", INT32_ARRAY),
    field("adding_replicas", INT32_ARRAY),
    field("removing_replicas", INT32_ARRAY),
]);
