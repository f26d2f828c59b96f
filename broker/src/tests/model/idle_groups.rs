//! Tests of the retention that an idle group's offset gets from its topic (G-63).

use crate::tests::model::late_commits::{GROUP, commit, commit_as, fetch, world};
use crate::tests::model::world::World;

const DAY_MS: u64 = 86_400_000;
const TOPIC_RESOURCE: i8 = 2;

async fn set(world: &World, name: &str, value: impl ToString) {
    world.set_config(TOPIC_RESOURCE, "t", name, value).await;
}

/// Returns the committed offset after the next scan, which is this many days later.
async fn offset_after(world: &World, days: u64) -> i64 {
    world.advance(days * DAY_MS);
    // The coordinator completes its appends in order, so this waits for the tombstones.
    assert_eq!(commit_as(world, "other", 0).await, 0);
    fetch(world, false).await.1
}

#[tokio::test]
async fn a_coordinator_without_requests_sees_a_raised_retention() {
    let world = world().await;
    assert_eq!(commit(&world, 5).await, 0);
    set(&world, "retention.ms", 30 * DAY_MS).await;
    assert_eq!(offset_after(&world, 29).await, 5);
    assert_eq!(offset_after(&world, 2).await, -1);
}

#[tokio::test]
async fn the_offset_of_a_compacted_topic_stays_for_400_days_and_a_restart() {
    let mut world = world().await;
    set(&world, "cleanup.policy", "compact").await;
    assert_eq!(commit(&world, 5).await, 0);
    world.restart().await;
    world.wait_for_group_coordinator(GROUP).await;
    assert_eq!(offset_after(&world, 399).await, 5);
    assert_eq!(offset_after(&world, 2).await, -1);
}

// H-13
#[tokio::test]
async fn a_lowered_retention_removes_no_offset_while_it_can_be_undone() {
    let world = world().await;
    set(&world, "retention.ms", 90 * DAY_MS).await;
    assert_eq!(commit(&world, 5).await, 0);
    assert_eq!(offset_after(&world, 20).await, 5);
    set(&world, "retention.ms", DAY_MS).await;
    world.advance(DAY_MS / 2);
    assert_eq!(offset_after(&world, 0).await, 5);
}

#[tokio::test]
async fn the_setting_is_a_minimum() {
    for (retention_days, expected_days) in [(90, 90), (1, 14)] {
        let mut world = world().await;
        set(&world, "retention.ms", retention_days * DAY_MS).await;
        assert_eq!(commit(&world, 5).await, 0);
        world.file.push("offsets.retention.minutes=20160");
        world.restart().await;
        world.wait_for_group_coordinator(GROUP).await;
        assert_eq!(offset_after(&world, expected_days - 1).await, 5);
        assert_eq!(offset_after(&world, 2).await, -1);
    }
}
