//! Starts the chain of a copied cluster with the segments of its original.
//!
//! **Consistency**: a borrowed object is outside the partition's prefix. Retention, the sweep and
//! the deletion of a topic only delete keys below that prefix, so they never reach it. **Crash
//! safety**: a repeated call replaces the segments of an interrupted one.

use strandline_types::LeaderEpoch;

use super::RemotePartition;
use super::merge::may_be_merged;
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::manifest::removal::Removal;

impl RemotePartition {
    /// Replaces this partition's segments with those of `original`, which is the same partition in
    /// another cluster. It takes neither the table nor the pending deletes.
    ///
    /// The newest small objects are copied, because their cluster may soon merge and delete them.
    pub async fn borrow(
        &self,
        original: &Self,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let view = original.view();
        let source = view.manifest();
        let mut entries = Vec::new();
        for pointer in &source.sealed {
            entries.extend(view.live_segments(pointer).await?);
        }
        entries.extend_from_slice(&source.inline);
        let newest = source.inline.iter().rev();
        let copied = newest.take_while(|entry| may_be_merged(entry)).count();
        for (age, entry) in entries.iter_mut().rev().enumerate() {
            if age < copied {
                let (from, to) = (original.keys.object(entry), self.keys.object(entry));
                let bytes = entry.object_bytes;
                self.bucket().copy_within(&from, &to, bytes).await?;
            } else if !entry.is_gap() && entry.lender().is_none() {
                entry.set_lender(&source.cluster_id);
            }
        }
        let mut lists = entries.chunks(self.shared.chain_options.seal_segments.max(1));
        let first = lists.next().unwrap_or_default();
        self.commit(epoch, now_ms, |manifest| {
            manifest.sealed.clear();
            manifest.inline = first.to_vec();
            manifest.epochs.clone_from(&source.epochs);
            manifest.log_start_offset = source.log_start_offset;
            // The original may have expired records since an interrupted call.
            Ok(Verdict::Remove(Removal::Retention))
        })
        .await?;
        for list in lists {
            self.commit(epoch, now_ms, |manifest| {
                manifest.inline.extend_from_slice(list);
                Ok(Verdict::Write)
            })
            .await?;
        }
        Ok(())
    }
}
