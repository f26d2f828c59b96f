//! Finds the offsets that are in neither tier, and records them as a gap in the manifest.

use std::ops::Range;

use futures::future::join_all;
use strandline_config::OutagePolicy;
use strandline_metadata::HandOver;
use strandline_partition::tiering as plan;
use strandline_tiering::{AcceptedLoss, RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::peers::{Answer, NoAnswer, Question};
use crate::tier_state::snapshot;

/// Returns the offsets that are in neither tier. Fails unless the policy `drop` or an operator allows
/// their loss: the manifests may be lost, or the bucket may be a stale copy.
pub(crate) async fn find(
    partition: &Partition,
    remote: &RemotePartition,
    epoch: LeaderEpoch,
) -> Result<Option<Range<Offset>>, TieringError> {
    let mut log = snapshot::log_state(&partition.log);
    let now_ms = partition.clock.now_ms();
    if plan::missing_offsets(&log, &snapshot::chain_state(partition, remote, now_ms)).is_none() {
        return Ok(None);
    }
    // An upload may have succeeded just before the outage.
    remote.uploader().commit_written(epoch, now_ms).await?;
    remote.chain().refresh_for_gap().await?;
    log.log_start = partition.log.start().stored_offset();
    let Some(gap) = plan::missing_offsets(&log, &snapshot::chain_state(partition, remote, now_ms))
    else {
        return Ok(None);
    };
    let dropped_end = partition.replica().dropped_end;
    let is_expected = plan::is_gap_expected(&gap, has_drop_policy(partition), dropped_end);
    if !is_expected && !is_loss_accepted(partition).await? {
        let key = remote.chain().manifests_key();
        let from = gap.start;
        let to = gap.end;
        partition.with_progress(epoch, |progress| progress.unaccounted_end = to);
        return Err(TieringError::Unaccounted { key, from, to });
    }
    Ok(Some(gap))
}

async fn is_loss_accepted(partition: &Partition) -> Result<bool, TieringError> {
    match partition.chain().tier() {
        Some(tier) => Ok(AcceptedLoss(tier).claim().await?.is_some()),
        None => Ok(false),
    }
}

/// Returns `true` if this leader waits for lost manifests, or for an operator.
pub(crate) fn is_unaccounted(partition: &Partition) -> bool {
    let end = partition
        .replica()
        .term()
        .map_or(0, |term| term.tiering.unaccounted_end);
    let tiered_end = || partition.chain().get()?.view().end_offset();
    end > partition.log.log_start_offset() && Some(end) > tiered_end()
}

/// Records the offsets that are in neither tier as a gap, so that uploads can continue.
pub(crate) async fn record_dropped(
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
    if !is_final(partition, from..to, epoch).await {
        // This ends the turn quietly. If the broker still leads, it gets another turn.
        return Err(TieringError::LeadershipOver { epoch });
    }
    tracing::error!(
        partition = %partition.id, from, to,
        "recording a gap: these records are neither on the disk nor in the manifest, and consumers will skip them"
    );
    record(partition, remote, from..to, epoch).await
}

/// Returns `true` if no in-sync replica can upload records of the gap. Otherwise gives the
/// leadership to the replica that has most of them.
async fn is_final(partition: &Partition, gap: Range<Offset>, epoch: LeaderEpoch) -> bool {
    let others = partition.others_in_sync();
    let (topic_id, index) = partition.identity();
    let Some(peer_brokers) = partition.broker_context.health.peer_brokers.get() else {
        return others.is_empty();
    };
    let ask = async |id| {
        (
            peer_brokers
                .ask(id, Question::LocalStart(topic_id, index))
                .await,
            id,
        )
    };
    let mut starts = Vec::new();
    for (answer, id) in join_all(others.into_iter().map(ask)).await {
        match answer {
            Ok(Answer::LocalStart(Some(start))) => starts.push((start, id)),
            Ok(_) => {}
            Err(NoAnswer) => return false,
        }
    }
    starts.sort_unstable();
    // While all replicas keep dropping, one of them always has a little more than the leader.
    let is_first =
        partition.with_progress(epoch, |progress| !progress.has_recorded_gap) == Some(true);
    starts.retain(|(start, _)| *start <= gap.start || is_first && *start < gap.end);
    for (_, successor) in starts {
        let request = HandOver {
            partition: (topic_id, index),
            leader_epoch: epoch,
            successor,
        };
        match peer_brokers.hand_over(request).await {
            Ok(false) => continue,
            Ok(true) => {
                tracing::info!(partition = %partition.id, %successor, "another replica takes over, because it has records that this broker has dropped")
            }
            Err(error) => {
                tracing::debug!(partition = %partition.id, %error, "cannot hand over yet")
            }
        }
        return false;
    }
    partition.with_progress(epoch, |progress| progress.has_recorded_gap = true);
    true
}

pub(crate) async fn record(
    partition: &Partition,
    remote: &RemotePartition,
    offsets: Range<Offset>,
    epoch: LeaderEpoch,
) -> Result<(), TieringError> {
    let epochs = partition
        .log
        .epochs()
        .history()
        .between(offsets.start, offsets.end);
    let starts = epochs.entries().to_vec();
    remote
        .uploader()
        .record_gap(offsets, starts, epoch, partition.clock.now_ms())
        .await
}

pub(crate) fn has_drop_policy(partition: &Partition) -> bool {
    partition.config().strandline_tier_outage_policy == OutagePolicy::Drop
}
