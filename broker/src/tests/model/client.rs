//! Client helpers for the model tests, which send requests and return simplified responses.

use std::time::{Duration, Instant};

use bytes::Bytes;
use strandline_records::Batch;
use strandline_types::{CONSUMER_OFFSETS_TOPIC, Offset, TRANSACTION_STATE_TOPIC};
use strandline_wire::messages as m;
use strandline_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_wire::{ErrorCode, StrBytes};

use crate::tests::model::plan::{
    APPEND_TIME, COMPACTED, DELETE_RETENTION_MS, PLAIN, Setup, TIERED, TOPICS,
    TRANSACTION_TIMEOUT_MS,
};
use crate::tests::model::world::World;

/// A producer id and an epoch.
pub(super) type Pid = (i64, i16);
/// An error code in its wire format.
pub(super) type Code = i16;

/// Temporary errors: the coordinator is not ready, or the previous transaction is still completing.
const RETRIABLE: [ErrorCode; 4] = [
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::ConcurrentTransactions,
];

/// Time limit for any wait, long enough for a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The deadline of a polling loop.
pub(super) struct Deadline(Instant);

impl Deadline {
    pub(super) fn begin() -> Self {
        Self(Instant::now() + TIMEOUT)
    }

    pub(super) fn is_over(&self) -> bool {
        Instant::now() > self.0
    }
}

/// The fetch result for one partition.
#[derive(Debug)]
pub(super) struct Fetched {
    pub(super) code: Code,
    pub(super) high_watermark: Offset,
    pub(super) last_stable: Offset,
    pub(super) log_start: Offset,
    /// Producer id and first offset of each aborted transaction, or `None` for a null list.
    pub(super) aborted: Option<Vec<(i64, Offset)>>,
    pub(super) batches: Vec<Batch>,
}

fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// Sets a setting, or deletes it if there is no value.
pub(super) fn alterable(name: &str, value: Option<&str>) -> AlterableConfig {
    AlterableConfig::default()
        .with_name(text(name))
        .with_config_operation(i8::from(value.is_none()))
        .with_value(value.map(text))
}

fn name(topic: usize) -> m::TopicName {
    m::TopicName(text(TOPICS[topic]))
}

pub(super) fn transactional_id(which: usize) -> String {
    format!("transactional-{which}")
}

fn wire_id(which: usize) -> m::TransactionalId {
    m::TransactionalId(text(&transactional_id(which)))
}

impl World {
    /// Waits until the group's coordinator exists and has finished loading.
    pub(super) async fn wait_for_group_coordinator(&self, group: &str) {
        let deadline = Deadline::begin();
        loop {
            let request = m::FindCoordinatorRequest::default().with_key(text(group));
            let found: m::FindCoordinatorResponse = self.call(1, &request).await;
            let request = m::DescribeGroupsRequest::default().with_groups(vec![text(group).into()]);
            let described: m::DescribeGroupsResponse = self.call(0, &request).await;
            if (found.error_code, described.groups[0].error_code) == (0, 0) {
                return;
            }
            assert!(!deadline.is_over(), "no coordinator");
            tokio::task::yield_now().await;
        }
    }

    /// Waits for the coordinators, which learn of a restored partition in the background.
    pub(super) async fn wait_for_restored_coordinators(&self) {
        let is_led = |topic| self.broker().replicas.by_name(topic, 0).is_ok();
        if is_led(CONSUMER_OFFSETS_TOPIC) {
            self.wait_for_group_coordinator("any").await;
        }
        if is_led(TRANSACTION_STATE_TOPIC) {
            let ids = vec![wire_id(0)];
            let request = m::DescribeTransactionsRequest::default().with_transactional_ids(ids);
            self.with_retry(async || {
                let response: m::DescribeTransactionsResponse = self.call(0, &request).await;
                (response.transaction_states[0].error_code, ())
            })
            .await;
        }
    }

    /// Creates the topics and waits for the transaction coordinator.
    pub(super) async fn prepare(&self, setup: &Setup) {
        self.create_topics(setup).await;
        let request = m::FindCoordinatorRequest::default()
            .with_key(text("any"))
            .with_key_type(1);
        self.with_retry(async || {
            let response: m::FindCoordinatorResponse = self.call(1, &request).await;
            (response.error_code, ())
        })
        .await;
        assert!(
            self.broker()
                .replicas
                .by_name(TRANSACTION_STATE_TOPIC, 0)
                .is_ok()
        );
    }

    pub(super) async fn create_topics(&self, setup: &Setup) {
        let of = |at: usize, pairs: &[(&str, String)]| {
            let config = |(name, value): &(&str, String)| {
                m::create_topics_request::CreatableTopicConfig::default()
                    .with_name(text(name))
                    .with_value(Some(text(value)))
            };
            m::create_topics_request::CreatableTopic::default()
                .with_name(name(at))
                .with_num_partitions(1)
                .with_replication_factor(1)
                .with_configs(pairs.iter().map(config).collect())
        };
        let limits = [
            ("retention.ms", setup.retention_ms.to_string()),
            ("retention.bytes", setup.retention_bytes.to_string()),
        ];
        let tiered = [
            limits.to_vec(),
            vec![
                ("remote.storage.enable", "true".to_owned()),
                ("strandline.tier.max.delay.ms", "3600000".to_owned()),
                (
                    "local.retention.bytes",
                    local(setup.local_retention_bytes, setup.retention_bytes).to_string(),
                ),
            ],
        ]
        .concat();
        let compacted = [
            ("cleanup.policy", "compact".to_owned()),
            ("remote.storage.enable", "false".to_owned()),
            ("min.cleanable.dirty.ratio", "0".to_owned()),
            ("delete.retention.ms", DELETE_RETENTION_MS.to_string()),
        ];
        let plain = [
            limits.to_vec(),
            vec![("remote.storage.enable", "false".to_owned())],
        ]
        .concat();
        let stamp = ("message.timestamp.type", "LogAppendTime".to_owned());
        let append_time = [tiered.clone(), vec![stamp]].concat();
        let topics = vec![
            of(COMPACTED, &compacted),
            of(TIERED, &tiered),
            of(PLAIN, &plain),
            of(APPEND_TIME, &append_time),
        ];
        let request = m::CreateTopicsRequest::default()
            .with_topics(topics)
            .with_timeout_ms(10_000);
        let response: m::CreateTopicsResponse = self.call(5, &request).await;
        for topic in &response.topics {
            assert_eq!(topic.error_code, 0, "{topic:?}");
        }
        self.shrink_segments();
    }

    /// Changes one setting with IncrementalAlterConfigs.
    pub(super) async fn set_config(
        &self,
        kind: i8,
        resource: &str,
        name: &str,
        value: impl ToString,
    ) {
        let changes = [alterable(name, Some(&value.to_string()))];
        let response = self.alter(kind, resource, changes.into()).await;
        assert_eq!(response.error_code, 0, "{response:?}");
    }

    /// Sends IncrementalAlterConfigs for one resource.
    pub(super) async fn alter(
        &self,
        kind: i8,
        resource: &str,
        changes: Vec<AlterableConfig>,
    ) -> m::incremental_alter_configs_response::AlterConfigsResourceResponse {
        let resource = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(resource))
            .with_configs(changes);
        let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let mut response: m::IncrementalAlterConfigsResponse = self.call(1, &request).await;
        response.responses.remove(0)
    }

    /// Deletes all test topics.
    pub(super) async fn delete_topics(&self) {
        let request = m::DeleteTopicsRequest::default()
            .with_topic_names((0..TOPICS.len()).map(name).collect())
            .with_timeout_ms(10_000);
        let response: m::DeleteTopicsResponse = self.call(5, &request).await;
        for topic in &response.responses {
            assert_eq!(topic.error_code, 0, "{topic:?}");
        }
    }

    /// Repeats `attempt` while it returns a retriable error.
    pub(super) async fn with_retry<T>(
        &self,
        mut attempt: impl AsyncFnMut() -> (Code, T),
    ) -> (Code, T) {
        let deadline = Deadline::begin();
        loop {
            let (code, value) = attempt().await;
            if !RETRIABLE.iter().any(|retriable| retriable.code() == code) {
                return (code, value);
            }
            assert!(!deadline.is_over(), "timed out while retrying");
            tokio::task::yield_now().await;
        }
    }

    /// Sends InitProducerId without a transactional id.
    pub(super) async fn init_idempotent(&self) -> Pid {
        let request = m::InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(1);
        let response: m::InitProducerIdResponse = self.call(1, &request).await;
        assert_eq!(response.error_code, 0);
        (response.producer_id.0, response.producer_epoch)
    }

    /// Sends InitProducerId with a transactional id.
    pub(super) async fn init(&self, which: usize) -> Pid {
        let request = m::InitProducerIdRequest::default()
            .with_transactional_id(Some(wire_id(which)))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS as i32)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let (code, pid) = self
            .with_retry(async || {
                let response: m::InitProducerIdResponse = self.call(4, &request).await;
                let pid = (response.producer_id.0, response.producer_epoch);
                (response.error_code, pid)
            })
            .await;
        assert_eq!(code, 0, "InitProducerId");
        pid
    }

    /// Sends AddPartitionsToTxn, as clients do before transaction version 2.
    pub(super) async fn add(&self, which: usize, pid: Pid, topic: usize) -> Code {
        let topic = m::add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
            .with_name(name(topic))
            .with_partitions(vec![0]);
        let request = m::AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(wire_id(which))
            .with_v3_and_below_producer_id(pid.0.into())
            .with_v3_and_below_producer_epoch(pid.1)
            .with_v3_and_below_topics(vec![topic]);
        let added = self.with_retry(async || {
            let response: m::AddPartitionsToTxnResponse = self.call(3, &request).await;
            let topic = &response.results_by_topic_v3_and_below[0];
            let code = topic.results_by_partition[0].partition_error_code;
            (code, ())
        });
        added.await.0
    }

    /// Like [`World::produce_once`], but retries after retriable errors.
    pub(super) async fn produce(
        &self,
        version: i16,
        which: Option<usize>,
        topic: usize,
        records: Bytes,
    ) -> (Code, (Offset, i64)) {
        self.with_retry(async || {
            let records = records.clone();
            let (code, at) = self.produce_once(version, which, topic, records).await;
            let code = match code {
                // P-72: older clients get this code when they should retry.
                code if code == ErrorCode::NotEnoughReplicas.code() => RETRIABLE[3].code(),
                code => code,
            };
            (code, at)
        })
        .await
    }

    /// Produces with acks=all. `which` selects the transactional id, if any. Returns the error
    /// code, the base offset and the log append time.
    pub(super) async fn produce_once(
        &self,
        version: i16,
        which: Option<usize>,
        topic: usize,
        records: Bytes,
    ) -> (Code, (Offset, i64)) {
        let response = self.produce_to(version, which, &[(topic, records)]).await;
        let partition = &response.responses[0].partition_responses[0];
        let at = (partition.base_offset, partition.log_append_time_ms);
        (partition.error_code, at)
    }

    /// Produces to several topics in one request with acks=all, and returns the full response.
    pub(super) async fn produce_to(
        &self,
        version: i16,
        which: Option<usize>,
        batches: &[(usize, Bytes)],
    ) -> m::ProduceResponse {
        let topic = |(topic, records): &(usize, Bytes)| {
            let partition = m::produce_request::PartitionProduceData::default()
                .with_index(0)
                .with_records(Some(records.clone()));
            m::produce_request::TopicProduceData::default()
                .with_name(name(*topic))
                .with_partition_data(vec![partition])
        };
        let request = m::ProduceRequest::default()
            .with_transactional_id(which.map(wire_id))
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(batches.iter().map(topic).collect());
        self.call(version, &request).await
    }

    /// Sends EndTxn. Since version 5, the response has the next producer id and epoch.
    pub(super) async fn end(
        &self,
        version: i16,
        which: usize,
        pid: Pid,
        commit: bool,
    ) -> (Code, Pid) {
        let request = m::EndTxnRequest::default()
            .with_transactional_id(wire_id(which))
            .with_producer_id(pid.0.into())
            .with_producer_epoch(pid.1)
            .with_committed(commit);
        self.with_retry(async || {
            let response: m::EndTxnResponse = self.call(version, &request).await;
            let next = (response.producer_id.0, response.producer_epoch);
            (response.error_code, next)
        })
        .await
    }

    /// Fetches from one topic without waiting.
    pub(super) async fn fetch(
        &self,
        topic: usize,
        committed: bool,
        offset: Offset,
        max_bytes: i32,
    ) -> Fetched {
        let topics = [(topic, offset)];
        let fetched = self.fetch_of(&topics, committed, max_bytes, 10 << 20);
        fetched.await.remove(0)
    }

    /// Fetches from several topics without waiting, with a per-partition limit and a total limit.
    pub(super) async fn fetch_of(
        &self,
        topics: &[(usize, Offset)],
        committed: bool,
        partition_max_bytes: i32,
        max_bytes: i32,
    ) -> Vec<Fetched> {
        let topic = |(topic, offset): &(usize, Offset)| {
            let partition = m::fetch_request::FetchPartition::default()
                .with_partition(0)
                .with_fetch_offset(*offset)
                .with_current_leader_epoch(-1)
                .with_partition_max_bytes(partition_max_bytes);
            m::fetch_request::FetchTopic::default()
                .with_topic(name(*topic))
                .with_partitions(vec![partition])
        };
        let request = m::FetchRequest::default()
            .with_replica_id((-1).into())
            .with_session_epoch(-1)
            .with_max_wait_ms(0)
            .with_min_bytes(0)
            .with_max_bytes(max_bytes)
            .with_isolation_level(i8::from(committed))
            .with_topics(topics.iter().map(topic).collect());
        let response: m::FetchResponse = self.call(12, &request).await;
        assert_eq!(response.error_code, 0);
        let partitions = response.responses.iter().map(|topic| &topic.partitions[0]);
        partitions.map(fetched).collect()
    }

    /// Sends ListOffsets and returns the offset and the timestamp.
    pub(super) async fn list_offset(
        &self,
        topic: usize,
        committed: bool,
        timestamp: i64,
    ) -> (Offset, i64) {
        let partition = m::list_offsets_request::ListOffsetsPartition::default()
            .with_current_leader_epoch(-1)
            .with_timestamp(timestamp);
        let topic = m::list_offsets_request::ListOffsetsTopic::default()
            .with_name(name(topic))
            .with_partitions(vec![partition]);
        let request = m::ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(i8::from(committed))
            .with_topics(vec![topic]);
        let response: m::ListOffsetsResponse = self.call(9, &request).await;
        let partition = &response.topics[0].partitions[0];
        assert_eq!(partition.error_code, 0, "ListOffsets of {timestamp}");
        (partition.offset, partition.timestamp)
    }

    /// Sends DeleteRecords and returns the error code and the low watermark.
    pub(super) async fn delete_records(&self, topic: usize, offset: Offset) -> (Code, Offset) {
        let partition = m::delete_records_request::DeleteRecordsPartition::default()
            .with_partition_index(0)
            .with_offset(offset);
        let topic = m::delete_records_request::DeleteRecordsTopic::default()
            .with_name(name(topic))
            .with_partitions(vec![partition]);
        let request = m::DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(30_000);
        let response: m::DeleteRecordsResponse = self.call(2, &request).await;
        let partition = &response.topics[0].partitions[0];
        (partition.error_code, partition.low_watermark)
    }
}

fn fetched(partition: &m::fetch_response::PartitionData) -> Fetched {
    let listed = partition.aborted_transactions.as_ref();
    let aborted = listed.map(|listed| {
        let each = listed.iter().map(|a| (a.producer_id.0, a.first_offset));
        each.collect()
    });
    Fetched {
        code: partition.error_code,
        high_watermark: partition.high_watermark,
        last_stable: partition.last_stable_offset,
        log_start: partition.log_start_offset,
        aborted,
        batches: batches(partition.records.clone().unwrap_or_default()),
    }
}

/// Caps local retention at total retention.
fn local(local: i64, total: i64) -> i64 {
    if total < 0 { local } else { local.min(total) }
}

/// Splits `bytes` into batches and verifies their checksums, as a client does.
fn batches(mut bytes: Bytes) -> Vec<Batch> {
    let mut out = Vec::new();
    while !bytes.is_empty() {
        let header = strandline_records::BatchHeader::parse(&bytes).unwrap();
        let batch = Batch::from_bytes(bytes.split_to(header.size_in_bytes())).unwrap();
        batch.verify_crc().unwrap();
        out.push(batch);
    }
    out
}
