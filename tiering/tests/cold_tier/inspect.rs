//! Tests of `verify_bucket` and `describe_topic`, and their shared setup.

mod damage;
mod describe;
mod live;

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_tiering::{FindingKind, PartitionKeys, VerifyProgress, VerifyReport, verify_bucket};
use uuid::Uuid;

use crate::support::{Leader, Log, id, lead, small, tier};

/// Positions of fields in a manifest.
const VERSIONS_AT: usize = 8;
const EPOCH_AT: usize = 42;

/// Uploads ten segments of twenty records. The first eight are in two sealed lists.
async fn fill(bucket: &Arc<Bucket>, partition: i32) -> Leader {
    let tier = tier(small(bucket));
    tier.identity(Uuid::nil()).await.unwrap();
    let leader = lead(&tier, id(partition), 1).await;
    Log::regular(10, 2).upload(&leader).await;
    leader
}

fn keys(partition: i32) -> PartitionKeys {
    PartitionKeys::new("cluster", id(partition).topic_id, partition).unwrap()
}

/// Returns the keys of a partition whose relative names start with `start`.
async fn objects(bucket: &Bucket, partition: i32, start: &str) -> Vec<String> {
    let start = keys(partition).absolute(start);
    let all = bucket.list("", None).await.unwrap().into_iter();
    all.map(|o| o.key)
        .filter(|key| key.starts_with(&start))
        .collect()
}

/// Verifies the bucket. Every unreferenced object counts as an orphan.
pub(crate) async fn verify(bucket: &Arc<Bucket>) -> VerifyReport {
    verify_at(bucket, i64::MAX).await
}

async fn verify_at(bucket: &Arc<Bucket>, orphan_before_ms: i64) -> VerifyReport {
    let progress = VerifyProgress::default();
    verify_bucket(bucket, orphan_before_ms, &progress)
        .await
        .unwrap()
}

fn found(report: &VerifyReport) -> Vec<(FindingKind, &str)> {
    let findings = report.findings.listed.iter();
    findings
        .map(|finding| (finding.kind, &*finding.key))
        .collect()
}

async fn put(bucket: &Bucket, key: &str, bytes: &[u8]) {
    bucket
        .put(key, Bytes::copy_from_slice(bytes))
        .await
        .unwrap();
}

/// Overwrites a field of a manifest, and corrects the checksum.
async fn patch(bucket: &Bucket, key: &str, at: usize, value: &[u8]) {
    let mut bytes = bucket.get(key).await.unwrap().to_vec();
    bytes[at..at + value.len()].copy_from_slice(value);
    bytes.truncate(bytes.len() - 4);
    bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
    put(bucket, key, &bytes).await;
}
