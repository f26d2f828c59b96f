//! Tests of manifests that return after a later leader has used their numbers again, and has stopped.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use strandline_bucket::Bucket;
use strandline_tiering::{FindingKind, Leadership};

use crate::support::{
    Leader, Log, Spec, assert_reads, bucket, expire_below, id, lead, merge_limits, small, tier,
};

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
        let tier = tier(small(&site.bucket));
        tier.identity(uuid::Uuid::nil()).await.unwrap();
        site.upload(0, 0..5, KEPT_MS).await;
        site
    }

    async fn lead(&self, epoch: i32) -> Leader {
        let mut options = small(&self.bucket);
        if epoch > 0 {
            options.seal_segments = 64;
        }
        lead(&tier(options), id(0), epoch).await
    }

    async fn manifests(&self) -> Vec<PathBuf> {
        let listed = self.bucket.list("", None).await.unwrap().into_iter();
        let manifests = listed.filter(|object| object.key.contains("/manifest/"));
        manifests
            .map(|object| self.dir.path().join(object.key))
            .collect()
    }

    /// Uploads segments as the leader of `epoch`, and returns the new manifests.
    async fn upload(&self, epoch: i32, segments: Range<usize>, now_ms: u64) -> Vec<PathBuf> {
        let leader = self.lead(epoch).await;
        let before = self.manifests().await.len();
        for at in segments {
            let source = Arc::new(self.log.source(at));
            let upload = leader.upload(source, self.log.next, now_ms as i64);
            upload.await.unwrap();
        }
        let new = self.manifests().await.split_off(before);
        new.iter().for_each(|path| set_time(path, now_ms));
        new
    }

    async fn delete_segment(&self, base: i64, epoch: i32) {
        let name = format!("/{base:020}-{epoch:010}-");
        let listed = self.bucket.list("", None).await.unwrap().into_iter();
        let keys = Vec::from_iter(
            listed
                .map(|object| object.key)
                .filter(|key| key.contains(&name)),
        );
        assert_eq!(keys.len(), 1);
        self.bucket.delete_many(&keys).await.unwrap();
    }

    async fn problems(&self) -> usize {
        let findings = crate::inspect::verify(&self.bucket).await.findings.listed;
        findings
            .iter()
            .filter(|finding| finding.kind == FindingKind::Corrupt)
            .count()
    }

    /// Writes `count` manifests without records, and removes all but the first five.
    async fn lose(&self, count: i32) -> Vec<(PathBuf, Vec<u8>)> {
        for epoch in 3..count + 3 {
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
    for (path, content) in lost.iter().filter(|file| !file.0.exists()) {
        fs::write(path, content).unwrap();
        set_time(path, stored_ms);
    }
}

#[tokio::test]
async fn readers_and_the_next_leader_continue_the_later_chain() {
    // In the last case, the store's clock is so far ahead that the kept manifests seem new.
    for (kept_ms, stored_ms) in [
        (KEPT_MS, LOST_MS),
        (KEPT_MS, COPIED_MS),
        (LOST_MS + 1, COPIED_MS),
    ] {
        for (count, end) in [(4, 6), (4, 7), (20, 7), (20, 9)] {
            let site = Site::new().await;
            site.manifests()
                .await
                .iter()
                .for_each(|path| set_time(path, kept_ms));
            site.upload(1, 5..6, LOST_MS).await;
            let lost = site.lose(count).await;
            site.upload(LATER_EPOCH, 5..end, LATER_MS).await;
            restore(&lost, stored_ms);

            let readers = tier(small(&site.bucket));
            let leadership = Leadership::default();
            let reader = readers
                .open_partition(id(0), leadership.clone())
                .await
                .unwrap();
            let before = site.manifests().await;
            reader.chain().refresh().await.unwrap();
            assert_eq!(reader.view().end_offset(), Some(10 * end as i64));
            assert_eq!(site.manifests().await, before);
            if end == 7 {
                // As in a rebuild.
                leadership.begin(LATER_EPOCH + 1);
                reader
                    .chain()
                    .take_over(LATER_EPOCH + 1, COPIED_MS as i64)
                    .await
                    .unwrap();
            } else {
                site.lead(LATER_EPOCH + 1).await;
            }
            assert_eq!(site.problems().await, 0);
            before
                .iter()
                .for_each(|path| fs::remove_file(path).unwrap());
            site.upload(LATER_EPOCH + 2, end..10, COPIED_MS).await;
            let next = site.lead(LATER_EPOCH + 3).await;
            assert_reads(&next, &site.log, 0, 1, true).await;
            assert_reads(&next, &site.log, 99, 1, true).await;
        }
    }
}

#[tokio::test]
async fn a_manifest_that_may_be_stale_gives_only_its_own_segment_and_only_for_a_gap() {
    for has_segment in [true, false] {
        let site = Site::new().await;
        let leader = site.lead(1).await;
        leader
            .expire(LOST_MS as i64, expire_below(10))
            .await
            .unwrap();
        let lost = site.lose(20).await;
        site.upload(LATER_EPOCH, 5..6, LATER_MS).await;
        restore(&lost, COPIED_MS);
        if !has_segment {
            site.delete_segment(50, LATER_EPOCH).await;
        }
        let next = site.lead(LATER_EPOCH + 1).await;
        assert_eq!(next.view().end_offset(), Some(50));
        next.chain().refresh_for_gap().await.unwrap();
        let view = next.view();
        let end = if has_segment { 60 } else { 50 };
        assert_eq!(
            (view.base_offset(), view.end_offset()),
            (Some(10), Some(end))
        );
    }
}

#[tokio::test]
async fn restored_manifests_fill_the_gap_of_a_later_leader_and_keep_its_uploads() {
    for (is_running, gap_end) in [(true, 6), (true, 7), (false, 7), (false, 8)] {
        let site = Site::new().await;
        site.upload(1, 5..7, LOST_MS).await;
        let lost = site.lose(8).await;
        let later = site.lead(LATER_EPOCH).await;
        let gap = later.uploader().record_gap(
            50..10 * gap_end as i64,
            Vec::new(),
            LATER_EPOCH,
            LATER_MS as i64,
        );
        gap.await.unwrap();
        for at in gap_end..10 {
            let source = Arc::new(site.log.source(at));
            later.upload(source, 100, LATER_MS as i64).await.unwrap();
        }
        restore(&lost, COPIED_MS);
        if is_running {
            later.chain().refresh().await.unwrap();
            assert_reads(&later, &site.log, 50, 1, true).await;
        }
        let next = site.lead(LATER_EPOCH + 1).await;
        for offset in [0, 50, 69, 80, 99] {
            assert_reads(&next, &site.log, offset, 1, true).await;
        }
        assert_eq!(site.problems().await, 0);
    }
}

#[tokio::test]
async fn a_later_chain_that_lacks_an_object_does_not_replace_an_intact_one() {
    // The lost manifests have merged the segments from offset 40.
    for (merged_end, end) in [(6, 80), (8, 90)] {
        let site = Site::new().await;
        site.upload(1, 5..merged_end, LOST_MS).await;
        let leader = site.lead(2).await;
        let limits = merge_limits(merged_end - 4);
        leader
            .merger()
            .merge(limits, 2, LOST_MS as i64)
            .await
            .unwrap();
        site.delete_segment(40, 0).await;
        let lost = site.lose(20).await;
        site.upload(LATER_EPOCH, 5..end / 10, LATER_MS).await;
        restore(&lost, COPIED_MS);
        let next = site.lead(LATER_EPOCH + 1).await;
        for offset in [40, end as i64 - 1] {
            assert_reads(&next, &site.log, offset, 1, true).await;
        }
    }
}

#[tokio::test]
async fn without_a_join_the_later_chain_applies_unless_a_new_leader_can_upload_it_again() {
    for (is_running, has_merged) in [(true, true), (false, true), (false, false)] {
        let site = Site::new().await;
        site.upload(1, 5..7, LOST_MS).await;
        if has_merged {
            let leader = site.lead(2).await;
            let merge = leader.merger().merge(merge_limits(3), 2, LOST_MS as i64);
            merge.await.unwrap();
        }
        let lost = site.lose(8).await;
        let later = site.lead(LATER_EPOCH).await;
        let mut log = Log::regular(5, 1);
        for records in if has_merged {
            [10, 20, 10]
        } else {
            [10, 10, 20]
        } {
            log.push(&[Spec::plain(records, 20, 0)]);
            let source = Arc::new(log.source(log.segments.len() - 1));
            later.upload(source, 90, LATER_MS as i64).await.unwrap();
        }
        if has_merged {
            site.delete_segment(40, 0).await;
        } else {
            // Each side lacks another segment.
            site.delete_segment(50, 1).await;
            site.delete_segment(60, LATER_EPOCH).await;
        }
        restore(&lost, COPIED_MS);
        if is_running {
            later.chain().refresh().await.unwrap();
        } else {
            let next = site.lead(LATER_EPOCH + 1).await;
            assert_eq!(next.view().end_offset(), Some(70));
            next.chain().refresh_for_gap().await.unwrap();
        }
        let last = site.lead(LATER_EPOCH + 2).await;
        for offset in [50, 89] {
            assert_reads(&last, &log, offset, 1, true).await;
        }
    }
}

#[tokio::test]
async fn records_that_the_restored_manifests_had_deleted_stay_deleted() {
    let site = Site::new().await;
    let leader = site.lead(1).await;
    leader
        .expire(LOST_MS as i64, expire_below(15))
        .await
        .unwrap();
    let lost = site.lose(8).await;
    site.upload(LATER_EPOCH, 5..7, LATER_MS).await;
    restore(&lost, COPIED_MS);
    let next = site.lead(LATER_EPOCH + 1).await;
    assert_eq!(next.view().log_start_offset(), 15);
    next.expire(COPIED_MS as i64, expire_below(15))
        .await
        .unwrap();
    assert_eq!(
        (next.view().base_offset(), next.view().end_offset()),
        (Some(10), Some(70))
    );
    assert_reads(&next, &site.log, 15, 1, true).await;
}

#[tokio::test]
async fn a_reader_that_knew_the_lost_manifests_finds_the_later_chain() {
    for knows_all in [true, false] {
        let site = Site::new().await;
        let readers = tier(small(&site.bucket));
        let reader = readers.open_partition(id(0), Leadership::default());
        let reader = reader.await.unwrap();
        let lost = site.lose(20).await;
        if knows_all {
            restore(&lost, LOST_MS);
            for _ in 0..2 {
                reader.chain().refresh().await.unwrap();
            }
            lost.iter()
                .for_each(|manifest| fs::remove_file(&manifest.0).unwrap());
        }
        site.upload(LATER_EPOCH, 5..7, LATER_MS).await;
        restore(&lost, LOST_MS);
        for _ in 0..2 {
            reader.chain().refresh().await.unwrap();
        }
        assert_eq!(reader.view().end_offset(), Some(70));
    }
}
