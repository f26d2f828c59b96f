//! Tests that a period without tiering makes no later leader delete records.

use std::fs;

use strandline_hosting::tier_state::local_retention;
use strandline_hosting::tiering::leaving;
use strandline_metadata::{AlterConfigs, ConfigAlteration, ConfigResource};

use crate::tests::model::client::alterable;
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

// K-9
#[tokio::test]
async fn no_confirmation_deletes_the_only_copy_of_a_compacted_topics_keys() {
    let world = world_of(SETUP).await;
    let topic = TOPICS[TIERED];
    write(&world, TIERED, 3).await;
    tier_all(&world, TIERED).await;
    let partition = world.partition(TIERED);
    local_retention::apply(&partition, world.now_ms()).unwrap();
    assert_eq!(partition.log.local_log_start_offset(), 3);
    world
        .set_config(2, topic, "remote.storage.enable", true)
        .await;
    world
        .set_config(2, topic, "cleanup.policy", "compact")
        .await;
    let end = [
        ("cleanup.policy", "compact"),
        ("remote.storage.enable", "false"),
        ("remote.log.delete.on.disable", "true"),
    ];
    let changes = end.map(|(name, value)| alterable(name, Some(value)));
    let refusal = world.alter(2, topic, changes.into()).await.error_message;
    assert!(refusal.unwrap().contains("lose the keys"));

    // The records may leave the disk after the handler's check.
    let settings = end.map(|(name, value)| (name.to_owned(), Some(value.to_owned())));
    let request = AlterConfigs {
        resources: vec![(
            ConfigResource::topic(topic),
            ConfigAlteration::Replace(settings.into()),
        )],
        validate_only: false,
    };
    let results = world.broker().controller.alter_configs(request).await;
    assert!(results.unwrap()[0].is_ok());
    for _ in 0..2 {
        tier_once(&world).await;
        for leaving in leaving::all(&world.broker().host()) {
            leaving.step(&[]).unwrap();
        }
    }
    assert_eq!(offsets(&world).await, [0, 1, 2]);
}
