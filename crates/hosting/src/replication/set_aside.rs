//! Saves the committed records that a follower must remove because its leader lacks them. Rules: H-5.
//!
//! The records go to a directory that ends in `-stray`. All functions with a result block on the disk.

use std::path::Path;
use std::sync::atomic::Ordering;

use strandline_log::{LogError, RemoteStart};
use strandline_types::{BrokerId, Offset};

use crate::partition::Partition;

/// Returns the offset below which the log's records may have been committed. The high watermark is
/// checkpointed only now and then, so it says too little once the cluster may have lost records.
pub(super) fn committed_end(partition: &Partition) -> Offset {
    let is_unclean = partition.is_after_unclean_election.load(Ordering::Relaxed);
    match is_unclean || has_returned(partition) || has_missed_rewind(partition) {
        true => partition.log.log_end_offset(),
        false => partition.log.high_watermark(),
    }
}

/// The metadata forgets an unclean election once the ISR changes, but not the rewind.
fn has_missed_rewind(partition: &Partition) -> bool {
    let (id, index) = partition.identity();
    let log = &partition.log;
    let epoch = log.epochs().history().latest_before(log.log_end_offset());
    let rewind_history = partition.broker_context.rewind_history.lock();
    rewind_history
        .last_rewind(id, index)
        .is_some_and(|rewind| Some(rewind.leader_epoch) > epoch)
}

fn has_returned(partition: &Partition) -> bool {
    partition
        .broker_context
        .unsettled_replicas
        .may_be_unique(partition.identity())
}

/// Returns `true` if only a fetch can show whether the leader's offsets name this log's records.
pub(super) fn may_have_other_records(partition: &Partition) -> bool {
    has_returned(partition) || has_missed_rewind(partition)
}

/// Returns `true` for a returned log of which the bucket has no copy. A restore has continued such a
/// partition after its old records.
fn is_only_copy(partition: &Partition) -> bool {
    let config = partition.config();
    !config.remote_storage_enable && !config.cleanup_policy.compact && has_returned(partition)
}

/// Returns `true` if a leader with this log start lacks all records of such a log.
pub(super) fn is_skipped(partition: &Partition, leader_start: Offset) -> bool {
    let log = &partition.log;
    let end = log.log_end_offset();
    leader_start >= end && log.local_log_start_offset() < end && is_only_copy(partition)
}

/// Saves the records that a truncation to `to` would lose.
pub(super) fn before_truncation(
    partition: &Partition,
    to: Offset,
    leader: BrokerId,
) -> Result<(), LogError> {
    let log = &partition.log;
    let committed = committed_end(partition);
    let from = if is_only_copy(partition) { 0 } else { to };
    let from = from.max(log.local_log_start_offset());
    if from < committed {
        report(
            partition,
            from..committed,
            to < log.high_watermark(),
            leader,
            &log.truncator().copy_aside(from, to)?,
        );
    }
    if is_only_copy(partition) {
        partition
            .broker_context
            .unsettled_replicas
            .note_saved(partition.identity());
    }
    Ok(())
}

/// Removes a log that is replaced by one at `start`.
pub(super) fn or_delete(
    partition: &Partition,
    start: &RemoteStart,
    leader: BrokerId,
) -> Result<(), LogError> {
    let log = &partition.log;
    let local = log.local_log_start_offset()..committed_end(partition);
    let is_in_chain = |epoch| {
        let there = start.leader_epochs.end_offset_for(epoch, start.next_offset);
        there.epoch == epoch && there.end_offset >= local.end
    };
    let is_lost = if start.next_offset < local.start {
        true
    } else if local.end <= start.log_start_offset {
        is_only_copy(partition)
    } else {
        partition.chain().exists()
            && !log
                .epochs()
                .history()
                .latest_before(local.end)
                .is_none_or(is_in_chain)
    };
    if local.is_empty() || !is_lost {
        return log.lifecycle().delete();
    }
    let is_certain = local.start < log.high_watermark();
    report(
        partition,
        local,
        is_certain,
        leader,
        &log.lifecycle().set_aside()?,
    );
    Ok(())
}

/// `is_certain` says whether a removed record is below the high watermark.
fn report(
    partition: &Partition,
    offsets: std::ops::Range<Offset>,
    is_certain: bool,
    leader: BrokerId,
    folder: &Path,
) {
    partition
        .broker_context
        .isr
        .has_new_strays
        .store(true, Ordering::Relaxed);
    tracing::error!(
        partition = %partition.id, ?offsets, %leader, folder = %folder.display(), is_certain,
        "the new leader lacks committed records: they are set aside"
    );
}
