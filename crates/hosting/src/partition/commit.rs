//! When an append counts: it is written here, or on all replicas in sync. And the requests that wait for that.
//!
//! Rules: P-10, P-80 … P-82, P-84.

use std::time::Duration;

use strandline_log::{Appended, LogError};
use strandline_types::{LeaderEpoch, Offset, RequiredAcks};

use crate::partition::Partition;
use crate::partition::error::CommitError;
use crate::partition::waiters::Goal;

/// Between two looks at whether enough replicas are in sync.
const SETTLE_LOOK: Duration = Duration::from_secs(1);

impl Partition {
    /// True if acks=all can be kept: `min.insync.replicas` are in sync, or all that there are (P-10).
    pub fn has_enough_in_sync(&self) -> bool {
        let replicas = self.replicas.load();
        replicas.in_sync.len() >= self.min_in_sync().min(replicas.factor)
    }

    /// `min.insync.replicas`.
    pub(super) fn min_in_sync(&self) -> usize {
        usize::try_from(self.config.load().min_insync_replicas).unwrap_or(1)
    }

    /// Waits until an append is acknowledged, for at most `timeout`. Errors: also if the leadership of the append has
    /// ended, as the next leader may have other records at its offsets.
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
        // In this order: what was reached while this broker led stays so.
        if self.end_of(goal) >= end_offset && self.has_led_since(appended.leader_epoch) {
            return Ok(());
        }
        let done = self
            .waiters
            .wait_for(goal, end_offset, appended.leader_epoch);
        self.look_again(appended.leader_epoch);
        match self.clock.timeout(timeout, done).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(CommitError::NotLeader),
            Err(_) => Err(CommitError::TimedOut),
        }
    }

    /// Calls when an append is committed, or will never be: here and now, or by the thread that commits it. The call
    /// must not block.
    pub fn on_committed(
        &self,
        appended: &Appended,
        call: impl FnOnce(Result<(), CommitError>) + Send + 'static,
    ) {
        let (end_offset, epoch) = (appended.last_offset + 1, appended.leader_epoch);
        self.waiters.call_at(end_offset, epoch, call);
        self.look_again(appended.leader_epoch);
    }

    /// Waits until everything below `end` is committed, as long as enough replicas are in sync for that; or until another
    /// broker leads.
    pub async fn settled(&self, end: Offset) {
        while self.log.high_watermark() < end && self.has_enough_in_sync() {
            let epoch = self.leader_epoch();
            let done = self.waiters.wait_for(Goal::Committed, end, epoch);
            self.look_again(epoch);
            if matches!(
                self.clock.timeout(SETTLE_LOOK, done).await,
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

    /// After a wait has entered its list: what it waits for, or what makes it hopeless, may have happened before.
    fn look_again(&self, epoch: LeaderEpoch) {
        if !self.has_led_since(epoch) {
            let why = self.ended().unwrap_or(CommitError::NotLeader);
            return self.waiters.fail_appends_of(epoch, why);
        }
        self.tell_waiting();
        if let Some(why) = self.ended() {
            self.waiters.fail(why);
        }
    }

    /// Why nothing will be committed here any more.
    fn ended(&self) -> Option<CommitError> {
        if self.log.is_deleted() {
            return Some(CommitError::Deleted);
        }
        self.log.is_offline().then_some(CommitError::Storage)
    }

    /// The directory's writer has written more, or cannot.
    pub(super) fn on_written(&self, written: Result<Offset, LogError>) {
        match written {
            Ok(_) => self.commit_written(),
            // It is written when there is space: the coordinators must learn of that.
            Err(LogError::DiskFull(_)) => self.waiters.fail_requests(CommitError::Storage),
            Err(LogError::Deleted(_)) => self.waiters.fail(CommitError::Deleted),
            Err(_) => self.waiters.fail(CommitError::Storage),
        }
        self.room.made();
    }

    /// Commits what is written, if this broker leads: by all replicas that are in sync. With fewer than
    /// `min.insync.replicas` nothing is committed (P-82).
    pub fn commit_written(&self) {
        self.raise_high_watermark();
        self.tell_waiting();
    }

    pub(super) fn tell_waiting(&self) {
        let (written_end, high_watermark) =
            (self.log.written_end_offset(), self.log.high_watermark());
        self.waiters.advance(written_end, high_watermark);
    }
}
