//! Tests for failures that users of other systems reported. `tests/complaints.md` explains the
//! numbers.

use std::fs;
use std::sync::Arc;

use bytes::Bytes;
use strandline_hosting::tier_state::{lag, local_retention};
use strandline_hosting::tiering::{self, outage};
use strandline_hosting::{Follower, Leader, LeaderOffsets, Partition, Reader};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{BrokerId, TimestampType};

use crate::tests::model::client::Deadline;
use crate::tests::model::leadership::change_partition;
use crate::tests::model::plan::{APPEND_TIME, Setup, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, plain_record, tier_all, world_of, write};
use crate::tests::model::tiering_situations::tier_once;
use crate::tests::model::world::World;

const KEEP_LOCAL: Setup = Setup {
    local_retention_bytes: -1,
    ..SETUP
};

async fn write_at(world: &World, timestamp: i64) {
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    builder
        .append(timestamp, Some(b"k"), Some(b"v"), &[])
        .unwrap();
    let batch = builder.build().unwrap().to_bytes();
    assert_eq!(world.produce(9, None, TIERED, batch).await.0, 0);
}

/// Tiers all written records without rolling the active segment.
async fn tier_by_age(world: &World) {
    while tier_once(world).await {}
    world.advance(2 * 3_600_000);
    while tier_once(world).await {}
}

#[tokio::test]
async fn k1_size_retention_counts_each_offset_once_after_a_restart() {
    let limit = 3 * plain_record().len() as i64;
    let mut world = world_of(Setup {
        retention_bytes: limit,
        local_retention_bytes: limit,
        ..SETUP
    })
    .await;
    // One sealed segment and half of the active segment are in both tiers.
    write(&world, TIERED, 1).await;
    tier_all(&world, TIERED).await;
    write(&world, TIERED, 1).await;
    tier_by_age(&world).await;
    assert_eq!(
        lag::highest_tiered_offset(&world.partition(TIERED)),
        Some(1)
    );
    write(&world, TIERED, 1).await;
    world.restart().await;
    let partition = world.partition(TIERED);
    local_retention::apply(&partition, world.now_ms()).unwrap();
    tier_once(&world).await;
    assert_eq!(partition.log.log_start_offset(), 0);
    write(&world, TIERED, 1).await;
    world.advance(10);
    tier_once(&world).await;
    assert_eq!(partition.log.log_start_offset(), 1);
}

#[tokio::test]
async fn k5_k12_tier_lag_is_exact_at_a_segment_boundary_and_shows_its_age() {
    let world = world_of(KEEP_LOCAL).await;
    let size = plain_record().len() as u64;
    let lag = || {
        let lag = lag::tier_lag(&world.partition(TIERED), world.now_ms());
        (lag.bytes, lag.age_ms)
    };
    for _ in 0..2 {
        write(&world, TIERED, 1).await;
        assert_eq!(lag(), (size, 0));
        world.advance(5000);
        assert_eq!(lag(), (size, 5000));
        tier_all(&world, TIERED).await;
        assert_eq!(lag(), (0, 0));
    }
}

#[tokio::test]
async fn k6_local_retention_needs_no_further_upload_or_restart() {
    let world = world_of(KEEP_LOCAL).await;
    write(&world, TIERED, 2).await;
    tier_all(&world, TIERED).await;
    let partition = world.partition(TIERED);
    assert_eq!(partition.log.local_log_start_offset(), 0);
    world
        .set_config(2, TOPICS[TIERED], "local.retention.bytes", 0)
        .await;
    local_retention::apply(&partition, world.now_ms()).unwrap();
    let offsets = partition.log.offsets();
    assert_eq!((offsets.log_start, offsets.local_log_start), (0, 2));
}

/// Returns a follower that has the offsets 0 to 2 in a sealed segment.
async fn follower() -> (World, Arc<Partition>) {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 3).await;
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
    let image = world.broker().metadata.image();
    let other = BrokerId(9);
    let replicas = || Some([world.broker().node_id, other].into_iter().collect());
    change_partition(&world, &image, TOPICS[TIERED], |change| {
        change.replicas = replicas();
        change.isr = replicas();
        change.leader = Some(Some(other));
    })
    .await;
    (world, partition)
}

fn report_tiered_end(partition: &Partition, tiered_end: Option<i64>) {
    let position = Follower::of(partition).position().unwrap();
    let offsets = LeaderOffsets {
        high_watermark: 3,
        log_start: 0,
        tiered_end,
        removed_end: 0,
        segment_start: None,
        arrival: None,
    };
    Follower::of(partition)
        .append_fetched(&position, Bytes::new(), &offsets, 0)
        .unwrap();
}

/// Applies local retention, and returns the local log start offset.
fn delete_copies(world: &World, partition: &Partition) -> i64 {
    local_retention::apply(partition, world.now_ms()).unwrap();
    partition.log.local_log_start_offset()
}

pub(super) async fn set_tiering(world: &World, is_enabled: bool) {
    let topic = TOPICS[TIERED];
    let purge = "remote.log.delete.on.disable";
    world.set_config(2, topic, purge, true).await;
    let name = "remote.storage.enable";
    world.set_config(2, topic, name, is_enabled).await;
}

#[tokio::test]
async fn k7_follower_deletes_the_segments_that_its_leader_has_tiered() {
    let (world, partition) = follower().await;
    for (tiered_end, local_start) in [(None, 0), (Some(2), 0), (Some(3), 3)] {
        report_tiered_end(&partition, tiered_end);
        assert_eq!(delete_copies(&world, &partition), local_start);
    }
}

#[tokio::test]
async fn k7_follower_keeps_the_segments_that_a_purge_has_removed_from_the_bucket() {
    for sees_the_settings in [true, false] {
        let (world, partition) = follower().await;
        let untiered_bytes = || lag::tier_lag(&partition, world.now_ms()).bytes;
        report_tiered_end(&partition, Some(3));
        assert_eq!(untiered_bytes(), 0);
        if sees_the_settings {
            for is_enabled in [false, true] {
                let mut config = partition.config();
                Arc::make_mut(&mut config).remote_storage_enable = is_enabled;
                partition.set_config(config, partition.log.config());
                // The leader has not purged yet.
                report_tiered_end(&partition, (!is_enabled).then_some(3));
            }
        } else {
            report_tiered_end(&partition, Some(0));
        }
        // A leader that cannot reach the store reports nothing.
        report_tiered_end(&partition, None);
        assert_eq!(delete_copies(&world, &partition), 0);
        assert_ne!(untiered_bytes(), 0, "the watermark would delete them");
    }
}

#[tokio::test]
async fn k7_leader_reports_a_purge_until_it_has_tiered_records_again() {
    let world = world_of(KEEP_LOCAL).await;
    let partition = world.partition(TIERED);
    write(&world, TIERED, 2).await;
    for _ in 0..2 {
        tier_all(&world, TIERED).await;
        assert_eq!(Leader::of(&partition).end_for_followers(), Some(2));
        set_tiering(&world, false).await;
        tier_once(&world).await;
        set_tiering(&world, true).await;
        assert!(tiering::is_due(&partition));
        assert_eq!(Leader::of(&partition).end_for_followers(), Some(0));
    }
}

#[tokio::test]
async fn x1_only_sealed_untiered_segments_are_a_backlog() {
    let world = world_of(Setup {
        segment_bytes: plain_record().len() as u64,
        ..KEEP_LOCAL
    })
    .await;
    let partition = world.partition(TIERED);
    write(&world, TIERED, 1).await;
    assert_eq!(outage::backlog_bytes(&partition), 0);
    partition.log.appender().roll(world.now_ms()).unwrap();
    write(&world, TIERED, 1).await;
    assert_eq!(
        outage::backlog_bytes(&partition),
        plain_record().len() as u64
    );
    tier_all(&world, TIERED).await;
    assert_eq!(outage::backlog_bytes(&partition), 0);
}

#[tokio::test]
async fn k16_k17_r11_fetch_reads_as_many_cold_partitions_as_its_budget_allows() {
    let world = world_of(SETUP).await;
    for topic in [TIERED, APPEND_TIME] {
        write(&world, topic, 2).await;
        tier_all(&world, topic).await;
        // Fill the cache, so that no fetch times out on a busy machine.
        let partition = world.partition(topic);
        Reader::of(&partition)
            .read_remote(
                0,
                1 << 20,
                i64::MAX,
                true,
                &strandline_tiering::ColdFetch::default(),
            )
            .await
            .unwrap();
    }
    let size = plain_record().len() as i32;
    let metrics = world.broker().replicas.tier().unwrap().metrics();
    let topics = [(TIERED, 0), (APPEND_TIME, 0)];
    for (budget, batches, reads) in [(4, [2, 2], 2), (3, [2, 1], 2), (2, [2, 0], 1)] {
        let before = metrics.cold_reads.get();
        let read = world
            .fetch_of(&topics, false, 2 * size, budget * size)
            .await;
        assert_eq!([read[0].batches.len(), read[1].batches.len()], batches);
        assert_eq!(metrics.cold_reads.get() - before, reads, "budget {budget}");
    }
}

// F-62
#[tokio::test]
async fn cold_partitions_share_a_response_by_their_sizes_and_not_by_their_limits() {
    let world = world_of(SETUP).await;
    for topic in [TIERED, APPEND_TIME] {
        write(&world, topic, 2).await;
        tier_all(&world, topic).await;
    }
    let limit = 50 << 20;
    let topics = [(TIERED, 0), (APPEND_TIME, 0)];
    let metrics = world.broker().replicas.tier().unwrap().metrics();
    let before = metrics.cold_reads.get();
    world.fetch_of(&topics, false, limit, limit).await;
    assert_eq!(metrics.cold_reads.get() - before, 2);
}

// F-62
#[tokio::test]
async fn cold_partition_that_a_response_leaves_out_starts_to_download() {
    let world = world_of(SETUP).await;
    write(&world, TIERED, 2).await;
    tier_all(&world, TIERED).await;
    write(&world, APPEND_TIME, 1).await;
    let size = plain_record().len() as i32;
    let metrics = world.broker().replicas.tier().unwrap().metrics();
    let topics = [(APPEND_TIME, 0), (TIERED, 0)];
    let read = world.fetch_of(&topics, false, size, size).await;
    assert_eq!([read[0].batches.len(), read[1].batches.len()], [1, 0]);
    assert_eq!(metrics.cold_reads.get(), 0);
    let deadline = Deadline::begin();
    while metrics.cold_fetch_bytes.get() == 0 {
        assert!(!deadline.is_over(), "nothing was downloaded");
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn k17_first_cold_batch_counts_fully_although_it_exceeds_its_limit() {
    let world = world_of(SETUP).await;
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    builder.append(1, Some(b"k"), Some(&[0; 50]), &[]).unwrap();
    let large = builder.build().unwrap().to_bytes();
    assert_eq!(world.produce(9, None, TIERED, large).await.0, 0);
    tier_all(&world, TIERED).await;
    Reader::of(&world.partition(TIERED))
        .read_remote(
            0,
            1,
            i64::MAX,
            true,
            &strandline_tiering::ColdFetch::default(),
        )
        .await
        .unwrap();
    write(&world, APPEND_TIME, 1).await;
    let size = plain_record().len() as i32;
    for (max_bytes, batches) in [(2 * size, [1, 0]), (3 * size, [1, 1])] {
        let topics = [(TIERED, 0), (APPEND_TIME, 0)];
        let read = world.fetch_of(&topics, false, size, max_bytes).await;
        assert_eq!([read[0].batches.len(), read[1].batches.len()], batches);
    }
}

#[tokio::test]
async fn k19_corrupt_local_time_index_does_not_reach_the_bucket() {
    let world = world_of(SETUP).await;
    for at in 0..10 {
        write_at(&world, 100 + at).await;
    }
    let partition = world.partition(TIERED);
    partition.log.appender().roll(world.now_ms()).unwrap();
    world.wait_until_sealed(TIERED);
    // This entry claims that no timestamp up to offset 9 exceeds 1.
    let mut entry = 1_i64.to_be_bytes().to_vec();
    entry.extend(9_u32.to_be_bytes());
    let index = partition.log.folder().join(format!("{:020}.timeindex", 0));
    assert!(index.is_file());
    fs::write(index, entry).unwrap();
    tier_all(&world, TIERED).await;
    assert_eq!(partition.log.local_log_start_offset(), 10);
    assert_eq!(world.list_offset(TIERED, false, 105).await, (5, 105));
}

#[tokio::test]
async fn k21_max_timestamp_is_found_in_either_tier() {
    const MAX_TIMESTAMP: i64 = -3;
    let world = world_of(SETUP).await;
    write_at(&world, 200).await;
    tier_all(&world, TIERED).await;
    assert_eq!(world.partition(TIERED).log.local_log_start_offset(), 1);
    for (timestamp, expected) in [(100, (0, 200)), (300, (2, 300))] {
        write_at(&world, timestamp).await;
        let found = world.list_offset(TIERED, false, MAX_TIMESTAMP).await;
        assert_eq!(found, expected);
    }
}

#[tokio::test]
async fn k5_tier_lag_excludes_the_tiered_part_of_the_active_segment() {
    let world = world_of(KEEP_LOCAL).await;
    write(&world, TIERED, 3).await;
    tier_by_age(&world).await;
    write(&world, TIERED, 1).await;
    let lag = lag::tier_lag(&world.partition(TIERED), world.now_ms());
    assert_eq!(lag.bytes, plain_record().len() as u64);
}

#[tokio::test]
async fn k1_append_just_before_retention_does_not_count_tiered_records_twice() {
    let limit = 4 * plain_record().len() as i64;
    let world = world_of(Setup {
        retention_bytes: limit,
        local_retention_bytes: limit,
        ..SETUP
    })
    .await;
    write(&world, TIERED, 3).await;
    tier_by_age(&world).await;
    // The record arrives after the tiering run has looked for the tiered end.
    write(&world, TIERED, 1).await;
    let partition = world.partition(TIERED);
    tier_once(&world).await;
    assert_eq!(partition.log.log_start_offset(), 0);
}
