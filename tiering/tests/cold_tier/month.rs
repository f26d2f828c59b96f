//! Counts the requests and bytes of one partition in a month, for the figure in `docs/benchmarks/cost.md`.

use std::sync::Arc;

use strandline_bucket::Op;
use strandline_tiering::{ExpireRequest, MergeLimits};

use crate::scaled::scaled;
use crate::support::{Log, Spec, expire_below, faulty, id, lead, tier};

const HOUR_MS: i64 = 3_600_000;
const MONTH_MS: i64 = 720 * HOUR_MS;
/// The cost of three replicas on disks that are 75 % full, in dollars.
const BLOCK_STORAGE: f64 = 772.0;
/// The monthly fee in S3 Standard for the records of one hour, in dollars.
const STORED_HOUR: f64 = 3.6e9 / (1 << 30) as f64 * 0.023;
/// The requests that `measure_rebuild.py export` counts, and the un-tiered records.
const CUTS: f64 = 3.5;

/// Returns the PUTs, LISTs and GETs of the second month, in which as much expires as arrives. Also
/// returns how many hours of records the bucket holds on average.
async fn count(interval_ms: i64, retention_ms: i64, is_small: bool) -> ([u64; 3], f64) {
    let (_, bucket) = faulty();
    let leader = lead(&tier(scaled(&bucket)), id(0), 0).await;
    let count = || [Op::Put, Op::List, Op::Get].map(|op| bucket.metrics().requests(op, "ok"));
    let limits = MergeLimits {
        segments: 24,
        bytes: if is_small { u64::MAX } else { 0 },
        span_ms: MergeLimits::span_ms(interval_ms, retention_ms),
        max_age_ms: i64::MAX,
    };
    let retention = ExpireRequest {
        retention_ms,
        without_grace: false,
        ..expire_below(0)
    };
    let mut log = Log::default();
    let mut before = [0; 3];
    let mut stored_bytes = Vec::new();
    for now_ms in (0..2 * MONTH_MS).step_by(300_000) {
        if now_ms == MONTH_MS {
            before = count();
            stored_bytes.clear();
        }
        stored_bytes.push(leader.size_in_bytes());
        leader.expire(now_ms, retention).await.unwrap();
        if now_ms % interval_ms == 0 {
            // The segment expires between two uploads, so no commit serves two purposes.
            log.push(&[Spec::plain(1, 1, now_ms + HOUR_MS / 2)]);
            let source = Arc::new(log.source(log.segments.len() - 1));
            leader.upload(source, log.next, now_ms).await.unwrap();
            leader.merger().merge(limits, 0, now_ms).await.unwrap();
        }
        if now_ms % (24 * HOUR_MS) == 0 {
            leader.sweeper().sweep(0, now_ms).await.unwrap();
        }
    }
    let after = count();
    let mean_bytes = stored_bytes.iter().sum::<u64>() as f64 / stored_bytes.len() as f64;
    let segments = mean_bytes / log.segments[0][0].size_in_bytes() as f64;
    let hours = segments * (interval_ms / HOUR_MS) as f64;
    ([0, 1, 2].map(|at| after[at] - before[at]), hours)
}

#[tokio::test]
async fn x2_month_in_the_bucket_costs_a_fraction_of_block_storage() {
    let mut counted = Vec::new();
    for (partitions, hours, days, disks, goal) in [
        (100, 1, 30, 2.1, 0.9),
        (10_000, 1, 30, 2.1, 0.75),
        (10_000, 6, 30, 7.5, 0.75),
        (10_000, 1, 7, 2.1, 0.0),
    ] {
        // The traffic is 1 MB/s in total.
        let is_small = hours * 3600 < partitions;
        let ([puts, lists, gets], stored_hours) =
            count(hours * HOUR_MS, days * 24 * HOUR_MS, is_small).await;
        // The daily sweep also lists the unfinished uploads, which this store does not have.
        let fees = (puts + lists + 30) as f64 * 0.005 + gets as f64 * 0.0004;
        let storage = stored_hours * STORED_HOUR;
        let total = storage + CUTS + disks + fees / 1000.0 * partitions as f64;
        let saving = 1.0 - total / (BLOCK_STORAGE * days as f64 / 30.0);
        println!(
            "{partitions} partitions, every {hours} h, {days} days: {puts} PUT, {lists} LIST, {gets} GET, \
             storage ${storage:.2}, total ${total:.2}, saving {saving:.3}"
        );
        counted.push([puts, lists, gets]);
        assert!(saving >= goal, "${total}: {counted:?}");
    }
    assert_eq!(
        counted,
        [
            [2916, 2208, 738],
            [1590, 870, 1470],
            [486, 393, 123],
            [1890, 1110, 1530]
        ]
    );
}
