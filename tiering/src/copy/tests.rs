//! Tests of copying buckets, including faults and interruptions.

use std::sync::Arc;

use bytes::Bytes;
use prometheus_client::registry::Registry;
use strandline_bucket::testing::{Fault, On, faulty, options};

use super::*;

const SEGMENT: &str = "0007/c/topic/0/00000000000000000000-0000000000-a";
const MANIFEST: &str = "0007/c/topic/0/manifest/00000000000000000002";
const LAST_RUN: &str = "0009/c/broker-1/last-run";

async fn source() -> Arc<Bucket> {
    let (_, from) = faulty();
    for (key, text) in [
        (SEGMENT, "records"),
        (MANIFEST, "the truth"),
        (LAST_RUN, "3 ended"),
        ("holiday/photo.jpg", "not ours"),
    ] {
        from.put(key, Bytes::from(text)).await.unwrap();
    }
    from
}

async fn copy(from: &Bucket, to: &Bucket) -> (Result<(), CopyError>, CopyProgress) {
    let progress = CopyProgress::default();
    let result = copy_bucket(from, to, &progress).await;
    (result, progress)
}

async fn assert_same(from: &Bucket, to: &Bucket) {
    let ours = list(from).await.unwrap();
    let theirs = list(to).await.unwrap();
    assert_eq!(sizes(&ours), sizes(&theirs));
    for object in ours {
        let key = &object.info.key;
        assert!(from.get(key).await.unwrap() == to.get(key).await.unwrap());
    }
    let original = bucket_id::read(from, "c").await;
    let copy = bucket_id::read(to, "c").await;
    let Some(BucketId::Complete(original)) = original.unwrap() else {
        panic!("both buckets must have an id");
    };
    let Some(BucketId::Complete(copy)) = copy.unwrap() else {
        panic!("both buckets must have an id");
    };
    assert_eq!(copy, original.for_copy(copy.id));
    assert_ne!(copy.id, original.id);
}

#[tokio::test]
async fn copy_has_all_objects_of_the_cold_tier() {
    let from = source().await;
    // Three parts, the last one short.
    let large: Vec<u8> = (0..20_000_000_u32).map(|n| (n / 7) as u8).collect();
    from.put("0008/c/topic/1/large", Bytes::from(large))
        .await
        .unwrap();
    let dir = tempfile::tempdir().unwrap();
    let url = format!("file://{}", dir.path().display());
    let to = Bucket::open(&url, options(), &mut Registry::default()).unwrap();
    let (result, progress) = copy(&from, &to).await;
    result.unwrap();
    assert_same(&from, &to).await;
    assert!(to.get("holiday/photo.jpg").await.is_err());
    assert_eq!(progress.objects.into_inner(), 4);
    assert_eq!(
        progress.copied_bytes.into_inner(),
        progress.all_bytes.into_inner()
    );
    // A second run copies nothing.
    let (result, progress) = copy(&from, &to).await;
    result.unwrap();
    assert_eq!(progress.copied_bytes.into_inner(), 0);
}

#[tokio::test]
async fn interrupted_copy_is_rejected_by_brokers_and_can_be_resumed() {
    for failing in [SEGMENT, MANIFEST, LAST_RUN] {
        let from = source().await;
        let (store, to) = faulty();
        store.plan(On::Put, failing, [Some(Fault::Denied)]);
        assert!(matches!(
            copy(&from, &to).await.0,
            Err(CopyError::Bucket(_))
        ));
        let refused = bucket_id::get_or_create(&to, "c", random_uuid()).await;
        assert!(matches!(refused, Err(TieringError::UnfinishedCopy)));
        let has_manifest = to.get(MANIFEST).await.is_ok();
        assert_eq!(has_manifest, failing == LAST_RUN, "{failing}");
        let (result, progress) = copy(&from, &to).await;
        result.unwrap();
        assert_same(&from, &to).await;
        let copied_before = progress.found_bytes.into_inner();
        assert_eq!(copied_before > 0, failing != SEGMENT, "{failing}");
    }
}

#[tokio::test]
async fn resumed_copy_picks_up_changes_in_the_source() {
    let from = source().await;
    let (store, to) = faulty();
    store.plan(On::Put, LAST_RUN, [Some(Fault::Denied)]);
    assert!(copy(&from, &to).await.0.is_err());
    let next = MANIFEST.replace('2', "3");
    from.put(&next, Bytes::from("the new truth")).await.unwrap();
    let deleted = [MANIFEST.to_owned()];
    from.delete_many(&deleted).await.unwrap();
    copy(&from, &to).await.0.unwrap();
    assert_same(&from, &to).await;
}

#[tokio::test]
async fn damaged_copy_is_noticed_and_repaired_by_the_next_call() {
    let from = source().await;
    let (store, to) = faulty();
    store.plan(On::Get, SEGMENT, [Some(Fault::Damage)]);
    let (result, _) = copy(&from, &to).await;
    assert!(matches!(result, Err(CopyError::Damaged { key }) if key == SEGMENT));
    store.overwrite(SEGMENT, "RECORDS").await.unwrap();
    copy(&from, &to).await.0.unwrap();
    assert_same(&from, &to).await;
}

#[tokio::test]
async fn target_with_other_data_is_not_changed() {
    let from = source().await;
    let (_, to) = faulty();
    // The target holds another broker's data. The first round runs without a bucket id, and the
    // second round with one.
    to.put(MANIFEST, Bytes::from("another truth"))
        .await
        .unwrap();
    for _ in 0..2 {
        let (result, _) = copy(&from, &to).await;
        assert!(matches!(result, Err(CopyError::TargetInUse { .. })));
        assert_eq!(to.get(MANIFEST).await.unwrap(), "another truth");
        bucket_id::get_or_create(&to, "c", random_uuid())
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn finished_copy_that_a_broker_has_used_is_not_changed() {
    let from = source().await;
    let (_, to) = faulty();
    copy(&from, &to).await.0.unwrap();
    to.put(LAST_RUN, Bytes::from("4")).await.unwrap();
    let (result, _) = copy(&from, &to).await;
    assert!(matches!(result, Err(CopyError::Diverged { key }) if key == LAST_RUN));
    assert_eq!(to.get(LAST_RUN).await.unwrap(), "4");
}

#[tokio::test]
async fn empty_source_is_an_error() {
    let (_, from) = faulty();
    let (_, to) = faulty();
    assert!(matches!(copy(&from, &to).await.0, Err(CopyError::Empty)));
}
