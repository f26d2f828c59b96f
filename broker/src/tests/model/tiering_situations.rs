//! Targeted tests of uploads, retention and reads of a tiered partition.

use std::sync::Arc;
use std::time::Duration;

use futures::poll;
use prometheus_client::registry::Registry;
use strandline_bucket::testing::{Fault, FaultyStore, On};
use strandline_bucket::{Bucket, BucketOptions};
use strandline_coordinator::{Producer, TransactionEnd};
use strandline_hosting::tier_state::{lag, local_retention};
use strandline_hosting::tiering::{self, TierTurn};
use strandline_hosting::{Appender, Chain};
use strandline_partition::ChainHandle;
use strandline_records::{BatchBuilder, Compression};
use strandline_tiering::{
    ExpireRequest, Leadership, RemotePartitionId, RemoteTier, RemoteTierOptions, TieringError,
};
use strandline_types::{ArrivalGrace, BrokerId, RequiredAcks, TimestampType, TopicId};

use crate::tests::model::client::Deadline;
use crate::tests::model::plan::{APPEND_TIME, Setup, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, batch, tier_all, world_of, write};
use crate::tests::model::world::World;

pub(super) async fn tier_once(world: &World) -> bool {
    let io = &world.broker().io;
    tiering::take_one_turn(&world.partition(TIERED), io)
        .await
        .unwrap()
}

/// Returns a chain in this store, to which the tiered partition's leader may write.
fn chain_in(store: &Arc<FaultyStore>, world: &World) -> Chain {
    let registry = &mut Registry::default();
    let bucket = Bucket::over_store(Arc::clone(store), BucketOptions::default(), registry);
    let options = RemoteTierOptions::new(bucket, "cluster", BrokerId(1), "/nowhere".into());
    let tier = RemoteTier::open(options, registry).unwrap();
    let id = RemotePartitionId {
        topic_id: TopicId(uuid::Uuid::from_u128(1)),
        topic: TOPICS[TIERED].to_owned(),
        partition: 0,
    };
    let chain = Chain::new(Some(Arc::new(tier)), id);
    chain.set_write_epoch(Some(world.partition(TIERED).leader_epoch()));
    chain
}

#[tokio::test]
async fn a_late_commit_of_an_upload_does_not_delay_the_newer_records() {
    const OVERDUE_MS: u64 = 2 * 86_400_000;
    let world = world_of(Setup {
        local_retention_bytes: -1,
        ..SETUP
    })
    .await;
    let store = FaultyStore::in_memory();
    let chain = chain_in(&store, &world);
    let partition = world.partition(TIERED);
    let epoch = partition.leader_epoch();
    let io = &world.broker().io;
    let turn = async || {
        TierTurn::new(&partition, epoch, chain.clone(), io)
            .run()
            .await
    };
    write(&world, TIERED, 1).await;
    turn().await.unwrap();
    world.advance(OVERDUE_MS);
    store.plan(On::Put, "/manifest/", [Some(Fault::Denied)]);
    assert!(turn().await.is_err());

    write(&world, TIERED, 1).await;
    world.advance(OVERDUE_MS);
    store.heal();
    while turn().await.unwrap() {}
    assert_eq!(chain.open().await.unwrap().view().end_offset(), Some(2));
}

// L-5: with zero local retention, the log rolls at each retention check, not at each tiering run.
#[tokio::test]
async fn zero_local_retention_does_not_roll_on_each_upload() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    tier_all(&world, TIERED).await;
    write(&world, TIERED, 1).await;
    let partition = world.partition(TIERED);
    for _ in 0..3 {
        assert!(!tier_once(&world).await);
    }
    assert_eq!(partition.log.segments().active_base_offset(), 2);
    local_retention::apply(&partition, world.now_ms()).unwrap();
    assert_eq!(partition.log.segments().active_base_offset(), 3);
    world.wait_until_sealed(TIERED);
    assert!(tier_once(&world).await);
    assert!(!tier_once(&world).await);
    assert_eq!(partition.log.local_log_start_offset(), 3);
}

// S-1: after the clock is set back, the age of earlier records is unknown.
#[tokio::test]
async fn backward_clock_jump_does_not_delay_uploads() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    tier_all(&world, TIERED).await;
    write(&world, TIERED, 1).await;
    let partition = world.partition(TIERED);
    assert!(!tiering::is_due(&partition));
    world.set_wall_ms(world.now_ms() - 10 * 3_600_000);
    assert!(tiering::is_due(&partition));
    tier_once(&world).await;
    assert_eq!(lag::highest_tiered_offset(&partition), Some(2));
    assert!(!tiering::is_due(&partition));
}

// S-21: retention deletes whole segments, so a log may stay slightly above its size limit.
#[tokio::test]
async fn log_at_its_size_limit_needs_no_tiering_until_retention_is_due() {
    let world = world_of(Setup {
        retention_bytes: 1,
        ..SETUP
    })
    .await;
    let partition = world.partition(TIERED);
    for _ in 0..3 {
        write(&world, TIERED, 1).await;
        tier_all(&world, TIERED).await;
        world.advance(10);
    }
    tier_once(&world).await;
    assert_eq!(partition.log.log_start_offset(), 2);
    let view = partition.chain().get().unwrap().view();
    assert!(view.size_in_bytes() > 1 && view.segment_count() == 1);
    assert!(!tiering::is_due(&partition));
    world.advance(10);
    assert!(tiering::is_due(&partition));
}

// S-5, S-21: uploads must continue after a failed expiry, or the local disk would fill up.
#[tokio::test]
async fn failed_expiry_does_not_block_uploads() {
    let world = world_of(Setup {
        retention_bytes: 1,
        ..SETUP
    })
    .await;
    let store = FaultyStore::in_memory();
    let chain = chain_in(&store, &world);
    let partition = world.partition(TIERED);
    let epoch = partition.leader_epoch();
    let remote = chain.open().await.unwrap();
    for at in 0..3 {
        write(&world, TIERED, 1).await;
        let range = strandline_log::LogRange::of(&partition.log, at, at + 1)
            .unwrap()
            .unwrap();
        remote
            .uploader()
            .upload(Arc::new(range), at + 1, epoch, world.now_ms())
            .await
            .unwrap();
    }
    write(&world, TIERED, 1).await;
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
    let turn = |epoch| TierTurn::new(&partition, epoch, chain.clone(), &world.broker().io);
    store.plan(On::Put, "", [Some(Fault::Denied)]);
    let mut failed = turn(epoch);
    assert!(failed.run().await.unwrap());
    assert_eq!(remote.view().segment_count(), 4);
    turn(epoch).run().await.unwrap();
    assert_eq!(remote.view().segment_count(), 4, "the retry must wait");
    world.advance(10);
    let stale = turn(epoch + 7).run().await;
    assert!(stale.is_err(), "the caller must learn of a leader change");
    turn(epoch).run().await.unwrap();
    assert!(remote.view().segment_count() < 4);
    assert_eq!(failed.log_step_failures(), 1);

    // Retention also fails if the topic is deleted during the turn, but that needs no warning.
    partition.delete().unwrap();
    assert_eq!(failed.log_step_failures(), 0);
}

// S-21: with LogAppendTime, a batch keeps the client's base timestamp even if the client's clock is
// wrong.
#[tokio::test]
async fn log_append_time_segment_ignores_future_client_timestamps() {
    let world = world_of(SETUP).await;
    let ahead = world.now_ms() * 1000;
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    builder.append(ahead, Some(b"k"), Some(b"v"), &[]).unwrap();
    let batch = builder.build().unwrap().to_bytes();
    let (code, _) = world.produce(9, None, APPEND_TIME, batch).await;
    assert_eq!(code, 0);
    tier_all(&world, APPEND_TIME).await;
    let view = world.partition(APPEND_TIME).chain().get().unwrap().view();
    let segment = &view.manifest().inline[0];
    assert_eq!(segment.max_timestamp, world.now_ms());
    assert_eq!(segment.min_timestamp, world.now_ms());
}

// F-60: the manifests keep loading after the fetch that needed them has timed out.
#[tokio::test]
async fn chain_is_opened_even_if_the_caller_is_cancelled() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 1).await;
    let id = RemotePartitionId {
        topic_id: TopicId(uuid::Uuid::from_u128(1)),
        topic: TOPICS[TIERED].to_owned(),
        partition: 0,
    };
    let remote = Chain::new(world.broker().replicas.tier().cloned(), id);
    {
        let opening = remote.open();
        tokio::pin!(opening);
        assert!(poll!(&mut opening).is_pending());
    }
    let deadline = Deadline::begin();
    while remote.get().is_none() {
        assert!(!deadline.is_over(), "the chain was never opened");
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn topic_metrics_are_removed_with_the_last_partition() {
    let store = FaultyStore::in_memory();
    let options = BucketOptions::default();
    let mut registry = Registry::default();
    let bucket = Bucket::over_store(store, options, &mut registry);
    let options = RemoteTierOptions::new(bucket, "cluster", BrokerId(1), "/nowhere".into());
    let tier = RemoteTier::open(options, &mut registry).unwrap();
    let has_topic = || {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        text.contains("topic=\"gone\"")
    };
    let leadership = Leadership::default();
    leadership.begin(0);
    let open = async |partition| {
        let topic_id = TopicId(uuid::Uuid::from_u128(1));
        let topic = "gone".to_owned();
        let id = RemotePartitionId {
            topic_id,
            topic,
            partition,
        };
        tier.open_partition(id, leadership.clone()).await.unwrap()
    };
    let first = open(0).await;
    let second = open(1).await;
    assert!(has_topic());
    first.deleter().delete_all(0, 0).await.unwrap();
    drop(first);
    assert!(has_topic());
    drop(second);
    assert!(!has_topic());
}

// F-26
#[tokio::test]
async fn r18_follower_or_deposed_leader_reads_the_manifest_again() {
    let world = world_of(SETUP).await;
    let partition = world.partition(TIERED);
    write(&world, TIERED, 1).await;
    tier_all(&world, TIERED).await;
    let leader = partition.chain().get().unwrap();
    let follower = Chain::new(world.broker().replicas.tier().cloned(), leader.id().clone());
    follower.open().await.unwrap();
    let read = |offset| {
        follower.read(move |remote| async move { remote.reader().read(offset, 1, true).await })
    };
    write(&world, TIERED, 1).await;
    tier_all(&world, TIERED).await;
    assert_eq!(read(1).await.unwrap().end_offset, 2);
    let deposed = follower.fresh();
    deposed.set_write_epoch(Some(partition.leader_epoch()));
    deposed.open().await.unwrap();
    let request = ExpireRequest {
        log_start_offset: 1,
        retention_ms: -1,
        arrival_grace: ArrivalGrace::NONE,
        retention_bytes: -1,
        local_unuploaded_bytes: 0,
        without_grace: true,
    };
    // The second call deletes the object.
    for _ in 0..2 {
        leader
            .retention()
            .expire(request, partition.leader_epoch(), world.now_ms())
            .await
            .unwrap();
    }
    // The old manifest still lists the missing object, so using it would cause a storage error.
    for chain in [&follower, &deposed] {
        let gone = chain.read(|remote| async move { remote.reader().read(0, 1, true).await });
        let gone = gone.await;
        assert!(
            matches!(gone, Err(TieringError::OutOfRange { .. })),
            "{gone:?}"
        );
    }
}

// H-10: the bucket can have the records of a transaction whose marker the leader does not have.
#[tokio::test]
async fn a_restore_ends_the_transaction_that_is_open_at_the_tiered_end() {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 1).await;
    let (id, epoch) = world.init(1).await;
    let produced = world.produce_once(12, Some(1), TIERED, batch((id, epoch), 0));
    assert_eq!(produced.await.0, 0);
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
    let abort = TransactionEnd {
        producer: Producer { id, epoch },
        committed: false,
        coordinator_epoch: 0,
        raises_epoch: false,
        sent_ms: None,
        decided_ms: None,
    };
    let marker = Appender::of(&partition)
        .append_marker(abort, world.now_ms())
        .unwrap();
    let committed =
        Appender::of(&partition).acknowledged(&marker, RequiredAcks::All, Duration::from_secs(60));
    committed.await.unwrap();
    assert!(tier_once(&world).await);
    drop(partition);

    let folder = format!("log/{}-0", TOPICS[TIERED]);
    world
        .restart_with(|data| std::fs::remove_dir_all(data.join(folder)).unwrap())
        .await;
    world.restore().await;
    let fetched = world.fetch(TIERED, true, 0, 1 << 20).await;
    // The coordinator repeats the marker at offset 2, before or after this fetch.
    assert_eq!(fetched.code, 0);
    assert!(fetched.last_stable >= 3, "{fetched:?}");
    assert_eq!(fetched.aborted, Some(vec![(id, 1)]));
}
