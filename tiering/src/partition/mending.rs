//! Checks the objects of a chain, and replaces damaged ones with intact copies. Rules: H-14.
//!
//! **Consistency**: an object is written again under its key only with the same bytes. All other
//! repairs are commits, so they are fenced like an upload.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use strandline_bucket::Op;
use strandline_types::{LeaderEpoch, Offset};

use super::RemotePartition;
use super::replacing::{Replaced, Staged};
use super::storage_class::is_moved;
use crate::compaction::download::{Download, REQUEST_BLOCKS};
use crate::error::{TieringError, retry_corrupt};
use crate::key::names::{SegmentName, fingerprint};
use crate::manifest::chain::Verdict;
use crate::manifest::{Manifest, SealedPointer, SegmentEntry, encode_sealed};

/// A listing that lacks more objects shows no more than that the chain is badly damaged.
const MAX_UNLISTED: usize = 100;

/// An object that the newest known manifest needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChainObject {
    /// A segment object.
    Segment(SegmentEntry),
    /// A sealed list.
    List(SealedPointer),
    /// That manifest, with its offsets.
    Manifest(Range<Offset>),
}

impl ChainObject {
    /// Returns the offsets that depend on the object.
    pub fn offsets(&self) -> Range<Offset> {
        match self {
            Self::Segment(it) => it.base_offset..it.next_offset(),
            Self::List(it) => it.base_offset..it.last_offset + 1,
            Self::Manifest(offsets) => offsets.clone(),
        }
    }
}

impl RemotePartition {
    /// Returns `None` if the chain no longer needs the object with this key.
    pub async fn find_object(&self, key: &str) -> Result<Option<ChainObject>, TieringError> {
        let view = self.view();
        let manifest = view.manifest();
        if manifest.deleted {
            return Ok(None);
        }
        if manifest.number > 0 && key == self.keys.manifest(manifest.number) {
            let start = manifest.log_start_offset;
            return Ok(Some(ChainObject::Manifest(
                start..view.end_offset().unwrap_or(start),
            )));
        }
        if let Some(list) = manifest
            .sealed
            .iter()
            .find(|it| self.keys.absolute(&it.relative) == key)
        {
            return Ok(Some(ChainObject::List(list.clone())));
        }
        let Some(name) = SegmentName::of_key(key) else {
            return Ok(None);
        };
        let entry = view.segment_for_offset(name.base_offset).await?;
        Ok(entry
            .filter(|it| self.keys.object(it) == key)
            .map(ChainObject::Segment))
    }

    /// Returns the keys of the chain's objects that a listing lacks or has with another size, unless
    /// the store has them by now.
    pub async fn unlisted(&self, listing: &[u32]) -> Result<Vec<String>, TieringError> {
        let view = self.view();
        let listed = HashSet::<&u32>::from_iter(listing);
        let manifest = view.manifest();
        let mut expected = Vec::new();
        let mut expect = |key: String, bytes| {
            let name = self.keys.relative(&key).unwrap_or_default();
            if !listed.contains(&fingerprint(name, bytes)) && expected.len() < MAX_UNLISTED {
                expected.push((key, bytes));
            }
        };
        let unwritten = manifest.sealed.iter().find_map(|it| it.unwritten);
        if manifest.number > 0 {
            let bytes =
                unwritten.map_or_else(|| manifest.encode().len() as u64, |it| it.manifest_bytes);
            expect(self.keys.manifest(manifest.number), bytes);
        }
        let is_own = |it: &&SegmentEntry| !it.is_gap() && it.lender().is_none();
        for list in &manifest.sealed {
            let key = match list.unwritten {
                Some(it) => self.keys.manifest(it.manifest),
                None => self.keys.absolute(&list.relative),
            };
            if list.unwritten.is_none() {
                expect(key.clone(), list.object_bytes);
            }
            match view.live_segments(list).await {
                Ok(all) => all
                    .iter()
                    .filter(is_own)
                    .for_each(|it| expect(self.keys.object(it), it.object_bytes)),
                // No size matches this one.
                Err(error) if error.damaged_key().is_some() => expect(key, u64::MAX),
                Err(error) => return Err(error),
            }
        }
        for entry in manifest.inline.iter().filter(is_own) {
            expect(self.keys.object(entry), entry.object_bytes);
        }
        let mut keys = Vec::new();
        for (key, bytes) in expected {
            if self.stamp_of(&key).await?.is_none_or(|it| it.0 != bytes) {
                keys.push(key);
            }
        }
        Ok(keys)
    }

    /// Returns an object's size and time, which change when an operator restores it. `None` if it is missing.
    pub async fn stamp_of(&self, key: &str) -> Result<Option<(u64, i64)>, TieringError> {
        match self.bucket().head(key).await {
            Ok(found) => Ok(Some((found.size, found.last_modified_ms))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads all bytes of an object past the caches, with `pause` after each request of 8 MiB. If
    /// it is damaged, the error has a [`TieringError::damaged_key`].
    pub async fn check(&self, object: &ChainObject, pause: Duration) -> Result<(), TieringError> {
        match object {
            ChainObject::Segment(entry) => {
                let mut download = Download::open(self.bucket(), &self.keys, entry).await?;
                let mut left = requests_for(entry);
                while download.next().await?.is_some() {
                    left -= 1;
                    if left > 0 {
                        self.bucket().clock().sleep(pause).await;
                    }
                }
                Ok(())
            }
            ChainObject::List(list) => self.shared.lists.fetch(&self.keys, list).await.map(drop),
            ChainObject::Manifest(_) => retry_corrupt(|| self.check_manifest()).await,
        }
    }

    async fn check_manifest(&self) -> Result<(), TieringError> {
        let known = self.chain.manifest();
        let key = self.keys.manifest(known.number);
        let bytes = match self.bucket().get(&key).await {
            Err(error) if error.is_not_found() => {
                let last_offset = known.end_offset().unwrap_or(0) - 1;
                return Err(TieringError::Missing { key, last_offset });
            }
            read => read?,
        };
        // Damage can also look like a newer format.
        match Manifest::decode(&key, &bytes) {
            Ok(found) if found.number == known.number => Ok(()),
            _ => Err(TieringError::corrupt(&key, "it is not what was written")),
        }
    }

    /// Returns the fees for [`RemotePartition::is_free_to_read`] and for a check of the segment, or
    /// `None` if it has no object or is known to have a price per byte.
    pub fn price_of_check(&self, entry: &SegmentEntry) -> Option<f64> {
        let prices = &self.shared.costs.prices;
        let head = prices.request(Op::Head, 0);
        let get = prices.request(Op::Get, 0);
        let is_cheap = !prices.charges_for_reading() && !is_moved(&self.chain.manifest(), entry);
        (is_cheap && !entry.is_gap()).then(|| head + get * (1 + requests_for(entry)) as f64)
    }

    /// Returns the fees for checks of the newest manifest, its sealed lists and its producer objects.
    pub fn price_of_lists(&self) -> f64 {
        let manifest = self.chain.manifest();
        self.shared.costs.prices.request(Op::Get, 0)
            * (1 + manifest.sealed.len() + manifest.producer_parts().len()) as f64
    }

    /// Asks the store for the segment's class, which a lifecycle rule may have changed.
    pub async fn is_free_to_read(&self, entry: &SegmentEntry) -> Result<bool, TieringError> {
        match self
            .bucket()
            .charges_for_reading(&self.keys.object(entry))
            .await
        {
            // The check reports that.
            Err(error) if error.is_not_found() => Ok(true),
            charges => Ok(!charges?),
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
                .commit(epoch, now_ms, |_| Ok(verdict))
                .await
                .map(|_| is_manifest);
        };
        let Some(entries) = self.shared.lists.cached(list) else {
            return Ok(false);
        };
        let mut draft = Manifest::clone(&self.chain.manifest());
        // The list has the format that the chain had at its time.
        let same = (0..=draft.oldest_reader).rev().find_map(|version| {
            draft.oldest_reader = version;
            encode_sealed(&draft, &entries, list.uuid).filter(|it| it.0.crc == list.crc)
        });
        let Some((_, bytes)) = same else {
            return Ok(false);
        };
        self.put_back(&self.keys.absolute(&list.relative), bytes, epoch)
            .await
            .map(|()| true)
    }

    /// Writes an object's verified bytes again.
    pub(super) async fn put_back(
        &self,
        key: &str,
        bytes: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<(), TieringError> {
        let _upload = self.uploads.read().await;
        self.chain.check_leader(epoch)?;
        if self.chain.manifest().deleted {
            return Err(TieringError::Deleted);
        }
        Ok(self.bucket().put(key, bytes).await?)
    }

    /// Returns the offsets that a log must supply to replace a damaged segment. A log is not compacted,
    /// so below the cleaned end its records need all later tombstones.
    pub fn offsets_to_mend(&self, damaged: &SegmentEntry) -> Range<Offset> {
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

    /// Replaces [`RemotePartition::offsets_to_mend`] with these objects. Fails with
    /// [`TieringError::SegmentsChanged`] if those offsets have changed.
    pub async fn mend(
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
        self.replace(old, new, epoch, now_ms).await
    }
}

fn requests_for(entry: &SegmentEntry) -> u64 {
    entry
        .log_bytes
        .div_ceil(REQUEST_BLOCKS * u64::from(entry.block_bytes).max(1))
}
