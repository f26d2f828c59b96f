//! Lets consumers read from a follower in their own rack (KIP-392). Rules: F-21, F-25, F-26.
//!
//! **Consistency**: a follower serves consumers only after a fetch has shown that its log matches
//! the leader's log. It serves only records below the leader's high watermark. A stale follower
//! therefore serves fewer records, but never wrong records.

use std::sync::atomic::Ordering;

use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::partition::Partition;

impl Partition {
    /// Returns the follower that a consumer in `rack` should read from, or `None` if it should read
    /// from this leader.
    pub fn read_replica(&self, rack: &str, offset: Offset) -> Option<BrokerId> {
        let is_near = |id| self.neighbours.is_in_rack(id, rack);
        if is_near(self.neighbours.node_id) {
            return None;
        }
        self.leader.lock().as_ref()?.read_replica(offset, is_near)
    }

    /// Returns the leader's epoch if this follower may serve consumers now.
    pub(super) fn epoch_for_consumers(&self) -> Option<LeaderEpoch> {
        let epoch = self.confirmed_in.load(Ordering::Acquire);
        (epoch >= 0 && self.is_in_sync(self.neighbours.node_id) && !self.is_damaged())
            .then_some(epoch)
    }

    /// Returns the log start offset that this follower reports to the leader. The leader redirects
    /// a consumer to this follower only if the consumer reads at or after that offset.
    pub(super) fn first_servable_offset(&self) -> Offset {
        if self.is_damaged() {
            Offset::MAX
        } else if self.remote.is_locked() {
            self.log.local_log_start_offset()
        } else {
            self.log.log_start_offset()
        }
    }

    /// Redirects consumers to the leader until this follower's next successful fetch.
    pub fn stop_serving_consumers(&self) {
        if self.confirmed_in.swap(-1, Ordering::AcqRel) >= 0 {
            self.waiters.wake_readers();
        }
    }

    /// Adopts the leader's high watermark, capped at the local written end offset.
    pub(super) fn follow_high_watermark(&self, committed: Offset) {
        let before = self.log.high_watermark();
        if self
            .log
            .set_high_watermark(committed.min(self.log.written_end_offset()))
            > before
        {
            self.waiters.wake_readers();
        }
    }
}
