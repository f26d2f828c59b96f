//! Tests that segments stay for their grace after their first commit, and that nothing renews it (H-16).

use std::sync::Arc;

use strandline_tiering::{ExpireRequest, MergeLimits};
use strandline_types::ArrivalGrace;

use crate::support::{
    Leader, Log, bucket, expire_below, faulty, id, lead, merge_limits, small, tier,
};

const RETENTION_MS: i64 = 10_000;
const WINDOW_MS: i64 = 1000;
/// All records are long past their retention by then.
const BACKFILL_MS: i64 = 1_000_000;

fn by_time() -> ExpireRequest {
    ExpireRequest {
        retention_ms: RETENTION_MS,
        arrival_grace: ArrivalGrace::of(WINDOW_MS),
        ..expire_below(0)
    }
}

/// Commits a segment every 100 ms.
async fn backfill(leader: &Leader, log: &Log) {
    for at in 0..log.segments.len() {
        let now_ms = BACKFILL_MS + 100 * at as i64;
        leader
            .upload(Arc::new(log.source(at)), log.next, now_ms)
            .await
            .unwrap();
    }
}

async fn start_at(leader: &Leader, after_ms: i64, request: ExpireRequest) -> i64 {
    let expired = leader.expire(BACKFILL_MS + after_ms, request).await;
    expired.unwrap().log_start_offset
}

#[tokio::test(start_paused = true)]
async fn segments_wait_for_their_grace_without_a_read_of_their_list() {
    let (store, bucket) = faulty();
    let log = Log::regular(8, 1);
    backfill(&lead(&tier(small(&bucket)), id(0), 0).await, &log).await;
    let leader = lead(&tier(small(&bucket)), id(0), 1).await;
    assert!(!leader.view().manifest().sealed.is_empty());
    let before = store.gets();
    assert_eq!(start_at(&leader, WINDOW_MS - 1, by_time()).await, 0);
    assert_eq!(store.gets(), before);
    assert_eq!(start_at(&leader, WINDOW_MS + 100, by_time()).await, 20);
    assert_eq!(start_at(&leader, WINDOW_MS + 700, by_time()).await, 80);
}

#[tokio::test]
async fn the_size_limit_and_the_log_start_ignore_the_grace() {
    let leader = lead(&tier(small(&bucket("memory:"))), id(0), 0).await;
    backfill(&leader, &Log::regular(3, 1)).await;
    let trimmed = ExpireRequest {
        log_start_offset: 10,
        ..by_time()
    };
    assert_eq!(
        leader
            .expire(BACKFILL_MS + 300, trimmed)
            .await
            .unwrap()
            .segments,
        1
    );
    let empty = ExpireRequest {
        retention_bytes: 0,
        ..by_time()
    };
    assert_eq!(start_at(&leader, 300, empty).await, 30);
}

#[tokio::test]
async fn a_merge_neither_renews_nor_shortens_a_grace() {
    let leader = lead(&tier(small(&bucket("memory:"))), id(0), 0).await;
    backfill(&leader, &Log::regular(3, 1)).await;
    let limits = MergeLimits {
        max_age_ms: ArrivalGrace::of(WINDOW_MS).max_joined_age_ms(RETENTION_MS),
        ..merge_limits(3)
    };
    let later_ms = BACKFILL_MS + 900;
    leader.merger().merge(limits, 0, later_ms).await.unwrap();
    assert_eq!(leader.view().segment_count(), 3);
    // The retention was longer at the time of this merge.
    leader
        .merger()
        .merge(merge_limits(3), 0, later_ms)
        .await
        .unwrap();
    assert_eq!(leader.view().segment_count(), 1);
    assert_eq!(start_at(&leader, WINDOW_MS + 199, by_time()).await, 0);
    assert_eq!(start_at(&leader, WINDOW_MS + 200, by_time()).await, 30);
}

#[tokio::test]
async fn replaced_segments_keep_their_first_commits() {
    let leader = lead(&tier(small(&bucket("memory:"))), id(0), 0).await;
    backfill(&leader, &Log::regular(2, 1)).await;
    let log = Log::regular(3, 1);
    let later_ms = BACKFILL_MS + 900;
    let mut staged = Vec::new();
    for at in 0..3 {
        let source = Arc::new(log.source(at));
        staged.push(leader.replacer().stage(source, 0, later_ms).await.unwrap());
    }
    leader
        .replacer()
        .replace_all(&staged, 0, later_ms)
        .await
        .unwrap();
    assert_eq!(start_at(&leader, WINDOW_MS, by_time()).await, 10);
    assert_eq!(start_at(&leader, WINDOW_MS + 899, by_time()).await, 20);
    assert_eq!(start_at(&leader, WINDOW_MS + 900, by_time()).await, 30);
}
