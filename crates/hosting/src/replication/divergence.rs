//! Finds the diverging logs that a truncation cannot repair, and has them copied again. Rules: H-7, R-10.
//!
//! **Crash safety**: such a log stays unchanged until it is deleted, so the next run finds it again.

use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::replication::{damage, set_aside};

/// Returns `true` if the log may still differ from the leader's after a truncation to `to`.
pub(super) fn outlasts_truncation(partition: &Partition, to: Offset, leader_start: Offset) -> bool {
    let start = partition.log.local_log_start_offset();
    // The leader uses offsets again that this log has deleted.
    let starts_too_late = to < start;
    // The logs may diverge below the leader's start, where this one may have missed a marker.
    let shares_nothing = start < to && to <= leader_start;
    // The truncated records may have replaced earlier ones, which count again.
    let may_lack_keys = (partition.config().cleanup_policy.compact
        || partition.log.compaction().cleanings().is_some())
        && to < set_aside::committed_end(partition);
    (starts_too_late || shares_nothing || may_lack_keys) && !partition.members().is_electable()
}

/// Returns `true` if the log ends at the leader's start with an open transaction. The leader has no
/// epochs below its start, so it reports no divergence, and it may have deleted the marker.
pub(super) fn may_lack_marker(partition: &Partition, leader_start: Offset) -> bool {
    partition.log.log_end_offset() == leader_start
        && partition.log.producers().open_transactions().count > 0
        && !set_aside::is_skipped(partition, leader_start)
}

/// Stops the fetches until the replica has a new log.
pub(super) fn copy_again(partition: &Partition, leader: BrokerId, epoch: LeaderEpoch) {
    tracing::info!(partition = %partition.id, %leader, "a truncation cannot make the log match the leader's: copying it again");
    damage::note(partition, epoch, true);
}

/// Records that the log was created for this leader, so that it is not replaced once more.
pub(crate) fn note_match(partition: &Partition, leader: BrokerId, epoch: LeaderEpoch) {
    if let Some(following) = partition.replica().following_of((leader, epoch)) {
        following.has_matched = true;
    }
}
