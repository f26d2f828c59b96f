//! Replaces segments of a chain with new objects in one commit. Rules: K-2, K-4, T-4, T-13.
//!
//! **Crash safety**: until the commit, the new objects are orphans. The same commit schedules the
//! deletion of the old ones. **Consistency**: a replacement is prepared for one manifest, and again
//! if the chain advances.

use std::slice;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_types::{LeaderEpoch, Offset};

use super::chain::PartitionChain;
use super::locks::PartitionLocks;

use super::deleter::drop_segments;
use super::uploader::{Uploader, append, check_not_swept};
use crate::compaction::audit;
use crate::error::TieringError;
use crate::invariants;
use crate::manifest::chain::Verdict;
use crate::manifest::cleaning::Cleaning;
use crate::manifest::{Manifest, ManifestView, PendingDelete, SegmentEntry};
use crate::upload::source::SegmentSource;
use crate::upload::{SegmentCopier, Written};

const PARALLEL_CHECKS: usize = 16;

/// An uploaded object that is not part of the chain yet.
#[derive(Debug)]
pub struct Staged {
    pub(super) object: Written,
}

/// The segments that a commit replaces.
#[derive(Debug, Clone, Copy)]
pub(super) enum Replaced<'a> {
    All,
    /// Neighbours in the chain, by some of their own records.
    These(&'a [SegmentEntry]),
    /// A damaged segment, by the same records.
    Damaged(&'a SegmentEntry),
    /// The segments from this offset to the cleaned end or further, by records that were not compacted (H-14).
    Suffix(Offset),
}

/// Uploads objects that replace segments of a partition's chain, and commits them together.
#[derive(Debug)]
pub struct Replacer {
    chain: Arc<PartitionChain>,
    locks: Arc<PartitionLocks>,
    copier: Arc<SegmentCopier>,
    /// Counts the ranges of the local log among these objects.
    uploader: Arc<Uploader>,
}

impl Replacer {
    pub(super) fn new(
        chain: Arc<PartitionChain>,
        locks: Arc<PartitionLocks>,
        copier: Arc<SegmentCopier>,
        uploader: Arc<Uploader>,
    ) -> Self {
        Self {
            chain,
            locks,
            copier,
            uploader,
        }
    }

    /// Uploads a range for [`Replacer::replace_all`].
    pub async fn stage(
        &self,
        source: Arc<dyn SegmentSource>,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Staged, TieringError> {
        let _upload = self.locks.upload().await;
        self.chain.check_may_upload(epoch)?;
        let (entry, summary) = self.copier.copy(source, epoch, now_ms).await?;
        Ok(Staged {
            object: Written::new(entry, summary),
        })
    }

    /// Deletes objects for which no commit was tried. After a failure, a sweep does that.
    pub async fn discard(&self, staged: &[Staged]) {
        let keys: Vec<_> = staged
            .iter()
            .map(|staged| self.chain.keys().object(&staged.object.entry))
            .collect();
        if let Err(error) = self.chain.bucket().delete_many(&keys).await {
            tracing::debug!(%error, "unused objects remain until the next sweep");
        }
    }

    /// Makes the consecutive ranges of a log that was compacted locally the chain's only segments (K-4).
    /// Fails unless they cover all offsets of the chain.
    pub async fn replace_all(
        &self,
        new: &[Staged],
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        self.replace(Replaced::All, new, epoch, now_ms).await?;
        new.iter()
            .for_each(|staged| self.uploader.count_upload(staged.object.entry.log_bytes));
        Ok(())
    }

    pub(super) async fn replace(
        &self,
        old: Replaced<'_>,
        new: &[Staged],
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        // Otherwise the commits of a busy partition could make this repeat forever.
        let _others_wait = self.locks.exclusive_commit().await;
        loop {
            let replaced = self.try_replace(old, new, epoch, now_ms).await;
            // The deletion of the partition may have listed its objects before these arrived.
            if self.chain.manifest().deleted {
                self.discard(new).await;
            }
            if replaced? {
                return Ok(());
            }
        }
    }

    /// Returns `false` if the chain has advanced. A sweep may then have deleted a new object.
    async fn try_replace(
        &self,
        old: Replaced<'_>,
        new: &[Staged],
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<bool, TieringError> {
        let view = self.chain.view();

        let checks: Vec<_> = new
            .iter()
            .map(|staged| {
                self.copier
                    .verify(&staged.object.entry, &staged.object.summary)
            })
            .collect();
        stream::iter(checks)
            .buffer_unordered(PARALLEL_CHECKS)
            .try_collect::<()>()
            .await?;
        let mut new: Vec<_> = new
            .iter()
            .map(|staged| staged.object.entry.clone())
            .collect();
        let earlier = match old {
            Replaced::All => view.segments_from(0).await?,
            Replaced::Suffix(base) => view.segments_from(base).await?,
            Replaced::These(old) => old.to_vec(),
            Replaced::Damaged(old) => vec![old.clone()],
        };
        new.iter_mut()
            .for_each(|entry| entry.inherit_arrival(&earlier));
        new.iter()
            .try_for_each(|entry| check_not_swept(view.manifest(), entry))?;
        let (mut next, unused) = match old {
            Replaced::All => with_only(&view, &new).await?,
            Replaced::These(old) => self.with_replacement(&view, old, &new).await?,
            Replaced::Damaged(old) => {
                self.with_replacement(&view, slice::from_ref(old), &new)
                    .await?
            }
            Replaced::Suffix(base) => with_suffix(&view, base, &new).await?,
        };
        if let Replaced::All | Replaced::These(_) = old {
            let cleaning = next.cleaning();
            let end = new.last().map_or(0, SegmentEntry::next_offset);
            let cleaned_end = cleaning.cleaned_end.max(end);
            next.set_cleaning(Cleaning {
                cleaned_end,
                ..cleaning
            });
        }
        if !matches!(old, Replaced::All) {
            audit::check_replacement(view.manifest(), &next)?;
        }
        let due_ms = self.chain.delete_due_ms(now_ms);
        next.pending_deletes.extend(
            unused
                .into_iter()
                .map(|relative| PendingDelete { relative, due_ms }),
        );
        let mut is_current = true;
        self.chain
            .commit(epoch, now_ms, |manifest| {
                is_current = manifest.number == next.number;
                if !is_current {
                    return Ok(Verdict::Keep);
                }
                manifest.clone_from(&next);
                Ok(match old {
                    Replaced::These(_) => Verdict::Rewrite,
                    Replaced::All | Replaced::Damaged(_) | Replaced::Suffix(_) => Verdict::Write,
                })
            })
            .await?;
        Ok(is_current)
    }

    /// Returns the manifest with `new` in place of `old`, and the names that it no longer needs.
    async fn with_replacement(
        &self,
        view: &ManifestView,
        old: &[SegmentEntry],
        new: &[SegmentEntry],
    ) -> Result<(Manifest, Vec<String>), TieringError> {
        let mut next = view.manifest().clone();
        let mut unused = names(old);
        let base = old.first().map_or(0, |entry| entry.base_offset);
        let last = old.last().map_or(0, |entry| entry.last_offset);
        // An upload may have sealed some of them since the round began.
        let lists = next.sealed.partition_point(|list| list.last_offset < base)
            ..next.sealed.partition_point(|list| list.base_offset <= last);
        let mut entries = Vec::new();
        for list in &next.sealed[lists.clone()] {
            entries.extend(view.live_segments(list).await?);
        }
        let is_inline = next
            .sealed
            .last()
            .is_none_or(|list| list.last_offset < last);
        if is_inline {
            entries.append(&mut next.inline);
        }
        splice(&mut entries, next.log_start_offset, old, new)?;
        let mut written = None;
        match is_inline {
            true => next.inline = entries,
            false => written = self.chain.write_list(&next, &entries).await?,
        }
        unused.extend(next.sealed.splice(lists, written).map(|list| list.relative));
        Ok((next, unused))
    }
}

/// Returns the manifest with only the segments `new`, and the names that it no longer needs.
async fn with_only(
    view: &ManifestView,
    new: &[SegmentEntry],
) -> Result<(Manifest, Vec<String>), TieringError> {
    let mut next = view.manifest().clone();
    let old = view.segments_from(0).await?;
    let mut unused = names(&old);
    unused.extend(next.sealed.iter().map(|list| list.relative.clone()));
    drop_segments(&mut next);
    for entry in new {
        append(&mut next, entry)?;
    }
    // An earlier attempt may have succeeded after all.
    let is_done = new.first().is_some_and(|entry| old.contains(entry));
    if is_done || next.end_offset() < view.end_offset() {
        return Err(TieringError::SegmentsChanged);
    }
    Ok((next, unused))
}

/// Returns the manifest with `new` in place of the segments from `base` on, which are dirty again.
async fn with_suffix(
    view: &ManifestView,
    base: Offset,
    new: &[SegmentEntry],
) -> Result<(Manifest, Vec<String>), TieringError> {
    let mut next = view.manifest().clone();
    let lists = next
        .sealed
        .split_off(next.sealed.partition_point(|list| list.last_offset < base));
    if let Some(first) = lists.first() {
        next.inline = view.segments_from(first.base_offset).await?;
    }
    let kept = next
        .inline
        .partition_point(|entry| entry.base_offset < base);
    // Segments that were uploaded in the meantime stay, unless a round has changed them.
    let end = new.last().map_or(0, SegmentEntry::next_offset);
    if end < next.cleaned_end() {
        return Err(TieringError::SegmentsChanged);
    }
    let old = Vec::from_iter(
        next.inline[kept..]
            .iter()
            .take_while(|entry| entry.base_offset < end)
            .cloned(),
    );
    splice(&mut next.inline, next.log_start_offset, &old, new)?;
    let cleaning = next.cleaning();
    next.set_cleaning(Cleaning {
        round_end: cleaning.round_end.min(base),
        decided_end: cleaning.decided_end.min(base),
        ..cleaning
    });
    let unused = names(&old)
        .into_iter()
        .chain(lists.into_iter().map(|list| list.relative));
    Ok((next, unused.collect()))
}

fn splice(
    all: &mut Vec<SegmentEntry>,
    start: Offset,
    old: &[SegmentEntry],
    new: &[SegmentEntry],
) -> Result<(), TieringError> {
    let range = |entries: &[SegmentEntry]| {
        Some(entries.first()?.base_offset.max(start)..entries.last()?.next_offset())
    };
    let at = all
        .windows(old.len().max(1))
        .position(|window| window == old);
    let at = at
        .filter(|_| range(old) == range(new))
        .ok_or(TieringError::SegmentsChanged)?;
    all.splice(at..at + old.len(), new.iter().cloned());
    Ok(invariants::check_entries(all)?)
}

fn names(entries: &[SegmentEntry]) -> Vec<String> {
    let own = entries
        .iter()
        .filter(|entry| !entry.is_gap() && entry.lender().is_none());
    own.map(|entry| entry.name().relative()).collect()
}
