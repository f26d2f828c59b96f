//! Tests for failures that users of other systems reported. `tests/complaints.md` explains the
//! numbers.

use std::iter::repeat_n;
use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::Bucket;
use strandline_bucket::testing::{Fault, On};
use strandline_tiering::{AbortedTransaction, ExpireRequest, TieringError, Uploaded};

use crate::support::{
    Leader, Log, Spec, assert_reads, expire_below, faulty, id, lead, merge_limits, small, tier,
};

/// Matches the keys of the objects that start at offset 0.
const FIRST_OBJECT: &str = "/00000000000000000000-";

/// Opens the partition with empty caches, as another broker does.
async fn open(bucket: &Arc<Bucket>, epoch: i32) -> Leader {
    lead(&tier(small(bucket)), id(0), epoch).await
}

async fn upload(leader: &Leader, log: &Log, at: usize) -> Result<Uploaded, TieringError> {
    leader.upload(Arc::new(log.source(at)), log.next, 0).await
}

/// Uploads the log with one aborted transaction that spans all of it.
async fn upload_aborted(leader: &Leader, log: &Log) -> AbortedTransaction {
    let aborted = AbortedTransaction {
        producer_id: 7,
        first_offset: 0,
        last_offset: log.next - 1,
        last_stable_offset: log.next,
    };
    for at in 0..log.segments.len() {
        let mut source = log.source(at);
        if source.next == log.next {
            source.aborted.push(aborted);
        }
        leader.upload(Arc::new(source), log.next, 0).await.unwrap();
    }
    aborted
}

#[tokio::test]
async fn k3_size_retention_ignores_an_uncommitted_object() {
    let (store, bucket) = faulty();
    let leader = open(&bucket, 0).await;
    let log = Log::regular(2, 1);
    upload(&leader, &log, 0).await.unwrap();
    store.plan(On::Put, "/manifest/", [Some(Fault::Denied)]);
    upload(&leader, &log, 1).await.unwrap_err();
    let size = log.source(0).bytes.len() as i64;
    for (retention_bytes, expired) in [(size + 1, 0), (size, 1)] {
        let request = ExpireRequest {
            retention_bytes,
            local_unuploaded_bytes: size as u64,
            ..expire_below(0)
        };
        assert_eq!(leader.expire(0, request).await.unwrap().segments, expired);
    }
}

#[tokio::test]
async fn k13_r7_r8_concurrent_readers_finish_with_a_cache_smaller_than_a_segment() {
    let (_, bucket) = faulty();
    let log = &Log::regular(3, 24);
    let mut options = small(&bucket);
    options.cache_memory_bytes = 4096;
    options.index_cache_bytes = 1;
    assert!(log.source(0).bytes.len() as u64 > options.cache_memory_bytes);
    let leader = &lead(&tier(options), id(0), 0).await;
    let aborted = upload_aborted(leader, log).await;
    let readers = (0..log.next).step_by(100).map(|start| async move {
        let mut offset = start;
        while offset < log.next {
            let end = assert_reads(leader, log, offset, 1000, true).await;
            let (found, _) = leader
                .reader()
                .aborted_transactions(offset, end)
                .await
                .unwrap();
            assert_eq!(found, [aborted]);
            offset = end;
        }
    });
    futures::future::join_all(readers).await;
}

#[tokio::test]
async fn k14_search_for_aborts_skips_segments_and_lists_without_aborts() {
    let (store, bucket) = faulty();
    let aborted = upload_aborted(&open(&bucket, 0).await, &Log::regular(10, 1)).await;
    let reader = open(&bucket, 1).await;
    let before = store.gets();
    let (found, _) = reader.reader().aborted_transactions(0, 10).await.unwrap();
    assert_eq!(found, [aborted]);
    assert_eq!(store.gets() - before, 1);
}

// The runtime has one thread, so a lookup that blocked it would stop the other work.
#[tokio::test]
async fn k20_stalled_timestamp_lookup_does_not_block_other_work() {
    let (store, bucket) = faulty();
    let leader = open(&bucket, 0).await;
    let log = Log::regular(2, 1);
    upload(&leader, &log, 0).await.unwrap();
    let stall = Some(Fault::Slow(Duration::from_secs(3600)));
    store.plan(On::Get, FIRST_OBJECT, [stall]);
    let other_work = async {
        while !store.all_faults_injected() {
            tokio::task::yield_now().await;
        }
        // Stall the retries too.
        store.plan(On::Get, FIRST_OBJECT, repeat_n(stall, 100));
        upload(&leader, &log, 1).await.unwrap();
        assert_reads(&leader, &log, 10, 1, true).await;
    };
    tokio::select! {
        found = leader.reader().offset_for_timestamp(0, 0) => panic!("the lookup ended first: {found:?}"),
        () = other_work => {}
    }
}

#[tokio::test]
async fn r1_deposed_leader_cannot_overwrite_the_records_of_its_successor() {
    let (_, bucket) = faulty();
    let old = open(&bucket, 0).await;
    let new = open(&bucket, 1).await;
    let log = Log::regular(1, 1);
    log.upload(&new).await;
    let diverged = Log::new(&[vec![Spec::plain(10, 20, 999)]]);
    let late = upload(&old, &diverged, 0).await;
    assert!(matches!(late, Err(TieringError::Fenced { .. })), "{late:?}");
    assert_reads(&*open(&bucket, 2).await, &log, 0, 1, true).await;
}

#[tokio::test]
async fn r3_repeated_commit_does_not_delete_the_live_object() {
    let (store, bucket) = faulty();
    let leader = open(&bucket, 0).await;
    let log = Log::regular(1, 1);
    // The manifest is written, but the leader cannot confirm that it is the newest.
    store.plan(On::List, "", repeat_n(Some(Fault::Before), 100));
    upload(&leader, &log, 0).await.unwrap_err();
    store.heal();
    assert_eq!(open(&bucket, 1).await.highest_offset(), Some(9));
    upload(&leader, &log, 0).await.unwrap();
    leader.sweeper().sweep(0, 0).await.unwrap();
    leader.expire(0, expire_below(0)).await.unwrap();
    let reader = open(&bucket, 1).await;
    assert_eq!(reader.view().segment_count(), 1);
    assert_reads(&reader, &log, 0, 1, true).await;
}

#[tokio::test]
async fn r5_pending_deletes_stay_bounded_while_deletion_is_denied() {
    let (store, bucket) = faulty();
    let mut options = small(&bucket);
    options.max_pending_deletes = 3;
    let leader = lead(&tier(options), id(0), 0).await;
    Log::regular(10, 1).upload(&leader).await;
    store.plan(On::Delete, "", repeat_n(Some(Fault::Denied), 100));
    for _ in 0..3 {
        leader.expire(0, expire_below(90)).await.unwrap();
        assert_eq!(leader.view().manifest().pending_deletes.len(), 3);
        assert_eq!(leader.view().segment_count(), 7);
    }
    store.heal();
    leader.expire(0, expire_below(90)).await.unwrap();
    assert_eq!(leader.view().segment_count(), 4);
}

#[tokio::test]
async fn r9_cached_indexes_are_evicted_at_their_size_limit() {
    let (store, bucket) = faulty();
    Log::regular(2, 1).upload(&open(&bucket, 0).await).await;
    for (limit, gets) in [(1 << 20, 2), (1, 3)] {
        let mut options = small(&bucket);
        options.cache_memory_bytes = 0;
        options.index_cache_bytes = limit;
        let reader = lead(&tier(options), id(0), 1).await;
        let before = store.gets();
        for end in [10, 20, 10] {
            assert!(reader.producers().state_at(end).await.unwrap().is_some());
        }
        assert_eq!(store.gets() - before, gets, "limit {limit}");
    }
}

#[tokio::test]
async fn r14_u1_timestamp_lookup_downloads_a_small_part_of_one_segment() {
    let (_, bucket) = faulty();
    let tier = tier(small(&bucket));
    let log = Log::regular(3, 200);
    let leader = lead(&tier, id(0), 0).await;
    log.upload(&leader).await;
    let found = leader
        .reader()
        .offset_for_timestamp(35_005, 0)
        .await
        .unwrap();
    assert_eq!(found.unwrap().offset, 3505);
    let fetched = tier.metrics().cold_fetch_bytes.get();
    let segment = log.source(1).bytes.len() as u64;
    assert!(
        (1..segment / 4).contains(&fetched),
        "{fetched} of {segment}"
    );
}

#[tokio::test]
async fn r21_another_broker_finishes_an_interrupted_deletion() {
    let (store, bucket) = faulty();
    let leader = open(&bucket, 0).await;
    Log::regular(5, 1).upload(&leader).await;
    store.plan(On::Delete, "", [None, Some(Fault::Denied)]);
    leader.delete_all(0).await.unwrap_err();
    let other = tier(small(&bucket));
    let found = other.survey().await.unwrap().partitions;
    other.finish_deletion(&found[0], 0).await.unwrap();
    let left = bucket.list("", None).await.unwrap();
    assert_eq!(left.len(), 1, "only the tombstone may remain");
    assert!(open(&bucket, 2).await.view().manifest().deleted);
}

#[tokio::test]
async fn r21_damaged_manifest_does_not_block_a_deletion() {
    let (store, bucket) = faulty();
    let leader = open(&bucket, 0).await;
    let log = Log::regular(3, 1);
    upload(&leader, &log, 0).await.unwrap();
    let manifests = bucket
        .list(&leader.chain().manifests_key(), None)
        .await
        .unwrap();
    store.overwrite(&manifests[0].key, "garbage").await.unwrap();
    let other = tier(small(&bucket));
    let found = other.survey().await.unwrap().partitions;
    other.finish_deletion(&found[0], 0).await.unwrap();
    upload(&leader, &log, 1).await.unwrap_err();
    assert_eq!(bucket.list("", None).await.unwrap().len(), 1);
    assert!(open(&bucket, 2).await.view().manifest().deleted);
}

#[tokio::test]
async fn r21_survey_finds_the_unfinished_upload_of_a_deleted_partition() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = crate::support::bucket(&format!("file://{}", dir.path().display()));
    let leader = open(&bucket, 0).await;
    Log::regular(1, 1).upload(&leader).await;
    let segment = bucket.list("", None).await.unwrap().remove(0).key;
    leader.delete_all(0).await.unwrap();
    let partial = dir.path().join(format!("{segment}#1"));
    std::fs::write(&partial, "part").unwrap();
    let other = tier(small(&bucket));
    let found = other.survey().await.unwrap().partitions;
    other.finish_deletion(&found[0], 0).await.unwrap();
    assert!(!partial.exists() && other.survey().await.unwrap().partitions.is_empty());
}

#[tokio::test]
async fn a4_merge_planned_on_a_stale_manifest_is_not_committed() {
    let (_, bucket) = faulty();
    let old = open(&bucket, 0).await;
    let log = Log::regular(2, 1);
    log.upload(&old).await;
    let new = open(&bucket, 1).await;
    // The expired object still exists, so only the commit can stop the merge.
    old.expire(0, expire_below(10)).await.unwrap();
    new.merger().merge(merge_limits(2), 1, 0).await.unwrap();
    assert_eq!(new.view().manifest(), old.view().manifest());
    assert_reads(&new, &log, 10, 1, true).await;
}

// Local retention deletes only up to the highest tiered offset.
#[tokio::test]
async fn p2_p3_missing_or_truncated_object_does_not_count_as_tiered() {
    for kept_percent in [None, Some(99), Some(25), Some(0)] {
        let (store, bucket) = faulty();
        let leader = open(&bucket, 0).await;
        let log = Log::regular(1, 1);
        // Interrupt the upload between its PUT and its verification.
        store.plan(On::Get, FIRST_OBJECT, [Some(Fault::Denied)]);
        upload(&leader, &log, 0).await.unwrap_err();
        let key = bucket.list("", None).await.unwrap().remove(0).key;
        if let Some(percent) = kept_percent {
            let mut bytes = bucket.get(&key).await.unwrap();
            bytes.truncate(bytes.len() * percent / 100);
            store.overwrite(&key, bytes).await.unwrap();
        } else {
            bucket.delete_many(&[key]).await.unwrap();
        }
        upload(&leader, &log, 0).await.unwrap_err();
        assert_eq!(leader.highest_offset(), None);
        upload(&leader, &log, 0).await.unwrap();
        assert_reads(&leader, &log, 0, 1, true).await;
    }
}

#[tokio::test]
async fn k1_late_commit_does_not_count_twice_for_size_retention() {
    let (_, bucket) = faulty();
    let old = open(&bucket, 0).await;
    let log = Log::regular(3, 1);
    upload(&old, &log, 0).await.unwrap();
    upload(&old, &log, 1).await.unwrap();
    let new = open(&bucket, 1).await;
    upload(&old, &log, 2).await.unwrap();
    let size = log.source(0).bytes.len() as u64;
    let request = ExpireRequest {
        retention_bytes: 2 * size as i64,
        local_unuploaded_bytes: size,
        ..expire_below(0)
    };
    assert!(new.expire(0, request).await.unwrap().log_start_offset <= 10);
}
