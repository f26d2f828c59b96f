//! Tests of the offsets that a read by time may skip. Rules: S-9.

use std::ops::{Range, RangeInclusive};
use std::path::Path;
use std::sync::Arc;

use strandline_bucket::Op;
use strandline_records::{BatchBuilder, Compression};
use strandline_tiering::RemotePartition;
use strandline_types::{Offset, TimestampType};

use crate::released::copy;
use crate::support::{Log, bucket, id, lead, merge_limits, small, tier};

/// Ten segments of three records, at 1000, 2000 and so on. The segments 2 and 8 have a late record
/// in the middle of their batch, and segment 5 has one without a timestamp.
fn log() -> Log {
    let mut log = Log::default();
    for at in 0..10 {
        let time = 1000 * (at + 1);
        let (codec, middle) = match at {
            2 => (Compression::None, 1500),
            5 => (Compression::Lz4, -1),
            8 => (Compression::Zstd, 1500),
            _ => (Compression::Gzip, time),
        };
        let mut builder = BatchBuilder::new(codec, TimestampType::CreateTime, log.next);
        for time in [time, middle, time + 1] {
            builder.append(time, None, Some(b"value"), &[]).unwrap();
        }
        log.segments.push(vec![builder.build().unwrap()]);
        log.next += 3;
    }
    log
}

async fn outside(partition: &RemotePartition, times: RangeInclusive<i64>) -> Vec<(Offset, Offset)> {
    let found = partition.view().offsets_outside(&times, 0..1000).await;
    let pair = |range: Range<Offset>| (range.start, range.end);
    found.into_iter().map(pair).collect()
}

async fn assert_proofs(partition: &RemotePartition) {
    let late = [(0, 6), (9, 15), (18, 24), (27, 30)];
    assert_eq!(outside(partition, 1500..=1500).await, late);
    assert_eq!(outside(partition, 1002..=1499).await, [(0, 15), (18, 30)]);
    assert_eq!(outside(partition, i64::MIN..=0).await, [(0, 15), (18, 30)]);
    assert_eq!(outside(partition, 10_001..=i64::MAX).await, [(0, 27)]);
}

/// The sample stands for the buckets of every release with these fields, so it must never change.
#[tokio::test]
async fn a_late_record_in_the_middle_of_a_batch_keeps_its_object_from_being_skipped() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/record-times/tag-4");
    let folder = tempfile::tempdir().unwrap();
    let store = bucket(&format!("file://{}", folder.path().display()));
    log()
        .upload(&lead(&tier(small(&store)), id(0), 2).await)
        .await;
    let partition = lead(&tier(small(&store)), id(0), 3).await;
    let view = partition.view();
    assert!(view.manifest().sealed[0].record_times().is_some());
    assert_proofs(&partition).await;
    let within = view.offsets_outside(&(1500..=1500), 4..20).await;
    assert_eq!(within, [4..6, 9..15, 18..20]);
    if !sample.exists() {
        copy(folder.path(), &sample);
        panic!("the sample was missing");
    }
    let folder = tempfile::tempdir().unwrap();
    copy(&sample, folder.path());
    let store = bucket(&format!("file://{}", folder.path().display()));
    let partition = lead(&tier(small(&store)), id(0), 4).await;
    assert_proofs(&partition).await;
}

#[tokio::test]
async fn a_merged_object_has_the_bounds_of_all_its_records() {
    let folder = tempfile::tempdir().unwrap();
    let store = bucket(&format!("file://{}", folder.path().display()));
    let partition = lead(&tier(small(&store)), id(0), 2).await;
    let mut log = log();
    log.segments.truncate(3);
    log.upload(&partition).await;
    let merger = partition.merger();
    merger.merge(merge_limits(2), 2, 10).await.unwrap();
    assert_eq!(partition.view().segment_count(), 2);
    assert_eq!(outside(&partition, 1500..=1500).await, [(0, 3)]);
    assert_eq!(outside(&partition, 1002..=1499).await, [(0, 9)]);
}

#[tokio::test]
async fn objects_of_older_releases_and_gaps_are_never_skipped() {
    let folder = tempfile::tempdir().unwrap();
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/buckets/0.4.0");
    copy(&released, folder.path());
    let store = bucket(&format!("file://{}", folder.path().display()));
    let partition = lead(&tier(small(&store)), id(0), 6).await;
    assert_eq!(outside(&partition, 50_000..=60_000).await, []);
    // The new segments share sealed lists with the old ones.
    let mut log = Log::regular(10, 2);
    log.next = 210;
    for at in 10..20 {
        log.push(&[crate::support::Spec::plain(10, 20, 0)]);
        let source = Arc::new(log.source(at));
        partition.upload(source, log.next, 7000).await.unwrap();
    }
    assert_eq!(outside(&partition, 50_000..=60_000).await, [(210, 310)]);
}

#[tokio::test]
async fn only_the_lists_at_the_ends_of_a_range_are_downloaded() {
    let folder = tempfile::tempdir().unwrap();
    let store = bucket(&format!("file://{}", folder.path().display()));
    let specs = (1..=60).map(|at| vec![crate::support::Spec::plain(1, 20, 1000 * at)]);
    let log = Log::new(&Vec::from_iter(specs));
    log.upload(&lead(&tier(small(&store)), id(0), 2).await)
        .await;
    let partition = lead(&tier(small(&store)), id(0), 3).await;
    assert!(partition.view().manifest().sealed.len() > 10);
    let before = store.metrics().requests(Op::Get, "ok");
    assert_eq!(outside(&partition, 6500..=42_500).await, [(0, 6), (42, 60)]);
    assert_eq!(store.metrics().requests(Op::Get, "ok") - before, 2);
}
