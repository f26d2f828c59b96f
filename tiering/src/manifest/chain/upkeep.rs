//! Keeps the manifest chain small: moves old segments to sealed lists and prunes old manifests
//! during a commit.

use strandline_env::random_uuid;

use super::Chain;
use crate::error::TieringError;
use crate::manifest::{Manifest, Superseded, encode_sealed};

/// Minimum number of old manifests to delete together, to save requests. A chain that keeps fewer
/// manifests uses smaller batches.
const MIN_PRUNE_BATCH: u64 = 8;

impl Chain {
    pub(super) async fn seal_old_segments(&self, next: &mut Manifest) -> Result<(), TieringError> {
        if next.inline.len() < self.options.seal_segments.max(1) {
            return Ok(());
        }
        self.seal(next).await
    }

    /// Moves the inline segments of `next` into a new sealed list.
    pub(crate) async fn seal(&self, next: &mut Manifest) -> Result<(), TieringError> {
        if let Some((pointer, bytes)) = encode_sealed(next, random_uuid()) {
            let key = self.keys.absolute(&pointer.relative);
            self.bucket.put(&key, bytes.clone()).await?;
            // Verify the list. The manifest drops these segments, so an unreadable list would lose
            // them all.
            if self.bucket.get(&key).await? != bytes {
                return Err(TieringError::corrupt(&key, "it is not what was uploaded"));
            }
            next.sealed.push(pointer);
            next.inline.clear();
        }
        Ok(())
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
