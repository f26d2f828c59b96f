//! Counts what one partition with the default settings costs, for the table in `docs/operations/cost.md`.

use strandline_bucket::Op;
use strandline_hosting::tiering::{self, lag, local_retention};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;

use crate::tests::model::client::alterable;
use crate::tests::model::plan::{Setup, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, world_of};
use crate::tests::model::world::World;

const MONTH_HOURS: f64 = 720.0;
/// The records of an hour at 1 MB/s.
const HOUR_GIB: f64 = 3.6e9 / (1 << 30) as f64;
const BUCKET_PER_GIB: f64 = 0.023;
/// Three replicas on disks that are 75 % full.
const DISKS_PER_GIB: f64 = 3.0 * 0.08 / 0.75;

/// Lets `minutes` pass, in which the partition gets its share of 1 MB/s.
async fn pass(world: &World, minutes: u64, partitions: u64) {
    let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    let value = vec![0; (minutes * 60_000_000 / partitions) as usize];
    batch
        .append(world.now_ms(), None, Some(&value), &[])
        .unwrap();
    let batch = batch.build().unwrap().to_bytes();
    assert_eq!(world.produce(9, None, TIERED, batch).await.0, 0);
    world.advance(minutes * 60_000);
    let partition = world.partition(TIERED);
    local_retention::apply(&partition, world.now_ms()).unwrap();
    while tiering::is_due(&partition) {
        tiering::take_one_turn(&partition, &world.broker().io)
            .await
            .unwrap();
        world.wait_until_sealed(TIERED);
    }
}

/// Returns the monthly cost without the recovery catalogue. Once records expire, a longer retention only
/// adds storage, so the run has a short one.
async fn monthly_cost(
    partitions: u64,
    minutes: u64,
    retention_hours: u64,
    counted_hours: u64,
) -> f64 {
    let retention_ms = retention_hours as i64 * 3_600_000;
    let world = world_of(Setup {
        retention_ms,
        ..SETUP
    })
    .await;
    let changes = [
        ("local.retention.bytes", None),
        ("strandline.tier.max.delay.ms", None),
    ];
    let altered = world
        .alter(
            2,
            TOPICS[TIERED],
            changes.map(|(name, value)| alterable(name, value)).into(),
        )
        .await;
    assert_eq!(altered.error_code, 0);
    let partition = world.partition(TIERED);
    let tier = world.broker().replicas.tier().unwrap();
    for _ in 0..retention_hours * 80 / minutes {
        pass(&world, minutes, partitions).await;
    }
    let count =
        || [Op::Put, Op::List, Op::Get].map(|op| tier.bucket().metrics().requests(op, "ok"));
    let before = count();
    let steps = counted_hours * 60 / minutes;
    let mut local = 0;
    let mut tiered = 0;
    for _ in 0..steps {
        pass(&world, minutes, partitions).await;
        local += partition.log.segments().size_in_bytes();
        tiered += lag::tiered_bytes(&partition).unwrap();
    }
    let [puts, lists, gets] =
        [0, 1, 2].map(|at| (count()[at] - before[at]) as f64 * MONTH_HOURS / counted_hours as f64);
    assert_eq!(lists, gets, "each manifest belongs to an upload");
    // A directory does not count the parts of a large object. In a container of 1 GiB, S3 needs seven PUTs for it.
    let puts = puts + 7.0 * (2.0 * gets - puts).max(0.0);
    let manifest = partition.chain().get().unwrap().view();
    let segments = manifest.manifest().inline.len();
    let pending = manifest.manifest().pending_deletes.len();
    assert!(
        pending <= 2 && world.segment_objects(partition.identity().0).len() <= segments + pending
    );
    let mean_gib = |sum: u64| (sum / steps * partitions) as f64 / f64::from(1 << 30);
    assert!(
        (0.9..1.15).contains(&(mean_gib(tiered) / HOUR_GIB / retention_hours as f64)),
        "records expire on time"
    );
    // The weekly sweep lists the objects and the unfinished uploads.
    let lists = lists + 2.0 * 30.0 / 7.0;
    let fees = ((puts + lists) * 0.005 + gets * 0.0004) / 1000.0 * partitions as f64;
    let storage =
        (mean_gib(tiered) + (MONTH_HOURS - retention_hours as f64) * HOUR_GIB) * BUCKET_PER_GIB;
    let disks = mean_gib(local) * DISKS_PER_GIB;
    println!(
        "{partitions} partitions: {puts:.0} PUT, {lists:.0} LIST, {gets:.0} GET, ${fees:.2}; storage ${storage:.2}, disks ${disks:.2}"
    );
    fees + storage + disks
}

// S-42. `crates/recovery/src/tests/day.rs` counts the catalogue's share.
#[tokio::test]
async fn a_month_with_100_partitions_costs_at_most_70_dollars() {
    assert!(monthly_cost(100, 1, 7, 5).await + 4.0 <= 70.0);
}

#[tokio::test]
async fn a_month_with_10_000_partitions_costs_at_most_95_dollars() {
    assert!(monthly_cost(10_000, 10, 168, 232).await + 8.0 <= 95.0);
}
