//! Finds out why another writer has fenced a leader's uploads.

use std::sync::Arc;

use strandline_types::LeaderEpoch;

use crate::host::Host;
use crate::partition::Partition;

/// Handles an upload that was fenced by a manifest with the same or a higher epoch. Apart from a
/// leader change, there are two causes:
///
/// - The metadata is older than the bucket, for example after restoring a backup. The broker raises
///   its leader epochs.
/// - Another cluster writes to the same location. The broker stops uploading, so that the records
///   of the two clusters are not mixed.
pub async fn on_fenced(host: &Host, partition: &Arc<Partition>, by_epoch: LeaderEpoch) {
    let id = &partition.id;
    let epoch = partition.leader_epoch();
    let has_written = partition
        .chain()
        .get()
        .is_some_and(|r| r.chain().has_written());
    // First rule out that the topic was deleted, or that another broker of this cluster has become leader.
    let is_newest = host.owns_bucket().await && host.controller.has_newest_metadata().await;
    if !is_newest || partition.term_epoch() != Some(epoch) {
        return;
    }
    if has_written && by_epoch >= epoch {
        tracing::error!(
            partition = %id, epoch, by_epoch,
            "another cluster uses the same bucket and cluster id: uploads of this partition stop until a restart or a leader change. \
             Give each cluster a bucket or prefix of its own"
        );
        partition.with_progress(epoch, |progress| progress.is_contested = true);
        if let Some(remote) = partition.chain().get()
            && let Err(error) = remote.chain().report_contested().await
        {
            tracing::warn!(partition = %id, %error, "cannot record the conflict in the bucket");
        }
        return;
    }
    let by = by_epoch.saturating_sub(epoch).saturating_add(1);
    let Ok(by @ 1..) = u32::try_from(by) else {
        return; // a newer leadership has begun in the meantime
    };
    tracing::warn!(partition = %id, by, "the metadata is older than the bucket (a restored backup?): raising the leader epochs");
    if let Err(error) = host.controller.raise_leader_epochs(by).await {
        tracing::warn!(partition = %id, %error, "failed to raise the leader epochs, will try again");
    }
}
