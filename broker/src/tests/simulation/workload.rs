//! Concurrent clients with random pauses: producers, transactions, a group, a queue and a reader of history.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_env::random;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};
use strandline_wire::messages as m;
use strandline_wire::{Decodable, HeaderVersion, Request, StrBytes};

use crate::broker::Broker;
use crate::tests::calls::call;

const EVENTS: &str = "events";
const DOOMED: &str = "doomed";
const TOPICS: [Topic; 5] = [
    Topic {
        name: EVENTS,
        settings: &["local.retention.ms=1000"],
    },
    Topic {
        name: "state",
        settings: &["cleanup.policy=compact", "max.compaction.lag.ms=30000"],
    },
    Topic {
        name: "local",
        settings: &["cleanup.policy=compact", "remote.storage.enable=false"],
    },
    Topic {
        name: "rows",
        settings: &["strandline.table.format=parquet"],
    },
    Topic {
        name: DOOMED,
        settings: &[],
    },
];
const COMMON_SETTINGS: [&str; 2] = ["segment.ms=20000", "strandline.tier.max.delay.ms=20000"];
/// The clients work for this long.
const TRAFFIC: Duration = Duration::from_secs(100);
const MAX_PAUSE_MS: u64 = 3000;

struct Topic {
    name: &'static str,
    settings: &'static [&'static str],
}

struct Clients<'a> {
    broker: &'a Arc<Broker>,
}

fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

pub(super) async fn run(broker: &Arc<Broker>) {
    let clients = Clients { broker };
    clients.create_topics().await;
    let producers = join_all(TOPICS.map(|topic| clients.produce(topic.name)));
    tokio::join!(
        producers,
        clients.transact(),
        clients.consume(),
        clients.work_off_queue(),
        clients.delete_topic(),
    );
    broker.clock.sleep(TRAFFIC / 2).await;
    clients.index_history().await;
    broker.clock.sleep(TRAFFIC / 2).await;
    clients.read_history().await;
}

impl Clients<'_> {
    async fn call<Q: Request>(&self, version: i16, request: &Q) -> Q::Response
    where
        Q::Response: Decodable + HeaderVersion + Debug,
    {
        let response = call(self.broker, false, version, request).await;
        tracing::info!(?response);
        response
    }

    /// Returns `false` once the traffic has ended.
    async fn pause(&self) -> bool {
        let clock = &self.broker.clock;
        let pause = Duration::from_millis(random::<u64>() % MAX_PAUSE_MS);
        clock.sleep(pause).await;
        clock.monotonic() < TRAFFIC
    }

    async fn create_topics(&self) {
        use m::create_topics_request::{CreatableTopic, CreatableTopicConfig};
        let topics = TOPICS.map(|topic| {
            let configs = topic.settings.iter().chain(&COMMON_SETTINGS).map(|line| {
                let (name, value) = line.split_once('=').unwrap();
                let config = CreatableTopicConfig::default().with_name(text(name));
                config.with_value(Some(text(value)))
            });
            CreatableTopic::default()
                .with_name(text(topic.name).into())
                .with_num_partitions(1)
                .with_replication_factor(1)
                .with_configs(configs.collect())
        });
        let request = m::CreateTopicsRequest::default().with_topics(topics.into());
        for topic in self.call(5, &request.with_timeout_ms(10_000)).await.topics {
            assert_eq!(topic.error_code, 0, "{topic:?}");
        }
        for key_type in [0, 1] {
            let request = m::FindCoordinatorRequest::default().with_key(text("any"));
            self.call(1, &request.with_key_type(key_type)).await;
        }
    }

    async fn send(&self, topic: &str, mut batch: BatchBuilder, transaction: Option<&str>) {
        use m::produce_request::{PartitionProduceData, TopicProduceData};
        let key = format!("key-{}", random::<u8>() % 8);
        let value = format!(r#"{{"amount":{}}}"#, random::<u32>());
        let now_ms = self.broker.clock.now_ms();
        (batch.append(now_ms, Some(key.as_bytes()), Some(value.as_bytes()), &[])).unwrap();
        let records = Some(batch.build().unwrap().to_bytes());
        let topic = TopicProduceData::default()
            .with_name(text(topic).into())
            .with_partition_data(vec![PartitionProduceData::default().with_records(records)]);
        let request = m::ProduceRequest::default()
            .with_transactional_id(transaction.map(|id| text(id).into()))
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![topic]);
        self.call(12, &request).await;
    }

    async fn produce(&self, topic: &str) {
        while self.pause().await {
            let batch = BatchBuilder::new(Compression::Lz4, TimestampType::CreateTime, 0);
            self.send(topic, batch, None).await;
        }
    }

    async fn transact(&self) {
        const ID: &str = "job";
        while self.pause().await {
            let request = m::InitProducerIdRequest::default()
                .with_transactional_id(Some(text(ID).into()))
                .with_transaction_timeout_ms(60_000);
            let producer = self.call(1, &request).await;
            if producer.error_code != 0 {
                continue;
            }
            let batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0)
                .with_producer(producer.producer_id.0, producer.producer_epoch, 0);
            self.send(EVENTS, batch.transactional(), Some(ID)).await;
            self.pause().await;
            let request = m::EndTxnRequest::default()
                .with_transactional_id(text(ID).into())
                .with_producer_id(producer.producer_id)
                .with_producer_epoch(producer.producer_epoch)
                .with_committed(random());
            assert_eq!(self.call(5, &request).await.error_code, 0);
        }
    }

    /// Returns the last stable offset.
    async fn fetch(&self, offset: Offset) -> Offset {
        use m::fetch_request::{FetchPartition, FetchTopic};
        let partition = FetchPartition::default()
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default().with_topic(text(EVENTS).into());
        let request = m::FetchRequest::default()
            .with_isolation_level(1)
            .with_max_wait_ms(500)
            .with_min_bytes(1)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        let response = self.call(12, &request).await;
        let partition = &response.responses[0].partitions[0];
        assert_eq!(partition.error_code, 0);
        partition.last_stable_offset
    }

    async fn consume(&self) {
        use m::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
        let mut epoch = 0;
        let mut offset = 0;
        while self.pause().await {
            let request = m::ConsumerGroupHeartbeatRequest::default()
                .with_group_id(text("group").into())
                .with_member_id(text("member"))
                .with_member_epoch(epoch)
                .with_rebalance_timeout_ms(30_000)
                .with_subscribed_topic_names(Some(vec![text(EVENTS).into()]))
                .with_topic_partitions(Some(Vec::new()));
            epoch = self.call(1, &request).await.member_epoch;
            offset = self.fetch(offset).await;
            let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
            let topic = OffsetCommitRequestTopic::default().with_name(text(EVENTS).into());
            let request = m::OffsetCommitRequest::default()
                .with_group_id(text("group").into())
                .with_member_id(text("member"))
                .with_generation_id_or_member_epoch(epoch)
                .with_topics(vec![topic.with_partitions(vec![partition])]);
            self.call(9, &request).await;
        }
    }

    /// Each fetch opens a new session, so the records of the last one are delivered again.
    async fn work_off_queue(&self) {
        use m::share_fetch_request::{FetchPartition, FetchTopic};
        let image = self.broker.metadata.image();
        let topic_id = image.topics().by_name(EVENTS).unwrap().id();
        let mut epoch = 0;
        while self.pause().await {
            let request = m::ShareGroupHeartbeatRequest::default()
                .with_group_id(text("queue").into())
                .with_member_id(text("worker"))
                .with_member_epoch(epoch)
                .with_subscribed_topic_names(Some(vec![text(EVENTS).into()]));
            epoch = self.call(1, &request).await.member_epoch;
            let topic = FetchTopic::default().with_topic_id(topic_id.0);
            let request = m::ShareFetchRequest::default()
                .with_group_id(Some(text("queue").into()))
                .with_member_id(Some(text("worker")))
                .with_max_wait_ms(500)
                .with_min_bytes(1)
                .with_max_records(100)
                .with_batch_size(100)
                .with_topics(vec![topic.with_partitions(vec![FetchPartition::default()])]);
            let topics = self.call(1, &request).await.responses;
            let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
            if partitions.any(|partition| !partition.acquired_records.is_empty()) {
                tracing::info!("acquired records");
            }
        }
    }

    async fn delete_topic(&self) {
        self.broker.clock.sleep(TRAFFIC / 2).await;
        let request = m::DeleteTopicsRequest::default()
            .with_topic_names(vec![text(DOOMED).into()])
            .with_timeout_ms(10_000);
        assert_eq!(self.call(5, &request).await.responses[0].error_code, 0);
    }

    /// New records would get their run only after a day.
    async fn index_history(&self) {
        use m::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
        const TOPIC: i8 = 2;
        let config = AlterableConfig::default().with_name(text("strandline.index"));
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text(EVENTS))
            .with_configs(vec![config.with_value(Some(text("key")))]);
        let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        assert_eq!(self.call(1, &request).await.responses[0].error_code, 0);
    }

    async fn read_history(&self) {
        let partition = self.broker.replicas.by_name(EVENTS, 0).unwrap();
        self.fetch(0).await;
        if partition.log.local_log_start_offset() > 0 {
            tracing::info!("read from the bucket");
        }
    }
}
