//! Tests of dropping un-tiered records. The system tests cover the watermark and real outages.

use std::fs;

use strandline_hosting::tiering::outage;
use strandline_hosting::{PartitionError, Reader, tiering};
use strandline_tiering::TieringError;

use crate::tests::model::plan::{TIERED, TOPICS};
use crate::tests::model::restored_backups::offsets;
use crate::tests::model::situations::{SETUP, batch, tier_all, world_of, write};
use crate::tests::model::tiering_situations::tier_once;
use crate::tests::model::world::World;

async fn set_policy(world: &World, policy: &str) {
    let name = "strandline.tier.outage.policy";
    world.set_config(2, TOPICS[TIERED], name, policy).await;
}

/// Drops all that the policy allows, and returns the local log start offset.
fn drop_all(world: &World) -> i64 {
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
    if let Some(last) = outage::droppable_segments(&partition).last() {
        outage::drop_below(&partition, last.next_offset);
    }
    partition.log.local_log_start_offset()
}

/// Tiers offsets 0 and 1, drops 2 and 3 from different epochs, and keeps 4 on the disk.
async fn world_after_drop() -> World {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    tier_all(&world, TIERED).await;
    write(&world, TIERED, 1).await;
    world.restart().await;
    write(&world, TIERED, 1).await;
    assert_eq!(drop_all(&world), 2, "the default policy drops nothing");
    set_policy(&world, "drop").await;
    assert_eq!(drop_all(&world), 4);
    write(&world, TIERED, 1).await;
    world
}

#[tokio::test]
async fn k4_older_history_survives_a_drop_and_a_crash() {
    for loses_log_start in [false, true] {
        let mut world = world_after_drop().await;
        if loses_log_start {
            let file = "log/log-start-offset-checkpoint";
            world
                .restart_with(|dir| fs::remove_file(dir.join(file)).unwrap())
                .await;
        } else {
            world.kill().await;
        }
        world.restore().await;
        tier_once(&world).await;
        assert_eq!(offsets(&world).await, [0, 1, 4]);
        assert_eq!(tier_all(&world, TIERED).await, Some(4));
        assert_eq!(offsets(&world).await, [0, 1, 4]);
    }
}

// A replica that still has the records compares these epochs with its log when it leads.
#[tokio::test]
async fn gap_keeps_its_leader_epochs_even_if_the_policy_has_changed() {
    let world = world_after_drop().await;
    set_policy(&world, "refuse").await;
    tier_once(&world).await;
    let partition = world.partition(TIERED);
    let view = partition.chain().get().unwrap().view();
    assert_eq!(view.epoch_for_offset(3), Some(partition.leader_epoch()));
    assert!(view.epoch_for_offset(2) < view.epoch_for_offset(3));
}

#[tokio::test]
async fn unexplained_gap_needs_an_operator() {
    let mut world = world_after_drop().await;
    set_policy(&world, "refuse").await;
    world.restart().await;
    let tiered = tiering::take_one_turn(&world.partition(TIERED), &world.broker().io).await;
    assert!(matches!(
        tiered,
        Err(TieringError::Unaccounted { from: 2, to: 4, .. })
    ));
    set_policy(&world, "drop").await;
    assert_eq!(tier_all(&world, TIERED).await, Some(4));
}

#[tokio::test]
async fn lost_manifests_cause_storage_errors_until_they_are_restored() {
    for (kept, first_lost) in [(0, 0), (1, 2)] {
        let mut world = world_of(SETUP).await;
        for _ in 0..2 {
            write(&world, TIERED, 2).await;
            tier_all(&world, TIERED).await;
        }
        let topic_id = world.partition(TIERED).identity().0;
        let folder = world.segment_objects(topic_id)[0].with_file_name("manifest");
        let mut files: Vec<_> = fs::read_dir(folder)
            .unwrap()
            .map(|f| f.unwrap().path())
            .collect();
        files.sort();
        let lost: Vec<_> = files[kept..]
            .iter()
            .map(|f| (f, fs::read(f).unwrap()))
            .collect();
        lost.iter()
            .for_each(|(file, _)| fs::remove_file(file).unwrap());
        world.restart().await;
        let partition = world.partition(TIERED);
        // Retention is due, but must not take the number of a lost manifest.
        world
            .set_config(2, TOPICS[TIERED], "retention.bytes", 0)
            .await;
        let tiered = tiering::take_one_turn(&partition, &world.broker().io).await;
        assert!(
            matches!(tiered, Err(TieringError::Unaccounted { to: 4, .. })),
            "{tiered:?}"
        );
        assert!(lost.iter().all(|(file, _)| !file.exists()));
        world
            .set_config(2, TOPICS[TIERED], "retention.bytes", -1)
            .await;
        let read = Reader::of(&partition)
            .read_remote(
                first_lost,
                1,
                i64::MAX,
                true,
                &strandline_tiering::ColdFetch::default(),
            )
            .await;
        assert!(matches!(read, Err(PartitionError::Storage)), "{read:?}");
        lost.iter()
            .for_each(|(file, bytes)| fs::write(file, bytes).unwrap());
        world.restart().await;
        tier_once(&world).await;
        assert_eq!(offsets(&world).await, [0, 1, 2, 3]);
    }
}

#[tokio::test]
async fn open_and_aborted_transactions_are_not_dropped() {
    for (commit, local_start) in [(true, 2), (false, 0)] {
        let world = world_of(SETUP).await;
        set_policy(&world, "drop").await;
        let pid = world.init(1).await;
        assert_eq!(world.produce(12, Some(1), TIERED, batch(pid, 0)).await.0, 0);
        assert_eq!(drop_all(&world), 0);
        assert_eq!(world.end(5, 1, pid, commit).await.0, 0);
        world.wait_until_settled().await;
        assert_eq!(drop_all(&world), local_start);
    }
}
