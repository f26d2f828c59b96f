//! Tests that a period without tiering makes no later leader delete records.

use std::fs;

use crate::tests::model::complaints::set_tiering;
use crate::tests::model::plan::{TIERED, TOPICS};
use crate::tests::model::restored_backups::offsets;
use crate::tests::model::situations::{SETUP, tier_all, world_of, write};
use crate::tests::model::tiering_situations::tier_once;
use crate::tests::model::world::World;

/// Tiers the offsets 0 to 2, and restarts twice without a cold tier.
async fn world_without_tier() -> World {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    tier_all(&world, TIERED).await;
    world.has_tier = false;
    for _ in 0..2 {
        world.restart().await;
        let log = &world.partition(TIERED).log;
        assert_eq!(
            (log.start().stored_offset(), log.log_start_offset()),
            (0, 3)
        );
    }
    world
}

#[tokio::test]
async fn tiered_records_return_with_the_cold_tier() {
    let mut world = world_without_tier().await;
    write(&world, TIERED, 1).await;
    world.has_tier = true;
    world.restart().await;
    tier_all(&world, TIERED).await;
    assert_eq!(offsets(&world).await, [0, 1, 2, 3]);
}

#[tokio::test]
async fn only_deletions_raise_the_start_that_returns_with_tiering() {
    for deleted_to in [0, 2, 3] {
        let world = world_without_tier().await;
        let log = &world.partition(TIERED).log;
        assert_eq!(log.start().delete_records_to(deleted_to).unwrap(), 3);
        let mut config = log.config();
        config.remote = true;
        log.update_config(config);
        assert_eq!(log.log_start_offset(), deleted_to);
    }
}

#[tokio::test]
async fn a_lost_log_does_not_reuse_the_offsets_that_its_chain_has_expired() {
    for records in [1, 5] {
        let mut world = world_of(SETUP).await;
        write(&world, TIERED, 3).await;
        tier_all(&world, TIERED).await;
        world
            .partition(TIERED)
            .log
            .start()
            .delete_records_to(3)
            .unwrap();
        tier_once(&world).await;
        set_tiering(&world, false).await;
        tier_once(&world).await;
        let lose = |dir: &std::path::Path| {
            fs::remove_dir_all(dir.join(format!("log/{}-0", TOPICS[TIERED]))).unwrap();
            fs::remove_file(dir.join("log/log-start-offset-checkpoint")).unwrap();
        };
        world.restart_with(lose).await;
        world.restore().await;
        // H-3: the chain remembers where the lost log has ended.
        assert_eq!(write(&world, TIERED, records).await, 3);
        set_tiering(&world, true).await;
        assert_eq!(tier_all(&world, TIERED).await, Some(2 + records as i64));
        let read = world.fetch(TIERED, false, 3, 1 << 20).await;
        assert_eq!((read.log_start, read.batches.len()), (3, records));
    }
}
