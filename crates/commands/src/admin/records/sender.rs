//! Sends the batches of an accumulator to their leaders, with `acks=all`.

use futures::future::join_all;
use strandline_client::partitions::Lookup;
use strandline_client::{Client, Result, Router, To, check, incomplete, string, worst};
use strandline_records::Compression;
use strandline_types::Offset;
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse};

use crate::admin::records::accumulator::{Accumulator, Identity};

const ACKS_ALL: i16 = -1;
/// How long a leader may wait for its followers.
const REPLICATION_TIMEOUT_MS: i32 = 15_000;
/// A request ends with the batch that reaches this size.
const REQUEST_BYTES: usize = 4 << 20;

/// One request for each leader of a pending partition.
pub(super) struct Round {
    requests: Vec<(To<'static>, ProduceRequest)>,
}

/// An acknowledged batch.
pub(super) struct Stored {
    pub(super) partition: i32,
    pub(super) records: usize,
    /// It is -1 if the leader has recognised a duplicate, but has forgotten its offset.
    pub(super) base_offset: Offset,
}

/// Gets the id of a new idempotent producer.
pub(super) async fn register(router: &Router, topic: &str) -> Result<Identity> {
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let step = async || {
        let response = router.send(To::Any, &request).await?;
        check(
            &format!("WRITE on topic {topic}"),
            response.error_code,
            None,
        )?;
        Ok(Identity {
            id: response.producer_id.0,
            epoch: response.producer_epoch,
        })
    };
    router.retry(step).await
}

/// Parses the argument `--compression`.
pub(super) fn compression(text: &str) -> std::result::Result<Compression, &'static str> {
    Ok(match text {
        "none" => Compression::None,
        "gzip" => Compression::Gzip,
        "snappy" => Compression::Snappy,
        "lz4" => Compression::Lz4,
        "zstd" => Compression::Zstd,
        _ => return Err("must be none, gzip, snappy, lz4 or zstd"),
    })
}

impl Round {
    /// Builds the batches, and sends nothing.
    pub(super) async fn prepare(
        router: &Router,
        topic: &str,
        accumulator: &mut Accumulator,
    ) -> Result<Self> {
        let mut requests = Vec::new();
        let pending = accumulator.pending();
        for (leader, indexes) in Lookup::new(router, topic, &pending).by_leader().await? {
            requests.push((To::Broker(leader), request(topic, &indexes, accumulator)?));
        }
        Ok(Self { requests })
    }

    /// Returns the partitions that have a batch in this round.
    pub(super) fn partitions(&self) -> impl Iterator<Item = i32> {
        self.requests
            .iter()
            .flat_map(|(_, request)| partitions_in(request))
    }

    /// Passes each acknowledged batch to `on_stored`, even if others fail.
    pub(super) async fn send(
        &self,
        router: &Router,
        accumulator: &mut Accumulator,
        mut on_stored: impl FnMut(Stored),
    ) -> Result<()> {
        let calls = self.requests.iter();
        let responses = join_all(calls.map(|(to, request)| router.send(*to, request))).await;
        let mut complete = |index: i32, response: &ProduceResponse| {
            let topics = response.responses.iter();
            let mut all = topics.flat_map(|topic| &topic.partition_responses);
            let result = all.find(|own| own.index == index).ok_or_else(incomplete)?;
            let records = accumulator.complete(index, result)?;
            if records > 0 {
                on_stored(Stored {
                    partition: index,
                    records,
                    base_offset: result.base_offset,
                });
            }
            Ok(())
        };
        let exchanges = self.requests.iter().zip(responses);
        worst(exchanges.map(|((_, request), response)| {
            let response = response?;
            worst(partitions_in(request).map(|index| complete(index, &response)))
        }))
    }
}

fn partitions_in(request: &ProduceRequest) -> impl Iterator<Item = i32> {
    let topics = request.topic_data.iter();
    topics.flat_map(|topic| topic.partition_data.iter().map(|data| data.index))
}

fn request(topic: &str, indexes: &[i32], accumulator: &mut Accumulator) -> Result<ProduceRequest> {
    let mut topic = TopicProduceData::default().with_name(string(topic).into());
    let mut bytes = 0;
    for &index in indexes {
        let batch = accumulator.batch(index)?;
        bytes += batch.len();
        topic.partition_data.push(
            PartitionProduceData::default()
                .with_index(index)
                .with_records(Some(batch)),
        );
        if bytes >= REQUEST_BYTES {
            break;
        }
    }
    Ok(ProduceRequest::default()
        .with_acks(ACKS_ALL)
        .with_timeout_ms(REPLICATION_TIMEOUT_MS)
        .with_topic_data(vec![topic]))
}
