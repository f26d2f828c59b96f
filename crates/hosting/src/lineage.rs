//! Compares leader epochs to check that a local log and the bucket have the same records.

use strandline_log::{LeaderEpochs, Log};
use strandline_tiering::{Manifest, ManifestView};
use strandline_types::Offset;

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
    let local = log.end_offset_for_epoch(epoch);
    log.local_log_start_offset() >= end || local.epoch == epoch && local.end_offset >= end
}

/// Returns `true` if the log has newer records, or will get some, at offsets that an empty chain
/// counts as expired. That happens if the log was lost while tiering was disabled.
pub(crate) fn reuses_expired_offsets(log: &Log, chain: &Manifest) -> bool {
    let start = chain.log_start_offset;
    let is_newer = || log.leader_epochs().latest_before(start) > Some(chain.leader_epoch);
    log.log_start_offset() < start && (log.log_end_offset() < start || is_newer())
}
