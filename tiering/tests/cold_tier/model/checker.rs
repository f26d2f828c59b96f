//! Checks the invariants of the bucket protocol. The crate's README lists them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_tiering::{Manifest, PartitionKeys, SegmentEntry, SegmentName};
use strandline_types::Offset;

use super::actor::{epoch_at, term_at};
use crate::runs::find;
use crate::support::{Leader, expire_below, id};

pub(super) struct Checker {
    /// Has direct access to the store and the highest epoch.
    observer: Leader,
    bucket: Arc<Bucket>,
    /// Every manifest that was ever the newest, indexed by number.
    chain: Vec<Manifest>,
    /// The segment of each offset in the newest manifest.
    segments: BTreeMap<Offset, SegmentEntry>,
    /// The epochs whose leaders may drop all segments.
    pub(super) clearing_epochs: Vec<i32>,
}

impl Checker {
    pub(super) fn new(observer: Leader, bucket: Arc<Bucket>) -> Self {
        Self {
            chain: vec![observer.view().manifest().clone()],
            observer,
            bucket,
            segments: BTreeMap::new(),
            clearing_epochs: Vec::new(),
        }
    }

    pub(super) fn newest(&self) -> &Manifest {
        self.chain.last().unwrap()
    }

    /// Checks the bucket after one request.
    pub(super) async fn check_bucket(&mut self) {
        self.observer.chain().refresh().await.unwrap();
        let view = self.observer.view();
        let before = self.newest();
        let after = view.manifest();
        if after != before {
            assert_eq!(
                after.number,
                before.number + 1,
                "T-10: the newest manifest was deleted"
            );
            assert!(after.leader_epoch >= before.leader_epoch, "T-3");
            assert!(after.log_start_offset >= before.log_start_offset, "T-5");
            assert!(!before.deleted, "T-12: a manifest follows the tombstone");
            let mut segments = BTreeMap::new();
            for offset in after.log_start_offset..after.end_offset().unwrap_or(0) {
                segments.insert(
                    offset,
                    view.segment_for_offset(offset).await.unwrap().unwrap(),
                );
            }
            let is_kept = self
                .segments
                .range(after.log_start_offset..)
                .all(|(offset, old)| {
                    segments.get(offset).is_some_and(|new| {
                        let is_merged = new.log_bytes > old.log_bytes;
                        new == old || is_merged && epoch_at(new, *offset) == epoch_at(old, *offset)
                    })
                });
            let is_cleared =
                segments.is_empty() && self.clearing_epochs.contains(&after.leader_epoch);
            assert!(
                after.deleted || is_cleared || is_kept,
                "T-1: a committed segment was lost or replaced"
            );
            self.segments = segments;
            self.chain.push(after.clone());
            self.check_runs().await;
        }
        assert!(
            self.referenced().is_subset(&self.stored().await),
            "T-13: a referenced object is missing"
        );
    }

    /// Checks that no run excludes a record of the log.
    async fn check_runs(&self) {
        for run in self.observer.runs().list() {
            assert!(self.segments.contains_key(&(run.offsets.end - 1)), "SE-13");
            for (offset, entry) in self.segments.range(run.offsets) {
                let found = find(
                    &self.observer,
                    0..Offset::MAX,
                    &[vec![term_at(entry, *offset)]],
                )
                .await;
                let has_it =
                    |ranges: &[Range<Offset>]| ranges.iter().any(|range| range.contains(offset));
                assert!(
                    has_it(&found.ranges) && !has_it(&found.unindexed),
                    "SE-11: a run hides a record"
                );
            }
        }
    }

    /// Checks a manifest that an actor believes to be committed.
    pub(super) fn check_view(&self, manifest: &Manifest) {
        let committed = self.chain.get(manifest.number as usize);
        assert!(
            manifest.number == 0 || committed == Some(manifest),
            "T-11: an actor uses a manifest that is not in the chain"
        );
    }

    /// Checks that a new leader can remove all unreferenced objects whose records are in the chain.
    pub(super) async fn check_cleanup(&mut self) {
        if self.newest().deleted {
            self.observer.delete_all(0).await.unwrap();
        } else {
            self.observer.sweeper().sweep(i32::MAX, 0).await.unwrap();
            self.check_bucket().await;
            self.observer.expire(0, expire_below(0)).await.unwrap();
        }
        self.check_bucket().await;
        let newest = self.newest();
        let mut stored = self.stored().await;
        let end = newest.end_offset().unwrap_or(newest.log_start_offset);
        stored.retain(|name| {
            let is_redundant = |name: SegmentName| {
                let covering = self.segments.get(&name.base_offset);
                name.base_offset < end && !covering.is_some_and(SegmentEntry::is_gap)
            };
            newest.deleted || SegmentName::parse(name).is_none_or(is_redundant)
        });
        assert_eq!(stored, self.referenced(), "orphans remain");
    }

    fn referenced(&self) -> BTreeSet<String> {
        let lists = self
            .newest()
            .sealed
            .iter()
            .map(|list| list.relative.clone());
        let objects = self.segments.values().filter(|entry| !entry.is_gap());
        lists
            .chain(objects.map(|entry| entry.name().relative()))
            .chain(self.observer.runs().list().into_iter().map(|run| run.name))
            .collect()
    }

    /// Returns the names of all objects except manifests.
    async fn stored(&self) -> BTreeSet<String> {
        let keys = PartitionKeys::new("cluster", id(0).topic_id, 0).unwrap();
        let objects = self.bucket.list("", None).await.unwrap().into_iter();
        objects
            .filter(|object| keys.parse_manifest(&object.key).is_none())
            .map(|mut object| object.key.split_off(keys.prefix().len() + 1))
            .collect()
    }
}
