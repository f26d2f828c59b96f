//! Finds the manifests that an older, restored manifest hides.
//!
//! A leader that starts after the newest manifests were lost uses their numbers again. If an operator
//! then restores the higher numbers, the head has a lower epoch than some manifests below it.
//!
//! **Consistency**: a stale writer can also leave such a manifest, under a pruned number (T-11). It was
//! never the head, and its objects may be deleted. Times only decide which manifests are read.

use std::collections::HashSet;

use strandline_bucket::{Bucket, ObjectInfo};

use super::ChainIdentity;
use crate::error::{TieringError, retry_corrupt};
use crate::key::PartitionKeys;
use crate::manifest::{Manifest, SealedLists, SegmentEntry};
use crate::table::TABLE_TAG;

/// The manifests of a partition by ascending number.
pub(super) type Listing = [(u64, ObjectInfo)];

/// A search below one head.
pub(super) struct Search<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) lists: &'a SealedLists,
    pub(super) keys: &'a PartitionKeys,
    pub(super) identity: &'a ChainIdentity,
    /// No writer prunes this many manifests below the head.
    pub(super) keep_manifests: u64,
    pub(super) head: &'a Manifest,
}

impl Search<'_> {
    /// Returns the manifest that must replace the head, and its size. It sends no request unless a
    /// manifest was stored after the head was written.
    pub(super) async fn run(
        &self,
        listing: &Listing,
    ) -> Result<Option<(Manifest, u64)>, TieringError> {
        if self.head.deleted || self.later(suspects(listing, self.head)).await?.is_empty() {
            return Ok(None);
        }
        let below = listing.iter().filter(|it| it.0 < self.head.number);
        let later = self.later(below.collect()).await?;
        // A stale writer reads the chain again after its first manifest.
        let has_advanced = later.windows(2).any(|it| {
            let (a, b) = (&it[0].0, &it[1].0);
            (a.number + 1, a.writer_id, a.leader_epoch) == (b.number, b.writer_id, b.leader_epoch)
        });
        let newest = later
            .into_iter()
            .max_by_key(|it| (it.0.leader_epoch, it.0.number));
        let Some((found, bytes)) = newest.filter(|it| was_passed(self.head, &it.0)) else {
            return Ok(None);
        };
        let was_never_pruned = found.number.saturating_add(self.keep_manifests) >= self.head.number;
        let is_usable = has_advanced || was_never_pruned || self.is_intact(&found).await?;
        Ok(is_usable.then_some((found, bytes)))
    }

    /// Reads manifests, and returns those with a higher epoch than the head.
    async fn later(
        &self,
        listed: Vec<&(u64, ObjectInfo)>,
    ) -> Result<Vec<(Manifest, u64)>, TieringError> {
        let mut later = Vec::new();
        for (number, object) in listed {
            let read = || async {
                let bytes = self.bucket.get(&object.key).await?;
                let manifest = self.identity.decode(&object.key, &bytes, *number)?;
                Ok((manifest, bytes.len() as u64))
            };
            match retry_corrupt(read).await {
                Ok(it) if it.0.leader_epoch > self.head.leader_epoch => later.push(it),
                Err(TieringError::Bucket(error)) if !error.is_not_found() => {
                    return Err(error.into());
                }
                // The head does not depend on a pruned or damaged manifest.
                _ => {}
            }
        }
        Ok(later)
    }

    /// Returns `true` if the head has dropped nothing that `found` needs.
    async fn is_intact(&self, found: &Manifest) -> Result<bool, TieringError> {
        // This does not check a table's files. The commit of its rows follows each upload, so its chain advances.
        let has_table = [found, self.head].map(|it| it.tagged.get(TABLE_TAG).is_some());
        if has_table.contains(&true) || found.log_start_offset < self.head.log_start_offset {
            return Ok(false);
        }
        let listed = self.bucket.list(self.keys.prefix(), None).await?;
        let names = listed.iter().filter_map(|it| self.keys.relative(&it.key));
        let mut kept: HashSet<&str> = names.collect();
        for pending in &self.head.pending_deletes {
            kept.remove(pending.relative.as_str());
        }
        let is_kept = |it: &SegmentEntry| {
            it.is_gap() || it.lender().is_some() || kept.contains(it.name().relative().as_str())
        };
        for list in &found.sealed {
            if !kept.contains(list.relative.as_str()) {
                return Ok(false);
            }
            let all = match self.lists.fetch(self.keys, list).await {
                Err(error) if error.damaged_key().is_some() => return Ok(false),
                all => all?,
            };
            if !all.iter().skip(list.removed as usize).all(is_kept) {
                return Ok(false);
            }
        }
        let mut parts = found.producer_parts().into_iter();
        Ok(found.inline.iter().all(is_kept) && parts.all(|it| kept.contains(&*it.relative())))
    }
}

/// Returns at most two manifests. If the chain has forked, one of them has a higher epoch than the head.
///
/// A restored copy is stored after the later leader's manifests, so the first suspect is theirs.
/// A restored version keeps its time, so the last suspect is theirs, even if the clocks disagree.
fn suspects<'a>(listing: &'a Listing, head: &Manifest) -> Vec<&'a (u64, ObjectInfo)> {
    let stored_ms = |it: &&(u64, ObjectInfo)| it.1.last_modified_ms;
    let below = || listing.iter().filter(|it| it.0 < head.number);
    let head_ms = listing.last().as_ref().map(stored_ms);
    let first = below()
        .filter(|it| stored_ms(it) > head.created_ms)
        .min_by_key(stored_ms);
    let last = below()
        .max_by_key(stored_ms)
        .filter(|it| Some(stored_ms(it)) > head_ms && Some(it.0) != first.map(|it| it.0));
    first.into_iter().chain(last).collect()
}

/// Returns `true` if `returned` was lost, and the uploads of a later leader have reached its end.
pub(super) fn was_passed(returned: &Manifest, later: &Manifest) -> bool {
    // A sweep may have deleted the first uploads of those records.
    let is_repeated = |last: &SegmentEntry| {
        !last.is_gap()
            && returned.leader_epoch < last.leader_epoch
            && returned.end_offset() == Some(last.next_offset())
    };
    returned.leader_epoch < later.leader_epoch
        && (returned.end_offset() < later.end_offset()
            || later.inline.last().is_some_and(is_repeated))
}
