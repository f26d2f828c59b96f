//! The leader's side of replication: what followers have, and who is in sync. The decisions are those of
//! `strandline_replication`. Rules.

use std::time::Duration;

use strandline_metadata::{AlterPartition, PartitionImage};
use strandline_replication::{LeaderState, ReplicaFetch, Surroundings};
use strandline_types::{BrokerId, Offset};

use crate::partition::{Partition, PartitionError};

/// How often a deletion of records checks whether the followers know of it.
const DELETION_CHECK_INTERVAL: Duration = Duration::from_millis(5);

impl Partition {
    /// Begins a leadership, or continues it with what the controller decided.
    pub(super) fn lead_followers(&self, image: &PartitionImage, is_new: bool) {
        let now_ms = self.clock.monotonic_ms();
        let (state, epoch) = (image.state(), image.partition_epoch);
        let mut leader = self.leader.lock();
        match &mut *leader {
            Some(leader) if !is_new => leader.update(state, epoch, now_ms),
            leader => {
                let (me, log_end) = (self.neighbours.node_id, self.log.log_end_offset());
                *leader = Some(LeaderState::new(me, state, epoch, log_end, now_ms));
            }
        }
    }

    /// A follower has written everything below `offset`, where its log and this one do not part ways. It wants what follows.
    /// Errors: this broker does not lead the partition, or the fetch is from an earlier run of the follower.
    pub fn fetched_by(
        &self,
        from: BrokerId,
        broker_epoch: i64,
        offset: Offset,
        log_start: Offset,
    ) -> Result<(), PartitionError> {
        let fetch = ReplicaFetch {
            from,
            broker_epoch,
            offset,
            log_start,
            leader_end: self.log.log_end_offset(),
            now_ms: self.clock.monotonic_ms(),
        };
        let is_known = {
            let mut leader = self.leader.lock();
            let leader = leader.as_mut().ok_or(PartitionError::NotLeader)?;
            leader.fetched(&fetch)
        };
        if !is_known {
            return Err(PartitionError::NotLeader);
        }
        // Waking those who wait for nothing would cost more than the fetch.
        if self.raise_high_watermark() {
            self.tell_waiting();
        }
        if offset >= self.log.high_watermark() && !self.is_in_sync(from) {
            self.neighbours.isr_may_change.notify_one();
        }
        Ok(())
    }

    pub(super) fn is_in_sync(&self, id: BrokerId) -> bool {
        self.replicas.load().in_sync.contains(&id)
    }

    /// False for a new leader until everything is committed that it had at its election: earlier leaders may have told readers of
    /// more than it knows of (O-4, R-4).
    pub fn knows_committed(&self) -> bool {
        let leader = self.leader.lock();
        let start = leader.as_ref().map_or(0, LeaderState::start_offset);
        self.replicas.load().assigned < 2 || self.log.high_watermark() >= start
    }

    /// True if a replica is not in sync.
    pub fn is_under_replicated(&self) -> bool {
        let replicas = self.replicas.load();
        replicas.in_sync.len() < replicas.factor
    }

    /// Commits what all replicas in sync have written. Returns true if the high watermark rose.
    ///
    /// It rises only under the leader's lock. Otherwise it could pass a follower that is being proposed for the ISR.
    pub(super) fn raise_high_watermark(&self) -> bool {
        let leader = self.leader.lock();
        let Some(leader) = leader.as_ref() else {
            return false;
        };
        let (written, current) = (self.log.written_end_offset(), self.log.high_watermark());
        let end = match self.replicas.load().assigned {
            0 | 1 => written,
            _ => self.surrounded(|around| leader.high_watermark(written, current, around)),
        };
        self.log.set_high_watermark(end) > current
    }

    /// Waits until no replica in sync has records below `offset`, so that the next leader does not bring them back (6.6).
    pub async fn deleted_everywhere(&self, offset: Offset) -> Result<(), PartitionError> {
        loop {
            self.check_here()?;
            let low = self
                .leader
                .lock()
                .as_ref()
                .map(|leader| leader.low_watermark(offset));
            if low.ok_or(PartitionError::NotLeader)? >= offset {
                return Ok(());
            }
            self.clock.sleep(DELETION_CHECK_INTERVAL).await;
        }
    }

    /// What to ask of the controller about the replicas in sync, if anything.
    pub(crate) fn propose_isr(&self) -> Option<AlterPartition> {
        if self.replicas.load().assigned < 2 {
            return None;
        }
        // The time alone may let it go on.
        self.commit_written();
        let mut leader = self.leader.lock();
        let leader = leader.as_mut()?;
        let (log_end, high_watermark) = (self.log.log_end_offset(), self.log.high_watermark());
        let proposal = self.surrounded(|around| leader.propose(log_end, high_watermark, around))?;
        Some(AlterPartition {
            topic_id: self.log.topic_id(),
            partition: self.id.partition,
            leader_epoch: self.leader_epoch(),
            partition_epoch: proposal.partition_epoch,
            members: proposal.members,
            commits: proposal.commits,
        })
    }

    /// The followers that a proposal removes from the ISR.
    pub(crate) fn leaving(&self, proposal: &AlterPartition) -> Vec<BrokerId> {
        let leaves = |id: &BrokerId| proposal.members.iter().all(|(member, _)| member != id);
        self.replicas
            .load()
            .in_sync
            .iter()
            .copied()
            .filter(leaves)
            .collect()
    }

    /// The controller did not take the last proposal.
    pub(crate) fn isr_was_refused(&self) {
        if let Some(leader) = &mut *self.leader.lock() {
            leader.refused();
        }
    }

    fn surrounded<T>(&self, decide: impl FnOnce(&Surroundings<'_>) -> T) -> T {
        decide(&Surroundings {
            min_isr: self.min_in_sync(),
            max_lag_ms: self.neighbours.max_lag_ms(),
            now_ms: self.clock.monotonic_ms(),
            may_join: &|id, epoch| self.neighbours.may_join(id, epoch),
        })
    }
}
