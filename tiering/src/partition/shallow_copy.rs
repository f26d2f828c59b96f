//! Starts the chain of a copied cluster with the segments of its original.
//!
//! **Consistency**: a borrowed object is outside the partition's prefix. Retention, the sweep and
//! the deletion of a topic only delete keys below that prefix, so they never reach it. **Crash
//! safety**: a repeated call replaces the segments of an interrupted one.

use futures::{StreamExt, TryStreamExt, stream};
use strandline_types::{LeaderEpoch, Offset};

use super::chain::PartitionChain;
use super::merger::may_be_merged;
use super::producers::ProducerStore;
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::manifest::removal::Removal;

const PARALLEL_COPIES: usize = 16;

/// What a shallow copy reads of the original partition, or writes of the new one.
pub(super) struct CopySide<'a> {
    pub(super) chain: &'a PartitionChain,
    pub(super) producers: &'a ProducerStore,
}

/// See [`crate::RemotePartition::shallow_copy_from`].
pub(super) async fn run(
    original: CopySide<'_>,
    target: CopySide<'_>,
    copies_all: bool,
    end: Offset,
    epoch: LeaderEpoch,
    now_ms: i64,
) -> Result<(), TieringError> {
    let view = original.chain.view();
    let source = view.manifest();
    let mut entries = view.segments_from(0).await?;
    let newest = source.inline.iter().rev();
    let small = newest.take_while(|entry| may_be_merged(entry)).count();
    let first_small = entries.len() - small;
    let mut copies = Vec::new();
    entries.retain(|entry| entry.next_offset() <= end);
    let taken_end = entries.last().map_or(0, |entry| entry.next_offset());
    for (at, entry) in entries.iter_mut().enumerate() {
        if entry.is_gap() || entry.lender().is_some() {
            continue;
        }
        if copies_all || at >= first_small {
            let from = original.chain.keys().object(entry);
            let to = target.chain.keys().object(entry);
            let bytes = entry.object_bytes;
            copies.push(async move {
                target
                    .chain
                    .bucket()
                    .copy_within(&from, &to, bytes)
                    .await
                    .map(drop)
            });
        } else {
            entry.set_lender(&source.cluster_id);
        }
    }
    stream::iter(copies)
        .buffer_unordered(PARALLEL_COPIES)
        .try_collect::<()>()
        .await?;
    let parts = target
        .producers
        .copy_parts(original.producers, taken_end)
        .await?;
    let mut lists = entries.chunks(target.chain.seal_segments().max(1));
    let first = lists.next().unwrap_or_default();
    target
        .chain
        .commit(epoch, now_ms, |manifest| {
            manifest.sealed.clear();
            manifest.set_producer_parts(&parts, now_ms);
            manifest.set_cleaning(source.cleaning());
            manifest.inline = first.to_vec();
            manifest.epochs.clone_from(&source.epochs);
            manifest.log_start_offset = source.log_start_offset.min(end);
            if view.end_offset().unwrap_or(source.log_start_offset) > end {
                manifest
                    .epochs
                    .retain(|start| start.start_offset < taken_end);
                let mut cleaning = source.cleaning();
                for offset in [
                    &mut cleaning.cleaned_end,
                    &mut cleaning.round_end,
                    &mut cleaning.decided_end,
                ] {
                    *offset = taken_end.min(*offset);
                }
                manifest.set_cleaning(cleaning);
            }
            // The original may have expired records since an interrupted call.
            Ok(Verdict::Remove(Removal::Retention))
        })
        .await?;
    for list in lists {
        target
            .chain
            .commit(epoch, now_ms, |manifest| {
                manifest.inline.extend_from_slice(list);
                Ok(Verdict::Write)
            })
            .await?;
    }
    Ok(())
}
