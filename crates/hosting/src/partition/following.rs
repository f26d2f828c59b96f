//! The follower's side of replication: appends fetched records and truncates diverging records.
//! Rules, S-20.
//!
//! **Leader changes**: operations that change the log hold the `following` lock, and do nothing if
//! the leader epoch has changed. [`Partition::become_leader`] takes the same lock, so a late fetch
//! response cannot change a new leader's log.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use strandline_log::{AppendError, EpochEnd, LogError, RemoteStart};
use strandline_metadata::{PartitionImage, ReplicaEnd};
use strandline_records::{Batch, BatchHeader, LOG_OVERHEAD_BYTES};
use strandline_replication::{EpochPosition, may_append, should_skip_tiered, truncation_offset};
use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::partition::followed_leader::FollowedLeader;
use crate::partition::waiters::Goal;
use crate::partition::{Partition, Replicas};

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
    /// Whether the local log is damaged. If so, the follower must start a new log instead of
    /// fetching.
    pub needs_copy: bool,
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
}

/// The result of applying a fetch response on a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Followed {
    /// The records were appended up to this offset. They may not be written yet.
    Appended(Offset),
    /// The response is stale: it is for an earlier leader epoch or a different offset.
    Stale,
    /// The local log is empty, and DeleteRecords left its start in the middle of the leader's first
    /// batch. The log must be recreated at the start of that batch.
    MustBeginAt {
        /// First offset of the batch.
        offset: Offset,
        /// Leader epoch of the batch.
        epoch: LeaderEpoch,
    },
}

impl Partition {
    /// Becomes or remains a follower. The partition may have no leader.
    pub(crate) fn follow(&self, image: &PartitionImage) {
        self.replicas.store(Arc::new(Replicas::of(image)));
        let mut following = self.following.lock();
        let leader = image.leader.map(|leader| (leader, image.leader_epoch));
        if following.leader == leader {
            return;
        }
        self.stop_serving_consumers();
        // Drop the epochs in which this broker led but appended nothing. The new leader does not
        // know them.
        self.log.forget_empty_epochs();
        self.remote.begin_following();
        *following = FollowedLeader {
            leader,
            ..FollowedLeader::default()
        };
    }

    /// Stops following. Responses that are still in flight are ignored.
    pub(crate) fn stop_following(&self) {
        *self.following.lock() = FollowedLeader::default();
        self.stop_serving_consumers();
    }

    /// Returns `true` if this follower should continue at the end of the tiered records instead of copying them (S-33).
    pub fn should_skip_tiered(&self) -> bool {
        self.remote.highest_offset().is_some_and(|highest| {
            let local = self.log.local_log_start_offset()..self.log.log_end_offset();
            should_skip_tiered(local, highest + 1) && self.config().remote_storage_enable
        })
    }

    /// Returns the leader to follow and its epoch.
    pub fn leader_to_follow(&self) -> Option<(BrokerId, LeaderEpoch)> {
        self.following.lock().leader
    }

    /// Returns the position to fetch from. Returns `None` if there is no leader to follow or the
    /// log is not ready.
    pub fn follower_position(&self) -> Option<FollowerPosition> {
        let mut following = self.following.lock();
        let (leader, leader_epoch) = following.leader?;
        let offset = self.log.written_end_offset();
        // Some appended records may not be written yet, for example because the disk is full.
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

    /// Returns the log end that this replica reports to the controller. Only written records count.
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

    /// Appends the records fetched at `position`. Fails if a batch is damaged or the log rejects
    /// it.
    pub fn append_fetched(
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
            return Ok(Followed::Stale);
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
            if !may_append(batch.header().partition_leader_epoch, position.leader_epoch) {
                break;
            }
            self.log.append_as_follower(batch, now_ms)?;
        }
        following.committed = offsets.high_watermark;
        self.follow_high_watermark(following.committed);
        // L-26: a log start above the leader's would hide tiered records once this replica leads.
        let hides_tiered = offsets.log_start < self.log.stored_start_offset()
            && offsets.tiered_end >= Some(self.log.local_log_start_offset().max(1));
        if hides_tiered || !self.log.is_log_start_known() {
            self.log.restore_log_start_offset(offsets.log_start)?;
        }
        if offsets.log_start > self.log.stored_start_offset() {
            self.log.set_log_start_offset(offsets.log_start)?;
        }
        // While tiering is disabled, the leader may be about to purge the records that it reports.
        if let Some(tiered_end) = offsets.tiered_end
            && self.config.load().remote_storage_enable
        {
            self.remote.set_followed_end(tiered_end);
        }
        self.confirmed_in
            .store(position.leader_epoch, Ordering::Release);
        Ok(Followed::Appended(self.log.log_end_offset()))
    }

    /// Waits until the log is written up to `end` or the write fails.
    pub async fn written_up_to(&self, end: Offset) {
        if self.log.written_end_offset() >= end {
            return;
        }
        let written = self.waiters.wait_for(Goal::Written, end);
        self.notify_waiters();
        // Errors can be ignored, because the next fetch position shows how much was written.
        let _ = written.await;
    }

    /// Deletes the log so that a new log can begin at `start`. Blocks on the disk.
    ///
    /// Keeps the log and returns `false` if the follower has advanced since `position`, because the
    /// leader may now rely on its records.
    pub(crate) fn delete_for_restart(
        &self,
        position: &FollowerPosition,
        start: &RemoteStart,
    ) -> Result<bool, LogError> {
        let following = self.following.lock();
        let end = self.log.log_end_offset();
        let is_safe = match position.needs_copy {
            true => !self.may_be_elected(&following),
            false => end == position.offset || end < start.next_offset,
        };
        let is_known = start
            .leader_epochs
            .latest()
            .is_none_or(|epoch| may_append(epoch, position.leader_epoch));
        if !is_safe
            || !is_known
            || following.leader != Some((position.leader, position.leader_epoch))
        {
            return Ok(false);
        }
        self.delete().map(|()| true)
    }

    /// Truncates the records that the leader does not have. `leader_end` is the diverging epoch and
    /// its end offset, as reported by the leader. Blocks on the disk.
    pub fn truncate_diverging(
        &self,
        position: &FollowerPosition,
        leader_end: EpochEnd,
    ) -> Result<(), LogError> {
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
            // The damaged records can be copied from the leader.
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

/// Returns the size of the first batch, or `None` if there is no complete batch (F-4).
fn batch_size(records: &[u8]) -> Option<usize> {
    let header = BatchHeader::parse(records).ok()?;
    let size = usize::try_from(header.batch_length).ok()? + LOG_OVERHEAD_BYTES;
    (size <= records.len()).then_some(size)
}
