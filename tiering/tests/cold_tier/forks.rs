//! Tests of manifests that return after a later leader has used their numbers again, and has stopped.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use strandline_bucket::Bucket;
use strandline_tiering::{ExpireRequest, Leadership};

use crate::support::{Leader, Log, assert_reads, bucket, id, lead, small, tier};

/// The times of the kept and the lost manifests, of the later leader's, and of restored copies.
const KEPT_MS: u64 = 1_000_000;
const LOST_MS: u64 = 2_000_000;
const LATER_MS: u64 = 3_000_000;
const COPIED_MS: u64 = 4_000_000;
const LATER_EPOCH: i32 = 100;

/// A chain in a directory, where a test can set the objects' times.
struct Site {
    dir: tempfile::TempDir,
    bucket: Arc<Bucket>,
    log: Log,
}

impl Site {
    /// Uploads the first five of ten segments, of which four are in a sealed list.
    async fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let bucket = bucket(&format!("file://{}", dir.path().display()));
        let log = Log::regular(10, 1);
        let site = Self { dir, bucket, log };
        site.upload(0, 0..5, KEPT_MS).await;
        site
    }

    async fn lead(&self, epoch: i32) -> Leader {
        lead(&tier(small(&self.bucket)), id(0), epoch).await
    }

    async fn manifests(&self) -> Vec<PathBuf> {
        let listed = self.bucket.list("", None).await.unwrap().into_iter();
        let manifests = listed.filter(|it| it.key.contains("/manifest/"));
        manifests.map(|it| self.dir.path().join(it.key)).collect()
    }

    /// Uploads segments as the leader of `epoch`, and returns the new manifests.
    async fn upload(&self, epoch: i32, segments: Range<usize>, now_ms: u64) -> Vec<PathBuf> {
        let (leader, before) = (self.lead(epoch).await, self.manifests().await.len());
        for at in segments {
            let source = Arc::new(self.log.source(at));
            let upload = leader.upload(source, self.log.next, now_ms as i64);
            upload.await.unwrap();
        }
        let new = self.manifests().await.split_off(before);
        new.iter().for_each(|it| set_time(it, now_ms));
        new
    }

    /// Writes `count` manifests without records, and removes all but the first five.
    async fn lose(&self, count: i32) -> Vec<(PathBuf, Vec<u8>)> {
        for epoch in 2..count + 2 {
            let leader = self.lead(epoch).await;
            leader.take_over(LOST_MS as i64).await.unwrap();
        }
        let take = |path: PathBuf| {
            let content = fs::read(&path).unwrap();
            fs::remove_file(&path).unwrap();
            (path, content)
        };
        self.manifests()
            .await
            .into_iter()
            .skip(5)
            .map(take)
            .collect()
    }
}

fn set_time(path: &PathBuf, ms: u64) {
    let time = UNIX_EPOCH + Duration::from_millis(ms);
    fs::File::open(path).unwrap().set_modified(time).unwrap();
}

fn restore(lost: &[(PathBuf, Vec<u8>)], stored_ms: u64) {
    for (path, content) in lost.iter().filter(|it| !it.0.exists()) {
        fs::write(path, content).unwrap();
        set_time(path, stored_ms);
    }
}

#[tokio::test]
async fn readers_and_the_next_leader_continue_the_later_chain() {
    // In the last case, the store's clock is so far ahead that a kept manifest seems new.
    for (kept_ms, stored_ms) in [
        (KEPT_MS, LOST_MS),
        (KEPT_MS, COPIED_MS),
        (LOST_MS + 1, LOST_MS + 2),
    ] {
        for (count, end) in [(4, 7), (4, 9), (20, 7), (20, 9)] {
            let site = Site::new().await;
            site.manifests()
                .await
                .iter()
                .for_each(|it| set_time(it, kept_ms));
            site.upload(1, 5..6, LOST_MS).await;
            let lost = site.lose(count).await;
            site.upload(LATER_EPOCH, 5..end, LATER_MS).await;
            restore(&lost, stored_ms);

            let (readers, leadership) = (tier(small(&site.bucket)), Leadership::default());
            let reader = readers
                .open_partition(id(0), leadership.clone())
                .await
                .unwrap();
            let before = site.manifests().await;
            reader.refresh().await.unwrap();
            assert_eq!(reader.view().end_offset(), Some(10 * end as i64));
            assert_eq!(site.manifests().await, before);
            if end == 7 {
                // As in a rebuild.
                leadership.begin(LATER_EPOCH + 1);
                reader
                    .take_over(LATER_EPOCH + 1, COPIED_MS as i64)
                    .await
                    .unwrap();
            } else {
                site.lead(LATER_EPOCH + 1).await;
            }
            before.iter().for_each(|it| fs::remove_file(it).unwrap());
            site.upload(LATER_EPOCH + 2, end..10, COPIED_MS).await;
            let next = site.lead(LATER_EPOCH + 3).await;
            assert_reads(&next, &site.log, 0, 1, true).await;
            assert_reads(&next, &site.log, 99, 1, true).await;
        }
    }
}

#[tokio::test]
async fn a_single_later_manifest_counts_only_if_it_was_the_head_or_has_all_its_objects() {
    // A stale writer leaves the same objects if the older leader has pruned its number.
    for (count, has_dropped, end) in [(20, false, 60), (20, true, 50), (2, true, 60)] {
        let site = Site::new().await;
        if has_dropped {
            let request = ExpireRequest {
                log_start_offset: 10,
                retention_ms: -1,
                retention_bytes: -1,
                local_unuploaded_bytes: 0,
                without_grace: false,
            };
            site.lead(1)
                .await
                .expire(LOST_MS as i64, request)
                .await
                .unwrap();
        }
        let lost = site.lose(count).await;
        site.upload(LATER_EPOCH, 5..6, LATER_MS).await;
        restore(&lost, COPIED_MS);
        let leader = site.lead(LATER_EPOCH + 1).await;
        assert_eq!(
            leader.view().end_offset(),
            Some(end),
            "{count} {has_dropped}"
        );
    }
}

#[tokio::test]
async fn a_single_later_manifest_without_one_of_its_segments_does_not_count() {
    let site = Site::new().await;
    let lost = site.lose(20).await;
    site.upload(LATER_EPOCH, 5..6, LATER_MS).await;
    restore(&lost, COPIED_MS);
    let listed = site.bucket.list("", None).await.unwrap();
    for base in [10, 40] {
        let name = format!("/0/{base:020}-");
        let key = &listed.iter().find(|it| it.key.contains(&name)).unwrap().key;
        let content = site.bucket.get(key).await.unwrap();
        site.bucket
            .delete_many(std::slice::from_ref(key))
            .await
            .unwrap();
        assert_eq!(
            site.lead(LATER_EPOCH + 1).await.view().end_offset(),
            Some(50)
        );
        site.bucket.put(key, content).await.unwrap();
    }
}
