//! Tests that generate bodies from the schemas and replace each length with hostile values. Rules:
//! W-4.
#![allow(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use strandline_types::varint::varint_bytes;

use super::*;
use crate::api::{served, served_apis};
use crate::error::BodyFault;
use schema::{Element, Field, Kind, Null, Struct};

/// Writes a body and records the positions of its length fields. Every array has two elements,
/// nothing is null, and every known tag is present.
#[derive(Default)]
struct Writer {
    out: Vec<u8>,
    version: i16,
    is_flexible: bool,
    /// The byte range and kind of each length field.
    lengths: Vec<(std::ops::Range<usize>, LengthKind)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LengthKind {
    Array(Null),
    Bytes(Null),
    String(Null),
    TagCount,
    TagSize,
}

impl Writer {
    fn message(api: &ServedApi, version: i16) -> Self {
        let is_flexible = api.is_flexible(version);
        let mut writer = Self {
            version,
            is_flexible,
            ..Self::default()
        };
        writer.fields(messages::request(api.api));
        writer
    }

    fn fields(&mut self, of: &Struct) {
        for field in of.fields {
            self.field(field);
        }
        if !self.is_flexible {
            return;
        }
        let tags = of.tags.iter().filter(|tag| tag.field.is_in(self.version));
        let tags: Vec<_> = tags.collect();
        // Add an unknown tag at the end.
        self.varint(tags.len() as u32 + 1, Some(LengthKind::TagCount));
        for tag in tags {
            self.varint(tag.number, None);
            let version = self.version;
            let is_flexible = self.is_flexible;
            let mut inner = Self {
                version,
                is_flexible,
                ..Self::default()
            };
            inner.field(&tag.field);
            self.varint(inner.out.len() as u32, Some(LengthKind::TagSize));
            let at = self.out.len();
            self.out.extend(&inner.out);
            let moved = |(range, kind): (std::ops::Range<usize>, LengthKind)| {
                (range.start + at..range.end + at, kind)
            };
            self.lengths.extend(inner.lengths.into_iter().map(moved));
        }
        self.varint(100, None);
        self.varint(3, Some(LengthKind::TagSize));
        self.out.extend([1, 2, 3]);
    }

    fn field(&mut self, field: &Field) {
        if !field.is_in(self.version) {
            return;
        }
        match field.kind {
            Kind::Fixed(size) => self.out.extend(vec![7; size]),
            Kind::String(null) => self.string(null),
            Kind::Bytes(null) => {
                self.length32(4, LengthKind::Bytes(null));
                self.out.extend([0xff; 4]);
            }
            Kind::Array(element, null) => {
                self.length32(2, LengthKind::Array(null));
                for _ in 0..2 {
                    match element {
                        Element::Fixed(size) => self.out.extend(vec![9; size]),
                        Element::String => self.string(Null::Refused),
                        Element::Struct(inner) => self.fields(inner),
                    }
                }
            }
            Kind::Struct(inner) => self.fields(inner),
            Kind::OptionalStruct(inner) => {
                self.out.push(1);
                self.fields(inner);
            }
        }
    }

    fn string(&mut self, null: Null) {
        if self.is_flexible {
            self.varint(6, Some(LengthKind::String(null)));
        } else {
            self.lengths
                .push((self.out.len()..self.out.len() + 2, LengthKind::String(null)));
            self.out.extend([0, 5]);
        }
        self.out.extend(b"topic");
    }

    fn length32(&mut self, length: i32, kind: LengthKind) {
        if self.is_flexible {
            self.varint(length as u32 + 1, Some(kind));
        } else {
            self.lengths
                .push((self.out.len()..self.out.len() + 4, kind));
            self.out.extend(length.to_be_bytes());
        }
    }

    fn varint(&mut self, value: u32, kind: Option<LengthKind>) {
        let at = self.out.len();
        self.out.extend(varint_bytes(value));
        if let Some(kind) = kind {
            self.lengths.push((at..self.out.len(), kind));
        }
    }

    fn replaced(&self, range: &std::ops::Range<usize>, bytes: &[u8]) -> Vec<u8> {
        [&self.out[..range.start], bytes, &self.out[range.end..]].concat()
    }
}

fn every_version() -> impl Iterator<Item = (&'static ServedApi, i16)> {
    served_apis()
        .iter()
        .flat_map(|api| (api.oldest..=api.max).map(move |version| (api, version)))
}

fn fault(api: &ServedApi, version: i16, body: &[u8]) -> Option<BodyFault> {
    match check_body(api, version, body) {
        Ok(_) => None,
        Err(WireError::Malformed { fault, .. }) => Some(fault),
        Err(other) => panic!("{other}"),
    }
}

// W-4
#[test]
fn hostile_lengths_are_rejected_in_every_field() {
    let mut arrays = 0;
    for (api, version) in every_version() {
        let writer = Writer::message(api, version);
        assert_eq!(
            fault(api, version, &writer.out),
            None,
            "{} {version}",
            api.name
        );
        for (range, kind) in &writer.lengths {
            arrays += usize::from(matches!(kind, LengthKind::Array(_)));
            let hostile: Vec<Vec<u8>> = if writer.is_flexible {
                let values = [writer.out.len() as u32, 1 << 14, 1 << 21, 1 << 28, u32::MAX];
                let mut hostile: Vec<_> = values.map(varint_bytes).into();
                // Varints that exceed 32 bits or never end.
                hostile.push(vec![0x80, 0x80, 0x80, 0x80, 0x10]);
                hostile.push(vec![0xff; 5]);
                hostile.push(vec![0x80, 0x80, 0x80, 0x80, 0x80, 0x00]);
                hostile
            } else if range.len() == 2 {
                [i16::MAX, -2, i16::MIN]
                    .map(|n| n.to_be_bytes().to_vec())
                    .into()
            } else {
                let all = writer.out.len() as i32;
                [all, 1 << 16, i32::MAX, -2, i32::MIN]
                    .map(|n| n.to_be_bytes().to_vec())
                    .into()
            };
            for bytes in hostile {
                let body = writer.replaced(range, &bytes);
                let found = fault(api, version, &body);
                assert!(
                    found.is_some(),
                    "{} {version}: {kind:?} {bytes:?}",
                    api.name
                );
            }
        }
    }
    assert!(arrays > 200, "the test covers only {arrays} arrays");
}

// W-4
#[test]
fn null_is_rejected_in_non_nullable_fields() {
    for (api, version) in every_version() {
        let writer = Writer::message(api, version);
        for (range, kind) in &writer.lengths {
            let (LengthKind::Array(null) | LengthKind::Bytes(null) | LengthKind::String(null)) =
                *kind
            else {
                continue;
            };
            if null == Null::Allowed {
                continue;
            }
            let bytes = if writer.is_flexible {
                vec![0]
            } else {
                vec![0xff; range.len()]
            };
            let found = fault(api, version, &writer.replaced(range, &bytes));
            assert_eq!(
                found,
                Some(BodyFault::Null),
                "{} {version} {kind:?}",
                api.name
            );
        }
    }
}

/// Builds a Heartbeat v4 body. It has only three strings and a number, so tags are easy to add.
fn heartbeat_with_tags(tags: &[u8]) -> Vec<u8> {
    [&[2, b'g', 0, 0, 0, 1, 2, b'm', 0][..], tags].concat()
}

// W-4
#[test]
fn unknown_tags_must_be_ordered_and_well_formed() {
    let api = served(12).unwrap();
    let tags = |bytes: &[u8]| check_body(api, 4, &heartbeat_with_tags(bytes));
    assert_eq!(tags(&[0]), Ok(0));
    assert!(tags(&[2, 3, 1, 9, 200, 1, 0]).is_ok());
    let faults = [
        (&[2, 4, 0, 3, 0][..], BodyFault::TagOrder(3)),
        (&[2, 4, 0, 4, 0], BodyFault::TagOrder(4)),
        (&[1, 4, 9, 1], BodyFault::Truncated { needed: 9, left: 1 }),
        (&[1, 4, 0xff, 0xff, 0xff, 0xff, 0x7f], BodyFault::Varint),
        (&[2, 4, 0], BodyFault::Truncated { needed: 1, left: 0 }),
    ];
    for (bytes, fault) in faults {
        let Err(WireError::Malformed { fault: found, .. }) = tags(bytes) else {
            panic!("{bytes:?} was accepted");
        };
        assert_eq!(found, fault, "{bytes:?}");
    }
}

/// Builds a Fetch body without topics.
fn fetch_with_tags(version: i16, tags: &[u8]) -> Vec<u8> {
    let replica = if version <= 14 { 4 } else { 0 };
    [&vec![0; replica + 21][..], &[1, 1, 1], tags].concat()
}

// W-4
#[test]
fn known_tags_must_match_their_size_and_version() {
    let api = served(1).unwrap();
    let state = [vec![1, 1, 13], vec![0; 13]].concat();
    assert_eq!(fault(api, 15, &fetch_with_tags(15, &state)), None);
    assert_eq!(fault(api, 14, &fetch_with_tags(14, &[0])), None);
    let early = fault(api, 14, &fetch_with_tags(14, &state));
    assert_eq!(early, Some(BodyFault::TagVersion(1)));
    let long = [vec![1, 1, 14], vec![0; 14]].concat();
    assert_eq!(
        fault(api, 15, &fetch_with_tags(15, &long)),
        Some(BodyFault::LeftOver(1))
    );
    let short = [vec![1, 1, 12], vec![0; 13]].concat();
    let found = fault(api, 15, &fetch_with_tags(15, &short));
    assert_eq!(found, Some(BodyFault::Truncated { needed: 1, left: 0 }));
    // The cluster id tag, first null and then "x".
    assert_eq!(fault(api, 15, &fetch_with_tags(15, &[1, 0, 1, 0])), None);
    assert_eq!(
        fault(api, 15, &fetch_with_tags(15, &[1, 0, 2, 2, b'x'])),
        None
    );
}

#[test]
fn strings_must_be_utf8_and_not_too_long() {
    let api = served(22).unwrap();
    let body = |text: &[u8]| {
        [
            varint_bytes(text.len() as u32 + 1),
            text.to_vec(),
            vec![0; 4],
            vec![0],
        ]
        .concat()
    };
    assert_eq!(fault(api, 2, &body("雨".as_bytes())), None);
    assert_eq!(fault(api, 2, &body(&[0xe9])), Some(BodyFault::NotUtf8));
    assert_eq!(fault(api, 2, &body(&[b'a'; 32_767])), None);
    let found = fault(api, 2, &body(&[b'a'; 32_768]));
    assert_eq!(found, Some(BodyFault::StringLength(32_768)));
}

#[test]
fn an_optional_struct_needs_a_valid_marker() {
    let api = served(75).unwrap();
    let body = |cursor: &[u8]| [&[1, 0, 0, 0, 9][..], cursor, &[0]].concat();
    assert_eq!(fault(api, 0, &body(&[0xff])), None);
    assert_eq!(fault(api, 0, &body(&[1, 2, b't', 0, 0, 0, 1, 0])), None);
    assert_eq!(fault(api, 0, &body(&[0])), Some(BodyFault::StructMarker(0)));
}

/// Each element takes two bytes on the wire but far more when decoded.
#[test]
fn elements_that_decode_to_too_much_memory_are_rejected() {
    let api = served(3).unwrap();
    // Metadata 9: topics with an empty name.
    let body = |count: u32| {
        let mut body = varint_bytes(count + 1);
        body.extend([1, 0].repeat(count as usize));
        body.extend([1, 0, 0, 0]);
        body
    };
    let small = body(10_000);
    let memory = check_body(api, 9, &small).unwrap();
    assert!(
        memory > 30 * small.len(),
        "{memory} for {} bytes",
        small.len()
    );
    assert!(matches!(
        fault(api, 9, &body(1_000_000)),
        Some(BodyFault::Memory { .. })
    ));
    // An unknown tag takes more memory than its element, so far fewer elements reach the limit.
    let mut tagged = varint_bytes(3000 + 1);
    tagged.extend([1, 1, 50, 0].repeat(3000));
    tagged.extend([1, 0, 0, 0]);
    assert!(matches!(
        fault(api, 9, &tagged),
        Some(BodyFault::Memory { .. })
    ));
}

/// Returns ListOffsets 1 for these numbers of topics and of partitions in each.
fn offset_lookup(name_bytes: u16, topics: u32, partitions: u32) -> Vec<u8> {
    let mut topic = name_bytes.to_be_bytes().to_vec();
    topic.extend(vec![b't'; name_bytes.into()]);
    topic.extend(partitions.to_be_bytes());
    topic.extend(vec![0; 12 * partitions as usize]);
    let all = topic.repeat(topics as usize);
    [&[0; 4][..], &topics.to_be_bytes(), &all].concat()
}

// W-12
#[test]
fn a_request_may_list_a_large_cluster_but_no_more() {
    let api = served(2).unwrap();
    for body in [
        offset_lookup(20, 1, 250_000),
        offset_lookup(249, 100_000, 1),
    ] {
        assert_eq!(fault(api, 1, &body), None);
    }
    for body in [
        offset_lookup(1, 1, 300_000),
        offset_lookup(1, 30_000, 10),
        offset_lookup(32_000, 1, 5_000),
    ] {
        let found = fault(api, 1, &body);
        assert!(
            matches!(found, Some(BodyFault::Entries { .. })),
            "{found:?}"
        );
    }
}

// W-12
#[test]
fn each_partition_of_a_commit_counts_the_id_of_its_group() {
    let commit = |id_bytes: u16| {
        let id = [&id_bytes.to_be_bytes()[..], &vec![b'g'; id_bytes.into()]].concat();
        // The generation, an empty member id and the retention, and then one topic.
        let topic = [&[0; 14][..], &[0, 0, 0, 1, 0, 1, b't']].concat();
        let partitions = [20_000_u32.to_be_bytes().to_vec(), vec![0; 14 * 20_000]].concat();
        fault(served(8).unwrap(), 2, &[id, topic, partitions].concat())
    };
    assert_eq!(commit(255), None);
    assert!(matches!(commit(32_000), Some(BodyFault::Entries { .. })));
}

// W-12
#[test]
fn the_partitions_of_a_member_do_not_count_its_regular_expression() {
    use kafka_protocol::messages::ConsumerGroupHeartbeatRequest;
    use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
    let owned = TopicPartitions::default().with_partitions((0..20_000).collect());
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_subscribed_topic_regex(Some("a|".repeat(8000).into()))
        .with_topic_partitions(Some(vec![owned]));
    let mut body = Vec::new();
    kafka_protocol::protocol::Encodable::encode(&request, &mut body, 1).unwrap();
    assert_eq!(fault(served(68).unwrap(), 1, &body), None);
}

#[test]
fn the_memory_limit_grows_with_the_body_up_to_a_maximum() {
    assert_eq!(limit(BASE_BYTES, 0), 1 << 20);
    assert_eq!(limit(BASE_BYTES, 1000), (1 << 20) + 16_000);
    assert_eq!(limit(BASE_BYTES, 100 << 20), 256 << 20);
    assert_eq!(limit(BASE_BYTES, usize::MAX), 256 << 20);
}

#[test]
fn an_error_names_the_field_and_position() {
    let api = served(12).unwrap();
    let error = check_body(api, 4, &[2, b'g', 0, 0, 0, 1, 2, 0xff, 0, 0]).unwrap_err();
    let expected = "the body of Heartbeat version 4 is malformed at byte 8, member_id: \
                    a string is not UTF-8";
    assert_eq!(error.to_string(), expected);
}

/// Checks that the codec reads exactly the bytes that the response's schema describes.
fn check_response_schema<R: crate::Request>() {
    let api = served(R::KEY).unwrap();
    for version in api.min..=api.max {
        let mut writer = Writer {
            version,
            is_flexible: api.is_flexible(version),
            ..Writer::default()
        };
        writer.fields(messages::response(api.api).unwrap());
        check_response(api, version, &writer.out).unwrap();
        let mut body = bytes::Bytes::from(writer.out);
        let decoded = <R::Response as crate::Decodable>::decode(&mut body, version);
        assert!(decoded.is_ok() && body.is_empty(), "{} {version}", api.name);
    }
}

#[test]
fn the_responses_that_commands_read_match_the_codec() {
    use kafka_protocol::messages as m;
    check_response_schema::<m::OffsetForLeaderEpochRequest>();
    check_response_schema::<m::ApiVersionsRequest>();
    check_response_schema::<m::MetadataRequest>();
    check_response_schema::<m::ProduceRequest>();
    check_response_schema::<m::InitProducerIdRequest>();
    check_response_schema::<m::DescribeQuorumRequest>();
    check_response_schema::<m::DescribeLogDirsRequest>();
    check_response_schema::<m::OffsetCommitRequest>();
    check_response_schema::<m::OffsetFetchRequest>();
    check_response_schema::<m::FindCoordinatorRequest>();
    check_response_schema::<m::JoinGroupRequest>();
    check_response_schema::<m::SyncGroupRequest>();
    check_response_schema::<m::HeartbeatRequest>();
    check_response_schema::<m::LeaveGroupRequest>();
    check_response_schema::<m::ListGroupsRequest>();
    check_response_schema::<m::DeleteGroupsRequest>();
    check_response_schema::<m::ConsumerGroupDescribeRequest>();
    check_response_schema::<m::ShareGroupDescribeRequest>();
    check_response_schema::<m::DescribeShareGroupOffsetsRequest>();
    check_response_schema::<m::AlterShareGroupOffsetsRequest>();
    check_response_schema::<m::DeleteShareGroupOffsetsRequest>();
    check_response_schema::<m::DeleteTopicsRequest>();
    check_response_schema::<m::CreatePartitionsRequest>();
    check_response_schema::<m::DescribeConfigsRequest>();
    check_response_schema::<m::IncrementalAlterConfigsRequest>();
    check_response_schema::<m::ListConfigResourcesRequest>();
    check_response_schema::<m::DescribeClusterRequest>();
    check_response_schema::<m::DescribeAclsRequest>();
    check_response_schema::<m::CreateAclsRequest>();
    check_response_schema::<m::DeleteAclsRequest>();
    check_response_schema::<m::DeleteRecordsRequest>();
    check_response_schema::<m::ElectLeadersRequest>();
    check_response_schema::<m::DescribeClientQuotasRequest>();
    check_response_schema::<m::AlterClientQuotasRequest>();
    check_response_schema::<m::UpdateFeaturesRequest>();
    check_response_schema::<m::DescribeProducersRequest>();
    check_response_schema::<m::DescribeTransactionsRequest>();
    check_response_schema::<m::ListTransactionsRequest>();
    check_response_schema::<m::UnregisterBrokerRequest>();
    check_response_schema::<m::RemoveRaftVoterRequest>();
    check_response_schema::<m::AlterReplicaLogDirsRequest>();
    check_response_schema::<m::DescribeUserScramCredentialsRequest>();
    check_response_schema::<m::AlterUserScramCredentialsRequest>();
    check_response_schema::<m::DescribeDelegationTokenRequest>();
}
