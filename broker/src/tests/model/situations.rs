//! Targeted tests of situations that the random histories rarely reach.

use std::path::Path;
use std::pin::pin;
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use futures::future::join_all;
use futures::poll;
use parking_lot::Mutex;
use strandline_coordinator::{Producer, TransactionEnd};
use strandline_hosting::tier_state::lag;
use strandline_hosting::{Appender, Leader, LedPartition, tiering};
use strandline_metadata::FeatureUpdate;
use strandline_metadata::features::TRANSACTION_VERSION;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};
use strandline_wire::{ErrorCode, messages as m};

use crate::tests::model::client::{Deadline, Pid};
use crate::tests::model::plan::{APPEND_TIME, COMPACTED, PLAIN, Setup, TIERED, TOPICS};
use crate::tests::model::world::World;

/// Settings that keep no local copy of tiered records.
pub(super) const SETUP: Setup = Setup {
    segment_bytes: 1 << 20,
    retention_ms: -1,
    retention_bytes: -1,
    local_retention_bytes: 0,
};

async fn world() -> World {
    world_of(SETUP).await
}

pub(super) async fn world_of(setup: Setup) -> World {
    let world = World::new(setup.clone()).await;
    world.prepare(&setup).await;
    world
}

/// Builds a single-record batch.
pub(super) fn plain_record() -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    builder.append(1, Some(b"k"), Some(b"v"), &[]).unwrap();
    builder.build().unwrap().to_bytes()
}

/// Writes `count` single-record batches and returns the first offset.
pub(super) async fn write(world: &World, topic: usize, count: usize) -> Offset {
    let mut first = None;
    for _ in 0..count {
        let (code, (offset, _)) = world.produce(9, None, topic, plain_record()).await;
        assert_eq!(code, 0);
        first.get_or_insert(offset);
    }
    first.unwrap()
}

/// Tiers all written records and returns the highest offset in the bucket.
pub(super) async fn tier_all(world: &World, topic: usize) -> Option<Offset> {
    let partition = world.partition(topic);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(topic);
    // A small segment would wait for further records.
    if let Some(led) = LedPartition::of(&partition) {
        led.seal_and_upload(Offset::MAX);
    }
    let io = &world.broker().io;
    while tiering::take_one_turn(&partition, io).await.unwrap() {}
    lag::highest_tiered_offset(&partition)
}

/// Builds a transactional single-record batch.
pub(super) fn batch(pid: Pid, sequence: i32) -> Bytes {
    let builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    let mut builder = builder
        .with_producer(pid.0, pid.1, sequence)
        .transactional();
    builder.append(1, Some(b"k"), Some(b"v"), &[]).unwrap();
    builder.build().unwrap().to_bytes()
}

// P-74: a late marker of the previous transaction must not fail the next transaction.
#[tokio::test]
async fn marker_during_verification_does_not_fail_the_produce() {
    let deadline = Deadline::begin();
    while !produce_around_a_late_marker().await {
        assert!(
            !deadline.is_over(),
            "the produce never waited for the coordinator"
        );
    }
}

/// Returns `false` if the coordinator's write finished so quickly that the produce did not wait.
async fn produce_around_a_late_marker() -> bool {
    let world = world().await;
    let pid = world.init(1).await;
    let produced = world.produce_once(12, Some(1), PLAIN, batch(pid, 0));
    tokio::pin!(produced);
    let partition = world.partition(PLAIN);
    if poll!(&mut produced).is_ready() || partition.log.log_end_offset() > 0 {
        return false;
    }
    let late = TransactionEnd {
        producer: Producer {
            id: pid.0,
            epoch: pid.1,
        },
        committed: true,
        coordinator_epoch: 0,
        raises_epoch: false,
        sent_ms: None,
        decided_ms: None,
    };
    let now_ms = world.now_ms();
    Appender::of(&partition)
        .append_marker(late, now_ms)
        .unwrap();
    let (code, (offset, _)) = produced.await;
    assert_eq!((code, offset), (0, 1));
    true
}

// A-5, D-60: the Java client accepts finalized features only if their epoch has increased.
#[tokio::test]
async fn the_epoch_of_the_finalized_features_grows_with_each_change() {
    let mut world = world().await;
    let mut last = finalized(&world).await;
    assert_eq!(last.0, 2);
    for level in [1, 0, 2] {
        let update = FeatureUpdate {
            name: TRANSACTION_VERSION.to_owned(),
            level,
            allow_downgrade: true,
        };
        let metadata = &world.broker().metadata;
        metadata.update_features(vec![update], false).await.unwrap();
        let now = finalized(&world).await;
        assert!(now.0 == level && now.1 > last.1, "{now:?} after {last:?}");
        world.restart().await;
        last = finalized(&world).await;
        assert!(last.0 == level && last.1 >= now.1, "{last:?} after {now:?}");
    }
}

// P-71, T-53: a client mixes transaction versions 1 and 2, and writes while its previous
// transaction is completing.
#[tokio::test]
async fn partitions_closed_by_concurrent_markers_are_added_to_the_next_transaction() {
    let world = world().await;
    let mut pid = world.init(1).await;
    for _ in 0..20 {
        let first = world.produce(12, Some(1), PLAIN, batch(pid, 0)).await;
        assert_eq!(first.0, 0);
        // Before version 5 the epoch does not change. The response is sent before the markers are
        // written.
        assert_eq!(world.end(4, 1, pid, true).await.0, 0);
        let both = [(PLAIN, batch(pid, 1)), (COMPACTED, batch(pid, 0))];
        let response = world.produce_to(12, Some(1), &both).await;
        world.wait_until_settled().await;
        // Regardless of the response, the coordinator must know and end every transaction that is
        // open in a log.
        pid = world.init(1).await;
        world.wait_until_settled().await;
        for topic in [PLAIN, COMPACTED] {
            let offsets = world.partition(topic).log.offsets();
            assert_eq!(offsets.last_stable, offsets.log_end, "{response:?}");
        }
    }
}

// Without deduplication, a small request could cause an arbitrarily large response.
#[tokio::test]
async fn duplicate_request_entries_get_one_response_entry() {
    let mut world = world().await;
    let topic = m::metadata_request::MetadataRequestTopic::default()
        .with_name(Some(m::TopicName(TOPICS[PLAIN].into())));
    let request = m::MetadataRequest::default().with_topics(Some(vec![topic; 100]));
    let response: m::MetadataResponse = world.call(9, &request).await;
    assert_eq!(response.topics.len(), 1);

    let node_id = world.broker().node_id.0.to_string();
    let resource = m::describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(4)
        .with_resource_name(node_id.into())
        .with_configuration_keys(None);
    let request = m::DescribeConfigsRequest::default().with_resources(vec![resource; 100]);
    let response: m::DescribeConfigsResponse = world.call(4, &request).await;
    assert_eq!(response.results.len(), 1);

    let group = m::GroupId("g".into());
    let request = m::DescribeGroupsRequest::default().with_groups(vec![group.clone(); 100]);
    let response: m::DescribeGroupsResponse = world.call(5, &request).await;
    assert_eq!(response.groups.len(), 1);

    let topic = m::offset_fetch_request::OffsetFetchRequestTopics::default()
        .with_name(m::TopicName(TOPICS[PLAIN].into()))
        .with_partition_indexes(vec![0; 100]);
    let of = |topics| {
        m::offset_fetch_request::OffsetFetchRequestGroup::default()
            .with_group_id(group.clone())
            .with_topics(topics)
    };
    let some = of(Some(vec![topic; 10]));
    let groups = [vec![of(None); 100], vec![some; 10]].concat();
    let request = m::OffsetFetchRequest::default().with_groups(groups);
    let response: m::OffsetFetchResponse = world.call(8, &request).await;
    // One entry for all offsets of the group, plus ten with explicit topics.
    assert_eq!(response.groups.len(), 11);
    world.stop().await;
}

/// Returns the level of `transaction.version` and the epoch of the finalized features.
async fn finalized(world: &World) -> (i16, i64) {
    let request = m::ApiVersionsRequest::default()
        .with_client_software_name("test".into())
        .with_client_software_version("1".into());
    let response: m::ApiVersionsResponse = world.call(4, &request).await;
    let mut features = response.finalized_features.iter();
    let level = features
        .find(|f| f.name.as_str() == TRANSACTION_VERSION)
        .map_or(0, |f| f.max_version_level);
    (level, response.finalized_features_epoch)
}

// S-1, S-5: the bucket and the local log end at the same offset. A power cut loses the files of the
// empty active segment.
#[tokio::test]
async fn tiering_continues_after_a_power_cut_at_a_segment_boundary() {
    let mut world = world_of(Setup {
        local_retention_bytes: -1,
        ..SETUP
    })
    .await;
    write(&world, TIERED, 3).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(2));
    let lose = |logs: &Path| {
        let folder = logs.join(format!("{}-0", TOPICS[TIERED]));
        for kind in ["log", "index", "timeindex"] {
            let lost = std::fs::remove_file(folder.join(format!("{:020}.{kind}", 3)));
            assert!(kind != "log" || lost.is_ok());
        }
    };
    world.power_cut(lose).await;
    world.restore().await;
    assert_eq!(write(&world, TIERED, 1).await, 3);
    assert_eq!(tier_all(&world, TIERED).await, Some(3));
    let read = world.fetch(TIERED, false, 0, 1 << 20).await;
    assert_eq!(read.batches.len(), 4);
}

// X-58, S-24: a topic may be deleted before its state has been read from the bucket.
#[tokio::test]
async fn topic_deleted_during_restore_is_removed_from_the_bucket() {
    let mut world = world().await;
    write(&world, TIERED, 3).await;
    tier_all(&world, TIERED).await;
    let topic_id = world.partition(TIERED).log.topic_id();
    assert_eq!(world.segment_objects(topic_id).len(), 1);
    world
        .set_config(4, "", "strandline.undo.window.ms", 0)
        .await;
    world.power_cut(|_| ()).await;
    assert!(world.broker().replicas.by_name(TOPICS[TIERED], 0).is_err());
    world.delete_topics().await;
    world.create_topics(&SETUP).await;
    assert_eq!(write(&world, TIERED, 1).await, 0);
    let waiting = world.broker().replicas.to_restore();
    assert!(
        waiting.iter().all(|id| id.topic.is_internal()),
        "{waiting:?}"
    );
    let deadline = Deadline::begin();
    while !world.segment_objects(topic_id).is_empty() {
        assert!(
            !deadline.is_over(),
            "the topic's segments are still in the bucket"
        );
        tokio::task::yield_now().await;
    }
}

// D-45
#[tokio::test]
async fn settings_changed_during_restore_apply_to_the_partition() {
    const TOPIC: i8 = 2;
    const BROKER: i8 = 4;
    let mut world = world().await;
    for (kind, resource, name, value) in [
        (BROKER, "", "log.flush.interval.messages", 7),
        (TOPIC, TOPICS[TIERED], "flush.messages", 9),
    ] {
        write(&world, TIERED, 1).await;
        tier_all(&world, TIERED).await;
        world.power_cut(|_| ()).await;
        assert!(world.broker().replicas.by_name(TOPICS[TIERED], 0).is_err());
        world.set_config(kind, resource, name, value).await;
        world.restore().await;
        let partition = world.partition(TIERED);
        assert_eq!(partition.config().flush_messages, value);
        assert_eq!(partition.log.config().flush_messages, value);
    }
}

// F-4, F-62: an unreadable partition must not use up the byte budget of later partitions.
#[tokio::test]
async fn failing_cold_partition_does_not_block_later_partitions() {
    let world = world().await;
    for topic in [TIERED, APPEND_TIME] {
        write(&world, topic, 2).await;
        tier_all(&world, topic).await;
        assert_eq!(world.partition(topic).log.local_log_start_offset(), 2);
    }
    write(&world, PLAIN, 1).await;
    let broken = world.partition(TIERED).log.topic_id();
    for object in world.segment_objects(broken) {
        std::fs::remove_file(object).unwrap();
    }
    let topics = [(TIERED, 0), (APPEND_TIME, 0), (PLAIN, 0)];
    // In the first two cases, the unreadable partition reserves the whole byte budget. In the
    // third, the second partition's first batch exceeds the per-partition limit.
    for limits in [(1 << 20, 1 << 20), (100, 100), (1, 1 << 20)] {
        let (partition_max_bytes, max_bytes) = limits;
        let read = world
            .fetch_of(&topics, false, partition_max_bytes, max_bytes)
            .await;
        // The objects did not expire, so their absence is a storage error.
        assert_eq!(
            read[0].code,
            ErrorCode::KafkaStorageError.code(),
            "{limits:?}"
        );
        assert!(read[0].batches.is_empty());
        assert_eq!(read[1].code, 0, "{limits:?}");
        let whole = partition_max_bytes == 1 << 20;
        assert_eq!(
            read[1].batches.len(),
            if whole { 2 } else { 1 },
            "{limits:?}"
        );
        // The third partition gets only the remaining budget.
        assert_eq!(read[2].batches.len(), usize::from(whole), "{limits:?}");
    }
}

// F-31, F-60: `remote.fetch.max.wait.ms` limits only the wait for the bucket.
#[tokio::test]
async fn read_committed_fetch_waits_for_a_busy_disk() {
    let world = world().await;
    let pid = world.init(1).await;
    let produced = world.produce_once(12, Some(1), PLAIN, batch(pid, 0));
    assert_eq!(produced.await.0, 0);
    assert_eq!(world.end(5, 1, pid, false).await.0, 0);
    world.wait_until_settled().await;

    let (release, gate) = mpsc::channel::<()>();
    let gate = Arc::new(Mutex::new(gate));
    let mut jobs = pin!(join_all((0..100).map(|_| {
        let gate = Arc::clone(&gate);
        world.broker().io.run(move || gate.lock().recv())
    })));
    assert!(poll!(&mut jobs).is_pending());
    let mut fetch = pin!(world.fetch(PLAIN, true, 0, 1 << 20));
    assert!(poll!(&mut fetch).is_pending());
    world.advance(1000);
    assert!(poll!(&mut fetch).is_pending());

    drop(release);
    let (fetched, _) = tokio::join!(fetch, jobs);
    assert_eq!(fetched.batches.len(), 2);
    assert_eq!(fetched.aborted, Some(vec![(pid.0, 0)]));
}

// L-30: deleted records must not reappear, so even a retry must write the checkpoint to succeed.
#[tokio::test]
async fn delete_records_succeeds_only_after_the_checkpoint_is_written() {
    let world = world().await;
    write(&world, PLAIN, 2).await;
    let partition = world.partition(PLAIN);
    let file = partition.log.log_dir().join("log-start-offset-checkpoint");
    let obstacle = file.with_extension("tmp");
    std::fs::create_dir(&obstacle).unwrap();
    for attempt in 1..=2 {
        let deleted = Leader::of(&partition).delete_records(1);
        assert!(deleted.is_err(), "{attempt}: {deleted:?}");
    }
    std::fs::remove_dir(obstacle).unwrap();
    assert_eq!(Leader::of(&partition).delete_records(1), Ok(1));
    let text = std::fs::read_to_string(file).unwrap();
    assert!(text.contains(&format!("{} 0 1\n", TOPICS[PLAIN])), "{text}");
}
