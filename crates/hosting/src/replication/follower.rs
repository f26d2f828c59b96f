//! The follower's side of replication: appends fetched records and truncates diverging records.
//! Rules: H-5, H-7, R-5, R-10, R-11, S-20, F-26.
//!
//! **Leader changes**: operations that change the log delay changes of role, and do nothing if the
//! leader epoch has changed. A late fetch response therefore cannot change a new leader's log.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use strandline_fetch_session::Change;
use strandline_log::{AppendError, EpochEnd, LogError, RemoteStart};
use strandline_metadata::ReplicaEnd;
use strandline_partition::Goal;
use strandline_records::{Batch, BatchHeader, LOG_OVERHEAD_BYTES};
use strandline_replication::{
    CleanedCopy, EpochPosition, Resumption, may_append, resume_compacted, should_skip_tiered,
    truncation_offset,
};
use strandline_types::{BrokerId, LeaderEpoch, Offset, SegmentArrival};
use tokio::sync::oneshot;

use crate::partition::wait::Wait;
use crate::partition::{Partition, Replica};
use crate::replication::{damage, divergence, set_aside};

/// A follower expects a consumer's next fetch for this long.
const CONSUMER_MEMORY_MS: i64 = 30_000;

/// The parameters of a follower's next fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerPosition {
    /// The leader.
    pub leader: BrokerId,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The fetch offset. All records below it are written locally.
    pub offset: Offset,
    /// Epoch of the last local record, or -1.
    pub last_epoch: LeaderEpoch,
    /// First offset that this replica can serve.
    pub log_start: Offset,
    /// Whether the local log is damaged. If so, the follower must start a new log instead of fetching.
    pub needs_copy: bool,
    /// Whether the log has missed a tombstone or a marker, and must be copied again (H-7).
    pub is_outdated: bool,
    /// Whether this replica is not electable, and has not matched this leader yet.
    pub may_diverge: bool,
    /// Whether it also has an open transaction, whose marker the leader may have deleted.
    pub may_lack_marker: bool,
    /// Whether consumers read from this replica, and therefore wait for its high watermark.
    pub has_consumers: bool,
}

impl FollowerPosition {
    /// Returns `true` if the log may diverge, but has no epoch by which the leader could notice that.
    pub fn is_uncompared(&self) -> bool {
        self.may_diverge && self.last_epoch < 0 && self.offset > 0
    }
}

/// The offsets that the leader sends with the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderOffsets {
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// First offset of the partition.
    pub log_start: Offset,
    /// Offset after the last tiered record, if the leader sent it.
    pub tiered_end: Option<Offset>,
    /// Offset after the last tombstone or marker that the leader has removed, or 0.
    pub removed_end: Offset,
    /// Where the leader has rolled. With the same segments, one upload frees the disks of all replicas.
    pub segment_start: Option<Offset>,
    /// When the records arrived at the leader, if this follower copies them late (H-16).
    pub arrival: Option<SegmentArrival>,
}

/// The result of applying a fetch response on a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Followed {
    /// The records were appended up to this offset. They may not be written yet.
    Appended(Offset),
    /// The response is stale: it is for an earlier leader epoch, a different offset or a log that will be replaced.
    Stale,
    /// The local log is empty, and DeleteRecords left its start in the middle of the leader's first
    /// batch. The log must be recreated at the start of that batch.
    MustBeginAt {
        /// First offset of the batch.
        offset: Offset,
        /// Leader epoch of the batch.
        epoch: LeaderEpoch,
    },
    /// The log has missed a tombstone or a marker, and must be copied again.
    MustCopyAgain,
    /// [`Follower::prepare`] must run first.
    MustPrepare,
}

/// Copies the leader's log to a partition.
#[derive(Debug, Clone, Copy)]
pub struct Follower<'p> {
    partition: &'p Partition,
}

impl<'p> Follower<'p> {
    /// Creates a view of the partition. It does nothing unless this broker follows.
    pub fn of(partition: &'p Partition) -> Self {
        Self { partition }
    }

    /// Returns the leader to follow and its epoch.
    pub fn leader_to_follow(self) -> Option<(BrokerId, LeaderEpoch)> {
        self.partition.replica().followed_leader()
    }

    /// Returns `true` if the topic replicates through the bucket, and this replica is in the ISR (Z-2).
    ///
    /// A replica outside it fetches directly. It would otherwise stay a round short of the high
    /// watermark, and its backlog would fill the rounds for which other partitions' producers wait.
    pub fn may_use_parcels(self) -> bool {
        let partition = self.partition;
        partition.replicates_through_bucket()
            && partition
                .members()
                .in_sync
                .contains(&partition.broker_context.node_id)
    }

    fn is_following(self, position: &FollowerPosition) -> bool {
        self.leader_to_follow() == Some((position.leader, position.leader_epoch))
    }

    /// Returns `true` if this follower should continue at the end of the tiered records instead of copying them (S-33).
    pub fn should_skip_tiered(self) -> bool {
        let log = &self.partition.log;
        let tiered_end = self.partition.replica().tiered_end();
        let local = log.local_log_start_offset()..log.log_end_offset();
        tiered_end.is_some_and(|end| should_skip_tiered(local, end))
            && self.partition.settings().topic.remote_storage_enable
    }

    /// Returns `true` if this replica is in the ISR, and has its current leader's committed records.
    pub(crate) fn has_caught_up(self) -> bool {
        let end = self.partition.log.log_end_offset();
        let mut replica = self.partition.replica();
        let leader = replica
            .followed_leader()
            .filter(|_| replica.epoch_for_consumers().is_some());
        leader
            .and_then(|leader| replica.following_of(leader))
            .is_some_and(|following| following.committed <= end)
    }

    /// Returns `true` if the follower's next log must continue the chain. `on_leader` is the leader's
    /// start across both tiers and on its disk.
    pub fn needs_chain(self, stored: Offset, local: Offset) -> bool {
        stored < local || self.partition.settings().topic.remote_storage_enable
    }

    /// Returns `true` if [`Follower::position`] would wait for a step that waits for the disk.
    pub fn is_busy(self) -> bool {
        self.partition.try_keep_role().is_none()
    }

    /// Returns the position to fetch from. Returns `None` if there is no leader to follow or the
    /// log is not ready.
    pub fn position(self) -> Option<FollowerPosition> {
        let _role = self.partition.keep_role();
        let log = &self.partition.log;
        let offset = log.written_end_offset();
        // Some appended records may not be written yet, for example because the disk is full.
        if log.is_offline() || offset != log.log_end_offset() {
            return None;
        }
        let mut replica = self.partition.replica();
        let (leader, leader_epoch) = replica.followed_leader()?;
        let needs_copy = replica.damage.needs_copy(replica.members());
        let following = replica.following_of((leader, leader_epoch))?;
        following.has_fetched |= !needs_copy;
        let committed = following.committed;
        let has_matched = following.has_matched;
        let may_diverge = !has_matched && !replica.members().is_electable();
        let log_start = self.first_servable_offset(&replica);
        drop(replica);
        self.follow_high_watermark(committed);
        let last_epoch = log.epochs().history().latest_before(offset).unwrap_or(-1);
        Some(FollowerPosition {
            leader,
            leader_epoch,
            offset,
            last_epoch,
            log_start,
            needs_copy,
            is_outdated: false,
            may_diverge,
            may_lack_marker: may_diverge && log.producers().open_transactions().count > 0,
            has_consumers: self.has_consumers(),
        })
    }

    fn has_consumers(self) -> bool {
        let partition = self.partition;
        let last_read_ms = partition.last_follower_read_ms.load(Ordering::Relaxed);
        let is_recent = || partition.clock.monotonic_ms() - last_read_ms < CONSUMER_MEMORY_MS;
        // A consumer's session does not read an idle partition, but it keeps watching it.
        last_read_ms > i64::MIN && (is_recent() || partition.watchers.has_consumer())
    }

    /// Returns `true` if a response of the current leader has shown that both logs match.
    pub fn is_confirmed(self) -> bool {
        self.partition.replica().is_confirmed()
    }

    /// Redirects consumers to the leader until this follower's next successful fetch. A late failure of
    /// an earlier `leader` changes nothing.
    pub fn stop_serving_consumers(self, leader: BrokerId) {
        let mut replica = self.partition.replica();
        let following = replica
            .followed_leader()
            .filter(|followed| followed.0 == leader)
            .and_then(|followed| replica.following_of(followed));
        if following.is_some_and(|following| std::mem::take(&mut following.is_confirmed)) {
            drop(replica);
            self.partition.watchers.wake();
        }
    }

    /// Returns the log end that this replica reports to the controller. Only written records count.
    pub(crate) fn end(self, partition_epoch: i32) -> ReplicaEnd {
        let offset = self.partition.log.written_end_offset();
        let epoch = self.partition.log.epochs().history().latest_before(offset);
        ReplicaEnd {
            topic_id: self.partition.log.topic_id(),
            partition: self.partition.id.partition,
            partition_epoch,
            epoch: epoch.unwrap_or(-1),
            offset,
            repeats: 0,
            is_emptied: offset == 0
                && self
                    .partition
                    .broker_context
                    .unsettled_replicas
                    .may_be_unmounted(self.partition.identity()),
        }
    }

    /// Appends the records fetched at `position`. Fails if a batch is damaged or the log rejects it.
    pub fn append_fetched(
        self,
        position: &FollowerPosition,
        mut records: Bytes,
        offsets: &LeaderOffsets,
        now_ms: i64,
    ) -> Result<Followed, AppendError> {
        let _role = self.partition.keep_role();
        if !self.is_following(position) || self.partition.log.log_end_offset() != position.offset {
            return Ok(Followed::Stale);
        }
        if position.is_uncompared() && offsets.log_start < position.offset
            || position.may_diverge
                && divergence::may_lack_marker(self.partition, offsets.log_start)
        {
            divergence::copy_again(self.partition, position.leader, position.leader_epoch);
            return Ok(Followed::Stale);
        }
        let is_empty = self.partition.log.local_log_start_offset() == position.offset;
        if let Ok(first) = BatchHeader::parse(&records)
            && first.base_offset < position.offset
            && is_empty
        {
            return Ok(Followed::MustBeginAt {
                offset: first.base_offset,
                epoch: first.partition_leader_epoch,
            });
        }
        if let Some(first) = self.step_before_append(position, offsets) {
            return Ok(first);
        }
        let log = &self.partition.log;
        let roll_with_leader = || match offsets.segment_start == Some(log.log_end_offset()) {
            true => log.appender().roll(now_ms),
            false => Ok(false),
        };
        roll_with_leader()?;
        while let Some(size) = batch_size(&records) {
            let batch = Batch::from_bytes(records.split_to(size))?;
            if !may_append(batch.header().partition_leader_epoch, position.leader_epoch) {
                break;
            }
            log.appender().append_as_follower(batch, now_ms)?;
            roll_with_leader()?;
        }
        if let Some(arrival) = offsets.arrival {
            let arrival_ms = now_ms.saturating_sub(arrival.age_ms);
            log.arrivals()
                .backdate(position.offset..arrival.end_offset, arrival_ms);
        }
        self.adopt_offsets(position, offsets)?;
        Ok(Followed::Appended(self.partition.log.log_end_offset()))
    }

    fn step_before_append(
        self,
        position: &FollowerPosition,
        offsets: &LeaderOffsets,
    ) -> Option<Followed> {
        let partition = self.partition;
        let log = &self.partition.log;
        if set_aside::is_skipped(partition, offsets.log_start) {
            return Some(Followed::MustPrepare);
        }
        if position.offset >= offsets.removed_end {
            return None;
        }
        let now = CleanedCopy {
            leader: position.leader,
            removed_end: offsets.removed_end,
            at_ms: partition.clock.monotonic_ms(),
        };
        let local = log.local_log_start_offset()..position.offset;
        // K-4: the chain may have records whose tombstones the leader lacks.
        let is_chain_outdated = offsets.tiered_end == Some(0) && partition.may_have_cleaned_chain();
        let mut replica = partition.replica();
        if is_chain_outdated {
            replica.set_reported_tiered_end(0);
            if log.start().depends_on_bucket() {
                return Some(Followed::MustCopyAgain);
            }
        }
        match resume_compacted(
            local,
            now,
            replica.copying,
            partition.broker_context.max_lag_ms(),
        ) {
            Resumption::StartAgain => return Some(Followed::MustCopyAgain),
            Resumption::BeginCopy
                if log.compaction().tombstones().removed_end() < now.removed_end =>
            {
                return Some(Followed::MustPrepare);
            }
            Resumption::BeginCopy | Resumption::Append => replica.copying = Some(now),
        }
        None
    }

    /// Does the work on the disk that must precede a response with these offsets. Blocks.
    pub fn prepare(
        self,
        position: &FollowerPosition,
        offsets: &LeaderOffsets,
    ) -> Result<(), LogError> {
        let _role = self.partition.keep_role();
        if !self.is_following(position) {
            Ok(())
        } else if set_aside::is_skipped(self.partition, offsets.log_start) {
            set_aside::before_truncation(self.partition, position.offset, position.leader)
        } else {
            self.partition
                .log
                .compaction()
                .note_removed_tombstones(offsets.removed_end)
        }
    }

    fn adopt_offsets(
        self,
        position: &FollowerPosition,
        offsets: &LeaderOffsets,
    ) -> Result<(), LogError> {
        self.follow_high_watermark(offsets.high_watermark);
        // L-26: a log start above the leader's would hide tiered records once this replica leads.
        let hides_tiered = offsets.log_start < self.partition.log.start().stored_offset()
            && offsets.tiered_end >= Some(self.partition.log.local_log_start_offset().max(1));
        if hides_tiered || !self.partition.log.start().is_known() {
            self.partition.log.start().restore(offsets.log_start)?;
        }
        let is_raised = offsets.log_start > self.partition.log.start().stored_offset();
        if is_raised {
            self.partition.log.start().advance_to(offsets.log_start)?;
        }
        if hides_tiered || is_raised {
            self.partition.configure(None);
        }
        // H-7: the leader has all records on its disk, and the bucket's copy is about to go. The copy
        // does not wait for other replicas, or this log could join the ISR without its older records.
        if offsets.tiered_end == Some(0)
            && self.partition.log.start().depends_on_bucket()
            && self.partition.settings().ends_tiering
        {
            damage::note(self.partition, position.leader_epoch, true);
        }
        let mut replica = self.partition.replica();
        // While tiering is disabled, the leader may be about to purge the records that it reports.
        if let Some(tiered_end) = offsets.tiered_end
            && self.partition.config().remote_storage_enable
        {
            replica.set_reported_tiered_end(tiered_end);
        }
        if let Some(following) = replica.following_of((position.leader, position.leader_epoch)) {
            following.committed = offsets.high_watermark;
            following.is_confirmed = true;
            following.has_matched = true;
        }
        Ok(())
    }

    /// Raises the log start without a fetch. Does nothing if the role has changed or is busy.
    pub(crate) fn adopt_start(self, followed: (BrokerId, LeaderEpoch), start: Offset) {
        let partition = self.partition;
        if let Some(_role) = partition.try_keep_role()
            && self.leader_to_follow() == Some(followed)
            && start > partition.log.start().stored_offset()
            && !set_aside::may_have_other_records(partition)
            // It fails only if the log is closed.
            && partition.log.start().advance_to(start).is_ok()
        {
            partition.configure(None);
        }
    }

    /// Waits until the log is written up to `end`, the write fails, or the role ends.
    pub async fn written_up_to(self, end: Offset) {
        if self.partition.log.written_end_offset() >= end {
            return;
        }
        let (sender, written) = oneshot::channel();
        {
            let mut replica = self.partition.replica();
            let Some(waiters) = replica.waiters() else {
                return;
            };
            waiters.add(Goal::Written, end, Wait::Channel(sender));
            self.partition.notify_waiters(replica);
        }
        // Errors can be ignored, because the next fetch position shows how much was written.
        let _ = written.await;
    }

    /// Deletes the log so that a new log can begin at `start`. Blocks on the disk.
    ///
    /// Keeps the log and returns `false` if the follower has advanced since `position`, because the
    /// leader may now rely on its records.
    pub(crate) fn delete_for_restart(
        self,
        position: &FollowerPosition,
        start: &RemoteStart,
    ) -> Result<bool, LogError> {
        let role = self.partition.keep_role();
        let end = self.partition.log.log_end_offset();
        let is_safe = match position.needs_copy {
            true => !self.partition.replica().may_be_elected(),
            false if position.is_outdated => {
                end == position.offset && !self.partition.members().is_electable()
            }
            false => end == position.offset || end < start.next_offset,
        };
        let is_known = start
            .leader_epochs
            .latest()
            .is_none_or(|epoch| may_append(epoch, position.leader_epoch));
        if !is_safe || !is_known || !self.is_following(position) {
            return Ok(false);
        }
        match position.needs_copy || position.is_outdated {
            true => self.partition.log.lifecycle().delete()?,
            false => set_aside::or_delete(self.partition, start, position.leader)?,
        }
        drop(role);
        self.partition.stop();
        Ok(true)
    }

    /// Truncates the records that the leader does not have. `leader_end` is the diverging epoch and
    /// its end offset, as reported by the leader. Blocks on the disk.
    pub fn truncate_diverging(
        self,
        position: &FollowerPosition,
        leader_end: EpochEnd,
        leader_start: Offset,
    ) -> Result<(), LogError> {
        let _role = self.partition.keep_role();
        if !self.is_following(position) {
            return Ok(());
        }
        let local = self.partition.log.epochs().end_offset_for(leader_end.epoch);
        let end_of = |end: EpochEnd| EpochPosition {
            epoch: end.epoch,
            end_offset: end.end_offset,
        };
        let to = truncation_offset(end_of(leader_end), end_of(local));
        let needs_copy = divergence::outlasts_truncation(self.partition, to, leader_start);
        set_aside::before_truncation(self.partition, to, position.leader)?;
        if needs_copy {
            divergence::copy_again(self.partition, position.leader, position.leader_epoch);
            return Ok(());
        }
        let start = self.partition.log.local_log_start_offset();
        let before = self.partition.log.log_end_offset();
        let truncated = self.partition.log.truncator().truncate_to(to.max(start));
        if matches!(truncated, Err(LogError::Corrupt { .. })) {
            // The damaged records can be copied from the leader.
            damage::note(self.partition, position.leader_epoch, true);
        }
        let after = truncated?;
        self.partition.log.epochs().forget_empty();
        tracing::info!(
            partition = %self.partition.id, from = before, to = after, leader = %position.leader,
            "removed records that the leader does not have"
        );
        Ok(())
    }

    /// Returns the log start offset that this follower reports to the leader. The leader redirects
    /// a consumer to this follower only if the consumer reads at or after that offset.
    ///
    /// The leader also confirms DeleteRecords by it, so a new start counts only once it is on the disk.
    fn first_servable_offset(self, replica: &Replica) -> Offset {
        if replica.damage.exists() {
            Offset::MAX
        } else if let Some(saved) = self.partition.log.start().offset_after_crash() {
            saved
        } else if replica.chain().is_locked() {
            self.partition.log.local_log_start_offset()
        } else {
            self.partition.log.log_start_offset()
        }
    }

    /// Adopts the leader's high watermark, capped at the local written end offset.
    fn follow_high_watermark(self, committed: Offset) {
        let before = self.partition.log.high_watermark();
        if self
            .partition
            .log
            .set_high_watermark(committed.min(self.partition.log.written_end_offset()))
            > before
        {
            self.partition.watchers.report(Change::Committed);
        }
    }
}

/// Returns the size of the first batch, or `None` if there is no complete batch (F-4).
fn batch_size(records: &[u8]) -> Option<usize> {
    let header = BatchHeader::parse(records).ok()?;
    let size = usize::try_from(header.batch_length).ok()? + LOG_OVERHEAD_BYTES;
    (size <= records.len()).then_some(size)
}
