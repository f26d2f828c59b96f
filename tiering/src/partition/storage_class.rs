//! Moves a partition's old segment objects to a cheaper storage class.
//!
//! **Crash safety**: the manifest records the offset up to which objects were moved. It is
//! committed after the moves, and a repeated move has no effect. **Consistency**: a move keeps the
//! key and the content, so readers and stale writers cannot notice it.

use std::sync::Arc;

use bytes::Bytes;
use strandline_types::{LeaderEpoch, Offset};
use tokio::sync::Semaphore;

use super::chain::PartitionChain;
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::manifest::{Manifest, SegmentEntry};

/// Tag of the manifest's field with the offset after the moved objects, and their class.
pub(super) const MOVED_TAG: u16 = 1;
/// The cheaper classes charge for at least this size.
const MIN_OBJECT_BYTES: u64 = 128 << 10;
/// Limits of one call, so that the partition's uploads do not wait long.
const MAX_OBJECTS: usize = 100;
const MAX_BYTES: u64 = 1 << 30;

/// Moves a partition's old segment objects to another storage class.
#[derive(Debug)]
pub struct StorageClassMover {
    chain: Arc<PartitionChain>,
    /// Limits the partitions of the broker that change storage classes at once.
    slots: Arc<Semaphore>,
}

impl StorageClassMover {
    pub(super) fn new(chain: Arc<PartitionChain>, slots: Arc<Semaphore>) -> Self {
        Self { chain, slots }
    }

    /// Moves some objects that were uploaded at least `after_ms` ago to `class`. Returns `true` if
    /// more may be due.
    pub async fn move_to_class(
        &self,
        class: &str,
        after_ms: i64,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<bool, TieringError> {
        self.chain.check_leader(epoch)?;
        let Ok(_slot) = self.slots.try_acquire() else {
            return Ok(true);
        };
        let view = self.chain.view();
        let mut end = moved_end(view.manifest(), class).unwrap_or(0);
        let mut objects = 0;
        let mut bytes = 0;
        let mut has_more = false;
        while !has_more
            && let Some(entry) = view.segment_for_offset(end).await?
            && now_ms.saturating_sub(entry.created_ms) >= after_ms
        {
            if entry.object_bytes >= MIN_OBJECT_BYTES && entry.lender().is_none() {
                let key = self.chain.keys().segment(&entry.name());
                self.chain
                    .bucket()
                    .set_storage_class(&key, entry.object_bytes, class)
                    .await?;
                objects += 1;
                bytes += entry.object_bytes;
            }
            end = entry.next_offset();
            has_more = objects >= MAX_OBJECTS || bytes >= MAX_BYTES;
        }
        if objects > 0 {
            let field = Bytes::from([&end.to_be_bytes(), class.as_bytes()].concat());
            self.chain
                .commit(epoch, now_ms, |manifest| {
                    manifest.tagged.set(MOVED_TAG, field.clone());
                    Ok(Verdict::Write)
                })
                .await?;
        }
        Ok(has_more)
    }
}

/// Returns `true` if the brokers have moved the object to any class.
pub(super) fn is_moved(manifest: &Manifest, entry: &SegmentEntry) -> bool {
    let end = manifest
        .tagged
        .get(MOVED_TAG)
        .and_then(|field| field.first_chunk().copied());
    entry.object_bytes >= MIN_OBJECT_BYTES
        && end.is_some_and(|end| entry.last_offset < Offset::from_be_bytes(end))
}

fn moved_end(manifest: &Manifest, class: &str) -> Option<Offset> {
    let (end, moved_to) = manifest.tagged.get(MOVED_TAG)?.split_first_chunk()?;
    (moved_to == class.as_bytes()).then(|| Offset::from_be_bytes(*end))
}
