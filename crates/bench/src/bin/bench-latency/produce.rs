//! Encodes Produce requests and checks their responses for the latency driver.

use bytes::{BufMut, Bytes, BytesMut};
use strandline_bench::{Outcome, Values, decode_response, frame, with_length};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use strandline_wire::messages::{ProduceRequest, ProduceResponse, TopicName};
use strandline_wire::{Encodable, StrBytes};

/// A Produce version that uses topic names and that all recent brokers support.
const VERSION: i16 = 9;
const TIMEOUT_MS: i32 = 60_000;

/// Builds Produce requests for one topic.
#[derive(Debug)]
pub(crate) struct Requests {
    topic: TopicName,
    acks: i16,
    size: usize,
    values: Values,
}

impl Requests {
    /// Creates a builder for records of `size` bytes.
    pub(crate) fn new(topic: &str, size: usize, acks: i16) -> Self {
        Self {
            topic: TopicName(StrBytes::from_string(topic.to_owned())),
            acks,
            size,
            values: Values::new(size),
        }
    }

    /// Builds a frame with one batch of `count` records, all with the timestamp `now_ms`.
    pub(crate) fn frame(
        &mut self,
        correlation_id: i32,
        partition: u32,
        count: u64,
        now_ms: i64,
    ) -> Outcome<Bytes> {
        let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        for _ in 0..count {
            batch.append(now_ms, None, Some(self.values.next_value()), &[])?;
        }
        let partition = PartitionProduceData::default()
            .with_index(i32::try_from(partition)?)
            .with_records(Some(batch.build()?.to_bytes()));
        let topic = TopicProduceData::default()
            .with_name(self.topic.clone())
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(self.acks)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        frame(
            correlation_id,
            VERSION,
            &request,
            self.size * count as usize,
        )
    }
}

/// Builds a success response. `request` is a frame without its length prefix.
pub(crate) fn success_response(request: &[u8]) -> Outcome<Bytes> {
    let correlation_id = request.get(4..8).ok_or("request has no header")?;
    let partition = PartitionProduceResponse::default().with_base_offset(0);
    let topic = TopicProduceResponse::default().with_partition_responses(vec![partition]);
    let response = ProduceResponse::default().with_responses(vec![topic]);
    let mut out = BytesMut::with_capacity(128);
    out.put_i32(0);
    out.put_slice(correlation_id);
    out.put_u8(0);
    response.encode(&mut out, VERSION)?;
    with_length(out)
}

/// Checks that a response has the expected correlation id and no error. `frame` has no length
/// prefix.
pub(crate) fn check_response(frame: Bytes, correlation_id: i32) -> Outcome<()> {
    let response: ProduceResponse = decode_response(frame, correlation_id, VERSION)?;
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses);
    match (partitions.next(), partitions.next()) {
        (Some(only), None) if only.error_code == 0 && only.base_offset >= 0 => Ok(()),
        _ => Err(format!("the broker rejected a record: {response:?}").into()),
    }
}
