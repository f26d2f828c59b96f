//! Finds the offsets that are in neither tier, and records them as a gap in the manifest.

use std::ops::Range;

use strandline_partition::tiering as plan;
use strandline_tiering::{EpochStart, RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::tiering::{outage, snapshot};

/// Returns the offsets that are in neither tier. Fails if lost manifests may be the cause.
pub(crate) async fn find(
    partition: &Partition,
    remote: &RemotePartition,
    epoch: LeaderEpoch,
) -> Result<Option<Range<Offset>>, TieringError> {
    let (mut log, now_ms) = (
        snapshot::log_state(&partition.log),
        partition.clock.now_ms(),
    );
    if plan::missing_offsets(&log, &snapshot::chain_state(remote, now_ms)).is_none() {
        return Ok(None);
    }
    // An upload may have succeeded just before the outage.
    remote.commit_written(epoch, now_ms).await?;
    remote.refresh().await?;
    log.log_start = partition.log.stored_start_offset();
    let Some(gap) = plan::missing_offsets(&log, &snapshot::chain_state(remote, now_ms)) else {
        return Ok(None);
    };
    let dropped_end = partition.replica().dropped_end;
    let is_expected = plan::is_gap_expected(&gap, outage::has_drop_policy(partition), dropped_end);
    if !is_expected && remote.has_history_below(gap.end).await? {
        let (key, from, to) = (remote.manifests_key(), gap.start, gap.end);
        partition.with_progress(epoch, |progress| progress.unaccounted_end = to);
        return Err(TieringError::Unaccounted { key, from, to });
    }
    Ok(Some(gap))
}

/// Records the offsets that are in neither tier as a gap, so that uploads can continue.
pub(super) async fn record_dropped(
    partition: &Partition,
    remote: &RemotePartition,
    epoch: LeaderEpoch,
) -> Result<(), TieringError> {
    let Some(Range {
        start: from,
        end: to,
    }) = find(partition, remote, epoch).await?
    else {
        return Ok(());
    };
    tracing::error!(
        partition = %partition.id, from, to,
        "recording a gap: these records are neither on the disk nor in the manifest, and consumers will skip them"
    );
    record(partition, remote, from..to, epoch).await
}

pub(super) async fn record(
    partition: &Partition,
    remote: &RemotePartition,
    offsets: Range<Offset>,
    epoch: LeaderEpoch,
) -> Result<(), TieringError> {
    let epochs = partition
        .log
        .leader_epochs()
        .between(offsets.start, offsets.end);
    let starts = epochs.entries().iter().map(EpochStart::from).collect();
    remote
        .record_gap(offsets, starts, epoch, partition.clock.now_ms())
        .await
}
