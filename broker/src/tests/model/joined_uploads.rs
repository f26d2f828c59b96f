//! Tests of uploads that join several local segments. Rules: S-8.

use std::fs;
use std::path::Path;

use strandline_hosting::tier_state::{lag, local_retention};
use strandline_hosting::tiering::{self, outage};
use strandline_log::{CleanerOptions, LogCleaner};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;

use crate::tests::model::plan::{COMPACTED, Setup, TIERED, TOPICS};
use crate::tests::model::restored_backups::offsets;
use crate::tests::model::situations::{SETUP, batch, tier_all, world_of, write};
use crate::tests::model::tiering_situations::tier_once;
use crate::tests::model::world::World;

const TOPIC: i8 = 2;
const DELAY_MS: u64 = 3_600_000;
const HOUR_MS: i64 = 3_600_000;

/// The test's records are from 1970, and the markers from the present.
async fn world(local_retention_bytes: i64) -> World {
    let world = world_of(Setup {
        local_retention_bytes,
        ..SETUP
    })
    .await;
    world
        .set_config(TOPIC, TOPICS[TIERED], "segment.ms", i64::MAX)
        .await;
    world
}

fn roll(world: &World) {
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
}

/// Writes one batch, with a record for each of the hours.
async fn write_at(world: &World, hours: &[i64]) {
    let mut builder = BatchBuilder::new(Compression::Lz4, TimestampType::CreateTime, 0);
    for hour in hours {
        builder.append(hour * HOUR_MS, None, None, &[]).unwrap();
    }
    let batch = builder.build().unwrap().to_bytes();
    assert_eq!(world.produce(9, None, TIERED, batch).await.0, 0);
}

fn objects(world: &World) -> u64 {
    let remote = world.partition(TIERED).chain().get().unwrap();
    remote.view().segment_count()
}

#[tokio::test]
async fn small_segments_wait_and_share_an_object_with_their_aborts_and_producers() {
    let mut world = world(-1).await;
    let mut pid = world.init(1).await;
    let mut aborted = Vec::new();
    for _ in 0..3 {
        let (code, (offset, _)) = world.produce(12, Some(1), TIERED, batch(pid, 0)).await;
        assert_eq!(code, 0);
        aborted.push((pid.0, offset));
        roll(&world);
        pid = world.end(5, 1, pid, false).await.1;
        world.wait_until_settled().await;
        roll(&world);
    }
    let idempotent = world.init_idempotent().await;
    let builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    let mut builder = builder.with_producer(idempotent.0, idempotent.1, 0);
    builder.append(1, None, None, &[]).unwrap();
    let last = builder.build().unwrap().to_bytes();
    assert_eq!(world.produce(9, None, TIERED, last.clone()).await.1.0, 6);
    let partition = world.partition(TIERED);
    assert!(!tier_once(&world).await && !tiering::is_due(&partition));
    assert_eq!(outage::backlog_bytes(&partition), 0);

    world.advance(DELAY_MS + 1);
    assert!(tier_once(&world).await);
    assert_eq!(lag::highest_tiered_offset(&partition), Some(6));
    assert_eq!(objects(&world), 1);

    let lose_logs = |data_dir: &Path| fs::remove_dir_all(data_dir.join("log")).unwrap();
    drop(partition);
    world.restart_with(lose_logs).await;
    world.consent_and_restore().await;
    let fetched = world.fetch(TIERED, true, 0, 1 << 20).await;
    assert_eq!(fetched.batches.len(), 7);
    assert_eq!(fetched.aborted, Some(aborted));
    assert_eq!(world.produce(9, None, TIERED, last).await.1.0, 6);
}

#[tokio::test]
async fn damage_in_a_later_segment_costs_only_its_batch() {
    let world = world(0).await;
    for _ in 0..4 {
        write(&world, TIERED, 3).await;
        roll(&world);
    }
    let partition = world.partition(TIERED);
    let segment = partition.log.folder().join(format!("{:020}.log", 6));
    let mut bytes = fs::read(&segment).unwrap();
    let batch_bytes = bytes.len() / 3;
    bytes[2 * batch_bytes - 1] ^= 1;
    fs::write(&segment, bytes).unwrap();
    assert_eq!(tier_all(&world, TIERED).await, Some(11));
    // The gap counts as one.
    assert_eq!(objects(&world), 3);
    local_retention::apply(&partition, world.now_ms()).unwrap();
    assert_eq!(partition.log.local_log_start_offset(), 12);
    assert_eq!(offsets(&world).await, [0, 1, 2, 3, 4, 5, 6, 8, 9, 10, 11]);
}

#[tokio::test]
async fn a_late_record_counts_for_the_span_of_an_object() {
    for (late_hour, expected) in [(980, 1), (900, 2)] {
        let world = world_of(SETUP).await;
        world
            .set_config(TOPIC, TOPICS[TIERED], "segment.ms", 160 * HOUR_MS)
            .await;
        write_at(&world, &[1000]).await;
        write_at(&world, &[1000, late_hour, 1000]).await;
        roll(&world);
        write_at(&world, &[1100]).await;
        assert_eq!(tier_all(&world, TIERED).await, Some(4));
        assert_eq!(objects(&world), expected);
    }
}

#[tokio::test]
async fn a_joined_object_may_be_merged_if_its_own_records_cover_one_upload_delay() {
    let world = world(-1).await;
    let upload = async || {
        assert!(!tier_once(&world).await);
        world.advance(DELAY_MS + 1);
        assert!(tier_once(&world).await);
        let view = world.partition(TIERED).chain().get().unwrap().view();
        let newest = view.manifest().inline.last().unwrap();
        !newest.is_merged()
    };
    write_at(&world, &[1]).await;
    assert!(upload().await);
    for (before_roll, after_roll, may_be_merged) in [(5, 6, true), (7, 9, false)] {
        write_at(&world, &[before_roll]).await;
        roll(&world);
        write_at(&world, &[after_roll]).await;
        assert_eq!(upload().await, may_be_merged);
    }
    assert_eq!(objects(&world), 3);
}

#[tokio::test]
async fn an_upload_continues_after_a_hole_at_the_end_of_a_segment() {
    let world = world_of(SETUP).await;
    let name = TOPICS[COMPACTED];
    world.set_config(TOPIC, name, "retention.ms", -1).await;
    world
        .set_config(TOPIC, name, "cleanup.policy", "compact,delete")
        .await;
    world.shrink_segments();
    // The last record starts a segment, and replaces the one before it.
    for (key, value_bytes) in [(b"a", 600_000), (b"b", 1), (b"b", 600_000)] {
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        let value = vec![0; value_bytes];
        builder.append(1, Some(key), Some(&value), &[]).unwrap();
        let batch = builder.build().unwrap().to_bytes();
        assert_eq!(world.produce(9, None, COMPACTED, batch).await.0, 0);
    }
    let log = world.partition(COMPACTED).log.clone();
    let now_ms = world.now_ms();
    log.appender().roll(now_ms).unwrap();
    world.wait_until_sealed(COMPACTED);
    let clean = move || {
        let cleaner = LogCleaner::new(CleanerOptions::default());
        cleaner.clean_dirtiest(&[log], now_ms).report().is_some()
    };
    assert!(world.broker().io.run(clean).await.unwrap());
    assert_eq!(world.delete_records(COMPACTED, 1).await, (0, 1));
    world
        .set_config(TOPIC, name, "remote.storage.enable", true)
        .await;
    world.shrink_segments();
    assert_eq!(tier_all(&world, COMPACTED).await, Some(2));
}
