//! The leader's side of replication: tracks follower progress and the ISR. `strandline_replication`
//! makes the decisions. Rules.

use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_metadata::{AlterPartition, PartitionImage};
use strandline_replication::{LeaderContext, LeaderState, ReplicaFetch, must_confirm_leadership};
use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::partition::{Partition, PartitionError};

/// How often DeleteRecords checks whether the followers have moved their log start.
const DELETION_CHECK_INTERVAL: Duration = Duration::from_millis(5);

impl Partition {
    /// Returns `true` if a client's record of `epoch` suggests that this leader was deposed.
    pub fn may_be_deposed_by(&self, epoch: LeaderEpoch) -> bool {
        must_confirm_leadership(epoch, self.leader_epoch())
    }

    /// Creates the leader state for a new epoch, or updates it from the metadata.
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

    /// Records a follower's fetch. The follower has written all records below `offset`, and its log
    /// does not diverge.
    ///
    /// Fails if this broker is not the leader or the follower's broker epoch is stale.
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
        // Wake waiters only on progress. Needless wake-ups would cost more than the fetch.
        if self.raise_high_watermark() {
            self.notify_waiters();
        }
        if offset >= self.log.high_watermark() && !self.is_in_sync(from) {
            self.neighbours.isr_may_change.notify_one();
        }
        Ok(())
    }

    /// Returns the offset of a follower's last fetch. The leader forgets it in a new epoch, and when
    /// the follower leaves the ISR.
    pub fn position_of(&self, follower: BrokerId) -> Option<Offset> {
        self.leader.lock().as_ref()?.position_of(follower)
    }

    pub(super) fn is_in_sync(&self, id: BrokerId) -> bool {
        self.replicas.load().in_sync.contains(&id)
    }

    /// Returns `true` once the leader has committed all records it had when it was elected. Until
    /// then, consumers may have seen a higher high watermark from an earlier leader (O-4, R-4).
    pub fn is_high_watermark_current(&self) -> bool {
        let leader = self.leader.lock();
        let start = leader.as_ref().map_or(0, LeaderState::start_offset);
        self.replicas.load().assigned < 2 || self.log.high_watermark() >= start
    }

    /// Returns `true` if a replica is not in sync.
    pub fn is_under_replicated(&self) -> bool {
        let replicas = self.replicas.load();
        replicas.in_sync.len() < replicas.factor
    }

    /// Returns `true` if a reassignment is adding replicas.
    pub fn is_gaining_replicas(&self) -> bool {
        let replicas = self.replicas.load();
        replicas.assigned > replicas.factor
    }

    /// Commits the records that all in-sync replicas have written. Returns `true` if the high
    /// watermark advanced.
    ///
    /// Holds the leader lock. Otherwise the high watermark could pass a follower that is being
    /// proposed for the ISR.
    pub(super) fn raise_high_watermark(&self) -> bool {
        let leader = self.leader.lock();
        let is_held = self.commit_holds.load(Ordering::Acquire) > 0;
        let Some(leader) = leader.as_ref().filter(|_| !is_held) else {
            return false;
        };
        let (written, current) = (self.log.written_end_offset(), self.log.high_watermark());
        let end = match self.replicas.load().assigned {
            0 | 1 => written,
            _ => self.with_context(|context| leader.high_watermark(written, current, context)),
        };
        self.log.set_high_watermark(end) > current
    }

    /// Waits until all in-sync replicas have deleted the records below `offset`. After that, a
    /// leader change cannot bring the records back.
    pub async fn deleted_everywhere(&self, offset: Offset) -> Result<(), PartitionError> {
        loop {
            self.check_online()?;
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

    /// Returns the ISR change to request from the controller, if any.
    pub(crate) fn propose_isr(&self) -> Option<AlterPartition> {
        if self.replicas.load().assigned < 2 {
            return None;
        }
        // A follower that is about to join the ISR holds back the high watermark, but only until it
        // lags too long. No fetch marks that moment, so check here.
        if self.raise_high_watermark() {
            self.notify_waiters();
        }
        let mut leader = self.leader.lock();
        let leader = leader.as_mut()?;
        let (log_end, high_watermark) = (self.log.log_end_offset(), self.log.high_watermark());
        let proposal =
            self.with_context(|context| leader.propose(log_end, high_watermark, context))?;
        Some(AlterPartition {
            topic_id: self.log.topic_id(),
            partition: self.id.partition,
            leader_epoch: self.leader_epoch(),
            partition_epoch: proposal.partition_epoch,
            members: proposal.members,
            commits: proposal.commits,
        })
    }

    /// Returns the followers that a proposal removes from the ISR.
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

    /// Records that the controller did not accept the last proposal.
    pub(crate) fn on_isr_rejected(&self) {
        if let Some(leader) = &mut *self.leader.lock() {
            leader.refused();
        }
    }

    fn with_context<T>(&self, decide: impl FnOnce(&LeaderContext<'_>) -> T) -> T {
        decide(&LeaderContext {
            min_isr: self.min_in_sync(),
            max_lag_ms: self.neighbours.max_lag_ms(),
            now_ms: self.clock.monotonic_ms(),
            may_join: &|id, epoch| self.neighbours.may_join(id, epoch),
        })
    }
}
