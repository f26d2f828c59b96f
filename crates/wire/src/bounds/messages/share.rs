//! Schemas of the requests of share groups.

use kafka_protocol::messages::{
    self as m, alter_share_group_offsets_request as alter,
    alter_share_group_offsets_response as altered, delete_share_group_offsets_request as delete,
    delete_share_group_offsets_response as deleted,
    describe_share_group_offsets_request as describe,
    describe_share_group_offsets_response as described, share_acknowledge_request as acknowledge,
    share_acknowledge_response as acknowledged, share_fetch_request as fetch,
    share_fetch_response as fetched,
};

use crate::bounds::schema::{
    BOOL, Field, INT8, INT8_ARRAY, INT32, INT32_ARRAY, INT64, NULLABLE_STRING,
    NULLABLE_STRING_ARRAY, STRING, STRING_ARRAY, Struct, UUID, array, field, nullable_array,
};

static BATCH_FIELDS: &[Field] = &[
    field("first_offset", INT64),
    field("last_offset", INT64),
    field("acknowledge_types", INT8_ARRAY),
];

pub(super) static HEARTBEAT: Struct = Struct::of::<m::ShareGroupHeartbeatRequest>(&[
    field("group_id", STRING),
    field("member_id", STRING),
    field("member_epoch", INT32),
    field("rack_id", NULLABLE_STRING),
    field("subscribed_topic_names", NULLABLE_STRING_ARRAY),
]);

pub(super) static DESCRIBE: Struct = Struct::of::<m::ShareGroupDescribeRequest>(&[
    field("group_ids", STRING_ARRAY)
        .with_response::<m::share_group_describe_response::DescribedGroup>(),
    field("include_authorized_operations", BOOL),
]);

pub(super) static FETCH: Struct = Struct::of::<m::ShareFetchRequest>(&[
    field("group_id", NULLABLE_STRING),
    field("member_id", NULLABLE_STRING),
    field("share_session_epoch", INT32),
    field("max_wait_ms", INT32),
    field("min_bytes", INT32),
    field("max_bytes", INT32),
    field("max_records", INT32),
    field("batch_size", INT32),
    field("share_acquire_mode", INT8).since(2),
    field("is_renew_ack", BOOL).since(2),
    field("topics", array(&FETCH_TOPIC)),
    field("forgotten_topics_data", array(&FORGOTTEN_TOPIC)),
]);

static FETCH_TOPIC: Struct = Struct::of::<fetch::FetchTopic>(&[
    field("topic_id", UUID),
    field("partitions", array(&FETCH_PARTITION))
        .with_partition_response::<fetched::PartitionData>(),
]);

static FETCH_PARTITION: Struct = Struct::of::<fetch::FetchPartition>(&[
    field("partition_index", INT32),
    field("acknowledgement_batches", array(&FETCH_BATCH)),
]);

static FETCH_BATCH: Struct = Struct::of::<fetch::AcknowledgementBatch>(BATCH_FIELDS);

static FORGOTTEN_TOPIC: Struct = Struct::of::<fetch::ForgottenTopic>(&[
    field("topic_id", UUID),
    field("partitions", INT32_ARRAY),
]);

pub(super) static ACKNOWLEDGE: Struct = Struct::of::<m::ShareAcknowledgeRequest>(&[
    field("group_id", NULLABLE_STRING),
    field("member_id", NULLABLE_STRING),
    field("share_session_epoch", INT32),
    field("is_renew_ack", BOOL).since(2),
    field("topics", array(&ACKNOWLEDGE_TOPIC)),
]);

static ACKNOWLEDGE_TOPIC: Struct = Struct::of::<acknowledge::AcknowledgeTopic>(&[
    field("topic_id", UUID),
    field("partitions", array(&ACKNOWLEDGE_PARTITION))
        .with_partition_response::<acknowledged::PartitionData>(),
]);

static ACKNOWLEDGE_PARTITION: Struct = Struct::of::<acknowledge::AcknowledgePartition>(&[
    field("partition_index", INT32),
    field("acknowledgement_batches", array(&ACKNOWLEDGE_BATCH)),
]);

static ACKNOWLEDGE_BATCH: Struct = Struct::of::<acknowledge::AcknowledgementBatch>(BATCH_FIELDS);

pub(super) static DESCRIBE_OFFSETS: Struct = Struct::of::<m::DescribeShareGroupOffsetsRequest>(&[
    field("groups", array(&DESCRIBE_GROUP))
        .with_response::<described::DescribeShareGroupOffsetsResponseGroup>(),
]);

static DESCRIBE_GROUP: Struct = Struct::of::<describe::DescribeShareGroupOffsetsRequestGroup>(&[
    field("group_id", STRING),
    field("topics", nullable_array(&DESCRIBE_TOPIC)),
]);

static DESCRIBE_TOPIC: Struct = Struct::of::<describe::DescribeShareGroupOffsetsRequestTopic>(&[
    field("topic_name", STRING),
    field("partitions", INT32_ARRAY)
        .with_partition_response::<described::DescribeShareGroupOffsetsResponsePartition>(),
]);

pub(super) static ALTER_OFFSETS: Struct = Struct::of::<m::AlterShareGroupOffsetsRequest>(&[
    field("group_id", STRING),
    field("topics", array(&ALTER_TOPIC)),
]);

static ALTER_TOPIC: Struct = Struct::of::<alter::AlterShareGroupOffsetsRequestTopic>(&[
    field("topic_name", STRING),
    field("partitions", array(&ALTER_PARTITION))
        .with_partition_response::<altered::AlterShareGroupOffsetsResponsePartition>(),
]);

static ALTER_PARTITION: Struct = Struct::of::<alter::AlterShareGroupOffsetsRequestPartition>(&[
    field("partition_index", INT32),
    field("start_offset", INT64),
]);

pub(super) static DELETE_OFFSETS: Struct = Struct::of::<m::DeleteShareGroupOffsetsRequest>(&[
    field("group_id", STRING),
    field("topics", array(&DELETE_TOPIC))
        .with_response::<deleted::DeleteShareGroupOffsetsResponseTopic>(),
]);

static DELETE_TOPIC: Struct =
    Struct::of::<delete::DeleteShareGroupOffsetsRequestTopic>(&[field("topic_name", STRING)]);
