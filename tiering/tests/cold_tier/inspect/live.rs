//! Tests that verification gives no false alarm while a leader changes the partition.

use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::Bucket;
use strandline_bucket::testing::{Fault, FaultyStore, On};
use strandline_tiering::ExpireRequest;
use strandline_tiering::FindingKind::{Orphan, Recent};
use strandline_types::ArrivalGrace;

use super::{EPOCH_AT, fill, found, keys, objects, patch, put, verify, verify_at};
use crate::support::{Log, faulty};

/// Runs `change` while a verification waits for a GET of `key`, after `skipped` earlier GETs of it.
async fn assert_no_alarm(
    store: &FaultyStore,
    bucket: &Arc<Bucket>,
    key: &str,
    skipped: usize,
    change: impl Future<Output = ()>,
) {
    let slow = Some(Fault::Slow(Duration::from_millis(20)));
    store.plan(
        On::Get,
        key,
        std::iter::repeat_n(None, skipped).chain([slow]),
    );
    let (report, ()) = tokio::join!(verify(bucket), async {
        // The paused clock advances only when the verification is blocked.
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert!(store.all_faults_injected());
        change.await;
    });
    assert_eq!(found(&report), [], "during the read of {key}");
}

#[tokio::test(start_paused = true)]
async fn retention_and_pruning_during_any_read_are_no_problem() {
    // There are 10 segments, 10 manifests and 2 lists. The newest manifest is read twice.
    for (at, skipped) in (0..22).map(|at| (at, 0)).chain([(19, 1)]) {
        let (store, bucket) = faulty();
        let leader = fill(&bucket, 0).await;
        let key = objects(&bucket, 0, "").await.remove(at);
        let manifests = objects(&bucket, 0, "manifest").await;
        let request = ExpireRequest {
            log_start_offset: 100,
            retention_ms: -1,
            arrival_grace: ArrivalGrace::NONE,
            retention_bytes: -1,
            local_unuploaded_bytes: 0,
            without_grace: true,
        };
        let change = async {
            leader.expire(100, request).await.unwrap();
            leader.expire(101, request).await.unwrap();
            assert_eq!(objects(&bucket, 0, "0").await.len(), 5);
            bucket.delete_many(&manifests).await.unwrap();
        };
        assert_no_alarm(&store, &bucket, &key, skipped, change).await;
    }
}

#[tokio::test(start_paused = true)]
async fn deletion_during_any_read_is_no_problem() {
    for at in 0..22 {
        let (store, bucket) = faulty();
        let leader = fill(&bucket, 0).await;
        let key = objects(&bucket, 0, "").await.remove(at);
        let change = async { leader.delete_all(100).await.unwrap() };
        assert_no_alarm(&store, &bucket, &key, 0, change).await;
    }
}

#[tokio::test(start_paused = true)]
async fn old_upload_that_is_committed_during_the_run_is_no_orphan() {
    let (store, bucket) = faulty();
    let leader = fill(&bucket, 0).await;
    let source = Arc::new(Log::regular(11, 2).source(10));
    store.plan(On::Put, "manifest", [Some(Fault::Denied)]);
    leader.upload(source.clone(), 220, 100).await.unwrap_err();
    let segments = objects(&bucket, 0, "0").await;
    assert_eq!(
        found(&verify_at(&bucket, 0).await),
        [(Recent, &*segments[10])]
    );
    let change = async {
        leader.upload(source, 220, 101).await.unwrap();
    };
    assert_no_alarm(&store, &bucket, &segments[0], 0, change).await;
}

#[tokio::test]
async fn old_objects_are_no_orphans_while_tiering_is_being_disabled() {
    let (store, bucket) = faulty();
    let leader = fill(&bucket, 0).await;
    let cleared_ms = 1 << 60;
    store.plan(On::Put, "manifest", [None, Some(Fault::Denied)]);
    leader
        .partition
        .deleter()
        .clear(1, cleared_ms)
        .await
        .unwrap_err();
    let counts = verify_at(&bucket, cleared_ms).await.findings.counts;
    assert_eq!(counts, [(Recent, 12)].into());
}

#[tokio::test]
async fn tombstone_is_healthy_and_its_objects_become_orphans() {
    let (store, bucket) = faulty();
    let leader = fill(&bucket, 0).await;
    let deleted_ms = 1 << 60;
    store.plan(On::Delete, "", [Some(Fault::Denied); 100]);
    leader.delete_all(deleted_ms).await.unwrap_err();
    store.heal();
    for (before_ms, kind) in [(deleted_ms, Recent), (deleted_ms + 1, Orphan)] {
        let counts = verify_at(&bucket, before_ms).await.findings.counts;
        assert_eq!(counts, [(kind, 12)].into());
    }
    let mut others = objects(&bucket, 0, "").await;
    others.retain(|key| *key != keys(0).manifest(11));
    bucket.delete_many(&others).await.unwrap();
    let report = verify(&bucket).await;
    assert_eq!(found(&report), []);
    assert_eq!((report.partitions, report.deleted_partitions), (0, 1));

    // Another bucket provides a manifest 12 with a new log, which does not continue the old one.
    let (_, other) = faulty();
    let leader = fill(&other, 0).await;
    for epoch in [2, 3] {
        leader.leadership.begin(epoch);
        leader.take_over(100).await.unwrap();
    }
    for key in objects(&other, 0, "").await {
        if keys(0).parse_manifest(&key).is_none_or(|n| n == 12) {
            put(&bucket, &key, &other.get(&key).await.unwrap()).await;
        }
    }
    patch(&bucket, &keys(0).manifest(12), EPOCH_AT, &[0; 4]).await;
    let report = verify(&bucket).await;
    assert_eq!(found(&report), []);
    assert_eq!((report.partitions, report.segments), (1, 10));
}
