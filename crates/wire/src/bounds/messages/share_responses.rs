//! Schemas of the responses about share groups that commands read.

use kafka_protocol::messages::{
    self as m, alter_share_group_offsets_response as altered,
    delete_share_group_offsets_response as deleted,
    describe_share_group_offsets_response as described, share_group_describe_response as group,
};

use crate::bounds::schema::{
    INT16, INT32, INT32_ARRAY, INT64, Kind, NULLABLE_STRING, STRING, STRING_ARRAY, Struct, UUID,
    array, field,
};

pub(super) static DESCRIBE: Struct = Struct::of::<m::ShareGroupDescribeResponse>(&[
    field("throttle_time_ms", INT32),
    field("groups", array(&GROUP)),
]);

static GROUP: Struct = Struct::of::<group::DescribedGroup>(&[
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("group_id", STRING),
    field("group_state", STRING),
    field("group_epoch", INT32),
    field("assignment_epoch", INT32),
    field("assignor_name", STRING),
    field("members", array(&MEMBER)),
    field("authorized_operations", INT32),
]);

static MEMBER: Struct = Struct::of::<group::Member>(&[
    field("member_id", STRING),
    field("rack_id", NULLABLE_STRING),
    field("member_epoch", INT32),
    field("client_id", STRING),
    field("client_host", STRING),
    field("subscribed_topic_names", STRING_ARRAY),
    field("assignment", Kind::Struct(&ASSIGNMENT)),
]);

static ASSIGNMENT: Struct =
    Struct::of::<group::Assignment>(&[field("topic_partitions", array(&ASSIGNED_TOPIC))]);

static ASSIGNED_TOPIC: Struct = Struct::of::<group::TopicPartitions>(&[
    field("topic_id", UUID),
    field("topic_name", STRING),
    field("partitions", INT32_ARRAY),
]);

pub(super) static DESCRIBE_OFFSETS: Struct = Struct::of::<m::DescribeShareGroupOffsetsResponse>(&[
    field("throttle_time_ms", INT32),
    field("groups", array(&DESCRIBED_GROUP)),
]);

static DESCRIBED_GROUP: Struct =
    Struct::of::<described::DescribeShareGroupOffsetsResponseGroup>(&[
        field("group_id", STRING),
        field("topics", array(&DESCRIBED_TOPIC)),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
    ]);

static DESCRIBED_TOPIC: Struct =
    Struct::of::<described::DescribeShareGroupOffsetsResponseTopic>(&[
        field("topic_name", STRING),
        field("topic_id", UUID),
        field("partitions", array(&DESCRIBED_PARTITION)),
    ]);

static DESCRIBED_PARTITION: Struct =
    Struct::of::<described::DescribeShareGroupOffsetsResponsePartition>(&[
        field("partition_index", INT32),
        field("start_offset", INT64),
        field("leader_epoch", INT32),
        field("lag", INT64).since(1),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
    ]);

pub(super) static ALTER_OFFSETS: Struct = Struct::of::<m::AlterShareGroupOffsetsResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("responses", array(&ALTERED_TOPIC)),
]);

static ALTERED_TOPIC: Struct = Struct::of::<altered::AlterShareGroupOffsetsResponseTopic>(&[
    field("topic_name", STRING),
    field("topic_id", UUID),
    field("partitions", array(&ALTERED_PARTITION)),
]);

static ALTERED_PARTITION: Struct =
    Struct::of::<altered::AlterShareGroupOffsetsResponsePartition>(&[
        field("partition_index", INT32),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
    ]);

pub(super) static DELETE_OFFSETS: Struct = Struct::of::<m::DeleteShareGroupOffsetsResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("responses", array(&DELETED_TOPIC)),
]);

static DELETED_TOPIC: Struct = Struct::of::<deleted::DeleteShareGroupOffsetsResponseTopic>(&[
    field("topic_name", STRING),
    field("topic_id", UUID),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
]);
