//! Tests of what a sweep deletes and keeps. The model covers concurrent writers and faults.

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_bucket::testing::{Fault, On, faulty};
use strandline_tiering::{PartitionKeys, SegmentName};
use uuid::Uuid;

use crate::support::{Log, bucket, expire_below, id, lead, merge_limits, small, tier};

fn keys() -> PartitionKeys {
    PartitionKeys::new("cluster", id(0).topic_id, 0).unwrap()
}

fn orphan(base_offset: i64, leader_epoch: i32) -> String {
    keys().segment(&SegmentName {
        base_offset,
        leader_epoch,
        uuid: Uuid::from_u128(1),
    })
}

async fn all_keys(bucket: &Bucket) -> Vec<String> {
    let objects = bucket.list("", None).await.unwrap().into_iter();
    objects.map(|object| object.key).collect()
}

#[tokio::test]
async fn r4_x1_sweep_deletes_only_redundant_objects_and_abandoned_uploads() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = bucket(&format!("file://{}", dir.path().display()));
    let leader = lead(&tier(small(&bucket)), id(0), 3).await;
    Log::regular(5, 1).upload(&leader).await;
    leader
        .uploader()
        .record_gap(50..60, Vec::new(), 3, 0)
        .await
        .unwrap();
    let list = keys().absolute(&format!("sealed/0-0-0-0-{}", Uuid::nil()));
    let deleted = [
        orphan(0, 1),
        orphan(49, 3),
        list,
        keys().manifest(0),
        orphan(60, 3) + "#1",
        keys().manifest(6) + "#1",
    ];
    let kept = [
        orphan(0, 4),
        orphan(50, 3),
        orphan(60, 3),
        keys().absolute("sealed/notes"),
        orphan(60, 4) + "#1",
        keys().manifest(99) + "#1",
    ];
    let live = all_keys(&bucket).await;
    for key in deleted.iter().chain(&kept) {
        std::fs::write(dir.path().join(key), "x").unwrap();
    }
    let exists = |key: &&String| dir.path().join(key).exists();
    leader.sweeper().sweep(3, 0).await.unwrap();
    assert_eq!(
        deleted.iter().filter(exists).count(),
        3,
        "objects get a grace period"
    );
    leader.expire(0, expire_below(0)).await.unwrap();
    assert_eq!(deleted.iter().find(exists), None);
    assert_eq!(kept.iter().chain(&live).find(|key| !exists(key)), None);
}

#[tokio::test]
async fn sweep_deletes_nothing_after_manifests_were_lost() {
    let bucket = bucket("memory:");
    let leader = lead(&tier(small(&bucket)), id(0), 0).await;
    Log::regular(2, 1).upload(&leader).await;
    leader.merger().merge(merge_limits(2), 0, 0).await.unwrap();
    leader.expire(0, expire_below(0)).await.unwrap();
    // The merged object is the only copy, but neither manifest 2 nor an empty chain references it.
    for (lost, succeeds) in [([3, 4], false), ([1, 2], true)] {
        bucket
            .delete_many(&lost.map(|number| keys().manifest(number)))
            .await
            .unwrap();
        let before = all_keys(&bucket).await;
        let next = lead(&tier(small(&bucket)), id(0), 1).await;
        assert_eq!(next.sweeper().sweep(1, 0).await.is_ok(), succeeds);
        assert_eq!(all_keys(&bucket).await, before);
    }
}

// T-13
#[tokio::test]
async fn sweep_with_an_old_listing_spares_the_objects_that_were_committed_since() {
    let (store, bucket) = faulty();
    let leader = lead(&tier(small(&bucket)), id(0), 0).await;
    let log = Log::regular(6, 1);
    let upload = async |at| leader.upload(Arc::new(log.source(at)), i64::MAX, 0).await;
    upload(0).await.unwrap();
    bucket.put(&orphan(0, 0), Bytes::new()).await.unwrap();
    // The listing sees the second object before its commit.
    store.plan(On::Put, "manifest", [Some(Fault::Denied)]);
    upload(1).await.unwrap_err();
    let listing = leader.sweeper().list_for_sweep().await.unwrap();
    for at in 1..6 {
        upload(at).await.unwrap();
    }
    leader.sweeper().finish_sweep(listing, 0, 0).await.unwrap();
    let view = leader.view();
    let pending = view.manifest().pending_deletes.iter();
    let pending: Vec<_> = pending
        .map(|pending| keys().absolute(&pending.relative))
        .collect();
    assert_eq!(pending, [orphan(0, 0)]);
}

#[tokio::test]
async fn survey_finds_this_clusters_partitions_until_they_are_deleted() {
    let bucket = bucket("memory:");
    let ours = tier(small(&bucket));
    let mut theirs = small(&bucket);
    theirs.cluster_id = "other".into();
    for (tier, partition) in [(&ours, 1), (&ours, 10), (&tier(theirs), 2)] {
        Log::regular(2, 1)
            .upload(&lead(tier, id(partition), 7).await)
            .await;
    }
    bucket.put("notes/a/b/c/d", Bytes::new()).await.unwrap();
    let found = ours.survey().await.unwrap().partitions;
    assert_eq!(found.iter().map(|p| p.partition).sum::<i32>(), 11);
    tier(small(&bucket))
        .finish_deletion(&found[0], 0)
        .await
        .unwrap();
    assert_eq!(ours.survey().await.unwrap().partitions, found[1..]);
}
