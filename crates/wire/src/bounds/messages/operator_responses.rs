//! Schemas of the responses about quotas, features, partitions, transactions and nodes that only commands read.

use kafka_protocol::messages as m;

use crate::bounds::schema::{
    FLOAT64, INT16, INT32, INT32_ARRAY, INT64, NULLABLE_STRING, STRING, STRING_ARRAY, Struct,
    array, field, nullable_array,
};

pub(super) static DELETE_RECORDS: Struct = Struct::of::<m::DeleteRecordsResponse>(&[
    field("throttle_time_ms", INT32),
    field("topics", array(&DELETE_RECORDS_TOPIC_RESULT)),
]);

static DELETE_RECORDS_TOPIC_RESULT: Struct =
    Struct::of::<m::delete_records_response::DeleteRecordsTopicResult>(&[
        field("name", STRING),
        field("partitions", array(&DELETE_RECORDS_PARTITION_RESULT)),
    ]);

static DELETE_RECORDS_PARTITION_RESULT: Struct =
    Struct::of::<m::delete_records_response::DeleteRecordsPartitionResult>(&[
        field("partition_index", INT32),
        field("low_watermark", INT64),
        field("error_code", INT16),
    ]);

pub(super) static ELECT_LEADERS: Struct = Struct::of::<m::ElectLeadersResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16).since(1),
    field(
        "replica_election_results",
        array(&ELECTED_REPLICA_ELECTION_RESULT),
    ),
]);

static ELECTED_REPLICA_ELECTION_RESULT: Struct =
    Struct::of::<m::elect_leaders_response::ReplicaElectionResult>(&[
        field("topic", STRING),
        field("partition_result", array(&ELECTED_PARTITION_RESULT)),
    ]);

static ELECTED_PARTITION_RESULT: Struct =
    Struct::of::<m::elect_leaders_response::PartitionResult>(&[
        field("partition_id", INT32),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
    ]);

pub(super) static DESCRIBE_CLIENT_QUOTAS: Struct =
    Struct::of::<m::DescribeClientQuotasResponse>(&[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
        field("entries", nullable_array(&QUOTA_ENTRY_DATA)),
    ]);

static QUOTA_ENTRY_DATA: Struct = Struct::of::<m::describe_client_quotas_response::EntryData>(&[
    field("entity", array(&QUOTA_ENTITY_DATA)),
    field("values", array(&QUOTA_VALUE_DATA)),
]);

static QUOTA_ENTITY_DATA: Struct = Struct::of::<m::describe_client_quotas_response::EntityData>(&[
    field("entity_type", STRING),
    field("entity_name", NULLABLE_STRING),
]);

static QUOTA_VALUE_DATA: Struct = Struct::of::<m::describe_client_quotas_response::ValueData>(&[
    field("key", STRING),
    field("value", FLOAT64),
]);

pub(super) static ALTER_CLIENT_QUOTAS: Struct = Struct::of::<m::AlterClientQuotasResponse>(&[
    field("throttle_time_ms", INT32),
    field("entries", array(&ALTERED_ENTRY_DATA)),
]);

static ALTERED_ENTRY_DATA: Struct = Struct::of::<m::alter_client_quotas_response::EntryData>(&[
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("entity", array(&ALTERED_ENTITY_DATA)),
]);

static ALTERED_ENTITY_DATA: Struct = Struct::of::<m::alter_client_quotas_response::EntityData>(&[
    field("entity_type", STRING),
    field("entity_name", NULLABLE_STRING),
]);

pub(super) static UPDATE_FEATURES: Struct = Struct::of::<m::UpdateFeaturesResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("results", array(&UPDATABLE_FEATURE_RESULT)).until(1),
]);

static UPDATABLE_FEATURE_RESULT: Struct =
    Struct::of::<m::update_features_response::UpdatableFeatureResult>(&[
        field("feature", STRING),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
    ]);

pub(super) static DESCRIBE_PRODUCERS: Struct = Struct::of::<m::DescribeProducersResponse>(&[
    field("throttle_time_ms", INT32),
    field("topics", array(&ACTIVE_TOPIC_RESPONSE)),
]);

static ACTIVE_TOPIC_RESPONSE: Struct =
    Struct::of::<m::describe_producers_response::TopicResponse>(&[
        field("name", STRING),
        field("partitions", array(&ACTIVE_PARTITION_RESPONSE)),
    ]);

static ACTIVE_PARTITION_RESPONSE: Struct =
    Struct::of::<m::describe_producers_response::PartitionResponse>(&[
        field("partition_index", INT32),
        field("error_code", INT16),
        field("error_message", NULLABLE_STRING),
        field("active_producers", array(&ACTIVE_PRODUCER_STATE)),
    ]);

static ACTIVE_PRODUCER_STATE: Struct =
    Struct::of::<m::describe_producers_response::ProducerState>(&[
        field("producer_id", INT64),
        field("producer_epoch", INT32),
        field("last_sequence", INT32),
        field("last_timestamp", INT64),
        field("coordinator_epoch", INT32),
        field("current_txn_start_offset", INT64),
    ]);

pub(super) static DESCRIBE_TRANSACTIONS: Struct = Struct::of::<m::DescribeTransactionsResponse>(&[
    field("throttle_time_ms", INT32),
    field("transaction_states", array(&DESCRIBED_TRANSACTION_STATE)),
]);

static DESCRIBED_TRANSACTION_STATE: Struct =
    Struct::of::<m::describe_transactions_response::TransactionState>(&[
        field("error_code", INT16),
        field("transactional_id", STRING),
        field("transaction_state", STRING),
        field("transaction_timeout_ms", INT32),
        field("transaction_start_time_ms", INT64),
        field("producer_id", INT64),
        field("producer_epoch", INT16),
        field("topics", array(&DESCRIBED_TOPIC_DATA)),
    ]);

static DESCRIBED_TOPIC_DATA: Struct =
    Struct::of::<m::describe_transactions_response::TopicData>(&[
        field("topic", STRING),
        field("partitions", INT32_ARRAY),
    ]);

pub(super) static LIST_TRANSACTIONS: Struct = Struct::of::<m::ListTransactionsResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("unknown_state_filters", STRING_ARRAY),
    field("transaction_states", array(&LISTED_TRANSACTION_STATE)),
]);

static LISTED_TRANSACTION_STATE: Struct =
    Struct::of::<m::list_transactions_response::TransactionState>(&[
        field("transactional_id", STRING),
        field("producer_id", INT64),
        field("transaction_state", STRING),
    ]);

pub(super) static UNREGISTER_BROKER: Struct = Struct::of::<m::UnregisterBrokerResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
]);

pub(super) static REMOVE_RAFT_VOTER: Struct = Struct::of::<m::RemoveRaftVoterResponse>(&[
    field("throttle_time_ms", INT32),
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
]);

pub(super) static ALTER_REPLICA_LOG_DIRS: Struct = Struct::of::<m::AlterReplicaLogDirsResponse>(&[
    field("throttle_time_ms", INT32),
    field("results", array(&ALTER_REPLICA_LOG_DIR_TOPIC_RESULT)),
]);

static ALTER_REPLICA_LOG_DIR_TOPIC_RESULT: Struct =
    Struct::of::<m::alter_replica_log_dirs_response::AlterReplicaLogDirTopicResult>(&[
        field("topic_name", STRING),
        field("partitions", array(&ALTER_REPLICA_LOG_DIR_PARTITION_RESULT)),
    ]);

static ALTER_REPLICA_LOG_DIR_PARTITION_RESULT: Struct =
    Struct::of::<m::alter_replica_log_dirs_response::AlterReplicaLogDirPartitionResult>(&[
        field("partition_index", INT32),
        field("error_code", INT16),
    ]);
