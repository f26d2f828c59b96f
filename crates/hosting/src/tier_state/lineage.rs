//! Compares leader epochs to check that a local log and the bucket have the same records.

use strandline_log::{LeaderEpochs, Log};
use strandline_tiering::{Manifest, ManifestView, RemotePartition, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;

/// Fails if the log does not contain the tiered records. After one failure, all checks of the term fail.
pub(crate) fn check(
    partition: &Partition,
    remote: &RemotePartition,
    epoch: LeaderEpoch,
) -> Result<(), TieringError> {
    let log = &partition.log;
    let view = remote.view();
    let is_same_log = match view.end_offset() {
        Some(end) => has_tiered_records(log, &epochs_of(&view), end),
        None => !reuses_expired_offsets(log, view.manifest()),
    };
    let is_other_log = partition.with_progress(epoch, |progress| {
        progress.is_other_log |= !is_same_log;
        progress.is_other_log
    });
    if is_other_log.ok_or(TieringError::LeadershipOver { epoch })? {
        return Err(TieringError::NotTheTieredLog {
            remote_end: view.end_offset().unwrap_or(view.log_start_offset()),
            local_end: log.log_end_offset(),
        });
    }
    Ok(())
}

/// Returns the leader epochs of the tiered records.
pub(crate) fn epochs_of(view: &ManifestView) -> LeaderEpochs {
    let starts = view.leader_epochs().iter();
    LeaderEpochs::new(starts.map(|start| (start.epoch, start.start_offset)))
}

/// Returns `true` if the log contains the tiered records or starts after them. `end` is the offset
/// after the last tiered record.
///
/// Comparing lengths is not enough: a log that lost records and kept growing has different records
/// at the same offsets.
pub(crate) fn has_tiered_records(log: &Log, tiered: &LeaderEpochs, end: Offset) -> bool {
    if log.log_end_offset() < end {
        return false;
    }
    let Some(epoch) = tiered.latest_before(end) else {
        return true;
    };
    let local = log.epochs().end_offset_for(epoch);
    log.local_log_start_offset() >= end || local.epoch == epoch && local.end_offset >= end
}

/// Returns `true` if the log has newer records, or will get some, at offsets that an empty chain
/// counts as expired. That happens if the log was lost while tiering was disabled.
fn reuses_expired_offsets(log: &Log, chain: &Manifest) -> bool {
    let start = chain.log_start_offset;
    let is_newer = || log.epochs().history().latest_before(start) > Some(chain.leader_epoch);
    log.start().stored_offset() < start && (log.log_end_offset() < start || is_newer())
}
