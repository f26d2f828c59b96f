//! Tests that buckets written by released versions can be read and appended to.

use std::path::Path;
use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_tiering::{AbortedTransaction, EpochStart, ExpireRequest};
use strandline_types::ArrivalGrace;

use crate::support::{Log, assert_reads, bucket, id, lead, small, tier};

/// Ten segments of twenty records.
fn log() -> Log {
    Log::regular(10, 2)
}

/// Writes a bucket that uses every format feature: sealed lists, two leader epochs, an aborted
/// transaction, a gap and a pending delete.
pub(crate) async fn write(bucket: &Arc<Bucket>) {
    let log = log();
    let partition = lead(&tier(small(bucket)), id(0), 2).await;
    for at in 0..log.segments.len() {
        let mut source = log.source(at);
        let epoch = if at < 6 { 2 } else { 5 };
        partition.leadership.begin(epoch);
        source.epochs = vec![EpochStart {
            epoch,
            start_offset: source.base,
        }];
        if at == 7 {
            source.aborted = vec![AbortedTransaction {
                producer_id: 9,
                first_offset: 141,
                last_offset: 150,
                last_stable_offset: 151,
            }];
        }
        partition
            .upload(Arc::new(source), log.next, at as i64)
            .await
            .unwrap();
    }
    let request = ExpireRequest {
        log_start_offset: 25,
        retention_ms: -1,
        arrival_grace: ArrivalGrace::NONE,
        retention_bytes: -1,
        local_unuploaded_bytes: 0,
        without_grace: false,
    };
    partition.expire(5000, request).await.unwrap();
    partition
        .uploader()
        .record_gap(200..210, Vec::new(), 5, 5000)
        .await
        .unwrap();
}

pub(crate) fn copy(from: &Path, to: &Path) {
    strandline_env::files::create_folders(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let from = entry.unwrap().path();
        let to = to.join(from.file_name().unwrap());
        if from.is_dir() {
            copy(&from, &to);
        } else {
            std::fs::copy(from, to).unwrap();
        }
    }
}

/// `tiering/tests/buckets` has a directory for each released format, written by
/// `examples/write_bucket.rs`.
#[tokio::test]
async fn buckets_of_released_versions_can_be_read_and_continued() {
    let buckets = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/buckets");
    let released = std::fs::read_dir(&buckets).unwrap();
    let released = released.map(|entry| Some(entry.unwrap().path()));
    for version in released.chain([None]) {
        let folder = tempfile::tempdir().unwrap();
        let bucket = bucket(&format!("file://{}", folder.path().display()));
        match &version {
            Some(version) => copy(version, folder.path()),
            None => write(&bucket).await,
        }
        let mut log = log();
        let has_gap = version.is_none_or(|version| !version.ends_with("0.1.0"));
        let partition = lead(&tier(small(&bucket)), id(0), 6).await;
        let view = partition.view();
        let end = if has_gap { 210 } else { 200 };
        assert_eq!(
            (view.log_start_offset(), view.end_offset()),
            (25, Some(end))
        );
        for offset in 25..150 {
            assert_reads(&partition, &log, offset, 1000, true).await;
        }
        assert_eq!(view.epoch_for_offset(119), Some(2));
        assert_eq!(view.epoch_for_offset(120), Some(5));
        let (aborted, _) = partition
            .reader()
            .aborted_transactions(25, 200)
            .await
            .unwrap();
        assert_eq!((aborted.len(), aborted[0].last_offset), (1, 150));
        let (snapshot, _) = partition.producers().state_at(160).await.unwrap().unwrap();
        assert_eq!(snapshot, "snapshot 7");
        // Append more segments, so that the old version's entries move into lists in the new
        // format.
        log.next = end;
        for at in 10..20 {
            log.push(&[crate::support::Spec::plain(10, 20, at * 100)]);
            let source = Arc::new(log.source(at as usize));
            partition.upload(source, log.next, 7000).await.unwrap();
        }
        let again = lead(&tier(small(&bucket)), id(0), 7).await;
        for offset in [25, 79, 80, 159, end, log.next - 1] {
            assert_reads(&again, &log, offset, 1000, true).await;
        }
        let request = ExpireRequest {
            log_start_offset: end,
            retention_ms: -1,
            arrival_grace: ArrivalGrace::NONE,
            retention_bytes: -1,
            local_unuploaded_bytes: 0,
            without_grace: false,
        };
        again.expire(8000, request).await.unwrap();
        again.expire(1 << 40, request).await.unwrap();
        let left = bucket.list("", None).await.unwrap();
        // Ignore sealed lists. A list that is still in use may be named after an expired offset.
        let is_old = |key: &str| {
            let mut bases = (0..200).step_by(20);
            !key.contains("/sealed/") && bases.any(|base| key.contains(&format!("/{base:020}-")))
        };
        assert!(left.iter().all(|object| !is_old(&object.key)), "{left:?}");
    }
}
