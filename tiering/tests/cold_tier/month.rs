//! Counts the requests of one partition in a month, for the table in `docs/operations/cost.md`.

use std::sync::Arc;

use strandline_bucket::Op;
use strandline_tiering::{ExpireRequest, MergeLimits};

use crate::scaled::scaled;
use crate::support::{Log, Spec, expire_below, faulty, id, lead, tier};

const HOUR_MS: i64 = 3_600_000;
const MONTH_MS: i64 = 720 * HOUR_MS;
/// The cost of three replicas on disks that are 75 % full, in dollars.
const BLOCK_STORAGE: f64 = 772.0;
const BUCKET_STORAGE: f64 = 55.5;
/// The requests that `measure_rebuild.py export` counts, and the un-tiered records.
const RECOVERY_CATALOGUE: f64 = 3.5;

/// Returns the PUTs, LISTs and GETs of the second month, in which as much expires as arrives.
async fn requests(interval_ms: i64, is_small: bool) -> [u64; 3] {
    let (_, bucket) = faulty();
    let leader = lead(&tier(scaled(&bucket)), id(0), 0).await;
    let count = || [Op::Put, Op::List, Op::Get].map(|op| bucket.metrics().requests(op, "ok"));
    let limits = MergeLimits {
        segments: 24,
        bytes: if is_small { u64::MAX } else { 0 },
        span_ms: MergeLimits::span_ms(interval_ms, MONTH_MS),
    };
    let retention = ExpireRequest {
        retention_ms: MONTH_MS,
        without_grace: false,
        ..expire_below(0)
    };
    let (mut log, mut before) = (Log::default(), [0; 3]);
    for now_ms in (0..2 * MONTH_MS).step_by(300_000) {
        if now_ms == MONTH_MS {
            before = count();
        }
        leader.expire(now_ms, retention).await.unwrap();
        if now_ms % interval_ms == 0 {
            // The segment expires between two uploads, so no commit serves two purposes.
            log.push(&[Spec::plain(1, 1, now_ms + HOUR_MS / 2)]);
            let source = Arc::new(log.source(log.segments.len() - 1));
            leader.upload(source, log.next, now_ms).await.unwrap();
            leader.merge(limits, 0, now_ms).await.unwrap();
        }
        if now_ms % (24 * HOUR_MS) == 0 {
            leader.sweep(0, now_ms).await.unwrap();
        }
    }
    let after = count();
    [0, 1, 2].map(|at| after[at] - before[at])
}

#[tokio::test]
async fn x2_month_in_the_bucket_costs_a_fraction_of_block_storage() {
    let mut counted = Vec::new();
    for (partitions, hours, disks, goal) in [
        (100, 1, 2.1, 0.9),
        (10_000, 1, 2.1, 0.75),
        (10_000, 6, 7.5, 0.75),
    ] {
        // The traffic is 1 MB/s in total.
        let is_small = hours * 3600 < partitions;
        let [puts, lists, gets] = requests(hours * HOUR_MS, is_small).await;
        // The daily sweep also lists the unfinished uploads, which this store does not have.
        let fees = (puts + lists + 30) as f64 * 0.005 + gets as f64 * 0.0004;
        let total = BUCKET_STORAGE + RECOVERY_CATALOGUE + disks + fees / 1000.0 * partitions as f64;
        counted.push([puts, lists, gets]);
        assert!(
            total <= (1.0 - goal) * BLOCK_STORAGE,
            "${total}: {counted:?}"
        );
    }
    assert_eq!(
        counted,
        [[2880, 2190, 720], [1590, 870, 1470], [480, 390, 120]]
    );
}
