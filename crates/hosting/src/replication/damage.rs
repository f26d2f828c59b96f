//! Repairs a replica that has a damaged batch. The replica gives up leadership, deletes its log and
//! copies the log from the new leader. `crates/partition/src/damage.rs` says when that is safe.

use std::sync::atomic::Ordering;

use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;

/// Handles a damaged batch on this leader's disk. Returns `true` if another in-sync replica has the
/// batch. The controller then elects a new leader, and this replica copies the log again.
pub fn hand_over(partition: &Partition) -> bool {
    let has_others = partition.members().in_sync.len() > 1;
    if has_others {
        note(partition, partition.leader_epoch(), false);
    }
    has_others
}

/// Like [`hand_over`], but returns `false` if an earlier term has already handed over. The other
/// replicas may be damaged too.
pub(crate) fn hand_over_once(partition: &Partition) -> bool {
    let found_in = partition.replica().damage.found_in;
    found_in.is_none_or(|epoch| partition.has_led_since(epoch)) && hand_over(partition)
}

/// Checks whether the batch at `offset` is damaged, and if so tries to hand over leadership.
/// Called when a follower is stuck at that offset. Blocks on the disk.
pub(crate) fn check_batch(partition: &Partition, offset: Offset) {
    if partition.log.is_damaged_at(offset) {
        let hands_over = hand_over(partition);
        tracing::error!(
            partition = %partition.id, offset, hands_over,
            "a follower cannot copy a batch that is damaged on this disk: leadership moves to another in-sync replica if there is one"
        );
    }
}

/// Returns `true` if the local log is offline or damaged, and the controller can replace this replica.
pub(crate) fn must_report_failure(partition: &Partition) -> bool {
    let found_in = partition.replica().damage.found_in;
    let has_failed =
        partition.log.is_offline() || found_in.is_some_and(|epoch| partition.has_led_since(epoch));
    has_failed && partition.members().is_replaceable() || must_leave_before_copy(partition)
}

/// Returns `true` if a follower must report its damage to the controller before it can delete its log.
pub fn must_leave_before_copy(partition: &Partition) -> bool {
    let replica = partition.replica();
    replica.damage.needs_copy(replica.members())
        && replica.followed_leader().is_some()
        && replica.may_be_elected()
}

pub(crate) fn note(partition: &Partition, epoch: LeaderEpoch, blocks_truncation: bool) {
    let damage = &mut partition.replica().damage;
    damage.found_in = Some(epoch);
    damage.blocks_truncation |= blocks_truncation;
    partition
        .neighbours
        .isr
        .has_damage
        .store(true, Ordering::Release);
}
