//! Tests of produce responses with different sets of in-sync replicas. The second broker exists
//! only in the metadata.

use std::time::Duration;

use strandline_hosting::{Appender, CommitError};
use strandline_metadata::Image;
use strandline_types::{BrokerId, RequiredAcks};
use strandline_wire::messages as m;
use strandline_wire::{ErrorCode, StrBytes};

use crate::tests::model::leadership::{appended_at, change_partition};
use crate::tests::model::plan::{PLAIN, TOPICS};
use crate::tests::model::situations::{SETUP, plain_record, world_of, write};
use crate::tests::model::world::World;

pub(super) const OTHER: BrokerId = BrokerId(77);
const TOPIC_CONFIG: i8 = 2;

/// Produces one record and returns the error code.
pub(super) async fn produce(world: &World, acks: i16) -> i16 {
    produce_within(world, acks, 60_000).await
}

async fn produce_within(world: &World, acks: i16, timeout_ms: i32) -> i16 {
    let partition =
        m::produce_request::PartitionProduceData::default().with_records(Some(plain_record()));
    let topic = m::produce_request::TopicProduceData::default()
        .with_name(m::TopicName(StrBytes::from_static_str(TOPICS[PLAIN])))
        .with_partition_data(vec![partition]);
    let request = m::ProduceRequest::default()
        .with_acks(acks)
        .with_timeout_ms(timeout_ms)
        .with_topic_data(vec![topic]);
    let response: m::ProduceResponse = world.call(9, &request).await;
    response.responses[0].partition_responses[0].error_code
}

/// Assigns the partition to two brokers and sets its ISR.
pub(super) async fn replicate(world: &World, image: &Image, in_sync: Vec<BrokerId>) -> Image {
    let replicas = vec![world.broker().node_id, OTHER];
    change_partition(world, image, TOPICS[PLAIN], |change| {
        change.replicas = Some(replicas.into());
        change.isr = Some(in_sync.into());
    })
    .await
}

async fn high_watermark(world: &World) -> i64 {
    world.fetch(PLAIN, false, 0, 1 << 20).await.high_watermark
}

// P-80, P-84
#[tokio::test]
async fn acks_1_waits_for_the_write_and_acks_all_for_the_commit() {
    let world = world_of(SETUP).await;
    let here = world.broker().node_id;
    world
        .set_config(TOPIC_CONFIG, TOPICS[PLAIN], "min.insync.replicas", 1)
        .await;
    write(&world, PLAIN, 1).await;
    let image = world.broker().metadata.image();
    let image = replicate(&world, &image, vec![here, OTHER]).await;
    assert_eq!(produce(&world, 1).await, 0);
    let timed_out = ErrorCode::RequestTimedOut.code();
    assert_eq!(produce_within(&world, -1, 1).await, timed_out);
    // The batch may not have been written within the 1 ms timeout.
    while world.partition(PLAIN).log.written_end_offset() < 3 {
        tokio::task::yield_now().await;
    }
    assert_eq!(high_watermark(&world).await, 1);
    // Removing the lagging follower from the ISR commits the leader's records.
    replicate(&world, &image, vec![here]).await;
    assert_eq!(high_watermark(&world).await, 3);
    assert_eq!(produce(&world, -1).await, 0);
}

// P-10, P-81, P-82
#[tokio::test]
async fn acks_all_is_rejected_below_min_isr() {
    let world = world_of(SETUP).await;
    let here = world.broker().node_id;
    // With only one replica, the effective minimum is 1.
    write(&world, PLAIN, 1).await;
    let partition = world.partition(PLAIN);
    assert_eq!(partition.config().min_insync_replicas, 2);

    let image = world.broker().metadata.image();
    let image = replicate(&world, &image, vec![here]).await;
    let refused = ErrorCode::NotEnoughReplicas.code();
    assert_eq!(produce(&world, -1).await, refused);
    assert_eq!(partition.log.log_end_offset(), 1);
    // Consumers must not see records that the next leader may lack.
    assert_eq!(produce(&world, 1).await, 0);
    assert_eq!(high_watermark(&world).await, 1);

    let committed = appended_at(&partition, 0);
    let result =
        Appender::of(&partition).acknowledged(&committed, RequiredAcks::All, Duration::ZERO);
    assert_eq!(result.await, Err(CommitError::NotEnoughReplicas));
    replicate(&world, &image, vec![here, OTHER]).await;
    let result =
        Appender::of(&partition).acknowledged(&committed, RequiredAcks::All, Duration::ZERO);
    assert_eq!(result.await, Ok(()));
}

// O-4
#[tokio::test]
async fn a_new_leader_refuses_a_lookup_with_a_code_that_librdkafka_does_not_retry() {
    let world = world_of(SETUP).await;
    let here = world.broker().node_id;
    let image = world.broker().metadata.image();
    let mut image = replicate(&world, &image, vec![here, OTHER]).await;
    assert_eq!(produce(&world, 1).await, 0);
    for leader in [None, Some(here)] {
        image = change_partition(&world, &image, TOPICS[PLAIN], |change| {
            change.leader = Some(leader);
        })
        .await;
    }
    let partition = m::list_offsets_request::ListOffsetsPartition::default().with_timestamp(-1);
    let topic = m::list_offsets_request::ListOffsetsTopic::default()
        .with_name(m::TopicName(StrBytes::from_static_str(TOPICS[PLAIN])))
        .with_partitions(vec![partition]);
    let request = m::ListOffsetsRequest::default().with_topics(vec![topic]);
    for (version, expected) in [
        (2, ErrorCode::NotLeaderOrFollower),
        (7, ErrorCode::OffsetNotAvailable),
    ] {
        let response: m::ListOffsetsResponse = world.call(version, &request).await;
        assert_eq!(response.topics[0].partitions[0].error_code, expected.code());
    }
}

//
#[tokio::test]
async fn a_client_that_claims_to_be_a_replica_changes_nothing() {
    let world = world_of(SETUP).await;
    let here = world.broker().node_id;
    write(&world, PLAIN, 1).await;
    let image = world.broker().metadata.image();
    replicate(&world, &image, vec![here, OTHER]).await;
    assert_eq!(produce(&world, 1).await, 0);
    let partition = m::fetch_request::FetchPartition::default()
        .with_fetch_offset(2)
        .with_partition_max_bytes(1 << 20);
    let topic = m::fetch_request::FetchTopic::default()
        .with_topic(m::TopicName(StrBytes::from_static_str(TOPICS[PLAIN])))
        .with_partitions(vec![partition]);
    let request = m::FetchRequest::default()
        .with_replica_id(m::BrokerId(OTHER.0))
        .with_max_bytes(1 << 20)
        .with_session_epoch(0)
        .with_topics(vec![topic]);
    let response: m::FetchResponse = world.call(12, &request).await;
    let code = response.responses[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!(response.session_id, 0);
    assert_eq!(high_watermark(&world).await, 1);
}
