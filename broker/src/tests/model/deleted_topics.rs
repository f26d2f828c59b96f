//! Tests of requests that race with a topic deletion. A recreated topic must neither inherit old
//! committed offsets nor lose its own (G-61).

use std::sync::Arc;
use std::time::Duration;

use strandline_group_coordinator::{
    OffsetCommitPartition, OffsetCommitRequest, OffsetCommitTopic, OffsetFetchQuery, Reply, Request,
};
use strandline_hosting::{Appender, CommitError, Leader, PartitionError, reads};
use strandline_metadata::Image;
use strandline_types::{IsolationLevel, ListOffsetsTimestamp, RequiredAcks, TopicName};
use strandline_wire::StrBytes;
use strandline_wire::messages as m;

use crate::tests::model::client::Deadline;
use crate::tests::model::late_commits::create;
use crate::tests::model::leadership::appended_at;
use crate::tests::model::world::World;

const GROUP: &str = "group";
const TOPIC: &str = "again";

fn wire_name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str(TOPIC))
}

async fn world() -> World {
    let world = World::coordinating(GROUP).await;
    create(&world, wire_name()).await;
    world
}

async fn delete(world: &World) {
    let request = m::DeleteTopicsRequest::default()
        .with_topic_names(vec![wire_name()])
        .with_timeout_ms(60_000);
    let response: m::DeleteTopicsResponse = world.call(4, &request).await;
    assert_eq!(response.responses[0].error_code, 0);
}

fn image(world: &World) -> Arc<Image> {
    world.broker().metadata.image()
}

/// Commits an offset, using `image` as the request's metadata. Returns whether it was accepted.
async fn commit(world: &World, image: &Image, offset: i64) -> bool {
    let request = OffsetCommitRequest {
        group_id: GROUP.to_owned(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: None,
        supports_group_id_not_found: false,
        is_copy: false,
        topics: vec![OffsetCommitTopic {
            name: TOPIC.to_owned(),
            id: image.topics().by_name(TOPIC).map(|topic| topic.id()),
            partitions: vec![OffsetCommitPartition {
                partition: 0,
                offset,
                leader_epoch: -1,
                metadata: String::new(),
            }],
        }],
    };
    let groups = &world.broker().groups;
    let reply = groups.commit(Request::OffsetCommit(request), image, None);
    let Ok(Reply::OffsetCommit(reply)) = reply.await else {
        panic!("no OffsetCommit reply");
    };
    let mut partitions = reply.topics.iter().flat_map(|t| &t.partitions);
    partitions.next().is_some_and(|(_, error)| error.is_none())
}

fn committed(world: &World) -> i64 {
    let query = OffsetFetchQuery {
        member: None,
        group_id: GROUP.to_owned(),
        topics: Some(vec![(TOPIC.to_owned(), vec![0])]),
        require_stable: false,
    };
    let fetched = world.broker().groups.fetch_offsets(&query).unwrap();
    fetched[0].partitions[0].offset
}

// G-61: the topic is deleted while a commit waits for the verification of its transaction.
#[tokio::test]
async fn commit_after_deletion_is_rejected() {
    let world = world().await;
    let old = image(&world);
    assert!(commit(&world, &old, 3).await);
    delete(&world).await;
    assert!(!commit(&world, &old, 4).await);
    create(&world, wire_name()).await;
    let deadline = Deadline::begin();
    while committed(&world) != -1 {
        assert!(
            !deadline.is_over(),
            "the deleted topic's offset was not removed"
        );
        tokio::task::yield_now().await;
    }
    assert!(
        !commit(&world, &old, 5).await,
        "the commit is for the deleted topic"
    );
    assert_eq!(committed(&world), -1);
    assert!(commit(&world, &image(&world), 6).await);
    assert_eq!(committed(&world), 6);
}

// G-61: the topic was recreated, but the coordinators have not applied the deletion yet.
#[tokio::test]
async fn commit_to_recreated_topic_is_rejected_until_the_deletion_is_applied() {
    let world = world().await;
    let old = image(&world);
    delete(&world).await;
    create(&world, wire_name()).await;
    let groups = &world.broker().groups;
    groups.on_applied(old);
    let new = image(&world);
    let is_taken = commit(&world, &new, 7).await;
    groups.on_topics_deleted(&[TopicName::new(TOPIC).unwrap()]);
    groups.on_applied(Arc::clone(&new));
    assert_eq!((is_taken, committed(&world)), (false, -1));
    assert!(commit(&world, &new, 8).await);
    assert_eq!(committed(&world), 8);
}

#[tokio::test]
async fn offsets_are_readable_once_coordinators_have_loaded() {
    let mut world = world().await;
    assert!(commit(&world, &image(&world), 3).await);
    world.restart().await;
    world.broker().groups.shards.wait_for_load().await;
    assert_eq!(committed(&world), 3);
}

// P-81, F-2: pending requests get the same errors as in Kafka.
#[tokio::test]
async fn deletion_fails_pending_requests_with_unknown_topic() {
    const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
    let world = world().await;
    let partition = world.broker().replicas.by_name(TOPIC, 0).unwrap();
    let requested = m::fetch_request::FetchPartition::default().with_partition_max_bytes(1000);
    let topic = m::fetch_request::FetchTopic::default()
        .with_topic(wire_name())
        .with_partitions(vec![requested]);
    let request = m::FetchRequest::default()
        .with_replica_id((-1).into())
        .with_session_epoch(-1)
        .with_max_wait_ms(60_000)
        .with_min_bytes(1)
        .with_max_bytes(1000)
        .with_topics(vec![topic]);
    let fetch = world.call::<_, m::FetchResponse>(11, &request);
    // Simulate a produce request with acks=all that is waiting for its acknowledgement.
    let never = appended_at(&partition, 0);
    let commit =
        Appender::of(&partition).acknowledged(&never, RequiredAcks::All, Duration::from_secs(60));
    let (fetched, committed, ()) = tokio::join!(fetch, commit, delete(&world));
    let code = fetched.responses[0].partitions[0].error_code;
    assert_eq!(code, UNKNOWN_TOPIC_OR_PARTITION);
    assert_eq!(committed, Err(CommitError::Deleted));

    // Requests that looked up the partition just before the deletion also fail.
    let gone = Some(PartitionError::Unknown);
    assert_eq!(Leader::of(&partition).delete_records(0).err(), gone);
    let earliest = ListOffsetsTimestamp::Earliest;
    let listed = reads::list_offset(
        &partition,
        &world.broker().io,
        earliest,
        IsolationLevel::ReadUncommitted,
    );
    assert_eq!(listed.await.err(), gone);
}
