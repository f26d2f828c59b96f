//! Tests of offset commits that complete after their request timed out (G-53).

use std::future::Future;
use std::task::Poll;

use futures::poll;
use strandline_types::CONSUMER_OFFSETS_TOPIC;
use strandline_wire::StrBytes;
use strandline_wire::messages as m;

use crate::tests::model::client::Deadline;
use crate::tests::model::world::World;

pub(super) const GROUP: &str = "group";
const TOPIC: &str = "t";
/// The default of `offsets.commit.timeout.ms`.
const COMMIT_TIMEOUT_MS: u64 = 5_000;

fn wire_name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str(TOPIC))
}

/// Starts a broker with a topic and a group coordinator.
pub(super) async fn world() -> World {
    let world = World::coordinating(GROUP).await;
    create(&world, wire_name()).await;
    world
}

pub(super) async fn create(world: &World, name: m::TopicName) {
    let topic = m::create_topics_request::CreatableTopic::default()
        .with_name(name)
        .with_num_partitions(1)
        .with_replication_factor(1);
    let request = m::CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(60_000);
    let response: m::CreateTopicsResponse = world.call(5, &request).await;
    assert_eq!(response.topics[0].error_code, 0);
}

pub(super) async fn commit(world: &World, offset: i64) -> i16 {
    commit_as(world, GROUP, offset).await
}

pub(super) async fn commit_as(world: &World, group: &'static str, offset: i64) -> i16 {
    let partition = m::offset_commit_request::OffsetCommitRequestPartition::default()
        .with_committed_offset(offset);
    let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(wire_name())
        .with_partitions(vec![partition]);
    let request = m::OffsetCommitRequest::default()
        .with_group_id(StrBytes::from_static_str(group).into())
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    let response: m::OffsetCommitResponse = world.call(8, &request).await;
    response.topics[0].partitions[0].error_code
}

pub(super) async fn fetch(world: &World, require_stable: bool) -> (i16, i64) {
    let topic = m::offset_fetch_request::OffsetFetchRequestTopic::default()
        .with_name(wire_name())
        .with_partition_indexes(vec![0]);
    let request = m::OffsetFetchRequest::default()
        .with_group_id(StrBytes::from_static_str(GROUP).into())
        .with_topics(Some(vec![topic]))
        .with_require_stable(require_stable);
    let response: m::OffsetFetchResponse = world.call(7, &request).await;
    if response.error_code != 0 {
        return (response.error_code, -1);
    }
    let partition = &response.topics[0].partitions[0];
    (partition.error_code, partition.committed_offset)
}

/// Advances the clock until `request` times out.
async fn advance_until_timeout<T>(world: &World, request: impl Future<Output = T>) -> T {
    let mut request = std::pin::pin!(request);
    let deadline = Deadline::begin();
    loop {
        if let Poll::Ready(outcome) = poll!(&mut request) {
            return outcome;
        }
        assert!(!deadline.is_over(), "the request never timed out");
        world.advance(COMMIT_TIMEOUT_MS);
        tokio::task::yield_now().await;
    }
}

// G-53, G-56: the client gets a timeout. Fetches that require stable offsets fail until the commit
// takes effect.
#[tokio::test]
async fn timed_out_commit_still_takes_effect() {
    let world = world().await;
    assert_eq!(commit(&world, 1).await, 0);
    assert_eq!(fetch(&world, true).await, (0, 1));

    let replicas = &world.broker().replicas;
    let offsets = replicas.by_name(CONSUMER_OFFSETS_TOPIC, 0).unwrap();
    let end = offsets.log.written_end_offset();
    // Simulate a stalled disk.
    offsets.log.writer().set_on_written(Box::new(|_| {}));
    {
        let commit = commit(&world, 2);
        tokio::pin!(commit);
        assert_eq!(poll!(&mut commit), Poll::Pending);
        assert_eq!(fetch(&world, true).await, (88, -1));
        assert_eq!(advance_until_timeout(&world, commit).await, 15);
    }
    assert_eq!(fetch(&world, false).await, (0, 1));
    assert_eq!(fetch(&world, true).await, (88, -1));

    let deadline = Deadline::begin();
    while offsets.log.written_end_offset() == end {
        assert!(!deadline.is_over(), "the batch is not written");
        std::thread::yield_now();
    }
    offsets.commit_written();
    assert_eq!(fetch(&world, true).await, (0, 2));
    // The next commit times out too.
    let commit = commit(&world, 3);
    assert_eq!(advance_until_timeout(&world, commit).await, 15);
    // Losing leadership discards the pending commit.
    offsets.stop();
    assert_eq!(fetch(&world, true).await, (0, 2));
}
