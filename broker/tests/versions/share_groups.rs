//! Tests the APIs of share groups, from a group's creation to its deletion (SG-8, SG-9).

use std::time::{Duration, Instant};

use strandline_records::Compression;
use strandline_wire::messages as m;
use uuid::Uuid;

use crate::client::{Broker, Connection, text, topic_name};
use crate::{batch, create_topic, produce, topic_id, versions};

/// The name of both the topic and the group.
const NAME: &str = "jobs";
const NON_EMPTY_GROUP: i16 = 68;
const GROUP_ID_NOT_FOUND: i16 = 69;

#[test]
fn a_queue_works_with_every_version() {
    let broker = Broker::start(&["share.coordinator.state.topic.num.partitions=1"]);
    create_topic(&broker, 7, NAME, 1);
    let topic = topic_id(&broker, NAME);
    assert_eq!(
        produce(&broker, 9, NAME, batch(Compression::None, 10, 0)),
        (0, 0)
    );
    broker.wait_for_coordinator(NAME);
    assert_eq!(versions("ShareFetch"), versions("ShareAcknowledge"));
    for version in versions("ShareFetch") {
        let member = format!("member-{version}");
        assert_eq!(alter(&broker, 2), 0);
        join(&broker, &member);
        let group = describe(&broker);
        assert_eq!(group.group_state.as_str(), "Stable");
        assert_eq!(
            group.members[0].assignment.topic_partitions[0].topic_id,
            topic
        );

        let mut connection = broker.connect();
        assert_eq!(fetch(&mut connection, version, &member, topic), [(2, 9, 1)]);
        accept(&mut connection, version, &member, topic, &[(2, 4), (7, 7)]);
        for version in versions("DescribeShareGroupOffsets") {
            assert_eq!(
                offsets(&broker, version),
                [(5, if version == 0 { -1 } else { 4 })]
            );
        }

        let refused = [
            alter(&broker, 0),
            delete_offsets(&broker),
            delete_group(&broker),
        ];
        assert_eq!(refused, [NON_EMPTY_GROUP; 3]);
        assert_eq!(heartbeat(&broker, &member, -1).member_epoch, -1);
        assert_eq!(delete_offsets(&broker), 0);
        assert_eq!(offsets(&broker, 1), []);
        assert_eq!(delete_group(&broker), 0);
        assert_eq!(describe(&broker).error_code, GROUP_ID_NOT_FOUND);
    }
}

fn heartbeat(broker: &Broker, member: &str, epoch: i32) -> m::ShareGroupHeartbeatResponse {
    let request = m::ShareGroupHeartbeatRequest::default()
        .with_group_id(text(NAME).into())
        .with_member_id(text(member))
        .with_member_epoch(epoch)
        .with_subscribed_topic_names(Some(vec![topic_name(NAME)]));
    let response: m::ShareGroupHeartbeatResponse = broker.call(1, &request);
    assert_eq!(response.error_code, 0);
    response
}

fn join(broker: &Broker, member: &str) {
    let deadline = Instant::now() + Duration::from_secs(30);
    let mut response = heartbeat(broker, member, 0);
    while response.assignment.unwrap().topic_partitions.is_empty() {
        assert!(Instant::now() < deadline, "the member got no partition");
        response = heartbeat(broker, member, response.member_epoch);
    }
}

fn describe(broker: &Broker) -> m::share_group_describe_response::DescribedGroup {
    let request = m::ShareGroupDescribeRequest::default().with_group_ids(vec![text(NAME).into()]);
    let mut response: m::ShareGroupDescribeResponse = broker.call(1, &request);
    response.groups.remove(0)
}

/// Opens a session. Returns the first offset, last offset and delivery count of each range.
fn fetch(
    connection: &mut Connection,
    version: i16,
    member: &str,
    topic: Uuid,
) -> Vec<(i64, i64, i16)> {
    use m::share_fetch_request::{FetchPartition, FetchTopic};
    let topic = FetchTopic::default()
        .with_topic_id(topic)
        .with_partitions(vec![FetchPartition::default()]);
    let request = m::ShareFetchRequest::default()
        .with_group_id(Some(text(NAME).into()))
        .with_member_id(Some(text(member)))
        .with_max_wait_ms(10_000)
        .with_min_bytes(1)
        .with_max_records(100)
        .with_batch_size(100)
        .with_topics(vec![topic]);
    let response: m::ShareFetchResponse = connection.call(version, &request);
    assert_eq!(response.error_code, 0);
    let partition = &response.responses[0].partitions[0];
    assert_eq!(partition.error_code, 0);
    partition
        .acquired_records
        .iter()
        .map(|range| (range.first_offset, range.last_offset, range.delivery_count))
        .collect()
}

fn accept(
    connection: &mut Connection,
    version: i16,
    member: &str,
    topic: Uuid,
    ranges: &[(i64, i64)],
) {
    use m::share_acknowledge_request::{
        AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
    };
    let batches = ranges.iter().map(|(first, last)| {
        AcknowledgementBatch::default()
            .with_first_offset(*first)
            .with_last_offset(*last)
            .with_acknowledge_types(vec![1])
    });
    let partition = AcknowledgePartition::default().with_acknowledgement_batches(batches.collect());
    let topic = AcknowledgeTopic::default()
        .with_topic_id(topic)
        .with_partitions(vec![partition]);
    let request = m::ShareAcknowledgeRequest::default()
        .with_group_id(Some(text(NAME).into()))
        .with_member_id(Some(text(member)))
        .with_share_session_epoch(1)
        .with_topics(vec![topic]);
    let response: m::ShareAcknowledgeResponse = connection.call(version, &request);
    assert_eq!(response.error_code, 0);
    assert_eq!(response.responses[0].partitions[0].error_code, 0);
}

/// Returns the start offset and the lag of each partition.
fn offsets(broker: &Broker, version: i16) -> Vec<(i64, i64)> {
    use m::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as Group;
    let group = Group::default()
        .with_group_id(text(NAME).into())
        .with_topics(None);
    let request = m::DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let response: m::DescribeShareGroupOffsetsResponse = broker.call(version, &request);
    assert_eq!(response.groups[0].error_code, 0);
    let partitions = response.groups[0]
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions);
    partitions
        .map(|partition| (partition.start_offset, partition.lag))
        .collect()
}

fn alter(broker: &Broker, offset: i64) -> i16 {
    use m::alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition as Partition,
        AlterShareGroupOffsetsRequestTopic as Topic,
    };
    let topic = Topic::default()
        .with_topic_name(topic_name(NAME))
        .with_partitions(vec![Partition::default().with_start_offset(offset)]);
    let request = m::AlterShareGroupOffsetsRequest::default()
        .with_group_id(text(NAME).into())
        .with_topics(vec![topic]);
    let response: m::AlterShareGroupOffsetsResponse = broker.call(0, &request);
    response.error_code
}

fn delete_offsets(broker: &Broker) -> i16 {
    use m::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic as Topic;
    let request = m::DeleteShareGroupOffsetsRequest::default()
        .with_group_id(text(NAME).into())
        .with_topics(vec![Topic::default().with_topic_name(topic_name(NAME))]);
    let response: m::DeleteShareGroupOffsetsResponse = broker.call(0, &request);
    response.error_code
}

fn delete_group(broker: &Broker) -> i16 {
    let request = m::DeleteGroupsRequest::default().with_groups_names(vec![text(NAME).into()]);
    let response: m::DeleteGroupsResponse = broker.call(2, &request);
    response.results[0].error_code
}
