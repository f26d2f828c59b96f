//! Counts what a month with the default settings needs, for the tables in `docs/operations/sizing-and-cost.md`.

mod page;

use std::time::Duration;

use strandline_bucket::{Op, StoreKind, Surcharges};
use strandline_hosting::repair::scrub;
use strandline_hosting::tier_state::{lag, local_retention};
use strandline_hosting::tiering;
use strandline_records::{BatchBuilder, Compression};
use strandline_tiering::Prices;
use strandline_types::TimestampType;
use strandline_zones::ParcelTotals;

use crate::tests::model::client::alterable;
use crate::tests::model::plan::{Setup, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, world_of};
use crate::tests::model::world::World;

const MONTH_HOURS: f64 = 720.0;
const MONTH_SECONDS: f64 = MONTH_HOURS * 3600.0;
const GIB: f64 = (1 << 30) as f64;
/// The records of a month at 1 MB/s.
const LOG_BYTES: f64 = 1e6 * MONTH_SECONDS;
/// DELETE is free in all three clouds.
const OPS: [Op; 4] = [Op::Put, Op::List, Op::Get, Op::Head];

/// What three brokers need in a month.
#[derive(Debug, Default)]
struct Amounts {
    /// In the order of `OPS`.
    requests: [f64; 4],
    bucket_bytes: f64,
    /// Provisioned.
    disk_bytes: f64,
}

impl Amounts {
    fn add(&mut self, times: f64, requests: [f64; 4]) {
        for (sum, count) in self.requests.iter_mut().zip(requests) {
            *sum += times * count;
        }
    }

    /// Adds the requests that no partition causes. `crates/cut/src/tests/day.rs` counts the cuts'
    /// `objects` per cut, and its size.
    fn with_cluster(mut self, objects: f64, joined: f64, gib: f64) -> Self {
        let cuts = MONTH_SECONDS / 30.0;
        // The heartbeat, the cut and its listing, and a read by each broker.
        self.add(cuts, [2.0, 1.0, 3.0, 0.0]);
        // Each object is written and scrubbed. A join reads it again.
        self.add(cuts * objects, [1.0, 0.0, 1.0, 1.0]);
        self.add(cuts * joined, [0.0, 0.0, 1.0, 0.0]);
        // The cuts' sweep lists twice, and the next cut writes the metadata.
        self.add(cuts / 20.0, [1.0, 2.0, 1.0, 1.0]);
        // Each broker checks the store's clock, the bucket's settings and the objects that are written once.
        self.add(3.0 * MONTH_HOURS, [2.0, 0.0, 6.0, 2.0]);
        self.bucket_bytes += gib * GIB;
        self
    }
}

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

/// Reads the new objects as the scrub does in a cloud. Returns their number.
async fn scrub_new_objects(world: &World) -> f64 {
    let partition = world.partition(TIERED);
    let mut objects = 0.0;
    while let Some(remote) = partition.chain().get()
        && remote.first_reads().watch().is_some_and(|it| it.is_due)
    {
        scrub::check_new(&partition, &remote).await.unwrap();
        objects += 1.0;
    }
    objects
}

/// Runs one partition, and returns the amounts of all. Once records expire, a longer retention only
/// adds storage, so the run has a short one.
async fn count(partitions: u64, minutes: u64, retention_hours: u64, counted_hours: u64) -> Amounts {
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
        scrub_new_objects(&world).await;
    }
    let counts = || OPS.map(|op| tier.bucket().metrics().requests(op, "ok") as f64);
    let since = |before: [f64; 4]| [0, 1, 2, 3].map(|at| counts()[at] - before[at]);
    let fees = || tier.fees().values().map(|fees| fees.total).sum::<f64>();
    let fees_before = fees();
    let steps = counted_hours * 60 / minutes;
    let mut tiering = Amounts::default();
    let mut scrub = Amounts::default();
    let mut scrubbed = 0.0;
    let mut local = 0;
    let mut tiered = 0;
    for _ in 0..steps {
        let before = counts();
        pass(&world, minutes, partitions).await;
        tiering.add(1.0, since(before));
        let before = counts();
        scrubbed += scrub_new_objects(&world).await;
        scrub.add(1.0, since(before));
        local += partition.log.segments().size_in_bytes();
        tiered += lag::tiered_bytes(&partition).unwrap();
    }
    println!(
        "one of {partitions} partitions in {counted_hours} hours, {OPS:?}: {:?}, and {:?} to scrub {scrubbed} objects",
        tiering.requests, scrub.requests
    );
    let listed = page::stored(tier.prices(), &tiering) + page::stored(tier.prices(), &scrub);
    assert!(
        ((fees() - fees_before) / listed - 1.0).abs() < 0.001,
        "the console has the same fees"
    );
    let [puts, uploads, gets, _] = tiering.requests;
    assert_eq!(uploads, gets, "each manifest belongs to an upload");
    assert!((scrubbed - uploads).abs() <= 1.0);
    let manifest = partition.chain().get().unwrap().view();
    let segments = manifest.manifest().inline.len();
    let pending = manifest.manifest().pending_deletes.len();
    assert!(
        pending <= 2 && world.segment_objects(partition.identity().0).len() <= segments + pending
    );
    let mean = |sum: u64| (sum / steps * partitions) as f64;
    let retained = LOG_BYTES * retention_hours as f64 / MONTH_HOURS;
    assert!(
        (0.9..1.15).contains(&(mean(tiered) / retained)),
        "records expire on time"
    );
    let mut month = Amounts {
        bucket_bytes: mean(tiered) + LOG_BYTES - retained,
        disk_bytes: 3.0 * mean(local) / 0.75,
        ..Amounts::default()
    };
    let scale = partitions as f64 * MONTH_HOURS / counted_hours as f64;
    month.add(scale, tiering.requests);
    month.add(scale, scrub.requests);
    // A directory does not count the parts of a large object. In a container of 1 GiB, a cloud needs seven PUTs for it.
    let parts = 7.0 * (2.0 * uploads - puts).max(0.0);
    // It has no storage classes, for which the scrub sends a HEAD. The daily listing has 1,000 objects per page.
    month.add(scale, [parts, 30.0 * uploads / 1000.0, 0.0, scrubbed]);
    // The weekly sweep lists the objects and the unfinished uploads.
    month.add(partitions as f64 * 30.0 / 7.0, [0.0, 2.0, 0.0, 0.0]);
    month
}

// S-42.
#[tokio::test]
async fn the_cost_page_has_the_counted_month_of_each_cloud() {
    let few = count(100, 1, 7, 5).await.with_cluster(3.0, 0.0, 1.6);
    let many = count(10_000, 10, 168, 232)
        .await
        .with_cluster(12.0, 12.0, 16.0);
    page::check(&few, &many);
    assert!(page::stored(&Prices::default(), &few) <= 70.0);
    assert!(page::stored(&Prices::default(), &many) <= 95.0);
}

// `docs/operations/sizing-and-cost.md`, the setting's description and `strandline configs set` name these rates.
#[test]
fn parcels_pay_from_a_rate_that_depends_on_the_cloud_and_the_bucket() {
    let first_gain = |kind, kept_days, spans_regions| {
        let prices = Prices::of(kind);
        let surcharges = Surcharges {
            kept_days,
            spans_regions,
        };
        (1..10_000).find(|tenths_of_mb| {
            let bytes = 2.0 * f64::from(*tenths_of_mb) * 1e5 * MONTH_SECONDS;
            let parcels = ParcelTotals::expected(bytes, Duration::from_secs_f64(MONTH_SECONDS));
            prices.parcel_saving(parcels.count, parcels.bytes, 2, surcharges) > 0.0
        })
    };
    assert_eq!(first_gain(StoreKind::S3, 0, false), Some(8));
    assert_eq!(first_gain(StoreKind::S3, 7, false), Some(9));
    assert_eq!(first_gain(StoreKind::S3, 365, false), None);
    assert_eq!(first_gain(StoreKind::Gcs, 0, false), Some(13));
    assert_eq!(first_gain(StoreKind::Gcs, 7, false), Some(24));
    assert_eq!(first_gain(StoreKind::Gcs, 0, true), None);
    assert_eq!(first_gain(StoreKind::Azure, 0, false), None);
}
