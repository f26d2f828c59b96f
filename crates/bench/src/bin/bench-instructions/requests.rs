//! Benchmark cases for request decoding and for the hand-written Fetch response encoder.

use bytes::{Bytes, BytesMut};
use strandline_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use strandline_wire::messages::{
    FetchRequest, ProduceRequest, ProduceResponse, RequestHeader as WireHeader, TopicName,
};
use strandline_wire::{
    Encodable, FetchPartitionHead, FetchResponseHead, FetchTopicHead, FrameLimit, RequestHeader,
    StrBytes, WireError, decode_fetch, decode_produce, encode_fetch_response, encode_response,
    frame_length, parse_header, served,
};

use crate::Outcome;
use crate::batches::{batch, ordinary_batch};
use crate::counted::calls;

/// An API in one version.
#[derive(Clone, Copy)]
struct Api {
    key: i16,
    version: i16,
}

const PRODUCE: Api = Api {
    key: 0,
    version: 11,
};
const FETCH: Api = Api {
    key: 1,
    version: 12,
};
/// The versions of the current Java client, which name topics by id.
const JAVA_PRODUCE: Api = Api {
    key: 0,
    version: 13,
};
const JAVA_FETCH: Api = Api {
    key: 1,
    version: 18,
};
const LIMIT: FrameLimit = FrameLimit(100 << 20);

fn topic() -> TopicName {
    TopicName(StrBytes::from_static_str("orders.eu-central"))
}

/// Encodes a request as a length-prefixed frame.
fn frame(api: Api, request: &impl Encodable) -> Outcome<Bytes> {
    let header = WireHeader::default()
        .with_request_api_key(api.key)
        .with_request_api_version(api.version)
        .with_correlation_id(7)
        .with_client_id(Some(StrBytes::from_static_str("billing-service-1")));
    let mut rest = BytesMut::new();
    header.encode(&mut rest, 2)?;
    request.encode(&mut rest, api.version)?;
    let length = i32::try_from(rest.len())?.to_be_bytes();
    Ok([&length[..], &rest[..]].concat().into())
}

fn produce_request() -> Outcome<ProduceRequest> {
    let records = batch(strandline_records::Compression::None, 16, 1024)?;
    let partition = PartitionProduceData::default().with_records(Some(records));
    let data = TopicProduceData::default()
        .with_name(topic())
        .with_partition_data(vec![partition]);
    Ok(ProduceRequest::default().with_topic_data(vec![data]))
}

fn fetch_request(partitions: usize) -> FetchRequest {
    let topic = FetchTopic::default()
        .with_topic(topic())
        .with_partitions(vec![FetchPartition::default(); partitions]);
    FetchRequest::default().with_topics(vec![topic])
}

pub(crate) fn header() -> Outcome<()> {
    let frame = frame(PRODUCE, &produce_request()?)?;
    calls(
        |_| Ok(frame.clone()),
        |frame| {
            let length = frame_length(&frame, LIMIT).ok().flatten()?;
            parse_header(frame.slice(4..4 + length)).ok()
        },
        |parsed| parsed.as_ref().is_some_and(|(h, _)| h.correlation_id == 7),
    )
}

fn decode<T: Encodable>(
    api: Api,
    request: &T,
    decoder: impl Fn(&RequestHeader, Bytes) -> Result<T, WireError>,
    is_correct: impl Fn(&T) -> bool,
) -> Outcome<()> {
    let mut body = BytesMut::new();
    request.encode(&mut body, api.version)?;
    let body = body.freeze();
    let header = head(api.key, api.version)?;
    calls(
        |_| Ok(body.clone()),
        |body| decoder(&header, body),
        |decoded| decoded.as_ref().is_ok_and(&is_correct),
    )
}

fn head(key: i16, version: i16) -> Outcome<RequestHeader> {
    Ok(RequestHeader {
        api: served(key).ok_or("unsupported API")?,
        version,
        correlation_id: 7,
        client_id: None,
    })
}

pub(crate) fn produce() -> Outcome<()> {
    decode(PRODUCE, &produce_request()?, decode_produce, |r| {
        r.topic_data.len() == 1
    })
}

pub(crate) fn fetch_one() -> Outcome<()> {
    decode(FETCH, &fetch_request(1), decode_fetch, |r| {
        r.topics.len() == 1
    })
}

pub(crate) fn fetch_many() -> Outcome<()> {
    decode(FETCH, &fetch_request(100), decode_fetch, |r| {
        r.topics.len() == 1
    })
}

pub(crate) fn ordinary_produce() -> Outcome<()> {
    let partition = PartitionProduceData::default().with_records(Some(ordinary_batch()?));
    let data = TopicProduceData::default().with_partition_data(vec![partition]);
    let request = ProduceRequest::default().with_topic_data(vec![data]);
    decode(JAVA_PRODUCE, &request, decode_produce, |decoded| {
        decoded.topic_data.len() == 1
    })
}

pub(crate) fn ordinary_produce_response() -> Outcome<()> {
    let partition = PartitionProduceResponse::default().with_base_offset(1_000_000);
    let topic = TopicProduceResponse::default().with_partition_responses(vec![partition]);
    let response = ProduceResponse::default().with_responses(vec![topic]);
    let header = head(JAVA_PRODUCE.key, JAVA_PRODUCE.version)?;
    calls(
        |_| Ok(()),
        |()| encode_response(&header, &response),
        Result::is_ok,
    )
}

/// An incremental fetch lists only the partition that it has just read.
pub(crate) fn ordinary_fetch() -> Outcome<()> {
    let topic = FetchTopic::default().with_partitions(vec![FetchPartition::default()]);
    let request = FetchRequest::default()
        .with_session_id(1)
        .with_session_epoch(1)
        .with_topics(vec![topic]);
    decode(JAVA_FETCH, &request, decode_fetch, |decoded| {
        decoded.topics.len() == 1
    })
}

pub(crate) fn ordinary_fetch_response() -> Outcome<()> {
    encode_fetch(JAVA_FETCH, 1)
}

pub(crate) fn fetch_response() -> Outcome<()> {
    encode_fetch(FETCH, 6)
}

fn encode_fetch(api: Api, partitions: i32) -> Outcome<()> {
    let partition = |partition| FetchPartitionHead {
        partition,
        error_code: 0,
        high_watermark: 1_000_000,
        last_stable_offset: 1_000_000,
        log_start_offset: 0,
        diverging_epoch: None,
        current_leader: None,
        aborted_transactions: None,
        preferred_read_replica: -1,
        tiered_end: None,
        removed_end: None,
        segment_start: None,
        arrival: None,
        scan: None,
        records_bytes: 100_000,
    };
    let response = FetchResponseHead {
        topics: vec![FetchTopicHead {
            name: topic().to_string(),
            topic_id: Default::default(),
            partitions: (0..partitions).map(partition).collect(),
        }],
        ..FetchResponseHead::default()
    };
    let header = head(api.key, api.version)?;
    calls(
        |_| Ok(()),
        |()| encode_fetch_response(&header, &response),
        |frame| {
            frame
                .as_ref()
                .is_ok_and(|f| f.gaps.len() == partitions as usize)
        },
    )
}
