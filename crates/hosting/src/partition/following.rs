//! The follower's side of replication: it appends what the leader sends, and removes what the leader does not have.
//! Rules, S-20.
//!
//! **A follower that is elected** has to stop following first: [`Partition::become_leader`] takes the lock that each step here
//! holds, and a step with the epoch of an earlier leadership does nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use strandline_log::{AppendError, EpochEnd, LogError, RemoteStart};
use strandline_metadata::{PartitionImage, ReplicaEnd};
use strandline_records::{Batch, BatchHeader, LOG_OVERHEAD_BYTES};
use strandline_replication::{EpochPosition, may_take, should_skip_tiered, truncation_offset};
use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::partition::followed_leader::FollowedLeader;
use crate::partition::waiters::Goal;
use crate::partition::{Partition, Replicas};

/// What a follower asks of its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerPosition {
    /// The leader.
    pub leader: BrokerId,
    /// The epoch with which it leads.
    pub leader_epoch: LeaderEpoch,
    /// Everything below is written here.
    pub offset: Offset,
    /// Epoch of the last record here, -1 for none.
    pub last_epoch: LeaderEpoch,
    /// First offset that this replica can serve.
    pub log_start: Offset,
    /// The log here is damaged: the follower must not fetch, and begins a new log.
    pub needs_copy: bool,
}

/// What the leader says of a partition beside its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderOffsets {
    /// Everything below is committed.
    pub high_watermark: Offset,
    /// First offset of the partition.
    pub log_start: Offset,
    /// Offset after the last record in the bucket, if the leader said it.
    pub tiered_end: Option<Offset>,
}

/// What a follower does with an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Followed {
    /// It has the records. They are written when the log is written up to here.
    Appended(Offset),
    /// The answer is of an earlier leadership, or asked for at another offset.
    TooLate,
    /// The log is empty, and the leader's first batch also has records from before its start, which were deleted. A log must
    /// begin with a batch.
    MustBeginAt {
        /// First offset of the batch.
        offset: Offset,
        /// Its epoch.
        epoch: LeaderEpoch,
    },
}

impl Partition {
    /// Another broker leads this partition, or none.
    pub(crate) fn follow(&self, image: &PartitionImage) {
        self.replicas.store(Arc::new(Replicas::of(image)));
        let mut following = self.following.lock();
        let leader = image.leader.map(|leader| (leader, image.leader_epoch));
        if following.leader == leader {
            return;
        }
        self.stop_serving_consumers();
        // Epochs that began here without a record are no part of the leader's history.
        self.log.forget_empty_epochs();
        self.remote.set_followed_end(0);
        *following = FollowedLeader {
            leader,
            ..FollowedLeader::default()
        };
    }

    /// Stops following. Answers that are still on their way change nothing.
    pub(crate) fn stop_following(&self) {
        *self.following.lock() = FollowedLeader::default();
        self.stop_serving_consumers();
    }

    /// True if this follower should continue at the end of the tiered records instead of copying them (S-33).
    pub fn should_skip_tiered(&self) -> bool {
        self.remote.highest_offset().is_some_and(|highest| {
            let local = self.log.local_log_start_offset()..self.log.log_end_offset();
            should_skip_tiered(local, highest + 1) && self.config().remote_storage_enable
        })
    }

    /// The leader to follow, and its epoch.
    pub fn leader_to_follow(&self) -> Option<(BrokerId, LeaderEpoch)> {
        self.following.lock().leader
    }

    /// What to ask of the leader; `None` if this broker leads, or nobody does.
    pub fn follower_position(&self) -> Option<FollowerPosition> {
        let mut following = self.following.lock();
        let (leader, leader_epoch) = following.leader?;
        let offset = self.log.written_end_offset();
        // The rest is not written yet: the disk may be full.
        if self.log.is_offline() || offset != self.log.log_end_offset() {
            return None;
        }
        self.follow_high_watermark(following.committed);
        let last_epoch = self.log.leader_epochs().latest_before(offset);
        let needs_copy = self.needs_copy();
        following.has_fetched |= !needs_copy;
        Some(FollowerPosition {
            needs_copy,
            leader,
            leader_epoch,
            offset,
            last_epoch: last_epoch.unwrap_or(-1),
            log_start: self.first_servable_offset(),
        })
    }

    /// Where the written records end, for a state of the partition.
    pub(crate) fn end(&self, partition_epoch: i32) -> ReplicaEnd {
        let offset = self.log.written_end_offset();
        let epoch = self.log.leader_epochs().latest_before(offset);
        ReplicaEnd {
            topic_id: self.log.topic_id(),
            partition: self.id.partition,
            partition_epoch,
            epoch: epoch.unwrap_or(-1),
            offset,
        }
    }

    /// Appends what the leader sent for `position`. Errors: a batch is damaged, or the log cannot take it.
    pub fn take_fetched(
        &self,
        position: &FollowerPosition,
        mut records: Bytes,
        offsets: &LeaderOffsets,
        now_ms: i64,
    ) -> Result<Followed, AppendError> {
        let mut following = self.following.lock();
        if following.leader != Some((position.leader, position.leader_epoch))
            || self.log.log_end_offset() != position.offset
        {
            return Ok(Followed::TooLate);
        }
        let is_empty = self.log.local_log_start_offset() == position.offset;
        if let Ok(first) = BatchHeader::parse(&records)
            && first.base_offset < position.offset
            && is_empty
        {
            return Ok(Followed::MustBeginAt {
                offset: first.base_offset,
                epoch: first.partition_leader_epoch,
            });
        }
        while let Some(size) = batch_size(&records) {
            let batch = Batch::from_bytes(records.split_to(size))?;
            if !may_take(batch.header().partition_leader_epoch, position.leader_epoch) {
                break;
            }
            self.log.append_as_follower(batch, now_ms)?;
        }
        following.committed = offsets.high_watermark;
        self.follow_high_watermark(following.committed);
        if !self.log.is_log_start_known() {
            self.log.restore_log_start_offset(offsets.log_start)?;
        }
        if offsets.log_start > self.log.log_start_offset() {
            self.log.set_log_start_offset(offsets.log_start)?;
        }
        if let Some(tiered_end) = offsets.tiered_end {
            self.remote.set_followed_end(tiered_end);
        }
        self.confirmed_in
            .store(position.leader_epoch, Ordering::Release);
        Ok(Followed::Appended(self.log.log_end_offset()))
    }

    /// Waits until the log is written up to `end`, or until it cannot be.
    pub async fn written_up_to(&self, end: Offset) {
        if self.log.written_end_offset() >= end {
            return;
        }
        let written = self.waiters.wait_for(Goal::Written, end, -1);
        self.tell_waiting();
        // An error ends the wait, too: the next position says how far it got.
        let _ = written.await;
    }

    /// Deletes the log to make room for one that begins at `start`. Returns false and keeps the log if the follower has
    /// moved on since `position`: its leader may count on the records by now. Blocks on the device.
    pub(crate) fn delete_for_restart(
        &self,
        position: &FollowerPosition,
        start: &RemoteStart,
    ) -> Result<bool, LogError> {
        let following = self.following.lock();
        let end = self.log.log_end_offset();
        let is_safe = match position.needs_copy {
            true => !self.is_counted_on(&following),
            false => end == position.offset || end < start.next_offset,
        };
        let is_known = start
            .leader_epochs
            .latest()
            .is_none_or(|epoch| may_take(epoch, position.leader_epoch));
        if !is_safe
            || !is_known
            || following.leader != Some((position.leader, position.leader_epoch))
        {
            return Ok(false);
        }
        self.delete().map(|()| true)
    }

    /// Removes what the leader does not have. `leader_end` is what it said about the last epoch here. Blocks on the device.
    pub fn cut(&self, position: &FollowerPosition, leader_end: EpochEnd) -> Result<(), LogError> {
        let following = self.following.lock();
        if following.leader != Some((position.leader, position.leader_epoch)) {
            return Ok(());
        }
        let local = self.log.end_offset_for_epoch(leader_end.epoch);
        let end_of = |end: EpochEnd| EpochPosition {
            epoch: end.epoch,
            end_offset: end.end_offset,
        };
        let to = truncation_offset(end_of(leader_end), end_of(local));
        let committed = self.log.high_watermark();
        if to < committed {
            tracing::error!(
                partition = %self.id, to, committed, leader = %position.leader,
                "the new leader lacks committed records: they are lost"
            );
        }
        let start = self.log.local_log_start_offset();
        let before = self.log.log_end_offset();
        let truncated = self.log.truncate_to(to.max(start));
        if matches!(truncated, Err(LogError::Corrupt { .. })) {
            // The leader has it.
            self.cannot_truncate.store(true, Ordering::Relaxed);
            self.note_damage(position.leader_epoch);
        }
        let after = truncated?;
        self.log.forget_empty_epochs();
        tracing::info!(
            partition = %self.id, from = before, to = after, leader = %position.leader,
            "removed records that the leader does not have"
        );
        Ok(())
    }
}

/// Size of the first batch; `None` if there is none, or only a part of one (F-4).
fn batch_size(records: &[u8]) -> Option<usize> {
    let header = BatchHeader::parse(records).ok()?;
    let size = usize::try_from(header.batch_length).ok()? + LOG_OVERHEAD_BYTES;
    (size <= records.len()).then_some(size)
}
