//! A replica whose disk damaged a batch hands the leadership over, and copies the log from the next leader.
//!
//! **Consistency**: the replica deletes its log only when no leader counts on it. It stops fetching and tells the controller, which
//! removes it from the ISR and begins a new leader epoch. Fetches and ISR proposals of earlier epochs no longer count.

use std::sync::atomic::Ordering;

use strandline_metadata::PartitionImage;
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::partition::followed_leader::FollowedLeader;

impl Partition {
    /// A batch on the disk of this leader is damaged. Returns true if other replicas have it: the controller hears of it, one of them
    /// leads, and this one copies the log anew.
    pub fn leave_damage_to_others(&self) -> bool {
        let has_others = self.replicas.load().in_sync.len() > 1;
        if has_others {
            self.note_damage(self.leader_epoch());
        }
        has_others
    }

    /// An offset that a follower keeps asking for, if there is one.
    pub(crate) fn take_stuck_offset(&self) -> Option<Offset> {
        if self.replicas.load().assigned < 2 {
            return None;
        }
        self.leader.lock().as_mut()?.take_stuck_offset()
    }

    /// Checks the batch that a follower cannot get past. Blocks on the disk.
    pub(crate) fn check_batch(&self, offset: Offset) {
        if self.log.is_damaged_at(offset) {
            let hands_over = self.leave_damage_to_others();
            tracing::error!(
                partition = %self.id, offset, hands_over,
                "a follower cannot copy a batch that is damaged on this disk: if another replica is in sync, it will lead"
            );
        }
    }

    /// True if this broker left the damage to others in an earlier leadership, and leads again: they may be damaged, too.
    pub(super) fn has_damage_returned(&self) -> bool {
        let damaged_in = self.damaged_in.load(Ordering::Relaxed);
        damaged_in >= 0 && !self.has_led_since(damaged_in)
    }

    /// True if the log here has failed or is damaged, and the controller could let another replica take its place.
    pub(crate) fn has_failed_and_counts(&self, image: &PartitionImage) -> bool {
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
        self.neighbours.has_damage.store(true, Ordering::Relaxed);
    }

    /// True if the log here lacks records that other replicas had.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damaged_in.load(Ordering::Relaxed) >= 0
    }

    /// True if the log here is damaged and of no more use. It is of use while it can follow and few other replicas are in sync.
    pub(super) fn needs_copy(&self) -> bool {
        if !self.is_damaged() {
            return false;
        }
        let (me, replicas) = (self.neighbours.node_id, self.replicas.load());
        let others = replicas.in_sync.iter().filter(|id| **id != me).count();
        others >= 2.min(replicas.assigned.saturating_sub(1))
            || self.cannot_truncate.load(Ordering::Relaxed)
    }

    /// True if this replica may be elected, or may be on its way into the ISR.
    pub(super) fn is_counted_on(&self, following: &FollowedLeader) -> bool {
        let (me, replicas) = (&self.neighbours.node_id, self.replicas.load());
        following.has_fetched || replicas.in_sync.contains(me) || replicas.eligible.contains(me)
    }

    /// True if the controller must release this follower before it can delete its damaged log.
    pub fn must_leave_before_copy(&self) -> bool {
        self.needs_copy() && {
            let following = self.following.lock();
            following.leader.is_some() && self.is_counted_on(&following)
        }
    }
}
