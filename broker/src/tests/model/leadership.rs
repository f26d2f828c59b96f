//! Tests of a broker that loses and regains leadership without a restart.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::poll;
use strandline_hosting::tier_state::lag;
use strandline_hosting::{
    Appender, CommitError, Follower, LeaderOffsets, Partition, PartitionError, tiering,
};
use strandline_log::Appended;
use strandline_metadata::{Image, PartitionChangeRecord, Record, RemoveTopicRecord};
use strandline_tiering::TieringError;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC, Offset, RequiredAcks};
use strandline_wire::ErrorCode;
use tokio::sync::watch;

use crate::server::housekeeping;
use crate::tests::model::client::Deadline;
use crate::tests::model::late_commits::{self, GROUP};
use crate::tests::model::plan::{TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, plain_record, tier_all, world_of, write};
use crate::tests::model::world::World;

const NOT_LEADER: i16 = ErrorCode::NotLeaderOrFollower.code();

/// Returns the result of appending a record at `offset` in the current leader epoch.
pub(super) fn appended_at(partition: &Partition, offset: Offset) -> Appended {
    Appended {
        base_offset: offset,
        last_offset: offset,
        log_append_time_ms: -1,
        log_start_offset: 0,
        duplicate: false,
        leader_epoch: partition.leader_epoch(),
    }
}

/// Gives partition 0 of a topic another leader, or none, as the controller of a cluster does.
pub(super) async fn elect(
    world: &World,
    image: &Image,
    topic: &str,
    leader: Option<BrokerId>,
) -> Image {
    let change = |change: &mut PartitionChangeRecord| change.leader = Some(leader);
    change_partition(world, image, topic, change).await
}

/// Changes partition 0 of a topic in the metadata that the broker sees.
pub(super) async fn change_partition(
    world: &World,
    image: &Image,
    topic: &str,
    change: impl FnOnce(&mut PartitionChangeRecord),
) -> Image {
    let topic_id = image.topics().by_name(topic).unwrap().id();
    let mut record = PartitionChangeRecord::of(topic_id, 0);
    change(&mut record);
    let next = image.after(&[Record::PartitionChange(record)]).unwrap();
    let applied = watch::channel(-1).0;
    housekeeping::apply_image(world.broker(), Arc::new(next.clone()), &applied).await;
    next
}

// P-9, P-81, R-9: a former leader rejects produce and fetch requests but loses no records.
#[tokio::test]
async fn a_partition_is_served_again_when_its_leader_comes_back() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    let partition = world.partition(TIERED);
    let old_epoch = partition.leader_epoch();
    let never = appended_at(&partition, 7);
    let waiting =
        Appender::of(&partition).acknowledged(&never, RequiredAcks::All, Duration::from_secs(3600));
    tokio::pin!(waiting);
    assert!(poll!(&mut waiting).is_pending());

    let before = world.broker().metadata.image();
    let away = elect(&world, &before, TOPICS[TIERED], None).await;
    assert_eq!(waiting.await, Err(CommitError::NotLeader));
    let late =
        Appender::of(&partition).acknowledged(&never, RequiredAcks::All, Duration::from_secs(3600));
    assert_eq!(late.await, Err(CommitError::NotLeader));
    let (code, _) = world.produce_once(9, None, TIERED, plain_record()).await;
    assert_eq!(code, NOT_LEADER);
    assert_eq!(
        world.fetch(TIERED, false, 0, 1 << 20).await.code,
        NOT_LEADER
    );
    // A request that looked up the partition earlier is rejected too.
    assert_eq!(partition.check_epoch(-1), Err(PartitionError::NotLeader));

    let node = world.broker().node_id;
    elect(&world, &away, TOPICS[TIERED], Some(node)).await;
    assert_eq!(partition.leader_epoch(), old_epoch + 2);
    assert_eq!(write(&world, TIERED, 2).await, 3);
    let fetched = world.fetch(TIERED, false, 0, 1 << 20).await;
    assert_eq!((fetched.code, fetched.high_watermark), (0, 5));
    // The old append still fails, because another leader may have overwritten its records.
    let late =
        Appender::of(&partition).acknowledged(&never, RequiredAcks::All, Duration::from_secs(3600));
    assert_eq!(late.await, Err(CommitError::NotLeader));
}

// P-81: a follower reaches the offsets of its truncated appends with the next leader's records.
#[tokio::test]
async fn former_leader_never_reports_a_commit_while_its_log_advances() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    let partition = world.partition(TIERED);
    let appended = appended_at(&partition, 2);
    let image = world.broker().metadata.image();
    elect(&world, &image, TOPICS[TIERED], None).await;

    let (results, received) = std::sync::mpsc::channel();
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                partition.commit_written();
            }
        });
        for results in std::iter::repeat_n(results, 100_000) {
            Appender::of(&partition)
                .on_committed(&appended, move |result| results.send(result).unwrap());
        }
        is_done.store(true, Ordering::Relaxed);
    });
    let failed = received.try_iter().filter(Result::is_err);
    assert_eq!(failed.count(), 100_000);
}

// S-1, S-5
#[tokio::test]
async fn only_the_leader_uploads() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(1));
    write(&world, TIERED, 2).await;
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);

    let before = world.broker().metadata.image();
    let away = elect(&world, &before, TOPICS[TIERED], None).await;
    let io = &world.broker().io;
    assert!(!matches!(
        tiering::take_one_turn(&partition, io).await,
        Ok(true)
    ));
    let chain = partition.chain().open().await.unwrap();
    assert_eq!(chain.highest_offset(), Some(1));
    // The former leader no longer reports a tiered offset. As a follower, it must get that offset
    // from the new leader before it deletes local segments.
    assert_eq!(lag::highest_tiered_offset(&partition), None);

    let node = world.broker().node_id;
    elect(&world, &away, TOPICS[TIERED], Some(node)).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(3));
}

#[tokio::test]
async fn a_turn_of_an_earlier_term_does_nothing() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    let partition = world.partition(TIERED);
    let broker = world.broker();
    let epoch = partition.leader_epoch();
    let chain = partition.chain();
    let mut stale = tiering::TierTurn::new(&partition, epoch, chain, &broker.io);
    let away = elect(&world, &broker.metadata.image(), TOPICS[TIERED], None).await;
    elect(&world, &away, TOPICS[TIERED], Some(broker.node_id)).await;
    let result = stale.run().await;
    assert!(
        matches!(result, Err(TieringError::LeadershipOver { .. })),
        "{result:?}"
    );
    assert_eq!(tier_all(&world, TIERED).await, Some(1));
}

// S-24
#[tokio::test]
async fn replica_that_never_led_deletes_the_objects_of_a_leaderless_partition() {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    tier_all(&world, TIERED).await;
    let (topic_id, _) = world.partition(TIERED).identity();
    // Without its log, the replica does not lead after the restart.
    let folder = format!("log/{}-0", TOPICS[TIERED]);
    world
        .restart_with(|data| std::fs::remove_dir_all(data.join(folder)).unwrap())
        .await;
    // This waits until the broker has applied the real metadata, which would undo the election.
    let broker = world.broker();
    broker.controller.raise_leader_epochs(1).await.unwrap();
    let away = elect(&world, &broker.metadata.image(), TOPICS[TIERED], None).await;
    let replica = broker.replicas.follower(TOPICS[TIERED], topic_id, 0);
    assert_eq!(replica.unwrap().leader_epoch(), -1);
    assert!(!world.segment_objects(topic_id).is_empty());

    let gone = away.after(&[Record::RemoveTopic(RemoveTopicRecord { topic_id })]);
    for stopped in world.broker().replicas.apply(&gone.unwrap()).stopped {
        let deleted = stopped
            .chain
            .delete_all(stopped.leader_epoch, world.clock());
        deleted.await.unwrap();
    }
    assert!(world.segment_objects(topic_id).is_empty());
}

// G-53: only the leader of the group's partition serves its offsets.
#[tokio::test]
async fn coordinator_follows_partition_leadership() {
    let world = late_commits::world().await;
    assert_eq!(late_commits::commit(&world, 5).await, 0);
    let before = world.broker().metadata.image();
    let away = elect(&world, &before, CONSUMER_OFFSETS_TOPIC, None).await;
    let not_coordinator = ErrorCode::NotCoordinator.code();
    assert_eq!(late_commits::commit(&world, 6).await, not_coordinator);
    assert_eq!(late_commits::fetch(&world, false).await.0, not_coordinator);

    let node = world.broker().node_id;
    elect(&world, &away, CONSUMER_OFFSETS_TOPIC, Some(node)).await;
    let loading = ErrorCode::CoordinatorLoadInProgress.code();
    let deadline = Deadline::begin();
    let fetched = loop {
        let fetched = late_commits::fetch(&world, false).await;
        if fetched.0 != loading {
            break fetched;
        }
        assert!(!deadline.is_over(), "{GROUP} never finished loading");
        tokio::task::yield_now().await;
    };
    assert_eq!(fetched, (0, 5));
    assert_eq!(late_commits::commit(&world, 7).await, 0);
}

// Restoring metadata raises the epochs. The leader stays the same, so pending appends remain valid.
#[tokio::test]
async fn epoch_bump_with_the_same_leader_keeps_pending_appends() {
    let world = world_of(SETUP).await;
    let partition = world.partition(TIERED);
    let old_epoch = partition.leader_epoch();
    let appended = appended_at(&partition, 2);
    let waiting = Appender::of(&partition).acknowledged(
        &appended,
        RequiredAcks::All,
        Duration::from_secs(60),
    );
    tokio::pin!(waiting);
    assert!(poll!(&mut waiting).is_pending());
    world
        .broker()
        .controller
        .raise_leader_epochs(2)
        .await
        .unwrap();
    assert_eq!(partition.leader_epoch(), old_epoch + 2);
    write(&world, TIERED, 3).await;
    assert_eq!(waiting.await, Ok(()));
    let again = Appender::of(&partition).acknowledged(&appended, RequiredAcks::All, Duration::ZERO);
    assert_eq!(again.await, Ok(()));
}

#[tokio::test]
async fn leader_raises_the_metadata_epoch_above_its_log() {
    let world = world_of(SETUP).await;
    let partition = world.partition(TIERED);
    let host = world.broker().host();
    let seen = partition.leader_epoch() + 10;
    partition.log.epochs().begin_leadership(seen).unwrap();
    host.controller.raise_leader_epochs(1).await.unwrap();
    strandline_hosting::isr::raise_missing_epochs(&host).await;
    assert_eq!(partition.leader_epoch(), seen + 1);
}

// L-26: a wrong log start offset would make retention delete the tiered records.
#[tokio::test]
async fn follower_without_a_log_start_reads_it_from_the_bucket_before_it_leads() {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    tier_all(&world, TIERED).await;
    let folder = format!("log/{}-0", TOPICS[TIERED]);
    world
        .restart_with(|data| std::fs::remove_dir_all(data.join(folder)).unwrap())
        .await;
    world.restore().await;
    let checkpoint = "log/log-start-offset-checkpoint";
    world
        .restart_with(|data| std::fs::remove_file(data.join(checkpoint)).unwrap())
        .await;
    // This stop must not checkpoint the guessed offset.
    world.restart_with(|_| ()).await;

    let before = world.broker().metadata.image();
    let away = elect(&world, &before, TOPICS[TIERED], None).await;
    elect(&world, &away, TOPICS[TIERED], Some(world.broker().node_id)).await;
    assert!(world.broker().replicas.by_name(TOPICS[TIERED], 0).is_err());
    world.restore().await;
    let offsets = world.partition(TIERED).log.offsets();
    assert_eq!((offsets.log_start, offsets.local_log_start), (0, 3));
}

// L-26
#[tokio::test]
async fn follower_adopts_a_lower_log_start_only_if_the_bucket_has_those_records() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    let partition = world.partition(TIERED);
    partition.log.start().advance_to(3).unwrap();
    let image = world.broker().metadata.image();
    let other = BrokerId(9);
    let replicas = || Some([world.broker().node_id, other].into_iter().collect());
    change_partition(&world, &image, TOPICS[TIERED], |change| {
        change.replicas = replicas();
        change.isr = replicas();
        change.leader = Some(Some(other));
    })
    .await;
    let position = Follower::of(&partition).position().unwrap();
    for (tiered_end, expected) in [(None, 3), (Some(2), 3), (Some(3), 0)] {
        let offsets = LeaderOffsets {
            high_watermark: 3,
            log_start: 0,
            tiered_end,
            removed_end: 0,
            segment_start: None,
            arrival: None,
        };
        Follower::of(&partition)
            .append_fetched(&position, bytes::Bytes::new(), &offsets, 0)
            .unwrap();
        assert_eq!(partition.log.log_start_offset(), expected, "{tiered_end:?}");
    }
}
