//! Tests of the size of runs, and of the requests and bytes of lookups and of their reads (SE-16, SE-17).

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use strandline_bucket::Op;
use strandline_bucket::testing::{Fault, On};
use strandline_tiering::{ColdFetch, RemoteTierOptions, RunBuilder};
use strandline_types::BrokerId;

use super::{
    SLICE_BYTES, builder, builder_with, chain_up_to, covered, fields, find, find_value, gets, open,
    publish, term,
};
use crate::support::{Log, Spec, bucket, faulty, id, lead, tier};

#[tokio::test]
#[allow(
    clippy::print_stdout,
    reason = "the format's page quotes these figures"
)]
async fn a_merged_run_of_a_gigabyte_takes_under_five_bytes_per_entry_and_one_small_request() {
    const END: i64 = 1 << 20;
    let (_, bucket) = faulty();
    let leader = chain_up_to(&bucket, END).await;
    for offsets in [0..END / 2, END / 2..END] {
        publish(&leader, builder_with(offsets, 256), 0)
            .await
            .unwrap();
    }
    assert_eq!(covered(&leader), [0..END]);
    let per_entry = leader.runs().object_bytes() as f64 / END as f64;
    assert!(per_entry < 4.4, "{per_entry}");

    let reader = open(&bucket, 1).await;
    let cost = async |groups: &[Vec<u64>]| {
        let requests = gets(&bucket);
        let bytes = bucket.metrics().bytes(Op::Get);
        let found = find(&reader, 0..END, groups).await.ranges;
        (
            found,
            gets(&bucket) - requests,
            bucket.metrics().bytes(Op::Get) - bytes,
        )
    };
    let (found, requests, bytes) = cost(&[vec![term(END)]]).await;
    println!("{per_entry:.2} bytes per entry; {bytes} bytes for an absent term");
    assert!(
        found.is_empty() && requests == 1 && bytes < 20_000,
        "{requests}, {bytes}"
    );
    let (found, requests, _) = cost(&[vec![term(1000)]]).await;
    assert_eq!((found, requests), (vec![768..1024], 2));
    assert_eq!(cost(&[vec![term(1000)]]).await.1, 0);
    let (found, requests, _) = cost(&[Vec::from_iter((END..END + 100_000).map(term))]).await;
    assert!(found.len() <= 2 && requests <= 3, "{found:?}, {requests}");
}

#[tokio::test]
async fn a_large_run_is_uploaded_in_parts() {
    let (store, bucket) = faulty();
    let leader = chain_up_to(&bucket, 100).await;
    let mut large = RunBuilder::new(fields(), 0);
    // Ascending terms keep the test's sort short.
    let step = u64::MAX / 2_800_000;
    for offset in 0..100 {
        (0..28_000).for_each(|at| large.add((offset as u64 * 28_000 + at) * step));
        large.advance(offset + 1, SLICE_BYTES, -1);
    }
    publish(&leader, large, 0).await.unwrap();
    assert_eq!(store.part_sizes().len(), 2);
    for (at, offset) in [(0, 0), (2_799_999, 99)] {
        let found = find(&leader, 0..100, &[vec![at * step]]).await;
        assert_eq!(found.ranges, [offset..offset + 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn all_runs_are_searched_at_once_and_a_dropped_lookup_is_not_lost() {
    let (store, bucket) = faulty();
    let leader = chain_up_to(&bucket, 1000).await;
    for offsets in [0..900, 900..990, 990..1000] {
        publish(&leader, builder(offsets), 0).await.unwrap();
    }
    assert_eq!(covered(&leader).len(), 3);
    let latency = Duration::from_millis(40);
    store.plan(On::Get, "/runs/", [Some(Fault::Slow(latency)); 100]);
    let before = gets(&bucket);
    let began = tokio::time::Instant::now();
    assert_eq!(find_value(&leader, 950).now_or_never(), None);
    assert_eq!(find_value(&leader, 950).await, [950..951]);
    assert_eq!(gets(&bucket) - before, 4);
    assert!(began.elapsed() < 3 * latency);
}

#[tokio::test]
async fn a_partition_without_runs_sends_no_request() {
    let (store, bucket) = faulty();
    let leader = chain_up_to(&bucket, 100).await;
    let before = (store.gets(), leader.view().manifest().number);
    assert_eq!(find_value(&leader, 1).await, [0..100]);
    leader.runs().prune(None, 0, 0).await.unwrap();
    assert_eq!((store.gets(), leader.view().manifest().number), before);
}

#[tokio::test]
async fn a_candidate_costs_about_its_own_bytes() {
    let (_, bucket) = faulty();
    let broker = || {
        let options = RemoteTierOptions::new(
            Arc::clone(&bucket),
            "cluster",
            BrokerId(1),
            "/nowhere".into(),
        );
        tier(options.for_remote_store())
    };
    // Two segments of 6 MB, which an ordinary read takes whole.
    let log = Log::new(&[(); 2].map(|()| vec![Spec::plain(10, 1000, 0); 600]));
    log.upload(&lead(&broker(), id(0), 0).await).await;
    for offsets in [0..250, 3000..3250, 5900..6150, 11_750..12_000] {
        let reader = lead(&broker(), id(0), 1).await;
        let before = bucket.metrics().bytes(Op::Get);
        let fetch = ColdFetch::for_search(None, 1);
        let mut offset = offsets.start;
        let mut found = Vec::new();
        while offset < offsets.end {
            let read = reader
                .reader()
                .prepare_read(offset..offsets.end, 1 << 20, true, &fetch);
            let read = read.await.unwrap().unwrap().take();
            found.extend(read.parts.concat());
            offset = read.end_offset;
        }
        let batches = log
            .batches()
            .filter(|batch| offsets.contains(&batch.header().base_offset));
        assert!(found == Vec::from_iter(batches.flat_map(|batch| batch.to_bytes())));
        let bytes = bucket.metrics().bytes(Op::Get) - before;
        assert!(bytes < 3 * SLICE_BYTES + 30_000, "{offsets:?}: {bytes}");
    }
}

#[tokio::test]
async fn a_download_returns_the_batches_of_any_offsets() {
    let bucket = bucket("memory:");
    let leader = open(&bucket, 0).await;
    let log = Log::regular(3, 40);
    log.upload(&leader).await;
    leader
        .uploader()
        .record_gap(1200..1300, Vec::new(), 0, 0)
        .await
        .unwrap();
    for start in (0..1300).step_by(95) {
        for end in (start + 1..1300).step_by(133) {
            let mut download = leader.reader().download(start..end);
            let mut found = Vec::new();
            while let Some(batches) = download.next().await.unwrap() {
                found.extend(batches.iter().map(|batch| batch.to_bytes()));
            }
            let expected = log.batches().filter(|batch| {
                batch.header().next_offset() > start && batch.header().base_offset < end
            });
            assert!(found.into_iter().eq(expected.map(|batch| batch.to_bytes())));
        }
    }
    assert!(leader.reader().download(1290..1301).next().await.is_err());
}
