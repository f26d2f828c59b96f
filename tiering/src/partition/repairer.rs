//! Replaces the damaged objects of a chain with intact copies. Rules: H-14, K-7.
//!
//! **Consistency**: an object is written again under its key only with the same bytes. All other
//! repairs are commits, so they are fenced like an upload.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_types::{LeaderEpoch, Offset};

use super::chain::PartitionChain;
use super::locks::PartitionLocks;
use super::replacer::{Replaced, Replacer, Staged};
use super::scrubber::ChainObject;
use crate::chain_copy::{ChainCopy, blocking, read_object};
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::manifest::{Manifest, SegmentEntry, encode_sealed};

/// Repairs a partition's chain from memory, from a local copy or from a replica's log.
#[derive(Debug)]
pub struct Repairer {
    chain: Arc<PartitionChain>,
    locks: Arc<PartitionLocks>,
    replacer: Arc<Replacer>,
}

impl Repairer {
    pub(super) fn new(
        chain: Arc<PartitionChain>,
        locks: Arc<PartitionLocks>,
        replacer: Arc<Replacer>,
    ) -> Self {
        Self {
            chain,
            locks,
            replacer,
        }
    }

    /// Writes a manifest or a sealed list again from memory. Returns `false` if it is not there.
    pub async fn rewrite(
        &self,
        object: &ChainObject,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<bool, TieringError> {
        let ChainObject::List(list) = object else {
            let is_manifest = matches!(object, ChainObject::Manifest(_));
            let verdict = if is_manifest {
                Verdict::Write
            } else {
                Verdict::Keep
            };
            return self
                .chain
                .commit(epoch, now_ms, |_| Ok(verdict))
                .await
                .map(|_| is_manifest);
        };
        let Some(entries) = self.chain.lists().cached(list) else {
            return Ok(false);
        };
        let mut draft = Manifest::clone(&self.chain.manifest());
        // The list has the format that the chain had at its time.
        let same = (0..=draft.oldest_reader).rev().find_map(|version| {
            draft.oldest_reader = version;
            encode_sealed(&draft, &entries, list.uuid)
                .filter(|(pointer, _)| pointer.crc == list.crc)
        });
        let Some((_, bytes)) = same else {
            return Ok(false);
        };
        self.put_back(&self.chain.keys().absolute(&list.relative), bytes, epoch)
            .await
            .map(|()| true)
    }

    /// Writes a segment object again from a copy. Returns `false` if the copy does not have it intact.
    pub async fn put_back_from(
        &self,
        copy: &Arc<ChainCopy>,
        entry: &SegmentEntry,
        epoch: LeaderEpoch,
    ) -> Result<bool, TieringError> {
        let copy = Arc::clone(copy);
        let own = entry.clone();
        match blocking(move || read_object(&copy.folder, &own)).await {
            // Another cluster owns a borrowed object.
            Ok((bytes, _)) if entry.lender().is_none() => self
                .put_back(&self.chain.keys().object(entry), bytes, epoch)
                .await
                .map(|()| true),
            _ => Ok(false),
        }
    }

    /// Writes an object's verified bytes again.
    async fn put_back(
        &self,
        key: &str,
        bytes: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<(), TieringError> {
        let _upload = self.locks.upload().await;
        self.chain.check_may_upload(epoch)?;
        Ok(self.chain.bucket().put(key, bytes).await?)
    }

    /// Returns the offsets that a log must supply to replace a damaged segment. A log is not compacted,
    /// so below the cleaned end its records need all later tombstones.
    pub fn offsets_to_repair(&self, damaged: &SegmentEntry) -> Range<Offset> {
        let manifest = self.chain.manifest();
        let start = damaged.base_offset.max(manifest.log_start_offset);
        match manifest
            .end_offset()
            .filter(|_| damaged.base_offset < manifest.cleaned_end())
        {
            Some(end) => start..end,
            None => start..damaged.next_offset(),
        }
    }

    /// Replaces [`Repairer::offsets_to_repair`] with these objects. Fails with
    /// [`TieringError::SegmentsChanged`] if those offsets have changed.
    pub async fn repair(
        &self,
        damaged: &SegmentEntry,
        new: &[Staged],
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let old = match damaged.base_offset < self.chain.manifest().cleaned_end() {
            true => Replaced::Suffix(damaged.base_offset),
            false => Replaced::Damaged(damaged),
        };
        self.replacer.replace(old, new, epoch, now_ms).await
    }
}
