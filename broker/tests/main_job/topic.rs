//! A client for one partition. Each record's value follows from its offset.

use bytes::Bytes;
use strandline_env::Clock;
use strandline_records::{Batch, BatchBuilder, BatchHeader, Compression, records};
use strandline_types::TimestampType;
use strandline_wire::{StrBytes, messages as m};

use crate::cluster::{Cluster, NODES};

pub(crate) const DIRECTORY: &str = "history-0";
const RECORDS_PER_BATCH: i64 = 64;
/// UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER and NOT_ENOUGH_REPLICAS.
const NOT_READY: [i16; 3] = [3, 6, 19];

fn name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str("history"))
}

/// Returns 1 KiB.
fn value(offset: i64) -> String {
    format!("{offset:016}").repeat(64)
}

pub(crate) struct Topic {
    /// The offset after the last acknowledged record.
    end: i64,
}

impl Topic {
    /// Creates the topic with segments of 1 MiB, whose local copies expire after their upload.
    pub(crate) fn create(cluster: &Cluster) -> Self {
        cluster.wait_until("three brokers", || {
            let metadata = cluster.call(NODES[0], 9, &m::MetadataRequest::default())?;
            (metadata.brokers.len() == NODES.len()).then_some(())
        });
        let configs = [("segment.bytes", "1048576"), ("local.retention.bytes", "1")];
        let configs = configs.map(|(name, value)| {
            m::create_topics_request::CreatableTopicConfig::default()
                .with_name(StrBytes::from_static_str(name))
                .with_value(Some(StrBytes::from_static_str(value)))
        });
        let topic = m::create_topics_request::CreatableTopic::default()
            .with_name(name())
            .with_num_partitions(1)
            .with_replication_factor(-1)
            .with_configs(configs.into());
        let request = m::CreateTopicsRequest::default().with_topics(vec![topic]);
        let response = cluster.call(NODES[0], 5, &request).unwrap();
        assert_eq!(response.topics[0].error_code, 0, "{response:?}");
        let topic = Self { end: 0 };
        topic.wait_in_sync(cluster);
        topic
    }

    pub(crate) fn end(&self) -> i64 {
        self.end
    }

    /// Waits for a leader that is running.
    pub(crate) fn leader(&self, cluster: &Cluster) -> i32 {
        cluster.wait_until("a leader", || {
            let running = cluster.running();
            let leader = partition(cluster, running[0])?.leader_id.0;
            running.contains(&leader).then_some(leader)
        })
    }

    pub(crate) fn wait_in_sync(&self, cluster: &Cluster) {
        for node in NODES {
            cluster.wait_until("three replicas in sync", || {
                partition(cluster, node)
                    .filter(|partition| partition.isr_nodes.len() == NODES.len())
            });
        }
    }

    /// Appends batches of 64 KiB with `acks=all`.
    pub(crate) fn produce(&mut self, cluster: &Cluster, batches: usize) {
        for _ in 0..batches {
            let request = produce_request(self.end);
            let appended = cluster.wait_until("an acknowledgement", || {
                let mut response = cluster.call(self.leader(cluster), 9, &request)?;
                let appended = response.responses[0].partition_responses.pop();
                appended.filter(|response| !NOT_READY.contains(&response.error_code))
            });
            assert_eq!((appended.error_code, appended.base_offset), (0, self.end));
            self.end += RECORDS_PER_BATCH;
        }
    }

    /// Reads from offset 0, and checks that every acknowledged record is there exactly once.
    pub(crate) fn replay(&self, cluster: &Cluster) {
        let mut next = 0;
        while next < self.end {
            let what = format!("the record at offset {next}");
            let mut bytes = cluster.wait_until(&what, || self.fetch(cluster, next));
            // A response may end with a part of a batch.
            while let Ok(header) = BatchHeader::parse(&bytes)
                && header.size_in_bytes() <= bytes.len()
            {
                let batch = Batch::from_bytes(bytes.split_to(header.size_in_bytes())).unwrap();
                batch.verify_crc().unwrap();
                for record in records(&batch, usize::MAX).unwrap() {
                    let record = record.unwrap();
                    assert_eq!(record.offset, next);
                    assert_eq!(record.value.unwrap(), value(next));
                    next += 1;
                }
            }
        }
        assert_eq!(next, self.end);
    }

    fn fetch(&self, cluster: &Cluster, offset: i64) -> Option<Bytes> {
        let partition = m::fetch_request::FetchPartition::default()
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        let topic = m::fetch_request::FetchTopic::default()
            .with_topic(name())
            .with_partitions(vec![partition]);
        let request = m::FetchRequest::default()
            .with_max_wait_ms(500)
            .with_min_bytes(1)
            .with_topics(vec![topic]);
        let mut response = cluster.call(self.leader(cluster), 12, &request)?;
        let found = response.responses[0].partitions.remove(0);
        assert_ne!(found.error_code, 1, "offset {offset} is out of range");
        found.records.filter(|bytes| !bytes.is_empty())
    }
}

fn partition(
    cluster: &Cluster,
    node: i32,
) -> Option<m::metadata_response::MetadataResponsePartition> {
    let request = m::MetadataRequest::default().with_topics(None);
    let topics = cluster.call(node, 9, &request)?.topics;
    let mut topic = topics
        .into_iter()
        .find(|topic| topic.name == Some(name()))?;
    topic.partitions.pop()
}

fn produce_request(base_offset: i64) -> m::ProduceRequest {
    let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    let now_ms = Clock::system().now_ms();
    for offset in base_offset..base_offset + RECORDS_PER_BATCH {
        let value = value(offset);
        batch
            .append(now_ms, None, Some(value.as_bytes()), &[])
            .unwrap();
    }
    let partition = m::produce_request::PartitionProduceData::default()
        .with_records(Some(batch.build().unwrap().to_bytes()));
    let topic = m::produce_request::TopicProduceData::default()
        .with_name(name())
        .with_partition_data(vec![partition]);
    m::ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(60_000)
        .with_topic_data(vec![topic])
}
