//! Tests of tiering and producing with damaged data, lost data, or another writer in the bucket.

use std::fs;

use strandline_hosting::tier_state::lag;
use strandline_hosting::tiering::{self, fencing};
use strandline_tiering::{Leadership, RemotePartitionId, TieringError};

use crate::tests::model::plan::{Setup, TIERED, TOPICS};
use crate::tests::model::restored_backups::offsets;
use crate::tests::model::situations::{SETUP, tier_all, world_of, write};
use crate::tests::model::tiering_situations::tier_once;
use crate::tests::model::world::World;

/// Longer than both the upload delay and the grace period of deleted objects.
const LONG_MS: u64 = 2 * 3_600_000;

fn topic_id(world: &World) -> strandline_types::TopicId {
    let image = world.broker().metadata.image();
    image.topics().by_name(TOPICS[TIERED]).unwrap().id()
}

#[tokio::test]
async fn a_lost_log_is_restored_without_its_last_object_if_the_loss_is_accepted() {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(2));
    for object in world.segment_objects(topic_id(&world)) {
        fs::remove_file(object).unwrap();
    }
    let lose_logs = |data_dir: &std::path::Path| fs::remove_dir_all(data_dir.join("log")).unwrap();
    world.restart_with(lose_logs).await;
    // S-31: this cluster has transactions, and no cut shows that none is open at the tiered end.
    world.broker().replicas.consent_to_restore(true);
    world.restore().await;
    assert_eq!(write(&world, TIERED, 1).await, 3);
}

#[tokio::test]
async fn damaged_local_batch_does_not_block_later_uploads() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 5).await;
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
    let segment = partition.log.folder().join(format!("{:020}.log", 0));
    let mut bytes = fs::read(&segment).unwrap();
    let batch = bytes.len() / 5;
    bytes[2 * batch + batch - 1] ^= 1;
    fs::write(&segment, bytes).unwrap();
    write(&world, TIERED, 1).await;
    assert_eq!(tier_all(&world, TIERED).await, Some(5));
    assert_eq!(partition.log.local_log_start_offset(), 6);
    assert_eq!(offsets(&world).await, [0, 1, 3, 4, 5]);
}

#[tokio::test]
async fn consumer_gets_records_in_every_fetch_while_it_changes_tiers() {
    let world = world_of(SETUP).await;
    const BROKER: i8 = 4;
    world
        .set_config(BROKER, "", "remote.fetch.max.wait.ms", 600_000)
        .await;
    write(&world, TIERED, 4).await;
    for offset in 0..6 {
        if offset == 2 {
            tier_all(&world, TIERED).await;
            assert_eq!(world.partition(TIERED).log.local_log_start_offset(), 4);
            write(&world, TIERED, 2).await;
        }
        let fetched = world.fetch(TIERED, false, offset, 1).await;
        let first = fetched.batches.first().map(|b| b.header().base_offset);
        assert_eq!((fetched.code, first), (0, Some(offset)));
    }
}

// A quiet partition must not roll a segment for every upload.
#[tokio::test]
async fn upload_by_age_does_not_roll_the_segment() {
    let world = world_of(Setup {
        local_retention_bytes: -1,
        ..SETUP
    })
    .await;
    for last in 0..3 {
        write(&world, TIERED, 1).await;
        while tier_once(&world).await {}
        world.advance(LONG_MS);
        while tier_once(&world).await {}
        let partition = world.partition(TIERED);
        assert_eq!(lag::highest_tiered_offset(&partition), Some(last));
        assert_eq!(partition.log.segments().count(), 1);
    }
}

#[tokio::test]
async fn r22_idle_topic_deletes_expired_objects() {
    let world = world_of(Setup {
        retention_bytes: 1,
        ..SETUP
    })
    .await;
    write(&world, TIERED, 3).await;
    tier_all(&world, TIERED).await;
    write(&world, TIERED, 1).await;
    tier_all(&world, TIERED).await;
    let topic_id = topic_id(&world);
    assert_eq!(world.segment_objects(topic_id).len(), 2);
    // The first round expires the segment, and the second deletes it. No new records arrive.
    for _ in 0..2 {
        world.advance(LONG_MS);
        assert!(tiering::is_due(&world.partition(TIERED)));
        while tier_once(&world).await {}
    }
    assert_eq!(world.segment_objects(topic_id).len(), 1);
}

// After its metadata was restored, a leader raises its epoch above the bucket's and continues. It
// stops uploading if a second cluster writes to the same bucket.
#[tokio::test]
async fn uploads_stop_only_for_a_writer_of_another_cluster() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 1).await;
    let partition = world.partition(TIERED);
    let epoch = partition.leader_epoch();
    let id = RemotePartitionId {
        topic_id: topic_id(&world),
        topic: TOPICS[TIERED].to_owned(),
        partition: 0,
    };
    let tier = world.broker().replicas.tier().unwrap();
    let leadership = Leadership::default();
    let other = tier.open_partition(id, leadership.clone()).await.unwrap();
    let take_over = async |epoch| {
        leadership.begin(epoch);
        other.chain().refresh().await.unwrap();
        other
            .chain()
            .take_over(epoch, world.now_ms())
            .await
            .unwrap();
    };
    let fenced_by = async || {
        partition.log.appender().roll(world.now_ms()).unwrap();
        world.wait_until_sealed(TIERED);
        let io = &world.broker().io;
        match tiering::take_one_turn(&partition, io).await {
            Err(TieringError::Fenced { by_epoch, .. }) => by_epoch,
            other => panic!("{other:?}"),
        }
    };

    take_over(epoch + 5).await;
    fencing::on_fenced(&world.broker().host(), &partition, fenced_by().await).await;
    assert!(!tiering::is_stuck(&partition));
    assert_eq!(partition.leader_epoch(), epoch + 6);
    assert_eq!(tier_all(&world, TIERED).await, Some(0));

    // The broker has written a manifest since it started, so restored metadata cannot explain a
    // higher epoch. The other writer must belong to another cluster.
    take_over(epoch + 9).await;
    write(&world, TIERED, 1).await;
    fencing::on_fenced(&world.broker().host(), &partition, fenced_by().await).await;
    assert!(tiering::is_stuck(&partition));
    assert_eq!(partition.leader_epoch(), epoch + 6);
    assert!(!tiering::is_due(&partition));
}
