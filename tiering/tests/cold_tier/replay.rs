//! Tests the speed of replays and seeks on a simulated link. The clock is paused, so the results do
//! not depend on the machine.

use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::Op;
use strandline_bucket::testing::{Fault, FaultyStore, On};
use strandline_tiering::{RemotePartition, RemoteTierOptions};
use tokio::time::{Instant, sleep};

use crate::scaled::{LINK_SPEED, MIB, consume, distant, log_of, scaled};
use crate::support::{Log, Spec, assert_reads, faulty, id, lead, tier};

const MS: Duration = Duration::from_millis(1);

async fn stored(log: &Log, partitions: i32) -> Arc<FaultyStore> {
    let (store, bucket) = faulty();
    let tier = tier(scaled(&bucket));
    for index in 0..partitions {
        log.upload(&lead(&tier, id(index), 0).await).await;
    }
    store
}

pub(crate) async fn open(options: RemoteTierOptions, partitions: i32) -> Vec<Arc<RemotePartition>> {
    let tier = tier(options);
    let all = (0..partitions).map(async |index| lead(&tier, id(index), 0).await.partition);
    futures::future::join_all(all).await
}

async fn timed<T>(work: impl Future<Output = T>) -> Duration {
    let began = Instant::now();
    work.await;
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn p1_replay_fills_the_link() {
    for (partitions, segment_mib) in [(1, 8), (1, 1024), (4, 128), (64, 64)] {
        let log = log_of(4096 / partitions as u64 / segment_mib, segment_mib);
        let store = stored(&log, partitions).await;
        for latency in [MS * 50, MS * 600] {
            let bucket = distant(&store, latency);
            let readers = open(scaled(&bucket), partitions).await;
            let took = timed(consume(&readers, 0, log.next)).await;
            let mib = bucket.metrics().bytes(Op::Get) / MIB;
            // The window needs a few round trips to open, and one for a sealed list.
            let speed = mib as f64 / (took - latency * 5).as_secs_f64();
            let case =
                format!("{partitions} × {segment_mib} MiB, {latency:?}: {mib} MiB in {took:?}");
            assert!(speed > 0.9 * f64::from(LINK_SPEED) && mib < 4300, "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn readers_that_are_short_of_memory_download_little_twice() {
    let log = log_of(1, 32);
    let bucket = distant(&stored(&log, 60).await, MS * 50);
    let mut options = scaled(&bucket);
    options.read_ahead_budget_bytes = 128 * MIB;
    consume(&open(options, 60).await, 0, log.next).await;
    let mib = bucket.metrics().bytes(Op::Get) / MIB;
    assert!(mib < 60 * 32 * 11 / 10, "{mib}");
}

#[tokio::test(start_paused = true)]
async fn replay_leaves_room_for_another_reader() {
    let log = log_of(32, 128);
    let readers = open(scaled(&distant(&stored(&log, 2).await, MS * 50)), 2).await;
    let other = async {
        sleep(MS * 3000).await;
        let first = timed(consume(&readers[1..], 100, 101)).await;
        (first, timed(consume(&readers[1..], 104, 4200)).await)
    };
    let ((), (first, gib)) = futures::join!(consume(&readers[..1], 0, log.next), other);
    // The new reader gets at least a quarter of the link.
    assert!(first < MS * 300 && gib < MS * 13_600, "{first:?}, {gib:?}");
}

#[tokio::test(start_paused = true)]
async fn stalled_request_for_many_chunks_is_replaced() {
    let log = log_of(1, 512);
    let store = stored(&log, 1).await;
    let readers = open(scaled(&distant(&store, MS * 50)), 1).await;
    consume(&readers, 0, 400).await;
    store.plan(On::Get, "", [Some(Fault::Slow(MS * 1_000_000))]);
    let took = timed(consume(&readers, 400, log.next)).await;
    assert!(
        store.all_faults_injected() && took < MS * 25_000,
        "{took:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn r14_seek_takes_one_round_trip() {
    // Record sizes and traffic change within the segment, so a straight line would not do.
    let spec = |at: i64| {
        let records = [1, 8, 3][at as usize / 150 % 3];
        Spec::plain(records, 900 / records, at * 10 + at / 170 * 50_000)
    };
    let log = Log::new(&[
        (0..1000).map(spec).collect(),
        (1000..1030).map(spec).collect(),
    ]);
    let store = stored(&log, 1).await;
    let latency = MS * 1000;
    for header in log.batches().step_by(13).map(|batch| batch.header()) {
        for is_by_time in [false, true] {
            let reader = &open(scaled(&distant(&store, latency)), 1).await[0];
            let began = Instant::now();
            let before = store.gets();
            if is_by_time {
                let found = reader
                    .reader()
                    .offset_for_timestamp(header.max_timestamp, 0)
                    .await;
                assert_eq!(found.unwrap().unwrap().offset, header.last_offset());
            } else {
                assert_reads(reader, &log, header.last_offset(), MIB as usize, true).await;
            }
            assert!(
                began.elapsed() < latency * 2 && store.gets() - before <= 4,
                "{header:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn r14_seek_by_time_skips_deleted_records() {
    let segment = |times: std::ops::Range<i64>| times.map(|at| Spec::plain(1, 951, at)).collect();
    let latency = MS * 1000;
    let from = 300;
    // The greatest timestamp is in the first segment, and then in the second.
    for (second, newest) in [(0..9, 399), (400..409, 408)] {
        let store = stored(&Log::new(&[segment(0..400), segment(second)]), 1).await;
        for expected in [from, newest] {
            let reader = &open(scaled(&distant(&store, latency)), 1).await[0];
            let began = Instant::now();
            let found = if expected == from {
                reader.reader().offset_for_timestamp(1, from).await
            } else {
                reader.reader().max_timestamp(from).await
            };
            assert_eq!(found.unwrap().unwrap().offset, expected);
            assert!(began.elapsed() < latency * 2, "{expected}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn r14_seek_into_a_sealed_list_takes_one_round_trip() {
    let (store, bucket) = faulty();
    let log = log_of(9, 8);
    let latency = MS * 1000;
    let mut options = scaled(&bucket);
    options.seal_segments = 4;
    log.upload(&lead(&tier(options), id(0), 0).await).await;
    let reader = &open(scaled(&distant(&store, latency)), 1).await[0];
    assert_eq!(reader.view().manifest().sealed.len(), 2);
    reader.chain().preload_lists();
    sleep(latency * 3).await;
    let began = Instant::now();
    assert_reads(reader, &log, 5, MIB as usize, true).await;
    assert!(began.elapsed() < latency * 2);
}

// Local retention overtakes a consumer in the middle of a segment. It reads until the tiered end.
#[tokio::test(start_paused = true)]
async fn consumer_that_falls_back_to_the_cold_tier_loses_only_a_few_round_trips() {
    let log = log_of(8, 128);
    let store = stored(&log, 1).await;
    for latency in [MS * 50, MS * 600] {
        let readers = open(scaled(&distant(&store, latency)), 1).await;
        let began = Instant::now();
        let mut offset = 201;
        let mut longest = Duration::ZERO;
        while offset < log.next {
            let asked = Instant::now();
            offset = assert_reads(&readers[0], &log, offset, MIB as usize, true).await;
            longest = longest.max(asked.elapsed());
            // The consumer processes 50 MiB per second.
            sleep(MS * 20).await;
        }
        let waited = began.elapsed() - MS * 20 * (log.next - 201) as u32 / 4;
        assert!(
            longest < latency + MS * 100 && waited < latency * 3 + MS * 200,
            "{latency:?}: waited {waited:?} in total, and at most {longest:?} at once"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn r12_downloads_end_soon_after_their_reader_has_left() {
    let log = log_of(16, 128);
    let bucket = distant(&stored(&log, 1).await, MS * 50);
    let readers = open(scaled(&bucket), 1).await;
    consume(&readers, 0, log.next / 16).await;
    sleep(MS * 60_000).await;
    let mib = bucket.metrics().bytes(Op::Get) / MIB;
    assert!(mib < 512, "{mib} MiB for a reader of 128 MiB");
}
