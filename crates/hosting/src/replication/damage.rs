//! Replaces a log that `log_repair/disk.rs` cannot repair in place. The replica gives up leadership, deletes its log and
//! copies the log from the new leader. `crates/partition/src/damage.rs` says when that is safe.

use std::sync::atomic::Ordering;

use strandline_types::LeaderEpoch;

use crate::partition::Partition;

/// Handles a damaged batch on this leader's disk. Returns `true` if another in-sync replica has the
/// batch. The controller then elects a new leader, and this replica copies the log again.
pub(crate) fn hand_over(partition: &Partition) -> bool {
    let has_others = partition.members().in_sync.len() > 1;
    if has_others {
        note(partition, partition.leader_epoch(), false);
    }
    has_others
}

/// Makes this replica copy the log of another one, which has the damaged records in other bytes.
pub(crate) fn give_up_log(partition: &Partition) {
    let (found_in, leader) = {
        let replica = partition.replica();
        (replica.damage.found_in, replica.followed_leader())
    };
    match leader {
        Some((_, epoch)) if found_in.is_none() => note(partition, epoch, false),
        Some(_) => {}
        None => drop(hand_over(partition)),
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
        .broker_context
        .isr
        .has_damage
        .store(true, Ordering::Release);
}
