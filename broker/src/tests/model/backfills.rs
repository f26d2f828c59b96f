//! Tests of records that arrive with timestamps beyond their retention (H-16).

use strandline_hosting::tier_state::local_retention;
use strandline_hosting::{late_topics, tiering};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;

use crate::tests::model::plan::{APPEND_TIME, PLAIN, Setup, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, world_of};
use crate::tests::model::world::World;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const MONTH_MS: i64 = 30 * DAY_MS as i64;
const TOPIC_RESOURCE: i8 = 2;

async fn world() -> World {
    world_of(Setup {
        retention_ms: 7 * DAY_MS as i64,
        ..SETUP
    })
    .await
}

async fn write(world: &World, topic: usize, age_ms: i64) {
    let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    batch
        .append(world.now_ms() - age_ms, None, Some(b"v"), &[])
        .unwrap();
    let batch = batch.build().unwrap().to_bytes();
    assert_eq!(world.produce(9, None, topic, batch).await.0, 0);
}

/// Returns the log start offset after this time, and after all work that is then due.
async fn start_after(world: &World, topic: usize, ms: u64) -> i64 {
    world.advance(ms);
    let partition = world.partition(topic);
    local_retention::apply(&partition, world.now_ms()).unwrap();
    world.wait_until_sealed(topic);
    while tiering::is_due(&partition) {
        tiering::take_one_turn(&partition, &world.broker().io)
            .await
            .unwrap();
    }
    partition.log.log_start_offset()
}

#[tokio::test]
async fn a_backfill_stays_for_the_undo_window_in_either_tier() {
    for topic in [PLAIN, TIERED] {
        let world = world().await;
        write(&world, topic, MONTH_MS).await;
        assert_eq!(start_after(&world, topic, 0).await, 0);
        let on_disk = world.partition(topic).log.local_log_start_offset() == 0;
        assert_eq!(on_disk, topic == PLAIN);
        assert_eq!(start_after(&world, topic, 23 * HOUR_MS).await, 0);
        assert_eq!(start_after(&world, topic, 2 * HOUR_MS).await, 1);
    }
}

#[tokio::test]
async fn a_file_from_the_future_stays_for_one_more_window() {
    let mut world = world().await;
    write(&world, PLAIN, MONTH_MS).await;
    // The files have the real time, which is years ahead of this world's.
    world.restart().await;
    assert_eq!(start_after(&world, PLAIN, 0).await, 0);
    assert_eq!(start_after(&world, PLAIN, 23 * HOUR_MS).await, 0);
    assert_eq!(start_after(&world, PLAIN, 2 * HOUR_MS).await, 1);
}

#[tokio::test]
async fn a_topic_is_late_until_its_retention_covers_its_records() {
    let world = world().await;
    write(&world, PLAIN, MONTH_MS / 5).await;
    write(&world, APPEND_TIME, MONTH_MS).await;
    write(&world, TIERED, MONTH_MS).await;
    let late = || Vec::from_iter(late_topics(&world.broker().replicas));
    assert_eq!(late(), [(TOPICS[TIERED].to_owned(), MONTH_MS)]);
    world
        .set_config(TOPIC_RESOURCE, TOPICS[TIERED], "retention.ms", 3 * MONTH_MS)
        .await;
    assert_eq!(late(), []);
}
