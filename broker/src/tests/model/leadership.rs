//! A broker that stops to lead, and leads again, without a restart.

use std::sync::Arc;
use std::time::Duration;

use futures::poll;
use strandline_hosting::{CommitError, Partition, PartitionError};
use strandline_log::Appended;
use strandline_metadata::{Image, PartitionChangeRecord, Record};
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC, Offset, RequiredAcks};
use strandline_wire::ErrorCode;
use tokio::sync::watch;

use crate::housekeeping;
use crate::tests::model::client::Patience;
use crate::tests::model::late_commits::{self, GROUP};
use crate::tests::model::plan::{TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, plain_record, tier_all, world_of, write};
use crate::tests::model::world::World;

const NOT_LEADER: i16 = ErrorCode::NotLeaderOrFollower.code();

/// What an append in the present leadership returns, for a record at this offset.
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
async fn elect(world: &World, image: &Image, topic: &str, leader: Option<BrokerId>) -> Image {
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

// P-9, P-81, R-9: nothing is taken or given while another broker leads, and nothing is lost by it
#[tokio::test]
async fn a_partition_is_served_again_when_its_leader_comes_back() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    let partition = world.partition(TIERED);
    let old_epoch = partition.leader_epoch();
    let never = appended_at(&partition, 7);
    let waiting = partition.acknowledged(&never, RequiredAcks::All, Duration::from_secs(3600));
    tokio::pin!(waiting);
    assert!(poll!(&mut waiting).is_pending());

    let before = world.broker().metadata.image();
    let away = elect(&world, &before, TOPICS[TIERED], None).await;
    assert_eq!(waiting.await, Err(CommitError::NotLeader));
    let late = partition.acknowledged(&never, RequiredAcks::All, Duration::from_secs(3600));
    assert_eq!(late.await, Err(CommitError::NotLeader));
    let (code, _) = world.produce_once(9, None, TIERED, plain_record()).await;
    assert_eq!(code, NOT_LEADER);
    assert_eq!(
        world.fetch(TIERED, false, 0, 1 << 20).await.code,
        NOT_LEADER
    );
    // One who found the partition before this is refused, too.
    assert_eq!(partition.check_epoch(-1), Err(PartitionError::NotLeader));

    let node = world.broker().node_id;
    elect(&world, &away, TOPICS[TIERED], Some(node)).await;
    assert_eq!(partition.leader_epoch(), old_epoch + 2);
    assert_eq!(write(&world, TIERED, 2).await, 3);
    let fetched = world.fetch(TIERED, false, 0, 1 << 20).await;
    assert_eq!((fetched.code, fetched.high_watermark), (0, 5));
    // What was appended in an earlier leadership may be another's by now.
    let late = partition.acknowledged(&never, RequiredAcks::All, Duration::from_secs(3600));
    assert_eq!(late.await, Err(CommitError::NotLeader));
}

// S-1, S-5: who does not lead writes nothing to the bucket
#[tokio::test]
async fn only_the_leader_uploads() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(1));
    write(&world, TIERED, 2).await;
    let partition = world.partition(TIERED);
    partition.log.roll(world.now_ms()).unwrap();
    world.sealed(TIERED);

    let before = world.broker().metadata.image();
    let away = elect(&world, &before, TOPICS[TIERED], None).await;
    let (io, clock) = (&world.broker().io, world.clock());
    assert!(!matches!(partition.tier(io, clock).await, Ok(true)));
    let chain = partition.remote.open().await.unwrap();
    assert_eq!(chain.highest_offset(), Some(1));
    // A follower frees its disk by what its leader says, and not by a manifest that it read once.
    assert_eq!(partition.remote.highest_offset(), None);

    let node = world.broker().node_id;
    elect(&world, &away, TOPICS[TIERED], Some(node)).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(3));
}

// G-53: the offsets of a group are its coordinator's, which is where the partition is led
#[tokio::test]
async fn a_coordinator_goes_and_comes_back_with_its_partition() {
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
    let patience = Patience::begin();
    let fetched = loop {
        let fetched = late_commits::fetch(&world, false).await;
        if fetched.0 != loading {
            break fetched;
        }
        assert!(!patience.is_over(), "{GROUP} is loaded forever");
        tokio::task::yield_now().await;
    };
    assert_eq!(fetched, (0, 5));
    assert_eq!(late_commits::commit(&world, 7).await, 0);
}

// Restored metadata raise the epochs: the same broker leads on, and what is under way counts.
#[tokio::test]
async fn a_greater_epoch_of_the_same_leader_ends_no_wait() {
    let world = world_of(SETUP).await;
    let partition = world.partition(TIERED);
    let old_epoch = partition.leader_epoch();
    let appended = appended_at(&partition, 2);
    let waiting = partition.acknowledged(&appended, RequiredAcks::All, Duration::from_secs(60));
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
    let again = partition.acknowledged(&appended, RequiredAcks::All, Duration::ZERO);
    assert_eq!(again.await, Ok(()));
}

#[tokio::test]
async fn a_leader_whose_log_has_later_epochs_than_the_metadata_raises_them() {
    let world = world_of(SETUP).await;
    let (partition, host) = (world.partition(TIERED), world.broker().host());
    let seen = partition.leader_epoch() + 10;
    partition.log.begin_leadership(seen).unwrap();
    host.controller.raise_leader_epochs(1).await.unwrap();
    strandline_hosting::isr::raise_missing_epochs(&host).await;
    assert_eq!(partition.leader_epoch(), seen + 1);
}
