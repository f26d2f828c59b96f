//! The leader's side of replication: tracks follower progress, the ISR and the log start.
//! Rules, F-25.

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::AlterPartition;
use strandline_replication::{LeaderState, ReplicaFetch, must_confirm_leadership};
use strandline_types::{BrokerId, LeaderEpoch, Offset, SegmentArrival};

use crate::partition::changed::Scanner;
use crate::partition::{Partition, PartitionError};
use crate::tier_state::{entry, snapshot};

/// How often DeleteRecords checks whether the followers have moved their log start.
const DELETION_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// A partition's leader, as its followers and the controller see it.
#[derive(Debug, Clone, Copy)]
pub struct Leader<'p> {
    partition: &'p Partition,
}

impl<'p> Leader<'p> {
    /// Creates a view of the current term. The term can end between two calls.
    pub fn of(partition: &'p Partition) -> Self {
        Self { partition }
    }

    fn with_isr<T>(self, work: impl FnOnce(&mut LeaderState) -> T) -> Option<T> {
        Some(work(&mut self.partition.replica().term_mut()?.isr))
    }

    /// Returns `true` if a client's record of `epoch` suggests that this leader was deposed.
    pub fn may_be_deposed_by(self, epoch: LeaderEpoch) -> bool {
        must_confirm_leadership(epoch, self.partition.leader_epoch())
    }

    /// Records a follower's fetch. The follower has written all records below `offset`, and its log
    /// does not diverge.
    ///
    /// Fails if this broker is not the leader or the follower's broker epoch is stale.
    pub fn fetched_by(
        self,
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
            leader_end: self.partition.log.log_end_offset(),
            now_ms: self.partition.clock.monotonic_ms(),
        };
        let mut replica = self.partition.replica();
        if !replica
            .term_mut()
            .is_some_and(|term| term.isr.fetched(&fetch))
        {
            return Err(PartitionError::NotLeader);
        }
        if offset < fetch.leader_end {
            self.partition.note_change_for(Scanner::Isr);
        }
        let is_in_sync = replica.members().in_sync.contains(&from);
        if let Some(term) = replica.term().filter(|_| !is_in_sync) {
            self.keep_tombstones(&term.isr);
        }
        // Wake waiters only on progress. Needless wake-ups would cost more than the fetch.
        match self.partition.raise_high_watermark(&replica) {
            true => self.partition.notify_committed(replica),
            false => drop(replica),
        }
        if offset >= self.partition.log.high_watermark() && !is_in_sync {
            self.partition.broker_context.isr.may_change.notify_one();
        }
        Ok(())
    }

    /// Keeps compaction from removing what a fetching follower has not copied yet (H-7).
    fn keep_tombstones(self, isr: &LeaderState) {
        let partition = self.partition;
        let max_lag_ms = self.partition.broker_context.max_lag_ms();
        let lowest = isr.lowest_position(partition.clock.monotonic_ms().saturating_sub(max_lag_ms));
        partition
            .log
            .compaction()
            .tombstones()
            .keep_from(lowest.unwrap_or(Offset::MAX));
    }

    /// Returns `true` if a follower at `offset` must copy this log instead of continuing the chain (K-4).
    pub fn replaces_chain_above(self, offset: Offset) -> bool {
        self.removed_end_above(offset).is_some() && {
            let tiered_end = self.partition.replica().last_known_tiered_end();
            entry::whole_end(self.partition, tiered_end).is_some()
        }
    }

    /// Returns the offset after the last removed tombstone or marker, if `offset` is below it (H-7).
    pub fn removed_end_above(self, offset: Offset) -> Option<Offset> {
        let log = &self.partition.log;
        Some(
            log.compaction()
                .tombstones()
                .removed_end()
                .min(log.high_watermark()),
        )
        .filter(|end| *end > offset)
    }

    /// Returns the offset of a follower's last fetch. The leader forgets it in a new epoch, and when
    /// the follower leaves the ISR.
    pub fn position_of(self, follower: BrokerId) -> Option<Offset> {
        self.with_isr(|isr| isr.position_of(follower))?
    }

    /// Returns `true` once the leader has committed all records it had when it was elected. Until
    /// then, consumers may have seen a higher high watermark from an earlier leader (O-4, R-4).
    pub fn is_high_watermark_current(self) -> bool {
        let replica = self.partition.replica();
        let start = replica.term().map_or(0, |term| term.isr.start_offset());
        !replica.members().is_replicated() || self.partition.log.high_watermark() >= start
    }

    /// Returns the follower that a consumer in `rack` should read from, or `None` if it should read
    /// from this leader.
    pub fn read_replica(self, rack: &str, offset: Offset) -> Option<BrokerId> {
        let is_near = |id| self.partition.broker_context.is_in_rack(id, rack);
        if is_near(self.partition.broker_context.node_id) {
            return None;
        }
        self.with_isr(|isr| isr.read_replica(offset, is_near))?
    }

    /// Moves the log start up to `offset`; returns the low watermark.
    pub fn delete_records(self, offset: Offset) -> Result<Offset, PartitionError> {
        self.finish_deletion(self.begin_deletion(offset)?)
    }

    /// Like [`Leader::delete_records`] for many partitions, with one checkpoint per log directory.
    pub fn delete_in_all(
        wanted: &[(Arc<Partition>, Offset)],
    ) -> Vec<Result<Offset, PartitionError>> {
        let begun = wanted.iter().map(|(partition, offset)| {
            (
                Leader::of(partition),
                Leader::of(partition).begin_deletion(*offset),
            )
        });
        let begun: Vec<_> = begun.collect();
        begun
            .into_iter()
            .map(|(leader, is_new)| leader.finish_deletion(is_new?))
            .collect()
    }

    /// Returns `true` if the log start has moved.
    fn begin_deletion(self, offset: Offset) -> Result<bool, PartitionError> {
        let high_watermark = self.partition.log.high_watermark();
        let target = if offset == -1 { high_watermark } else { offset };
        if target < 0 || target > high_watermark {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let is_new = target > self.partition.log.start().stored_offset();
        self.partition.log.start().delete_records_to(target)?;
        Ok(is_new)
    }

    fn finish_deletion(self, is_new: bool) -> Result<Offset, PartitionError> {
        // The deletion must survive a crash. Persist the log start even if this call did not
        // move it: an earlier request may have moved it without persisting it yet.
        self.partition.log.start().persist()?;
        if is_new {
            self.partition.configure(None);
        }
        Ok(self.partition.log.log_start_offset())
    }

    /// Waits until all in-sync replicas have deleted the records below `offset`. After that, neither a
    /// leader change nor a crash can bring the records back.
    pub async fn deleted_everywhere(self, offset: Offset) -> Result<(), PartitionError> {
        loop {
            self.partition.check_online()?;
            let low = self.with_isr(|isr| isr.low_watermark(offset));
            if low.ok_or(PartitionError::NotLeader)? >= offset {
                return Ok(());
            }
            self.partition.clock.sleep(DELETION_CHECK_INTERVAL).await;
        }
    }

    /// Returns the followers that a proposal removes from the ISR.
    pub(crate) fn leaving(self, proposal: &AlterPartition) -> Vec<BrokerId> {
        let leaves = |id: &BrokerId| proposal.members.iter().all(|(member, _)| member != id);
        self.partition
            .members()
            .in_sync
            .iter()
            .copied()
            .filter(leaves)
            .collect()
    }

    /// Returns the ISR change to request from the controller, if any.
    pub(crate) fn propose_isr(self) -> Option<AlterPartition> {
        let partition = self.partition;
        let log = &self.partition.log;
        let mut replica = partition.replica();
        if !replica.members().is_replicated() {
            return None;
        }
        // A follower that is about to join the ISR holds back the high watermark, but only until it
        // lags too long. No fetch marks that moment, so check here.
        let has_committed = partition.raise_high_watermark(&replica);
        let term = replica.term_mut()?;
        let log_end = log.log_end_offset();
        let committed = log.high_watermark();
        let last_fetches = &partition.broker_context.isr.last_fetches;
        let max_lag_ms = partition.broker_context.max_lag_ms();
        term.isr
            .credit_idle_fetches(max_lag_ms, |id| last_fetches.lock().get(&id).copied());
        let proposal =
            partition.with_context(|context| term.isr.propose(log_end, committed, context));
        let leader_epoch = term.epoch();
        self.keep_tombstones(&term.isr);
        if has_committed {
            partition.notify_committed(replica);
        }
        proposal.map(|proposal| AlterPartition {
            topic_id: log.topic_id(),
            partition: partition.id.partition,
            leader_epoch,
            partition_epoch: proposal.partition_epoch,
            members: proposal.members,
            commits: proposal.commits,
        })
    }

    /// Records that the controller did not accept the last proposal.
    pub(crate) fn on_isr_rejected(self) {
        self.with_isr(LeaderState::refused);
    }

    /// Returns an offset that a follower keeps fetching without progress, if any.
    pub(crate) fn take_stuck_offset(self) -> Option<Offset> {
        self.with_isr(LeaderState::take_stuck_offset)?
    }

    /// Returns where the active segment of a tiered log begins, unless a follower at `offset` has passed it.
    pub fn segment_start_from(self, offset: Offset) -> Option<Offset> {
        let is_tiered = self.partition.config().remote_storage_enable;
        is_tiered
            .then(|| self.partition.log.segments().active_base_offset())
            .filter(|base| *base >= offset.max(1))
    }

    /// Returns when the committed records at `offset` arrived, so that a new replica does not renew their
    /// grace (H-16). The bucket has that time for a tiered log.
    #[inline]
    pub fn arrival_at(self, offset: Offset) -> Option<SegmentArrival> {
        let is_catching_up = offset < self.partition.log.high_watermark();
        is_catching_up.then(|| self.committed_arrival_at(offset))?
    }

    fn committed_arrival_at(self, offset: Offset) -> Option<SegmentArrival> {
        let partition = self.partition;
        if partition.settings().arrival_window_ms == 0
            || !partition.config().cleanup_policy.delete
            || snapshot::is_uploading(partition)
        {
            return None;
        }
        let (end_offset, arrival_ms) = partition.log.arrivals().of_segment_at(offset)?;
        let second = &partition.broker_context.second_clock;
        let now_ms = second.likely_ms(snapshot::now(&partition.clock));
        let age_ms = now_ms.saturating_sub(arrival_ms);
        (age_ms > 0).then_some(SegmentArrival { end_offset, age_ms })
    }

    /// Returns the offset after the tiered records, or `None` if this leader does not know it.
    /// It is 0 if nothing is tiered, and once a follower must do without the bucket.
    pub fn end_for_followers(self) -> Option<Offset> {
        if !self.partition.log.start().depends_on_bucket() && self.partition.has_ended_tiering() {
            return Some(0);
        }
        self.partition.replica().tiered_end_for_followers()
    }
}
