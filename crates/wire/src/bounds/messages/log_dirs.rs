//! Schemas of the AlterReplicaLogDirs request and the DescribeLogDirs response.

use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use kafka_protocol::messages::alter_replica_log_dirs_response::AlterReplicaLogDirPartitionResult;
use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};

use crate::bounds::schema::{BOOL, INT16, INT32, INT32_ARRAY, INT64, STRING, Struct, array, field};

pub(super) static ALTER: Struct =
    Struct::of::<AlterReplicaLogDirsRequest>(&[field("dirs", array(&TARGET))]);

static TARGET: Struct = Struct::of::<AlterReplicaLogDir>(&[
    field("path", STRING),
    field("topics", array(&MOVED_TOPIC)),
]);

static MOVED_TOPIC: Struct = Struct::of::<AlterReplicaLogDirTopic>(&[
    field("name", STRING),
    field("partitions", INT32_ARRAY).with_partition_response::<AlterReplicaLogDirPartitionResult>(),
]);

pub(super) static DESCRIBED: Struct = Struct::of::<DescribeLogDirsResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16).since(3),
    field("results", array(&DIRECTORY)),
]);

static DIRECTORY: Struct = Struct::of::<DescribeLogDirsResult>(&[
    field("error_code", INT16),
    field("log_dir", STRING),
    field("topics", array(&TOPIC)),
    field("total_bytes", INT64).since(4),
    field("usable_bytes", INT64).since(4),
    field("is_cordoned", BOOL).since(5),
]);

static TOPIC: Struct = Struct::of::<DescribeLogDirsTopic>(&[
    field("name", STRING),
    field("partitions", array(&PARTITION)),
]);

static PARTITION: Struct = Struct::of::<DescribeLogDirsPartition>(&[
    field("partition_index", INT32),
    field("partition_size", INT64),
    field("offset_lag", INT64),
    field("is_future_key", BOOL),
]);
