//! Checks the objects of a chain for damage. Rules: H-14.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::Op;
use strandline_types::Offset;

use super::chain::PartitionChain;
use super::storage_class::is_moved;
use crate::compaction::download::{Download, REQUEST_BLOCKS};
use crate::cost::Costs;
use crate::error::{TieringError, retry_corrupt};
use crate::key::names::{SegmentName, fingerprint};
use crate::manifest::{Manifest, SealedPointer, SegmentEntry};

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
            Self::Segment(entry) => entry.base_offset..entry.next_offset(),
            Self::List(list) => list.base_offset..list.last_offset + 1,
            Self::Manifest(offsets) => offsets.clone(),
        }
    }
}

/// Checks that the objects of a partition's chain exist and are intact. It writes nothing.
#[derive(Debug)]
pub struct Scrubber {
    chain: Arc<PartitionChain>,
    costs: Arc<Costs>,
}

impl Scrubber {
    pub(super) fn new(chain: Arc<PartitionChain>, costs: Arc<Costs>) -> Self {
        Self { chain, costs }
    }

    /// Returns `None` if the chain no longer needs the object with this key.
    pub async fn find_object(&self, key: &str) -> Result<Option<ChainObject>, TieringError> {
        let view = self.chain.view();
        let manifest = view.manifest();
        if manifest.deleted {
            return Ok(None);
        }
        if manifest.number > 0 && key == self.chain.keys().manifest(manifest.number) {
            let start = manifest.log_start_offset;
            return Ok(Some(ChainObject::Manifest(
                start..view.end_offset().unwrap_or(start),
            )));
        }
        if let Some(list) = manifest
            .sealed
            .iter()
            .find(|list| self.chain.keys().absolute(&list.relative) == key)
        {
            return Ok(Some(ChainObject::List(list.clone())));
        }
        let Some(name) = SegmentName::of_key(key) else {
            return Ok(None);
        };
        let entry = view.segment_for_offset(name.base_offset).await?;
        Ok(entry
            .filter(|entry| self.chain.keys().object(entry) == key)
            .map(ChainObject::Segment))
    }

    /// Returns the keys of the chain's objects that a listing lacks or has with another size, unless
    /// the store has them by now.
    pub async fn unlisted(&self, listing: &[u32]) -> Result<Vec<String>, TieringError> {
        let view = self.chain.view();
        let listed = HashSet::<&u32>::from_iter(listing);
        let manifest = view.manifest();
        let mut expected = Vec::new();
        let mut expect = |key: String, bytes| {
            let name = self.chain.keys().relative(&key).unwrap_or_default();
            if !listed.contains(&fingerprint(name, bytes)) && expected.len() < MAX_UNLISTED {
                expected.push((key, bytes));
            }
        };
        let unwritten = manifest.sealed.iter().find_map(|list| list.unwritten);
        if manifest.number > 0 {
            let bytes = unwritten.map_or_else(
                || manifest.encode().len() as u64,
                |unwritten| unwritten.manifest_bytes,
            );
            expect(self.chain.keys().manifest(manifest.number), bytes);
        }
        let is_own = |entry: &&SegmentEntry| !entry.is_gap() && entry.lender().is_none();
        for list in &manifest.sealed {
            let key = match list.unwritten {
                Some(unwritten) => self.chain.keys().manifest(unwritten.manifest),
                None => self.chain.keys().absolute(&list.relative),
            };
            if list.unwritten.is_none() {
                expect(key.clone(), list.object_bytes);
            }
            match view.live_segments(list).await {
                Ok(all) => all
                    .iter()
                    .filter(is_own)
                    .for_each(|entry| expect(self.chain.keys().object(entry), entry.object_bytes)),
                // No size matches this one.
                Err(error) if error.damaged_key().is_some() => expect(key, u64::MAX),
                Err(error) => return Err(error),
            }
        }
        for entry in manifest.inline.iter().filter(is_own) {
            expect(self.chain.keys().object(entry), entry.object_bytes);
        }
        let mut keys = Vec::new();
        for (key, bytes) in expected {
            if self
                .stamp_of(&key)
                .await?
                .is_none_or(|(size, _)| size != bytes)
            {
                keys.push(key);
            }
        }
        Ok(keys)
    }

    /// Returns an object's size and time, which change when an operator restores it. `None` if it is missing.
    pub async fn stamp_of(&self, key: &str) -> Result<Option<(u64, i64)>, TieringError> {
        match self.chain.bucket().head(key).await {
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
                let mut download =
                    Download::open(self.chain.bucket(), self.chain.keys(), entry).await?;
                let mut left = requests_for(entry);
                while download.next().await?.is_some() {
                    left -= 1;
                    if left > 0 {
                        self.chain.bucket().clock().sleep(pause).await;
                    }
                }
                Ok(())
            }
            ChainObject::List(list) => self
                .chain
                .lists()
                .fetch(self.chain.keys(), list)
                .await
                .map(drop),
            ChainObject::Manifest(_) => retry_corrupt(|| self.check_manifest()).await,
        }
    }

    async fn check_manifest(&self) -> Result<(), TieringError> {
        let known = self.chain.manifest();
        let key = self.chain.keys().manifest(known.number);
        let bytes = match self.chain.bucket().get(&key).await {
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

    /// Returns the fees for [`Scrubber::is_free_to_read`] and for a check of the segment, or
    /// `None` if it has no object or is known to have a price per byte.
    pub fn price_of_check(&self, entry: &SegmentEntry) -> Option<f64> {
        let prices = &self.costs.prices;
        let head = prices.request(Op::Head, 0);
        let get = prices.request(Op::Get, 0);
        let is_cheap = !prices.charges_for_reading() && !is_moved(&self.chain.manifest(), entry);
        (is_cheap && !entry.is_gap()).then(|| head + get * (1 + requests_for(entry)) as f64)
    }

    /// Returns the fees for checks of the newest manifest, its sealed lists and its producer objects.
    pub fn price_of_lists(&self) -> f64 {
        let manifest = self.chain.manifest();
        self.costs.prices.request(Op::Get, 0)
            * (1 + manifest.sealed.len() + manifest.producer_parts().len()) as f64
    }

    /// Asks the store for the segment's class, which a lifecycle rule may have changed.
    pub async fn is_free_to_read(&self, entry: &SegmentEntry) -> Result<bool, TieringError> {
        match self
            .chain
            .bucket()
            .charges_for_reading(&self.chain.keys().object(entry))
            .await
        {
            // The check reports that.
            Err(error) if error.is_not_found() => Ok(true),
            charges => Ok(!charges?),
        }
    }
}

fn requests_for(entry: &SegmentEntry) -> u64 {
    entry
        .log_bytes
        .div_ceil(REQUEST_BLOCKS * u64::from(entry.block_bytes).max(1))
}
