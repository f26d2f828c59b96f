//! Checks the invariants of the bucket protocol. The crate's README lists them.

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_tiering::{Manifest, PartitionKeys, SegmentEntry};

use super::actor::expire_below;
use crate::support::{Leader, id};

pub(super) struct Checker {
    /// Has direct access to the store and the highest epoch.
    observer: Leader,
    bucket: Arc<Bucket>,
    /// Every manifest that was ever the newest, indexed by number.
    chain: Vec<Manifest>,
    /// The segments of the newest manifest.
    segments: Vec<SegmentEntry>,
    /// The epochs whose leaders may drop all segments.
    pub(super) clearing_epochs: Vec<i32>,
}

impl Checker {
    pub(super) fn new(observer: Leader, bucket: Arc<Bucket>) -> Self {
        Self {
            chain: vec![observer.view().manifest().clone()],
            observer,
            bucket,
            segments: Vec::new(),
            clearing_epochs: Vec::new(),
        }
    }

    pub(super) fn newest(&self) -> &Manifest {
        self.chain.last().unwrap()
    }

    /// Checks the bucket after one request.
    pub(super) async fn check_bucket(&mut self) {
        self.observer.refresh().await.unwrap();
        let view = self.observer.view();
        let (before, after) = (self.newest(), view.manifest());
        if after != before {
            assert_eq!(
                after.number,
                before.number + 1,
                "T-10: the newest manifest was deleted"
            );
            assert!(after.leader_epoch >= before.leader_epoch, "T-3");
            assert!(after.log_start_offset >= before.log_start_offset, "T-5");
            assert!(!before.deleted, "T-12: a manifest follows the tombstone");
            let mut segments = Vec::new();
            for offset in after.log_start_offset..after.end_offset().unwrap_or(0) {
                segments.extend(view.segment_for_offset(offset).await.unwrap());
            }
            self.segments
                .retain(|entry| entry.last_offset >= after.log_start_offset);
            let is_cleared =
                segments.is_empty() && self.clearing_epochs.contains(&after.leader_epoch);
            assert!(
                after.deleted || is_cleared || segments.starts_with(&self.segments),
                "T-1: a committed segment was lost or replaced"
            );
            self.segments = segments;
            self.chain.push(after.clone());
        }
        assert!(
            self.referenced().is_subset(&self.stored().await),
            "T-13: a referenced object is missing"
        );
    }

    /// Checks a manifest that an actor believes to be committed.
    pub(super) fn check_view(&self, manifest: &Manifest) {
        let committed = self.chain.get(manifest.number as usize);
        assert!(
            manifest.number == 0 || committed == Some(manifest),
            "T-11: an actor uses a manifest that is not in the chain"
        );
    }

    /// Checks that a new leader can remove all unreferenced objects.
    pub(super) async fn check_cleanup(&mut self) {
        if self.newest().deleted {
            self.observer.delete_all(0).await.unwrap();
        } else {
            self.observer.sweep(i32::MAX, 0).await.unwrap();
            self.check_bucket().await;
            self.observer.expire(0, expire_below(0)).await.unwrap();
        }
        self.check_bucket().await;
        assert_eq!(self.stored().await, self.referenced(), "orphans remain");
    }

    fn referenced(&self) -> BTreeSet<String> {
        let lists = self
            .newest()
            .sealed
            .iter()
            .map(|list| list.relative.clone());
        lists
            .chain(self.segments.iter().map(|entry| entry.name().relative()))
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
