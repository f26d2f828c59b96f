//! Completes waiting requests once an append is written locally or by all in-sync replicas.
//!
//! Rules: P-10, P-80 … P-82, P-84.

use std::time::Duration;

use strandline_log::{Appended, LogError};
use strandline_types::{LeaderEpoch, Offset, RequiredAcks};
use tokio::sync::oneshot;

use crate::partition::Partition;
use crate::partition::error::CommitError;
use crate::partition::waiters::{Goal, Wait};

/// Time between checks that enough replicas are in sync.
const ISR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Partition {
    /// Returns `true` if the ISR is large enough for acks=all. The required size is
    /// `min.insync.replicas`, capped at the replication factor (P-10).
    pub fn has_enough_in_sync(&self) -> bool {
        self.compare_isr_to_minimum().is_ge()
    }

    /// Compares the size of the ISR with the size that acks=all requires.
    pub fn compare_isr_to_minimum(&self) -> std::cmp::Ordering {
        let replicas = self.replicas.load();
        let minimum = self.min_in_sync().min(replicas.factor);
        replicas.in_sync.len().cmp(&minimum)
    }

    /// Returns `min.insync.replicas`.
    pub(super) fn min_in_sync(&self) -> usize {
        usize::try_from(self.config.load().min_insync_replicas).unwrap_or(1)
    }

    /// Waits up to `timeout` until an append can be acknowledged. Also fails if this broker lost
    /// leadership since the append, because the next leader may have different records at these
    /// offsets.
    pub async fn acknowledged(
        &self,
        appended: &Appended,
        acks: RequiredAcks,
        timeout: Duration,
    ) -> Result<(), CommitError> {
        let goal = match acks {
            RequiredAcks::All => Goal::Committed,
            RequiredAcks::None | RequiredAcks::Leader => Goal::Written,
        };
        self.reached(appended, goal, timeout).await?;
        if goal == Goal::Committed && !self.has_enough_in_sync() {
            return Err(CommitError::NotEnoughReplicas);
        }
        Ok(())
    }

    async fn reached(
        &self,
        appended: &Appended,
        goal: Goal,
        timeout: Duration,
    ) -> Result<(), CommitError> {
        let end_offset = appended.last_offset + 1;
        // Check the offset before the leadership. Otherwise the broker could become a follower
        // between the checks and reach the offset with another leader's records.
        if self.end_of(goal) >= end_offset && self.has_led_since(appended.leader_epoch) {
            return Ok(());
        }
        let (sender, done) = oneshot::channel();
        let wait = Wait::Channel(sender);
        self.add_waiter(goal, end_offset, appended.leader_epoch, wait);
        let began = self.clock.instant();
        let result = self.clock.timeout(timeout, done).await;
        let load = &self.neighbours.client_load;
        load.record_wait(self.clock.since(began));
        match result {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(CommitError::NotLeader),
            Err(_) => Err(CommitError::TimedOut),
        }
    }

    /// Registers a callback for when an append is committed or has failed permanently. The callback
    /// runs immediately or on the committing thread, and must not block.
    pub fn on_committed(
        &self,
        appended: &Appended,
        callback: impl FnOnce(Result<(), CommitError>) + Send + 'static,
    ) {
        let (end_offset, epoch) = (appended.last_offset + 1, appended.leader_epoch);
        let wait = Wait::Callback(Box::new(callback));
        self.add_waiter(Goal::Committed, end_offset, epoch, wait);
    }

    /// Waits until all records below `end` are committed. Returns early if too few replicas are in
    /// sync or this broker loses leadership.
    pub async fn wait_until_committed(&self, end: Offset) {
        while self.log.high_watermark() < end && self.has_enough_in_sync() {
            let epoch = self.leader_epoch();
            let (sender, done) = oneshot::channel();
            self.add_waiter(Goal::Committed, end, epoch, Wait::Channel(sender));
            if matches!(
                self.clock.timeout(ISR_CHECK_INTERVAL, done).await,
                Ok(Ok(Err(_)) | Err(_))
            ) {
                return;
            }
        }
    }

    fn end_of(&self, goal: Goal) -> Offset {
        match goal {
            Goal::Written => self.log.written_end_offset(),
            Goal::Committed => self.log.high_watermark(),
        }
    }

    /// Adds a waiter for an append of leader epoch `epoch`.
    fn add_waiter(&self, goal: Goal, end: Offset, epoch: LeaderEpoch, wait: Wait) {
        let is_leader = || self.has_led_since(epoch);
        if let Err(wait) = self.waiters.add_as_leader(goal, end, wait, is_leader) {
            let error = self.terminal_error().unwrap_or(CommitError::NotLeader);
            return wait.end(Err(error));
        }
        // The append may have completed or failed just before.
        self.notify_waiters();
        if let Some(error) = self.terminal_error() {
            self.waiters.fail(error);
        }
    }

    /// Returns an error if this log can never commit again.
    fn terminal_error(&self) -> Option<CommitError> {
        if self.log.is_deleted() {
            return Some(CommitError::Deleted);
        }
        self.log.is_offline().then_some(CommitError::Storage)
    }

    /// Handles the result of a write by the log directory's writer.
    pub(super) fn on_written(&self, written: Result<Offset, LogError>) {
        match written {
            Ok(_) => self.commit_written(),
            // The writer retries once there is space, so the records may still be committed. Keep
            // the callbacks, because the coordinators need the final outcome.
            Err(LogError::DiskFull(_)) => self.waiters.fail_requests(CommitError::Storage),
            Err(LogError::Deleted(_)) => self.waiters.fail(CommitError::Deleted),
            Err(_) => self.waiters.fail(CommitError::Storage),
        }
        self.room.notify_progress();
    }

    /// On the leader, commits the records that all in-sync replicas have written. Commits nothing
    /// while fewer than `min.insync.replicas` are in sync (P-82).
    pub fn commit_written(&self) {
        self.raise_high_watermark();
        self.notify_waiters();
    }

    pub(super) fn notify_waiters(&self) {
        let (written_end, high_watermark) =
            (self.log.written_end_offset(), self.log.high_watermark());
        self.waiters.advance(written_end, high_watermark);
    }
}
