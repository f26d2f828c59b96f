//! Tests of a copied cluster, whose chains reference the objects of the original.

use std::sync::Arc;

use strandline_bucket::{Bucket, ObjectInfo};
use strandline_tiering::{RemoteTierOptions, TableState, VerifyProgress, verify_bucket};

use crate::support::{
    Leader, Log, Spec, bucket, expire_below, id, lead, merge_limits, small, tier,
};

async fn objects(bucket: &Bucket, cluster_id: &str) -> Vec<ObjectInfo> {
    let mut all = bucket.list("", None).await.unwrap();
    all.retain(|object| object.key.contains(&format!("/{cluster_id}/")));
    all
}

async fn read_all(partition: &Leader, end: i64) -> Vec<u8> {
    let mut at = 0;
    let mut bytes = Vec::new();
    while at < end {
        let read = partition.reader().read(at, 1 << 24, true).await.unwrap();
        bytes.extend(read.parts.concat());
        at = read.end_offset;
    }
    bytes
}

#[tokio::test]
async fn a_copy_reads_the_original_objects_and_never_changes_them() {
    let bucket = bucket("memory:");
    let options = || RemoteTierOptions {
        seal_segments: 4,
        delete_grace_ms: 0,
        ..small(&bucket)
    };
    let sizes = [10, 10, 10, 10, 200_000, 1_100_000, 10, 10];
    let log = Log::new(&sizes.map(|bytes| vec![Spec::plain(1, bytes, 0)]));
    let original = lead(&tier(options()), id(0), 0).await;
    for at in 0..7 {
        let source = Arc::new(log.source(at));
        original.upload(source, 8, 0).await.unwrap();
    }
    let table = TableState {
        version: 1,
        ..TableState::default()
    };
    original.table().commit(&table, 0, 0).await.unwrap();
    let original_id = options().cluster_id;
    let before = objects(&bucket, &original_id).await;

    let of_copy = RemoteTierOptions {
        cluster_id: "copy".into(),
        ..options()
    };
    let copy = lead(&tier(of_copy), id(0), 1).await;
    for _ in 0..2 {
        copy.shallow_copy_from(&original, false, i64::MAX, 1, 0)
            .await
            .unwrap();
    }
    assert!(!copy.table().exists());
    assert_eq!(read_all(&copy, 7).await, read_all(&original, 7).await);
    let own = objects(&bucket, "copy").await;
    let copied = own
        .iter()
        .filter(|object| object.key.contains("-0000000000-"));
    assert_eq!(copied.count(), 1, "only the newest small object is copied");
    let report = verify_bucket(&bucket, 0, &VerifyProgress::default()).await;
    let report = report.unwrap();
    assert_eq!(report.segments, 14);
    let findings = report.findings.listed.iter();
    let problems =
        findings.filter(|finding| finding.kind.is_problem() && finding.key.contains("/copy/"));
    assert_eq!(problems.count(), 0);

    copy.upload(Arc::new(log.source(7)), 8, 0).await.unwrap();
    copy.merger().merge(merge_limits(2), 1, 0).await.unwrap();
    copy.storage_classes()
        .move_to_class("STANDARD_IA", 0, 1, 9)
        .await
        .unwrap();
    copy.sweeper().sweep(1, 0).await.unwrap();
    for _ in 0..2 {
        copy.expire(10, expire_below(5)).await.unwrap();
    }
    copy.deleter().clear(1, 10).await.unwrap();
    copy.delete_all(10).await.unwrap();
    assert_eq!(objects(&bucket, &original_id).await, before);

    let lost = before.iter().find(|object| object.size > 1 << 20).unwrap();
    let second = RemoteTierOptions {
        cluster_id: "second".into(),
        ..options()
    };
    let second = lead(&tier(second), id(0), 1).await;
    second
        .shallow_copy_from(&original, false, i64::MAX, 1, 0)
        .await
        .unwrap();
    let keys = [lost.key.clone()];
    bucket.delete_many(&keys).await.unwrap();
    let report = verify_bucket(&bucket, 0, &VerifyProgress::default()).await;
    let findings = report.unwrap().findings.listed;
    let missing = findings.iter().filter(|finding| finding.key == lost.key);
    assert_eq!(missing.count(), 2, "both clusters lack the object");
}
