//! Merges small adjacent segments into one object, so that a replay needs fewer requests. Rules:
//! T-1, T-4, T-13 (see the crate's docs).
//!
//! **Crash safety**: one manifest replaces the small segments and schedules their deletion. Until
//! then, the merged object is an orphan. **Consistency**: the commit does nothing if one of the
//! small segments has left the manifest.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use strandline_types::LeaderEpoch;

use super::chain::PartitionChain;
use super::locks::PartitionLocks;

use super::uploader::{Uploader, check_not_swept};
use crate::compaction::new_segment::NewSegment;
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::manifest::{MERGED_TAG, Manifest, PendingDelete, SegmentEntry};
use crate::segment_object::SegmentTail;
use crate::upload::{SegmentCopier, Written};

/// Only smaller objects are merged.
const SMALL_BYTES: u64 = 1 << 20;
/// If the limits allow fewer segments, a merge costs about as many requests as it saves.
const MIN_SEGMENTS: usize = 4;
const PARALLEL_READS: usize = 8;

/// The limits of a merged segment. Retention deletes whole segments, so they must stay small enough.
#[derive(Debug, Clone, Copy)]
pub struct MergeLimits {
    /// Number of segments to merge if the other limits allow it, at least 2.
    pub segments: usize,
    /// Maximum size of their batches.
    pub bytes: u64,
    /// Maximum time by which the merge may delay the expiry of a record.
    pub span_ms: i64,
    /// A segment whose records were older at its commit is not merged, because that would renew its arrival (H-16).
    pub max_age_ms: i64,
}

impl MergeLimits {
    /// Returns the time span that a topic's settings allow. Records may always outlive their
    /// retention by `segment_ms`. A long retention also allows a 24th of itself, up to a day.
    pub fn span_ms(segment_ms: i64, retention_ms: i64) -> i64 {
        const DAY_MS: i64 = 86_400_000;
        let share_ms = if retention_ms < 0 {
            DAY_MS
        } else {
            retention_ms / 24
        };
        segment_ms.max(share_ms.min(DAY_MS))
    }

    /// Returns the small segments at the end of the log, once no further one can join them.
    fn select<'m>(&self, manifest: &'m Manifest) -> Option<&'m [SegmentEntry]> {
        let newest = manifest.inline.iter().rev().take(self.segments);
        let count = newest.take_while(|entry| may_be_merged(entry)).count();
        let small = manifest.inline.get(manifest.inline.len() - count..)?;
        if self.allows(small) {
            return (count == self.segments).then_some(small);
        }
        // The newest segment begins the next merge.
        let (_, older) = small.split_last()?;
        (0..older.len())
            .filter_map(|first| older.get(first..).zip(small.get(first..)))
            .find(|(parts, _)| self.allows(parts))
            .filter(|(parts, all)| parts.len() >= MIN_SEGMENTS && !self.allows(all))
            .map(|(parts, _)| parts)
    }

    pub(super) fn allows(&self, parts: &[SegmentEntry]) -> bool {
        let times = parts.iter().map(SegmentEntry::retention_timestamp);
        let span = times.clone().max().zip(times.min());
        // Otherwise the merge would change how retention finds the age of some records.
        let with_time = parts.iter().filter(|part| part.max_timestamp >= 0).count();
        let age_ms =
            |part: &SegmentEntry| part.created_ms.saturating_sub(part.retention_timestamp());
        (with_time == 0 || with_time == parts.len())
            && parts.iter().all(|part| age_ms(part) <= self.max_age_ms)
            && parts.iter().map(|part| part.log_bytes).sum::<u64>() <= self.bytes
            && span.is_some_and(|(last, first)| last.saturating_sub(first) <= self.span_ms)
    }
}

/// Returns `true` if a merge may replace the segment while it is among the newest ones.
pub(super) fn may_be_merged(entry: &SegmentEntry) -> bool {
    !entry.is_gap()
        && entry.object_bytes < SMALL_BYTES
        && !entry.is_merged()
        && entry.lender().is_none()
}

/// Merges the newest segments of a partition's chain while they are small.
#[derive(Debug)]
pub struct Merger {
    chain: Arc<PartitionChain>,
    locks: Arc<PartitionLocks>,
    copier: Arc<SegmentCopier>,
    /// Verifies and commits the merged object.
    uploader: Arc<Uploader>,
}

impl Merger {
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

    /// Merges the newest segments if they are all small. Otherwise it sends no request, so call
    /// this after each upload.
    pub async fn merge(
        &self,
        limits: MergeLimits,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let manifest = self.chain.manifest();
        let has_room =
            manifest.pending_deletes.len() + limits.segments <= self.chain.max_pending_deletes();
        let Some(parts) = limits.select(&manifest).filter(|_| has_room) else {
            return Ok(());
        };
        self.chain.check_leader(epoch)?;
        let _upload = self.locks.upload().await;
        let downloads: Vec<_> = parts.iter().map(|part| self.download(part)).collect();
        let mut downloads = stream::iter(downloads).buffered(PARALLEL_READS);
        let mut piece = NewSegment::at(parts.first().map_or(0, |part| part.base_offset));
        while let Some((batches, tail)) = downloads.try_next().await? {
            piece.push_segment(&batches, tail);
        }
        let source = Arc::new(piece);
        let (mut entry, summary) = self.copier.copy(source, epoch, now_ms).await?;
        entry.inherit_arrival(parts);
        entry.tagged.set(MERGED_TAG, Bytes::new());
        let due_ms = self.chain.delete_due_ms(now_ms);
        let insert = |manifest: &mut Manifest, merged: &SegmentEntry| {
            replace(manifest, parts, merged, due_ms)
        };
        self.uploader
            .commit_object(Written::new(entry, summary), insert, epoch, now_ms)
            .await?;
        Ok(())
    }

    /// Returns the verified batches and indexes of a segment. It bypasses the readers' cache.
    async fn download(&self, entry: &SegmentEntry) -> Result<(Bytes, SegmentTail), TieringError> {
        let key = self.chain.keys().segment(&entry.name());
        let mut bytes = self.chain.bucket().get(&key).await?;
        let undecodable = |error| TieringError::undecodable(&key, error);
        let tail = SegmentTail::parse(&bytes).map_err(undecodable)?;
        if tail.footer_crc != entry.footer_crc || bytes.len() as u64 != entry.object_bytes {
            return Err(TieringError::corrupt(
                &key,
                "it does not match the manifest",
            ));
        }
        bytes.truncate(usize::try_from(entry.log_bytes).unwrap_or(usize::MAX));
        tail.verify(0, &bytes).map_err(undecodable)?;
        Ok((bytes, tail))
    }
}

fn replace(
    manifest: &mut Manifest,
    parts: &[SegmentEntry],
    merged: &SegmentEntry,
    due_ms: i64,
) -> Result<Verdict, TieringError> {
    let Some(at) = manifest
        .inline
        .windows(parts.len())
        .position(|found| found == parts)
    else {
        return Ok(Verdict::Keep);
    };
    check_not_swept(manifest, merged)?;
    manifest
        .inline
        .splice(at..at + parts.len(), [merged.clone()]);
    let names = parts.iter().map(|part| part.name().relative());
    manifest
        .pending_deletes
        .extend(names.map(|relative| PendingDelete { relative, due_ms }));
    Ok(Verdict::Rewrite)
}
