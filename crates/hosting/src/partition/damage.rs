//! Repairs a replica that has a damaged batch. The replica gives up leadership, deletes its log and
//! copies the log from the new leader.
//!
//! **Consistency**: the replica must not delete its log while a leader counts it as in sync. It
//! first stops fetching and reports the damage. The controller then removes the replica from the
//! ISR and starts a new leader epoch. Fetches and ISR proposals from earlier epochs become invalid,
//! so they cannot add the replica back.

use std::sync::atomic::Ordering;

use strandline_metadata::PartitionImage;
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::partition::followed_leader::FollowedLeader;

impl Partition {
    /// Handles a damaged batch on this leader's disk. Returns `true` if another in-sync replica has
    /// the batch. The controller then elects a new leader, and this replica copies the log again.
    pub fn hand_over_after_damage(&self) -> bool {
        let has_others = self.replicas.load().in_sync.len() > 1;
        if has_others {
            self.note_damage(self.leader_epoch());
        }
        has_others
    }

    /// Returns an offset that a follower keeps fetching without progress, if any.
    pub(crate) fn take_stuck_offset(&self) -> Option<Offset> {
        if self.replicas.load().assigned < 2 {
            return None;
        }
        self.leader.lock().as_mut()?.take_stuck_offset()
    }

    /// Checks whether the batch at `offset` is damaged, and if so tries to hand over leadership.
    /// Called when a follower is stuck at that offset. Blocks on the disk.
    pub(crate) fn check_batch(&self, offset: Offset) {
        if self.log.is_damaged_at(offset) {
            let hands_over = self.hand_over_after_damage();
            tracing::error!(
                partition = %self.id, offset, hands_over,
                "a follower cannot copy a batch that is damaged on this disk: leadership moves to another in-sync replica if there is one"
            );
        }
    }

    /// Returns `true` if this broker handed over leadership because of damage and is now leader
    /// again. The other replicas may be damaged too.
    pub(super) fn has_damage_returned(&self) -> bool {
        let damaged_in = self.damaged_in.load(Ordering::Relaxed);
        damaged_in >= 0 && !self.has_led_since(damaged_in)
    }

    /// Returns `true` if the local log is offline or damaged, and the controller can replace this
    /// replica.
    pub(crate) fn must_report_failure(&self, image: &PartitionImage) -> bool {
        let me = &self.neighbours.node_id;
        let members = image.isr.iter().chain(image.eligible());
        let counts = image.isr.contains(me) || image.eligible().contains(me);
        let damaged_in = self.damaged_in.load(Ordering::Relaxed);
        let is_damaged = damaged_in >= 0 && self.has_led_since(damaged_in);
        let has_failed = self.log.is_offline() || is_damaged;
        has_failed && counts && members.count() > 1 || self.must_leave_before_copy()
    }

    pub(super) fn note_damage(&self, epoch: LeaderEpoch) {
        self.damaged_in.store(epoch, Ordering::Relaxed);
        self.neighbours.has_damage.store(true, Ordering::Release);
    }

    /// Returns `true` if the local log has lost records that other replicas had.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damaged_in.load(Ordering::Relaxed) >= 0
    }

    /// Returns `true` if the local log is damaged and should now be copied again from the leader.
    ///
    /// Copying deletes the local log, so two other replicas must be in sync first. One is enough if
    /// the partition has only two replicas. If the damage prevents truncation, this replica cannot
    /// follow the leader at all, so it does not wait.
    pub(super) fn needs_copy(&self) -> bool {
        if !self.is_damaged() {
            return false;
        }
        let (me, replicas) = (self.neighbours.node_id, self.replicas.load());
        let others = replicas.in_sync.iter().filter(|id| **id != me).count();
        others >= 2.min(replicas.assigned.saturating_sub(1))
            || self.cannot_truncate.load(Ordering::Relaxed)
    }

    /// Returns `true` if this replica can be elected or may be about to join the ISR.
    pub(super) fn may_be_elected(&self, following: &FollowedLeader) -> bool {
        let (me, replicas) = (&self.neighbours.node_id, self.replicas.load());
        following.has_fetched || replicas.in_sync.contains(me) || replicas.eligible.contains(me)
    }

    /// Returns `true` if this follower must report its damage to the controller before it can
    /// delete its log.
    pub fn must_leave_before_copy(&self) -> bool {
        self.needs_copy() && {
            let following = self.following.lock();
            following.leader.is_some() && self.may_be_elected(&following)
        }
    }
}
