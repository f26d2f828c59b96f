//! A ShareFetch response encoder that never copies record bytes.

use bytes::BufMut;
use kafka_protocol::messages::share_fetch_response::{PartitionData, ShareFetchResponse};

use crate::error::WireError;
use crate::header::RequestHeader;
use crate::spliced_frame::{SplicedFrame, Writer};

/// Encodes a ShareFetch response frame with one gap per partition. `records_bytes` has the size of
/// each gap, in the order of the response. The response's own `records` and tagged fields are ignored.
///
/// # Errors
/// Fails unless each partition has one size, or if the frame would exceed 2 GiB.
pub fn encode_share_fetch_response(
    header: &RequestHeader,
    response: &ShareFetchResponse,
    records_bytes: &[usize],
) -> Result<SplicedFrame, WireError> {
    let topics = &response.responses;
    let partitions: usize = topics.iter().map(|t| t.partitions.len()).sum();
    if partitions != records_bytes.len() {
        return Err(WireError::Encode {
            api: header.api.name,
            version: header.version,
            reason: format!("{} sizes for {partitions} partitions", records_bytes.len()),
        });
    }
    let capacity = 32 + topics.len() * 20 + partitions * 64;
    let mut w = Writer::for_frame(header, capacity, partitions);
    w.out.put_i32(response.throttle_time_ms);
    w.out.put_i16(response.error_code);
    w.nullable_string(response.error_message.as_deref());
    w.out.put_i32(response.acquisition_lock_timeout_ms);
    w.array(Some(topics.len()));
    let mut sizes = records_bytes.iter();
    for topic in topics {
        w.out.put_slice(topic.topic_id.as_bytes());
        w.array(Some(topic.partitions.len()));
        for (partition, size) in topic.partitions.iter().zip(&mut sizes) {
            write_partition(&mut w, partition, *size);
        }
        w.varint(0);
    }
    w.array(Some(response.node_endpoints.len()));
    for node in &response.node_endpoints {
        w.out.put_i32(node.node_id.0);
        w.string(&node.host);
        w.out.put_i32(node.port);
        w.nullable_string(node.rack.as_deref());
        w.varint(0);
    }
    w.varint(0);
    w.finish(header)
}

fn write_partition(w: &mut Writer, p: &PartitionData, records_bytes: usize) {
    w.out.put_i32(p.partition_index);
    w.out.put_i16(p.error_code);
    w.nullable_string(p.error_message.as_deref());
    w.out.put_i16(p.acknowledge_error_code);
    w.nullable_string(p.acknowledge_error_message.as_deref());
    w.out.put_i32(p.current_leader.leader_id);
    w.out.put_i32(p.current_leader.leader_epoch);
    w.varint(0);
    w.gap(records_bytes);
    w.array(Some(p.acquired_records.len()));
    for acquired in &p.acquired_records {
        w.out.put_i64(acquired.first_offset);
        w.out.put_i64(acquired.last_offset);
        w.out.put_i16(acquired.delivery_count);
        w.varint(0);
    }
    w.varint(0);
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::share_fetch_response::{
        AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, ShareFetchableTopicResponse,
    };

    use super::*;
    use crate::{encode_response, served};

    const RECORDS: [&[u8]; 3] = [b"first", b"", &[7; 300]];

    fn response() -> ShareFetchResponse {
        let acquired = AcquiredRecords::default()
            .with_first_offset(4)
            .with_last_offset(9)
            .with_delivery_count(2);
        let partition = |at: usize| {
            PartitionData::default()
                .with_partition_index(at as i32)
                .with_records(Some(RECORDS[at].into()))
                .with_acquired_records(vec![acquired.clone(); at])
        };
        let leader = LeaderIdAndEpoch::default().with_leader_id(5);
        let failed = partition(1)
            .with_error_code(6)
            .with_error_message(Some("moved".into()))
            .with_acknowledge_error_code(121)
            .with_acknowledge_error_message(Some("expired".into()))
            .with_current_leader(leader.with_leader_epoch(8));
        let topic = |id, partitions| {
            ShareFetchableTopicResponse::default()
                .with_topic_id(uuid::Uuid::from_u128(id))
                .with_partitions(partitions)
        };
        let node = NodeEndpoint::default()
            .with_node_id(5.into())
            .with_host("h".into())
            .with_port(9092);
        ShareFetchResponse::default()
            .with_throttle_time_ms(3)
            .with_acquisition_lock_timeout_ms(30_000)
            .with_responses(vec![
                topic(1, vec![partition(0), failed]),
                topic(2, vec![]),
                topic(3, vec![partition(2)]),
            ])
            .with_node_endpoints(vec![node.clone(), node.with_rack(Some("r".into()))])
    }

    fn header(version: i16) -> RequestHeader {
        RequestHeader {
            api: served(78).unwrap(),
            version,
            correlation_id: 7,
            client_id: None,
        }
    }

    #[test]
    fn every_version_matches_the_kafka_protocol_encoder() {
        let api = served(78).unwrap();
        let sizes = RECORDS.map(<[u8]>::len);
        for header in (api.min..=api.max).map(header) {
            let frame = encode_share_fetch_response(&header, &response(), &sizes).unwrap();
            let mut ours = frame.bytes.to_vec();
            for (gap, records) in frame.gaps.into_iter().zip(RECORDS).rev() {
                ours.splice(gap..gap, records.iter().copied());
            }
            assert_eq!(ours, encode_response(&header, &response()).unwrap());
        }
    }

    #[test]
    fn sizes_that_cannot_make_a_frame_are_rejected() {
        for sizes in [&[0, 0][..], &[0; 4], &[1 << 30; 3]] {
            assert!(encode_share_fetch_response(&header(2), &response(), sizes).is_err());
        }
    }
}
