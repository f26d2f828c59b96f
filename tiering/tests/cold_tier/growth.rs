//! The requests and the memory of a chain do not follow its age.

use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::Bucket;
use strandline_bucket::testing::{Fault, On};
use strandline_tiering::{CompactionOptions, ExpireRequest, PartitionKeys, RemoteTier};

use crate::keyed;
use crate::support::{Leader, Log, assert_reads, expire_below, faulty, id, lead, small, tier};

/// With `inline` as large as a list, it writes chains as release 0.4.0 does.
fn sized(bucket: &Arc<Bucket>, inline: usize) -> RemoteTier {
    let mut options = small(bucket);
    options.inline_segments = inline;
    options.seal_segments = 100;
    tier(options)
}

async fn assert_whole(partition: &Leader, log: &Log) {
    let mut offset = partition.view().log_start_offset();
    while offset < log.next {
        offset = assert_reads(partition, log, offset, 1 << 20, true).await;
    }
}

async fn lists_in(bucket: &Bucket) -> usize {
    let all = bucket.list("", None).await.unwrap();
    all.iter()
        .filter(|object| object.key.contains("/sealed/"))
        .count()
}

fn older_than(retention_ms: i64) -> ExpireRequest {
    ExpireRequest {
        retention_ms,
        ..expire_below(0)
    }
}

#[tokio::test(start_paused = true)]
async fn a_manifest_stays_small_and_its_lists_fill_up() {
    let (_, bucket) = faulty();
    let log = Log::regular(250, 1);
    let leader = lead(&sized(&bucket, 8), id(0), 0).await;
    log.upload(&leader).await;
    let view = leader.view();
    assert!(view.manifest().inline.len() <= 8);
    assert_eq!(
        (view.manifest().sealed.len(), view.segment_count()),
        (3, 250)
    );
    leader.expire(0, expire_below(0)).await.unwrap();
    assert_eq!(lists_in(&bucket).await, 3);
    assert_whole(&lead(&sized(&bucket, 8), id(0), 1).await, &log).await;
}

#[tokio::test(start_paused = true)]
async fn a_large_manifest_of_an_older_release_is_evictable_and_its_next_commit_writes_the_list() {
    let (_, bucket) = faulty();
    let log = Log::regular(90, 1);
    log.upload(&lead(&sized(&bucket, 100), id(0), 0).await)
        .await;
    let tier = sized(&bucket, 8);
    let reader = lead(&tier, id(0), 0).await;
    let leader = lead(&tier, id(0), 1).await;
    assert_eq!(
        (
            reader.view().manifest().inline.len(),
            lists_in(&bucket).await
        ),
        (3, 0)
    );
    // The scrub must not look for the list.
    assert_eq!(
        leader.scrubber().unlisted(&[]).await.unwrap(),
        Vec::<String>::new()
    );
    assert_eq!(
        leader
            .expire(2500, older_than(1000))
            .await
            .unwrap()
            .segments,
        15
    );
    assert_eq!(
        (leader.view().segment_count(), lists_in(&bucket).await),
        (75, 1)
    );
    assert_whole(&lead(&sized(&bucket, 100), id(0), 2).await, &log).await;
    // The commit has evicted the reader's segments, and their manifest is damaged.
    let key = PartitionKeys::new("cluster", id(0).topic_id, 0)
        .unwrap()
        .manifest(90);
    bucket
        .put(&key, bytes::Bytes::from_static(b"damaged"))
        .await
        .unwrap();
    assert_whole(&reader, &log).await;
}

#[tokio::test(start_paused = true)]
async fn searches_read_a_list_only_if_it_has_their_result() {
    let (store, bucket) = faulty();
    let log = Log::regular(450, 1);
    log.upload(&lead(&sized(&bucket, 8), id(0), 0).await).await;
    let leader = lead(&sized(&bucket, 8), id(0), 1).await;
    let before = store.gets();
    let now_ms = 45_000;
    assert_eq!(leader.view().oldest_times().unwrap().timestamp, 9);
    assert_eq!(
        leader
            .expire(now_ms, older_than(50_000))
            .await
            .unwrap()
            .segments,
        0
    );
    assert_eq!(store.gets(), before);
    assert_eq!(
        leader
            .reader()
            .max_timestamp(0)
            .await
            .unwrap()
            .unwrap()
            .offset,
        log.next - 1
    );
    assert!(store.gets() - before <= 2, "only the last segment is read");

    for mut request in [
        older_than(20_000),
        ExpireRequest {
            retention_bytes: leader.size_in_bytes() as i64 * 200 / 450,
            ..older_than(-1)
        },
    ] {
        request.log_start_offset = leader
            .retention()
            .start_after_expiry(&request, now_ms)
            .await
            .unwrap();
        assert_eq!(request.log_start_offset, 2500);
        assert_eq!(
            leader
                .retention()
                .known_start_after_expiry(&request, now_ms),
            Some(2500)
        );
    }
    let later = ExpireRequest {
        log_start_offset: 2500,
        ..older_than(20_000)
    };
    assert_eq!(
        leader
            .retention()
            .known_start_after_expiry(&later, now_ms + 100),
        None
    );
    assert_eq!(
        leader
            .retention()
            .start_after_expiry(&later, now_ms + 100)
            .await
            .unwrap(),
        2510
    );
}

#[tokio::test(start_paused = true)]
async fn a_round_of_compaction_overlaps_its_requests() {
    let mut took = Vec::new();
    for (prefetch_bytes, parallel_uploads) in [(0, 1), (1 << 20, 4)] {
        let (store, bucket) = faulty();
        // All records have the same key.
        let log = Log::regular(60, 1);
        let leader = lead(&sized(&bucket, 8), id(0), 0).await;
        log.upload(&leader).await;
        store.plan(
            On::Get,
            "",
            std::iter::repeat_n(Some(Fault::Slow(Duration::from_millis(40))), 10_000),
        );
        let began = tokio::time::Instant::now();
        let options = CompactionOptions {
            prefetch_bytes,
            parallel_uploads,
            ..keyed::options(0)
        };
        leader
            .compactor()
            .compact(log.next, &options, &|| true, 0, 0)
            .await
            .unwrap();
        took.push(began.elapsed());
        let kept: i32 = keyed::tiered(&leader)
            .await
            .iter()
            .map(|batch| batch.header().record_count)
            .sum();
        assert_eq!(kept, 1);
    }
    assert!(took[1] * 5 < took[0], "{took:?}");
}
