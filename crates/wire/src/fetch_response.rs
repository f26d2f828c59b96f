//! A hand-written Fetch response encoder that never copies record bytes.
//!
//! The encoded frame has one gap per partition. The caller sends each partition's records in its
//! gap, from memory or from a file.

use bytes::{BufMut, Bytes};
use strandline_types::SegmentArrival;
use uuid::Uuid;

use crate::error::WireError;
use crate::header::RequestHeader;
use crate::scan_report::{SCAN_TAG, ScanReport};
use crate::spliced_frame::{SplicedFrame, Writer};

/// An aborted transaction that overlaps the returned data (F-31).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// Producer of the transaction.
    pub producer_id: i64,
    /// First offset of the transaction in the partition (inclusive).
    pub first_offset: i64,
}

/// The point where the reader's log diverges from the leader's (F-23).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEndOffset {
    /// The leader's latest epoch that does not exceed the reader's last fetched epoch.
    pub epoch: i32,
    /// Its end offset on the leader (exclusive).
    pub end_offset: i64,
}

/// The current leader, which the client should use instead (F-24).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderIdAndEpoch {
    /// Broker id, -1 for unknown.
    pub leader_id: i32,
    /// Leader epoch, -1 for unknown.
    pub leader_epoch: i32,
}

/// Address of a leader that the response names (F-24).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeEndpoint {
    /// Broker id.
    pub node_id: i32,
    /// Host for this listener.
    pub host: String,
    /// Port for this listener.
    pub port: i32,
    /// Rack of the broker.
    pub rack: Option<String>,
}

/// One partition of the response, without its records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchPartitionHead {
    /// Index of the partition.
    pub partition: i32,
    /// Error code, 0 for none.
    pub error_code: i16,
    /// High watermark (exclusive), -1 on error.
    pub high_watermark: i64,
    /// Last stable offset (exclusive), -1 on error.
    pub last_stable_offset: i64,
    /// Log start offset, -1 on error.
    pub log_start_offset: i64,
    /// Where the logs diverge, from version 12.
    pub diverging_epoch: Option<EpochEndOffset>,
    /// Leader hint, from version 12.
    pub current_leader: Option<LeaderIdAndEpoch>,
    /// The aborted transactions in the returned range, or `None` for read_uncommitted (F-31).
    pub aborted_transactions: Option<Vec<AbortedTransaction>>,
    /// Broker to read from instead, -1 for none; from version 11.
    pub preferred_read_replica: i32,
    /// Offset after the last tiered record. Only sent to Strandline followers.
    pub tiered_end: Option<i64>,
    /// Offset after the last tombstone or marker that compaction has removed. Only sent to
    /// Strandline followers that fetch below it.
    pub removed_end: Option<i64>,
    /// Where the leader's active segment begins, for a follower that has no later record.
    pub segment_start: Option<i64>,
    /// How long ago the first records arrived, for a follower that catches up.
    pub arrival: Option<SegmentArrival>,
    /// What the broker has scanned. Only sent for a search.
    pub scan: Option<ScanReport>,
    /// Bytes of records that the caller will put into the gap.
    pub records_bytes: usize,
}

/// One topic of the response. It is identified by name up to version 12, and by id from version 13.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchTopicHead {
    /// Name of the topic; may be empty from version 13.
    pub name: String,
    /// Id of the topic.
    pub topic_id: Uuid,
    /// Its partitions.
    pub partitions: Vec<FetchPartitionHead>,
}

/// The response, without records.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FetchResponseHead {
    /// Throttle time in ms.
    pub throttle_time_ms: i32,
    /// Top-level error code, from version 7.
    pub error_code: i16,
    /// Fetch session, from version 7.
    pub session_id: i32,
    /// Topics in the order of the response.
    pub topics: Vec<FetchTopicHead>,
    /// Addresses of the leaders in the partitions' leader hints, from version 16.
    pub node_endpoints: Vec<NodeEndpoint>,
}

/// Tag of [`FetchPartitionHead::tiered_end`]. It is far above the tags that Kafka assigns.
pub const TIERED_END_TAG: i32 = 21_334;
/// Tag of [`FetchPartitionHead::removed_end`].
pub const REMOVED_END_TAG: i32 = 21_337;
/// Tag of [`FetchPartitionHead::segment_start`].
pub const SEGMENT_START_TAG: i32 = 21_338;
/// Tag of [`FetchPartitionHead::arrival`].
pub const ARRIVAL_TAG: i32 = 21_341;
/// Tag of the encodings that a follower offers in a request, and of the envelope in a response.
pub const ENVELOPE_TAG: i32 = 21_339;

/// Reads the value of [`ARRIVAL_TAG`].
pub fn decode_arrival(value: &[u8]) -> Option<SegmentArrival> {
    let (end_offset, rest) = value.split_first_chunk()?;
    Some(SegmentArrival {
        end_offset: i64::from_be_bytes(*end_offset),
        age_ms: i64::from_be_bytes(*rest.first_chunk()?),
    })
}

/// Encodes a Fetch response that has only an envelope. The caller sends the envelope's bytes after
/// these. The request's version must have tagged fields.
pub fn encode_fetch_envelope(
    header: &RequestHeader,
    envelope_bytes: usize,
) -> Result<Bytes, WireError> {
    let mut w = Writer::for_frame(header, 32, 0);
    // The throttle time, the error code and the session id.
    w.out.put_bytes(0, 10);
    w.array(Some(0));
    w.varint(1);
    w.begin_last_tag(ENVELOPE_TAG.cast_unsigned(), envelope_bytes);
    Ok(w.finish(header)?.bytes)
}

/// Encodes a Fetch response frame without its records. Fails if the frame would exceed 2 GiB.
pub fn encode_fetch_response(
    header: &RequestHeader,
    head: &FetchResponseHead,
) -> Result<SplicedFrame, WireError> {
    let version = header.version;
    let is_flexible = header.api.is_flexible(version);
    let partitions: usize = head.topics.iter().map(|t| t.partitions.len()).sum();
    let capacity = 64 + head.topics.len() * 40 + partitions * 64;
    let mut w = Writer::for_frame(header, capacity, partitions);
    w.out.put_i32(head.throttle_time_ms);
    if version >= 7 {
        w.out.put_i16(head.error_code);
        w.out.put_i32(head.session_id);
    }
    w.array(Some(head.topics.len()));
    for topic in &head.topics {
        if version >= 13 {
            w.out.put_slice(topic.topic_id.as_bytes());
        } else {
            w.string(&topic.name);
        }
        w.array(Some(topic.partitions.len()));
        for partition in &topic.partitions {
            write_partition(&mut w, version, partition);
            w.gap(partition.records_bytes);
            write_partition_tags(&mut w, partition);
        }
        if is_flexible {
            w.varint(0);
        }
    }
    if is_flexible {
        let named = version >= 16 && !head.node_endpoints.is_empty();
        w.varint(u32::from(named));
        if named {
            write_endpoints(&mut w, &head.node_endpoints);
        }
    }
    w.finish(header)
}

fn write_partition(w: &mut Writer, version: i16, p: &FetchPartitionHead) {
    w.out.put_i32(p.partition);
    w.out.put_i16(p.error_code);
    w.out.put_i64(p.high_watermark);
    w.out.put_i64(p.last_stable_offset);
    if version >= 5 {
        w.out.put_i64(p.log_start_offset);
    }
    w.array(p.aborted_transactions.as_ref().map(Vec::len));
    for aborted in p.aborted_transactions.iter().flatten() {
        w.out.put_i64(aborted.producer_id);
        w.out.put_i64(aborted.first_offset);
        if w.is_flexible {
            w.varint(0);
        }
    }
    if version >= 11 {
        w.out.put_i32(p.preferred_read_replica);
    }
}

fn write_partition_tags(w: &mut Writer, p: &FetchPartitionHead) {
    if !w.is_flexible {
        return;
    }
    let count = u32::from(p.diverging_epoch.is_some())
        + u32::from(p.current_leader.is_some())
        + u32::from(p.tiered_end.is_some())
        + u32::from(p.removed_end.is_some())
        + u32::from(p.segment_start.is_some())
        + u32::from(p.arrival.is_some())
        + u32::from(p.scan.is_some());
    w.varint(count);
    if count == 0 {
        return;
    }
    if let Some(diverging) = p.diverging_epoch {
        let mut bytes = [0; 13];
        bytes[..4].copy_from_slice(&diverging.epoch.to_be_bytes());
        bytes[4..12].copy_from_slice(&diverging.end_offset.to_be_bytes());
        w.tagged(0, &bytes);
    }
    if let Some(leader) = p.current_leader {
        let mut bytes = [0; 9];
        bytes[..4].copy_from_slice(&leader.leader_id.to_be_bytes());
        bytes[4..8].copy_from_slice(&leader.leader_epoch.to_be_bytes());
        w.tagged(1, &bytes);
    }
    if let Some(end) = p.tiered_end {
        w.tagged(TIERED_END_TAG.cast_unsigned(), &end.to_be_bytes());
    }
    if let Some(end) = p.removed_end {
        w.tagged(REMOVED_END_TAG.cast_unsigned(), &end.to_be_bytes());
    }
    if let Some(start) = p.segment_start {
        w.tagged(SEGMENT_START_TAG.cast_unsigned(), &start.to_be_bytes());
    }
    if let Some(arrival) = p.arrival {
        let value = [arrival.end_offset, arrival.age_ms].map(i64::to_be_bytes);
        w.tagged(ARRIVAL_TAG.cast_unsigned(), value.as_flattened());
    }
    if let Some(scan) = p.scan {
        w.tagged(SCAN_TAG.cast_unsigned(), &scan.encode());
    }
}

fn write_endpoints(w: &mut Writer, endpoints: &[NodeEndpoint]) {
    let mut inner = Writer::for_tag();
    inner.array(Some(endpoints.len()));
    for endpoint in endpoints {
        inner.out.put_i32(endpoint.node_id);
        inner.string(&endpoint.host);
        inner.out.put_i32(endpoint.port);
        inner.nullable_string(endpoint.rack.as_deref());
        inner.varint(0);
    }
    w.tagged(0, &inner.out);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::served;
    use bytes::BytesMut;
    use kafka_protocol::messages::fetch_response as kp;
    use kafka_protocol::messages::{FetchResponse, TopicName};
    use kafka_protocol::protocol::{Encodable, StrBytes};

    fn head(version: i16) -> (FetchResponseHead, Vec<&'static [u8]>) {
        let records: Vec<&'static [u8]> = vec![b"first", b"", b"the third"];
        let partition = |i: usize, records: &[u8]| FetchPartitionHead {
            partition: i as i32,
            error_code: if i == 1 { 6 } else { 0 },
            high_watermark: 10 + i as i64,
            last_stable_offset: 9,
            log_start_offset: 1,
            diverging_epoch: (version >= 12 && i == 2).then_some(EpochEndOffset {
                epoch: 3,
                end_offset: 44,
            }),
            current_leader: (version >= 12 && i == 1).then_some(LeaderIdAndEpoch {
                leader_id: 5,
                leader_epoch: 6,
            }),
            aborted_transactions: match i {
                0 => None,
                1 => Some(vec![]),
                _ => Some(vec![AbortedTransaction {
                    producer_id: 1,
                    first_offset: 2,
                }]),
            },
            preferred_read_replica: -1,
            tiered_end: None,
            removed_end: None,
            segment_start: None,
            arrival: None,
            scan: (version >= 12 && i == 2).then_some(ScanReport {
                scanned_bytes: 7,
                has_index: true,
                has_other_registry: false,
            }),
            records_bytes: records.len(),
        };
        let topic = |name: &str, id: u128, range: std::ops::Range<usize>| FetchTopicHead {
            name: name.into(),
            topic_id: Uuid::from_u128(id),
            partitions: range.map(|i| partition(i, records[i])).collect(),
        };
        let head = FetchResponseHead {
            throttle_time_ms: 3,
            error_code: 0,
            session_id: if version >= 7 { 99 } else { 0 },
            topics: vec![topic("one", 1, 0..2), topic("another", 2, 2..3)],
            node_endpoints: if version >= 16 {
                vec![NodeEndpoint {
                    node_id: 5,
                    host: "h".into(),
                    port: 9092,
                    rack: None,
                }]
            } else {
                vec![]
            },
        };
        (head, records)
    }

    fn stock(version: i16, head: &FetchResponseHead, records: &[&'static [u8]]) -> FetchResponse {
        let mut next = records.iter();
        let topics = head.topics.iter().map(|t| {
            let partitions = t.partitions.iter().map(|p| {
                let mut out = kp::PartitionData::default()
                    .with_partition_index(p.partition)
                    .with_error_code(p.error_code)
                    .with_high_watermark(p.high_watermark)
                    .with_last_stable_offset(p.last_stable_offset)
                    .with_log_start_offset(p.log_start_offset)
                    .with_preferred_read_replica(p.preferred_read_replica.into())
                    .with_records(next.next().map(|r| Bytes::from_static(r)))
                    .with_aborted_transactions(p.aborted_transactions.as_ref().map(|list| {
                        list.iter()
                            .map(|a| {
                                kp::AbortedTransaction::default()
                                    .with_producer_id(a.producer_id.into())
                                    .with_first_offset(a.first_offset)
                            })
                            .collect()
                    }));
                if let Some(d) = p.diverging_epoch {
                    out.diverging_epoch = kp::EpochEndOffset::default()
                        .with_epoch(d.epoch)
                        .with_end_offset(d.end_offset);
                }
                if let Some(l) = p.current_leader {
                    out.current_leader = kp::LeaderIdAndEpoch::default()
                        .with_leader_id(l.leader_id.into())
                        .with_leader_epoch(l.leader_epoch);
                }
                let scan = p.scan.map(|scan| (SCAN_TAG, scan.encode()));
                out.unknown_tagged_fields.extend(scan);
                out
            });
            let mut out =
                kp::FetchableTopicResponse::default().with_partitions(partitions.collect());
            if version >= 13 {
                out.topic_id = t.topic_id;
            } else {
                out.topic = TopicName(StrBytes::from_string(t.name.clone()));
            }
            out
        });
        FetchResponse::default()
            .with_throttle_time_ms(head.throttle_time_ms)
            .with_session_id(head.session_id)
            .with_responses(topics.collect())
            .with_node_endpoints(
                head.node_endpoints
                    .iter()
                    .map(|n| {
                        kp::NodeEndpoint::default()
                            .with_node_id(n.node_id.into())
                            .with_host(StrBytes::from_string(n.host.clone()))
                            .with_port(n.port)
                            .with_rack(None)
                    })
                    .collect(),
            )
    }

    #[test]
    fn every_version_matches_the_kafka_protocol_encoder() {
        let api = served(1).unwrap();
        for version in api.min..=api.max {
            let (head, records) = head(version);
            let header = RequestHeader {
                api,
                version,
                correlation_id: 7,
                client_id: None,
            };
            let spliced = encode_fetch_response(&header, &head).unwrap();
            let mut ours = BytesMut::new();
            let mut from = 0;
            for (gap, records) in spliced.gaps.iter().zip(&records) {
                ours.put_slice(&spliced.bytes[from..*gap]);
                ours.put_slice(records);
                from = *gap;
            }
            ours.put_slice(&spliced.bytes[from..]);

            let mut body = BytesMut::new();
            stock(version, &head, &records)
                .encode(&mut body, version)
                .unwrap();
            let mut theirs = BytesMut::new();
            let extra = usize::from(version >= 12);
            theirs.put_i32((body.len() + 4 + extra) as i32);
            theirs.put_i32(7);
            theirs.put_slice(&vec![0; extra]);
            theirs.put_slice(&body);
            assert_eq!(ours, theirs, "version {version}");
        }
    }
}
