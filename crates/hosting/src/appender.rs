//! Appends a leader's batches and transaction markers, and waits until they are written or committed.
//!
//! Rules: P-10, P-70 … P-74, P-80 … P-82, P-84, T-41, T-42.

use std::time::{Duration, Instant};

use strandline_config::OutagePolicy;
use strandline_coordinator::{Producer, TransactionEnd};
use strandline_env::TimedOut;
use strandline_fetch_session::Change;
use strandline_log::{AppendChecks, AppendError, Appended, VerificationGuard, VerificationRequest};
use strandline_partition::Goal;
use strandline_records::{Batch, EndTransactionMarker, ValidateOptions};
use strandline_types::{LeaderEpoch, Offset, RequiredAcks};
use tokio::sync::oneshot;

use crate::disks::log_settings;
use crate::partition::produce_throttle::Source;
use crate::partition::wait::Wait;
use crate::partition::{CommitError, Partition};

/// The rate at which a held partition takes the records of other transactions.
const TRICKLE_BYTES_PER_MS: usize = 64;

/// Time between checks that enough replicas are in sync.
const ISR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Writes to a partition for producers and coordinators.
#[derive(Debug, Clone, Copy)]
pub struct Appender<'p> {
    partition: &'p Partition,
}

impl<'p> Appender<'p> {
    /// Creates an appender. Its appends fail unless this broker leads.
    pub fn of(partition: &'p Partition) -> Self {
        Self { partition }
    }

    /// Returns `true` if producers must wait until the store is back or the disk has space.
    pub fn is_refusing(self) -> bool {
        self.partition.replica().is_refusing
    }

    /// Returns why the batch must wait for space on a disk, if it must.
    pub fn refusal(self, batch: &Batch) -> Option<&'static str> {
        let (is_refusing, until_ms) = {
            let replica = self.partition.replica();
            (replica.is_refusing, replica.held_until_ms)
        };
        if is_refusing {
            return Some(
                "this partition cannot upload its records, and the broker's disk is above its watermark",
            );
        }
        let is_held = until_ms > i64::MIN && self.is_held(batch, until_ms);
        is_held.then_some("an open transaction or a repair keeps this partition's records on a disk that is filling up")
    }

    #[cold]
    fn is_held(self, batch: &Batch, until_ms: i64) -> bool {
        let now_ms = self.partition.clock.monotonic_ms();
        let header = batch.header();
        // The transaction's own producer must be able to finish.
        let is_awaited = now_ms < until_ms
            && self
                .partition
                .log
                .producers()
                .is_awaited(header.producer_id);
        let mut replica = self.partition.replica();
        if now_ms < replica.stopped_until_ms {
            return true;
        } else if now_ms >= until_ms || is_awaited {
            return false;
        }
        // Another transaction may hold a partition that this one's producer needs.
        let passes = header.attributes.is_transactional() && now_ms >= replica.trickle_ms;
        if passes {
            replica.trickle_ms = now_ms + (batch.size_in_bytes() / TRICKLE_BYTES_PER_MS) as i64;
        }
        !passes
    }

    /// Returns the options for validating produced batches.
    pub fn validate_options(self, full_check: bool) -> ValidateOptions {
        log_settings::validate_options(&self.partition.config(), full_check)
    }

    /// Waits until another batch may be appended. This limits the bytes that are accepted but not
    /// yet written.
    pub async fn wait_for_room(self) {
        // The disk of a deposed leader may never make room.
        let is_deposed = || self.partition.term_epoch().is_none();
        self.partition
            .room
            .wait(&self.partition.log, is_deposed)
            .await;
    }

    /// Returns `true` if [`Appender::wait_for_uploads`] may wait. This is cheap.
    pub fn may_be_throttled(self) -> bool {
        self.partition
            .broker_context
            .produce_throttle
            .limits()
            .is_some()
            && {
                let config = self.partition.config();
                // The policy `drop` promises that producers continue.
                config.remote_storage_enable
                    && !config.remote_log_copy_disable
                    && config.strandline_tier_outage_policy != OutagePolicy::Drop
            }
    }

    /// Delays a batch while producers fill the disk of an in-sync replica faster than uploads free it.
    /// With `on_credit`, it normally passes the waiting ones.
    pub async fn wait_for_uploads(
        self,
        bytes: usize,
        on_credit: bool,
        deadline: Instant,
    ) -> Result<(), TimedOut> {
        let partition = self.partition;
        let clock = &self.partition.clock;
        let limits = partition
            .broker_context
            .produce_throttle
            .limits()
            .unwrap_or_default();
        for limit in limits.iter() {
            let applies = match &limit.source {
                Source::Disk(dirs) => dirs.iter().any(|dir| partition.log.is_in(dir)),
                Source::Follower(id) => partition.others_in_sync().contains(id),
            };
            if applies && !(on_credit && limit.pass_on_credit(bytes, clock.monotonic())) {
                let passed = limit.pass(bytes, clock, || partition.term_epoch().is_none());
                clock.timeout_at(deadline, passed).await?;
            }
        }
        Ok(())
    }

    /// Appends a validated batch without waiting for the write. See [`Appender::acknowledged`].
    pub fn append(self, batch: Batch, now_ms: i64) -> Result<Appended, AppendError> {
        self.append_checked(
            batch,
            self.partition.leader_epoch(),
            AppendChecks::default(),
            now_ms,
        )
    }

    /// Appends a transactional batch. The transaction must be open on this partition, or the
    /// coordinator must have verified it after `guard` was issued.
    pub fn append_transactional(
        self,
        batch: Batch,
        guard: Option<VerificationGuard>,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let checks = AppendChecks {
            must_be_verified: true,
            guard,
            ..AppendChecks::default()
        };
        self.append_checked(batch, self.partition.leader_epoch(), checks, now_ms)
    }

    /// Appends a commit or abort marker, even if no transaction is open on this partition.
    pub fn append_marker(self, end: TransactionEnd, now_ms: i64) -> Result<Appended, AppendError> {
        self.append_marker_in(self.partition.leader_epoch(), end, now_ms)
    }

    /// Like [`Appender::append_marker`], but fails if the leader epoch is no longer `epoch`.
    pub fn append_marker_in(
        self,
        epoch: LeaderEpoch,
        end: TransactionEnd,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let marker = EndTransactionMarker {
            committed: end.committed,
            coordinator_epoch: end.coordinator_epoch,
        };
        let batch = marker.to_batch(end.producer.id, end.producer.epoch, end.timestamp(now_ms))?;
        let checks = AppendChecks {
            marker_epoch_must_rise: end.raises_epoch,
            ..AppendChecks::default()
        };
        self.append_checked(batch, epoch, checks, now_ms)
    }

    /// Appends another cluster's batches at their offsets, if the log still ends at `end`. After an
    /// error, some of them may be appended.
    pub fn append_imported(
        self,
        batches: Vec<Batch>,
        mut end: Offset,
        epoch: LeaderEpoch,
    ) -> Result<(), AppendError> {
        let now_ms = self.partition.clock.now_ms();
        let result = batches.into_iter().try_for_each(|batch| {
            let before = std::mem::replace(&mut end, batch.header().next_offset());
            self.partition
                .broker_context
                .client_load
                .record_append(batch.size_in_bytes());
            self.partition.traffic.record_append(batch.size_in_bytes());
            self.note_age(batch.max_timestamp(), now_ms);
            self.partition
                .log
                .appender()
                .append_imported(batch, before, epoch, now_ms)
        });
        self.partition.watchers.report(Change::Appended);
        result
    }

    fn append_checked(
        self,
        batch: Batch,
        epoch: LeaderEpoch,
        checks: AppendChecks,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let bytes = batch.size_in_bytes();
        let max_timestamp = batch.max_timestamp();
        let appended = self
            .partition
            .log
            .appender()
            .append_checked(batch, epoch, checks, now_ms)?;
        self.partition
            .broker_context
            .client_load
            .record_append(bytes);
        self.partition.traffic.record_append(bytes);
        self.note_age(max_timestamp, now_ms);
        if self.partition.is_replicated() {
            // Followers fetch the batch while the leader is still writing it.
            self.partition.watchers.report(Change::Appended);
        }
        Ok(appended)
    }

    #[inline]
    fn note_age(self, max_timestamp: i64, now_ms: i64) {
        let partition = self.partition;
        partition
            .late_records
            .note(max_timestamp, now_ms, &partition.clock);
    }

    /// Returns `true` if the rejected batch may have overtaken one that went to the previous leader.
    pub fn may_have_overtaken(self, error: &AppendError) -> bool {
        let AppendError::OutOfOrderSequence {
            producer_id,
            sequence,
            expected,
            ..
        } = *error
        else {
            return false;
        };
        let last = self.partition.log.producers().last_offset_of(producer_id);
        // Sequence numbers wrap after 31 bits.
        sequence.wrapping_sub(expected) << 1 > 0
            && self.partition.is_replicated()
            && last.is_some_and(|last| {
                self.partition.log.epochs().epoch_for_offset(last)
                    < Some(self.partition.leader_epoch())
            })
    }

    /// Starts verifying a transaction with its coordinator. Returns a guard, which lets the append
    /// detect that the transaction ended in the meantime. Returns `None` if the transaction is
    /// already open on this partition.
    pub fn begin_verification(
        self,
        producer: Producer,
        base_sequence: i32,
        epoch_rises: bool,
        now_ms: i64,
    ) -> Option<VerificationGuard> {
        let request = VerificationRequest {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence,
            epoch_rises,
        };
        self.partition
            .log
            .producers()
            .begin_verification(&request, now_ms)
    }

    /// Returns `true` if no marker was appended since `guard` was issued.
    pub fn holds_guard(self, producer: Producer, guard: VerificationGuard) -> bool {
        self.partition
            .log
            .producers()
            .holds_guard(producer.id, producer.epoch, guard)
    }

    /// Waits up to `timeout` until an append can be acknowledged. Also fails if this broker lost
    /// leadership since the append, because the next leader may have different records at these
    /// offsets.
    pub async fn acknowledged(
        self,
        appended: &Appended,
        acks: RequiredAcks,
        timeout: Duration,
    ) -> Result<(), CommitError> {
        let goal = match acks {
            RequiredAcks::All => Goal::Committed,
            RequiredAcks::None | RequiredAcks::Leader => Goal::Written,
        };
        self.reached(appended, goal, timeout).await?;
        if goal == Goal::Committed && !self.partition.has_enough_in_sync() {
            return Err(CommitError::NotEnoughReplicas);
        }
        Ok(())
    }

    async fn reached(
        self,
        appended: &Appended,
        goal: Goal,
        timeout: Duration,
    ) -> Result<(), CommitError> {
        let end_offset = appended.last_offset + 1;
        // Check the offset before the leadership. Otherwise the broker could become a follower
        // between the checks and reach the offset with another leader's records.
        if self.end_of(goal) >= end_offset && self.partition.has_led_since(appended.leader_epoch) {
            return Ok(());
        }
        let (sender, done) = oneshot::channel();
        let wait = Wait::Channel(sender);
        self.add_waiter(goal, end_offset, appended.leader_epoch, wait);
        let began = self.partition.clock.instant();
        let result = self.partition.clock.timeout(timeout, done).await;
        // The wait for a round of replication says nothing about this broker's load.
        if !self.partition.replicates_through_bucket() {
            let load = &self.partition.broker_context.client_load;
            load.record_wait(self.partition.clock.since(began));
        }
        match result {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(CommitError::NotLeader),
            Err(_) => Err(CommitError::TimedOut),
        }
    }

    /// Registers a callback for when an append is committed or has failed permanently. The callback
    /// runs immediately or on the committing thread, and must not block.
    pub fn on_committed(
        self,
        appended: &Appended,
        callback: impl FnOnce(Result<(), CommitError>) + Send + 'static,
    ) {
        let end_offset = appended.last_offset + 1;
        let epoch = appended.leader_epoch;
        let wait = Wait::Callback(Box::new(callback));
        self.add_waiter(Goal::Committed, end_offset, epoch, wait);
    }

    /// Waits until all records below `end` are committed. Returns early if too few replicas are in
    /// sync or this broker loses leadership.
    pub async fn wait_until_committed(self, end: Offset) {
        while self.partition.log.high_watermark() < end && self.partition.has_enough_in_sync() {
            let epoch = self.partition.leader_epoch();
            let (sender, done) = oneshot::channel();
            self.add_waiter(Goal::Committed, end, epoch, Wait::Channel(sender));
            if matches!(
                self.partition.clock.timeout(ISR_CHECK_INTERVAL, done).await,
                Ok(Ok(Err(_)) | Err(_))
            ) {
                return;
            }
        }
    }

    fn end_of(self, goal: Goal) -> Offset {
        match goal {
            Goal::Written => self.partition.log.written_end_offset(),
            Goal::Committed => self.partition.log.high_watermark(),
        }
    }

    /// Adds a waiter to the term of `epoch`, so that a later leader's records cannot complete it.
    fn add_waiter(self, goal: Goal, end: Offset, epoch: LeaderEpoch, wait: Wait) {
        let mut replica = self.partition.replica();
        let Some(term) = replica.term_since(epoch) else {
            drop(replica);
            return wait.end(Err(self.terminal_error().unwrap_or(CommitError::NotLeader)));
        };
        term.waiters.add(goal, end, wait);
        // The append may have completed or failed just before.
        self.partition.notify_waiters(replica);
        if let Some(error) = self.terminal_error() {
            self.partition.fail_waiters(error, |_| true);
        }
    }

    /// Returns an error if this log can never commit again.
    fn terminal_error(self) -> Option<CommitError> {
        if self.partition.log.is_deleted() {
            return Some(CommitError::Deleted);
        }
        self.partition
            .log
            .is_offline()
            .then_some(CommitError::Storage)
    }
}
