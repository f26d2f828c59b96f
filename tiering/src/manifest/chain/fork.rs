//! Finds the manifests that an older, restored manifest hides, and the objects that each side lacks.
//!
//! A leader that starts after the newest manifests were lost uses their numbers again. If an operator
//! then restores the higher numbers, the head has a lower epoch than some manifests below it.
//!
//! **Consistency**: a stale writer can also leave such a manifest, under a pruned number (T-11).
//! Times only decide which manifests are read.

use std::collections::HashSet;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::{Bucket, Link, ObjectInfo};

use super::identity::ChainIdentity;
use super::splice::{self, Side, was_passed};
use crate::error::{TieringError, retry_corrupt};
use crate::key::PartitionKeys;
use crate::manifest::{Manifest, SealedLists, SegmentEntry};

const PARALLEL_READS: usize = 8;

/// The manifests of a partition by ascending number.
pub(super) type Listing = [Link];

/// Identifies the last suspects that showed no fork, so that an idle reader reads them only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct CheckedManifests(i64);

/// A possible fork below one head.
pub(super) struct Fork<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) lists: &'a SealedLists,
    pub(super) keys: &'a PartitionKeys,
    pub(super) identity: &'a ChainIdentity,
    /// No writer prunes this many manifests below the head.
    pub(super) keep_manifests: u64,
    /// Whether the leader's log starts after the head's end, which shows that a later manifest once applied.
    pub(super) lacks_records: bool,
    pub(super) head: &'a Manifest,
}

impl Fork<'_> {
    /// Returns the state that must replace the head. It reads only manifests that were stored after the head was written.
    pub(super) async fn search(
        &self,
        listing: &Listing,
        cleared: &mut CheckedManifests,
    ) -> Result<Option<Manifest>, TieringError> {
        let Some((head, below)) = listing.split_last().filter(|_| !self.head.deleted) else {
            return Ok(None);
        };
        // A restored copy has a new time in the store, and the writer's clock may be ahead.
        let written_ms = self.head.created_ms.min(head.object.last_modified_ms);
        let suspects = Vec::from_iter(
            below
                .iter()
                .filter(|listed| listed.object.last_modified_ms > written_ms),
        );
        let times = suspects
            .iter()
            .map(|suspect| suspect.object.last_modified_ms);
        let these = CheckedManifests(times.fold(0, i64::wrapping_add));
        if these == *cleared && !self.lacks_records {
            return Ok(None);
        }
        let reads = Vec::from_iter(
            suspects
                .into_iter()
                .map(|link| self.read_if_later(link.number, &link.object)),
        );
        let read: Vec<_> = stream::iter(reads)
            .buffered(PARALLEL_READS)
            .try_collect()
            .await?;
        let later = Vec::from_iter(read.into_iter().flatten());
        let newest = later
            .iter()
            .max_by_key(|manifest| (manifest.leader_epoch, manifest.number));
        let mut found = None;
        if let Some(newest) = newest.filter(|newest| was_passed(self.head, newest)) {
            // A stale writer reads the chain again after its first manifest.
            let has_advanced = later.iter().zip(later.iter().skip(1)).any(|(a, b)| {
                (a.number + 1, a.writer_id, a.leader_epoch)
                    == (b.number, b.writer_id, b.leader_epoch)
            });
            let was_never_pruned =
                newest.number.saturating_add(self.keep_manifests) >= self.head.number;
            let was_head = has_advanced || was_never_pruned;
            if !was_head && !self.lacks_records {
                return Ok(None);
            }
            found = self.resolve(newest, was_head).await?;
            // The uploads could not continue the head.
            if found.is_none() && was_head && self.lacks_records {
                found = Some(newest.clone());
            }
        }
        if found.is_none() {
            *cleared = these;
        }
        Ok(found)
    }

    /// Returns a state with the records of the head and of `later`, which has reached its end.
    pub(super) async fn resolve(
        &self,
        later: &Manifest,
        was_head: bool,
    ) -> Result<Option<Manifest>, TieringError> {
        let listed = self.bucket.list(self.keys.prefix(), None).await?;
        let names = listed
            .iter()
            .filter_map(|object| self.keys.relative(&object.key));
        let stored = HashSet::from_iter(names);
        let restored = self.side(self.head, &stored).await?;
        Ok(splice::choose(
            &restored,
            &self.side(later, &stored).await?,
            was_head,
        ))
    }

    /// Returns a manifest if it has a higher epoch than the head.
    async fn read_if_later(
        &self,
        number: u64,
        object: &ObjectInfo,
    ) -> Result<Option<Manifest>, TieringError> {
        let read = || async {
            let bytes = self.bucket.get(&object.key).await?;
            self.identity.decode(&object.key, &bytes, number)
        };
        match retry_corrupt(read).await {
            Err(TieringError::Bucket(error)) if !error.is_not_found() => Err(error.into()),
            // The head does not depend on a pruned or damaged manifest.
            read => Ok(read
                .ok()
                .filter(|manifest| manifest.leader_epoch > self.head.leader_epoch)),
        }
    }

    async fn side<'m>(
        &self,
        manifest: &'m Manifest,
        stored: &HashSet<&str>,
    ) -> Result<Side<'m>, TieringError> {
        let is_hole = |entry: &&SegmentEntry| {
            entry.is_gap()
                || entry.lender().is_none() && !stored.contains(&*entry.name().relative())
        };
        let offsets = |entry: &SegmentEntry| entry.base_offset..entry.next_offset();
        let mut holes = Vec::new();
        for list in &manifest.sealed {
            let all = match self.lists.cached(list) {
                Some(all) => Ok(all),
                None => self.lists.fetch(self.keys, list).await,
            };
            match all {
                Err(error) if error.damaged_key().is_some() => {
                    holes.push(list.base_offset..list.last_offset + 1)
                }
                all => holes.extend(
                    all?.iter()
                        .skip(list.removed as usize)
                        .filter(is_hole)
                        .map(offsets),
                ),
            }
        }
        holes.extend(manifest.inline.iter().filter(is_hole).map(offsets));
        Ok(Side { manifest, holes })
    }
}
