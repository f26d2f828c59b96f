//! Keeps the manifest chain small: moves old segments to sealed lists and prunes old manifests
//! during a commit.

use strandline_env::random_uuid;
use uuid::Uuid;

use super::Chain;
use crate::error::TieringError;
use crate::manifest::entry::Unwritten;
use crate::manifest::{
    Manifest, PendingDelete, SealedPointer, SegmentEntry, Superseded, encode_sealed,
};

/// Minimum number of old manifests to delete together, to save requests. A chain that keeps fewer
/// manifests uses smaller batches.
const MIN_PRUNE_BATCH: u64 = 8;

impl Chain {
    /// Returns how many of the manifest's inline segments belong in a list. The newest stay, because
    /// merges and the check of a repeated commit need them.
    fn surplus(&self, manifest: &Manifest) -> usize {
        let count = manifest.inline.len();
        let most = self.options.inline_segments.max(1);
        if count > most {
            count - (most * 3 / 8).max(1)
        } else {
            0
        }
    }

    /// Lets a loaded manifest treat its surplus as a list, so that those segments can be evicted.
    pub(super) fn fold(&self, manifest: &mut Manifest, manifest_bytes: u64) {
        let kept = manifest.inline.split_off(self.surplus(manifest));
        let entries = std::mem::replace(&mut manifest.inline, kept);
        let (high, low) = manifest.writer_id.as_u64_pair();
        let first = entries.first().map_or(0, |entry| entry.uuid.as_u128());
        // Each load of a manifest must arrive at the same id, because it is the key of the cache.
        let partition = u64::from(crc32c::crc32c(self.keys.prefix().as_bytes())) << 32;
        let uuid = Uuid::from_u128(
            Uuid::from_u64_pair(high ^ partition, low ^ manifest.number).as_u128() ^ first,
        );
        if let Some((mut pointer, _)) = encode_sealed(manifest, &entries, uuid) {
            pointer.unwritten = Some(Unwritten {
                manifest: manifest.number,
                manifest_bytes,
            });
            self.lists.offer(&pointer, entries);
            manifest.sealed.push(pointer);
        }
    }

    /// Writes the lists that `next` needs.
    pub(super) async fn seal_old_segments(
        &self,
        next: &mut Manifest,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        if let Some(at) = next.sealed.iter().position(|list| list.unwritten.is_some()) {
            let live = self.live_segments(&next.sealed[at]).await?;
            let written = self.write_list(next, &live).await?;
            next.sealed.splice(at..=at, written);
        }
        let moved = match self.surplus(next) {
            _ if next.inline.len() >= self.options.seal_segments.max(1) => next.inline.len(),
            0 => return Ok(()),
            surplus => surplus,
        };
        // The newest list grows, so that the number of pointers follows the segments by thousands.
        let last = next
            .sealed
            .last()
            .filter(|list| list.live() as usize + moved <= self.options.seal_segments);
        // A damaged list must not stop the uploads.
        let mut entries = match last {
            Some(last) => self.live_segments(last).await.unwrap_or_default(),
            None => Vec::new(),
        };
        if let Some(joined) = next.sealed.pop_if(|_| !entries.is_empty()) {
            next.pending_deletes.push(PendingDelete {
                relative: joined.relative,
                due_ms: now_ms.saturating_add(self.options.delete_grace_ms),
            });
        }
        entries.extend(next.inline.drain(..moved));
        next.inline.shrink_to_fit();
        if let Some(pointer) = self.write_list(next, &entries).await? {
            if entries.len() < self.options.seal_segments {
                self.lists.offer(&pointer, entries);
            }
            next.sealed.push(pointer);
        }
        Ok(())
    }

    async fn live_segments(&self, list: &SealedPointer) -> Result<Vec<SegmentEntry>, TieringError> {
        let all = match self.lists.cached(list) {
            Some(all) => all,
            None => self.lists.fetch(&self.keys, list).await?,
        };
        Ok(all.iter().skip(list.removed as usize).cloned().collect())
    }

    /// Writes a new sealed list for the chain of `manifest`, unless there are no segments.
    pub(crate) async fn write_list(
        &self,
        manifest: &Manifest,
        entries: &[SegmentEntry],
    ) -> Result<Option<SealedPointer>, TieringError> {
        let Some((pointer, bytes)) = encode_sealed(manifest, entries, random_uuid()) else {
            return Ok(None);
        };
        let key = self.keys.absolute(&pointer.relative);
        self.bucket.put(&key, bytes.clone()).await?;
        // Verify the list. The manifest drops these segments, so an unreadable list would lose
        // them all.
        if self.bucket.get(&key).await? != bytes {
            return Err(TieringError::corrupt(&key, "it is not what was uploaded"));
        }
        Ok(Some(pointer))
    }

    /// Deletes manifests that are old enough. If the deletion fails, they stay listed.
    pub(super) async fn prune(&self, next: &mut Manifest, now_ms: i64) {
        for old in &mut next.superseded {
            // Clamp times written by a clock that was ahead.
            old.at_ms = old.at_ms.min(now_ms);
        }
        let grace_ms = i64::try_from(self.options.manifest_grace.as_millis()).unwrap_or(i64::MAX);
        let newest_kept = next.number.saturating_sub(self.options.keep_manifests);
        let old =
            |s: &Superseded| s.number < newest_kept && s.at_ms.saturating_add(grace_ms) <= now_ms;
        let due: Vec<u64> = next
            .superseded
            .iter()
            .filter(|s| old(s))
            .map(|s| s.number)
            .collect();
        if (due.len() as u64) < self.options.keep_manifests.clamp(1, MIN_PRUNE_BATCH) {
            return;
        }
        let keys: Vec<String> = due
            .iter()
            .map(|number| self.keys.manifest(*number))
            .collect();
        match self.bucket.delete_many(&keys).await {
            Ok(()) => next.superseded.retain(|s| !due.contains(&s.number)),
            Err(error) => tracing::debug!(%error, "cannot delete old manifests; will retry"),
        }
    }
}
