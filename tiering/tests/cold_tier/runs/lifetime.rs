//! Tests of what drops a run and what keeps it (SE-11, SE-13).

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_records::Compression;
use strandline_tiering::{CopyProgress, RunLimits, TieringError, copy_bucket};
use strandline_types::Offset;
use uuid::Uuid;

use super::{builder, builder_with, covered, fields, find_value, keys, open, publish, stored_runs};
use crate::inspect::verify;
use crate::keyed::{KeyedLog, options};
use crate::support::{Leader, Log, bucket, expire_below, id, lead, merge_limits, small, tier};

/// Uploads three segments of ten records, and gives each its own run.
async fn indexed(bucket: &Arc<Bucket>) -> (Leader, Log) {
    let leader = open(bucket, 0).await;
    let log = Log::regular(3, 1);
    log.upload(&leader).await;
    let limits = RunLimits {
        retention_ms: None,
        retention_bytes: Some(1),
    };
    let runs = leader.runs();
    for base in [0, 10, 20] {
        let published = runs.publish(
            builder(base..base + 10),
            runs.records_version(),
            limits,
            0,
            0,
        );
        published.await.unwrap();
    }
    assert_eq!(covered(&leader), [0..10, 10..20, 20..30]);
    (leader, log)
}

async fn compact(leader: &Leader) {
    let options = options(0);
    let round = leader
        .compactor()
        .compact(Offset::MAX, &options, &|| true, 0, 0);
    round.await.unwrap();
}

#[tokio::test]
async fn a_repair_drops_its_run_and_refuses_one_that_was_built_before_it() {
    let bucket = bucket("memory:");
    let (leader, log) = indexed(&bucket).await;
    let runs = leader.runs();
    let version = runs.records_version();
    let damaged = leader.view().manifest().inline[1].clone();
    let staged = leader.replacer().stage(Arc::new(log.source(1)), 0, 0);
    let staged = [staged.await.unwrap()];
    leader
        .repairer()
        .repair(&damaged, &staged, 0, 0)
        .await
        .unwrap();
    assert_eq!(find_value(&leader, 5).await, [5..6, 10..20]);
    let late = runs.publish(builder(10..20), version, RunLimits::default(), 0, 0);
    assert!(matches!(late.await, Err(TieringError::SegmentsChanged)));
    leader.expire(0, expire_below(0)).await.unwrap();
    assert_eq!(stored_runs(&bucket).await, 2);
}

#[tokio::test]
async fn a_refilled_gap_drops_its_run() {
    let bucket = bucket("memory:");
    let (leader, _) = indexed(&bucket).await;
    leader
        .uploader()
        .record_gap(30..40, Vec::new(), 0, 0)
        .await
        .unwrap();
    publish(&leader, builder_with(30..31, 2), 0).await.unwrap();
    let gap = leader.view().segment_for_offset(30).await.unwrap().unwrap();
    let source = Arc::new(Log::regular(4, 1).source(3));
    let staged = [leader.replacer().stage(source, 0, 0).await.unwrap()];
    leader.repairer().repair(&gap, &staged, 0, 0).await.unwrap();
    // The gap was in a sealed list with the other segments.
    assert_eq!(covered(&leader), []);
}

// K-4
#[tokio::test]
async fn a_log_that_replaces_the_chain_drops_all_runs() {
    let bucket = bucket("memory:");
    let (leader, log) = indexed(&bucket).await;
    let mut staged = Vec::new();
    for at in 0..3 {
        let source = Arc::new(log.source(at));
        staged.push(leader.replacer().stage(source, 0, 0).await.unwrap());
    }
    leader.replacer().replace_all(&staged, 0, 0).await.unwrap();
    assert_eq!(covered(&leader), []);
}

#[tokio::test]
async fn merges_compaction_sealing_and_a_new_leader_keep_the_runs() {
    let bucket = bucket("memory:");
    let (leader, _) = indexed(&bucket).await;
    let version = leader.runs().records_version();
    leader.merger().merge(merge_limits(2), 0, 0).await.unwrap();
    assert_eq!(leader.view().segment_count(), 2);
    let log = Log::regular(8, 1);
    for at in 3..8 {
        leader
            .upload(Arc::new(log.source(at)), 80, 0)
            .await
            .unwrap();
    }
    assert!(!leader.view().manifest().sealed.is_empty());
    compact(&leader).await;
    assert_eq!(leader.view().manifest().cleaned_end(), 80);
    leader.chain().refresh().await.unwrap();
    assert_eq!(leader.runs().records_version(), version);
    let next = open(&bucket, 1).await;
    next.take_over(0).await.unwrap();
    assert_eq!(find_value(&next, 15).await, [15..16, 30..80]);
    let stale = publish(&leader, builder(30..80), 0).await;
    assert!(matches!(stale, Err(TieringError::Fenced { .. })));
}

#[tokio::test]
async fn a_large_run_is_dropped_once_compaction_has_removed_most_of_its_records() {
    let bucket = bucket("memory:");
    let leader = open(&bucket, 0).await;
    let mut log = KeyedLog::default();
    for _ in 0..20 {
        log.write(None, Compression::None, &[(0, true); 50]);
    }
    let source = Arc::new(log.source(0..log.end()));
    leader.upload(source, log.end(), 0).await.unwrap();
    let mut large = builder(0..log.end() - 1);
    (0..270_000).for_each(|value| large.add(super::term(value)));
    large.advance(log.end(), 0, -1);
    publish(&leader, large, 0).await.unwrap();
    leader.runs().prune(Some(&fields()), 0, 0).await.unwrap();
    compact(&leader).await;
    assert_eq!(covered(&leader), [0..log.end()]);
    leader.runs().prune(Some(&fields()), 0, 0).await.unwrap();
    assert_eq!(covered(&leader), []);
}

#[tokio::test]
async fn retention_drops_a_run_with_its_last_record_and_deletes_it_later() {
    let bucket = bucket("memory:");
    let (leader, _) = indexed(&bucket).await;
    leader.expire(0, expire_below(19)).await.unwrap();
    assert_eq!(covered(&leader), [10..20, 20..30]);
    assert_eq!(stored_runs(&bucket).await, 3);
    for _ in 0..2 {
        leader.expire(0, expire_below(30)).await.unwrap();
    }
    assert_eq!(stored_runs(&bucket).await, 0);
}

#[tokio::test]
async fn no_run_outlives_the_setting_the_tiering_or_the_topic() {
    for end in ["setting", "tiering", "topic"] {
        let bucket = bucket("memory:");
        let (leader, _) = indexed(&bucket).await;
        match end {
            "setting" => {
                leader.runs().prune(None, 0, 0).await.unwrap();
                leader.expire(0, expire_below(0)).await.unwrap();
            }
            "tiering" => leader.deleter().clear(0, 0).await.unwrap(),
            _ => leader.delete_all(0).await.unwrap(),
        }
        assert_eq!(stored_runs(&bucket).await, 0, "{end}");
    }
}

#[tokio::test]
async fn a_sweep_removes_only_the_orphans_of_this_and_earlier_leaders() {
    let bucket = bucket("memory:");
    indexed(&bucket).await;
    let orphan = |epoch: i32| keys().absolute(&format!("runs/{epoch:010}-{}", Uuid::nil()));
    for epoch in 0..3 {
        bucket.put(&orphan(epoch), Bytes::new()).await.unwrap();
    }
    assert_eq!(verify(&bucket).await.findings.problems, 3);
    let leader = open(&bucket, 1).await;
    leader.sweeper().sweep(1, 0).await.unwrap();
    leader.expire(0, expire_below(0)).await.unwrap();
    bucket.head(&orphan(2)).await.unwrap();
    assert_eq!(stored_runs(&bucket).await, 4);
    assert_eq!(verify(&bucket).await.runs, 3);
}

#[tokio::test]
async fn a_copy_of_the_bucket_has_the_runs_and_a_copy_of_the_cluster_builds_its_own() {
    let source = bucket("memory:");
    let (leader, _) = indexed(&source).await;
    let target = bucket("memory:");
    copy_bucket(&source, &target, &CopyProgress::default())
        .await
        .unwrap();
    let moved = open(&target, 1).await;
    assert_eq!(find_value(&moved, 15).await, [15..16]);

    let mut options = small(&source);
    options.cluster_id = "copy".into();
    let copy = lead(&tier(options), id(0), 0).await;
    copy.shallow_copy_from(&leader, false, 30, 0, 0)
        .await
        .unwrap();
    assert_eq!(copy.runs().missing(&fields()), [0..30]);
}
