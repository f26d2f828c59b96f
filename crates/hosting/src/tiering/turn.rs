//! Runs the steps that `next_step` chooses for one partition. Rules: S-1, S-5, S-20 … S-23.
//!
//! **Consistency**: a turn belongs to the term in which it began. After that term, it cannot write
//! to the bucket or record progress, and it gets no further step.
//!
//! **Cancellation** is safe, because each change to the bucket commits atomically.

use std::sync::Arc;

use strandline_env::Pool;
use strandline_log::LogError;
use strandline_partition::tiering::{
    self as plan, Expiry, Position, Progress, Step, SweepStage, Turn, Upload,
};
use strandline_partition::work::Kind;
use strandline_tiering::{ExpireRequest, MergeLimits, RemotePartition, Removal, TieringError};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::partition::chain::Chain;
use crate::suspicion;
use crate::tier_state::{gaps, lineage, local_retention, snapshot};
use crate::tiering::ahead;
use crate::tiering::step_failures::StepFailures;
use crate::tiering::upload::{Uploader, on_disk};

/// With the default upload delay, a quiet partition keeps one object per day.
const MERGE_SEGMENTS: usize = 24;

type Done = Result<(), TieringError>;

/// Runs one turn without the scheduler, which alone starts sweeps and keeps to the budget.
/// Returns `true` if there may be more to upload.
pub async fn take_one_turn(partition: &Arc<Partition>, io: &Pool) -> Result<bool, TieringError> {
    let epoch = partition.leader_epoch();
    partition.with_progress(epoch, |progress| progress.grants.give(true));
    let mut turn = TierTurn::new(partition, epoch, partition.chain(), io);
    let tiered = turn.run().await;
    turn.log_step_failures();
    tiered
}

/// One turn of a leader's tiering work.
#[derive(Debug)]
pub struct TierTurn<'a> {
    partition: &'a Arc<Partition>,
    epoch: LeaderEpoch,
    chain: Chain,
    io: &'a Pool,
    pub(super) turn: Turn,
    pub(super) step_failures: StepFailures,
    /// The most ranges to upload at once. After the upload, it is their actual number.
    pub(super) ranges: usize,
    /// The chain that the turn has worked on, even if it is no longer cached.
    pub(super) used: Option<Arc<RemotePartition>>,
    /// Whether the scheduler should start the listing of a sweep.
    pub(super) must_list: bool,
}

impl<'a> TierTurn<'a> {
    /// Prepares a turn that writes to `chain` in `epoch`. Read the epoch first: a handle from a later
    /// term is then never used.
    pub fn new(
        partition: &'a Arc<Partition>,
        epoch: LeaderEpoch,
        chain: Chain,
        io: &'a Pool,
    ) -> Self {
        Self {
            partition,
            epoch,
            chain,
            io,
            turn: Turn::default(),
            step_failures: StepFailures::default(),
            ranges: 1,
            used: None,
            must_list: false,
        }
    }

    /// Runs the steps. Returns `true` if there may be more to upload. Fails if the term ends.
    pub async fn run(&mut self) -> Result<bool, TieringError> {
        while let Some(step) = self.next_step()? {
            tracing::trace!(partition = %self.partition.id, ?step, "tiering step");
            self.execute(step).await?;
        }
        Ok(self.turn.has_uploaded)
    }

    /// Logs the failures that did not end the turn. Returns the number of log lines.
    pub fn log_step_failures(&self) -> usize {
        self.step_failures.log(self.partition)
    }

    fn next_step(&mut self) -> Result<Option<Step>, TieringError> {
        let epoch = self.epoch;
        let now = snapshot::now(&self.partition.clock);
        let state = snapshot::take(self.partition, &self.chain, epoch, now);
        let mut state = state.ok_or(TieringError::LeadershipOver { epoch })?;
        // Look for transactions after reading the offsets, so that none below them is missed.
        state.turn = self.turn;
        state.log.needs_cuts = snapshot::needs_cuts(self.partition);
        state.log.transactions_end = self.partition.log.producers().transactions_end();
        Ok(plan::next_step(&state, now).map(|(step, turn)| {
            self.turn = turn;
            step
        }))
    }

    async fn execute(&mut self, step: Step) -> Done {
        let partition = self.partition;
        let epoch = self.epoch;
        let io = self.io;
        if step == Step::Purge {
            // Hide the tiered records first, even if the store is down.
            let log = Arc::clone(&partition.log);
            on_disk(io, move || {
                log.start().advance_to(log.local_log_start_offset())
            })
            .await?;
            self.partition.watchers.wake();
        }
        let remote = &self.chain.open().await?;
        self.used = Some(Arc::clone(remote));
        let now_ms = partition.clock.now_ms();
        match step {
            Step::Open | Step::Postpone(_) => Ok(()),
            Step::Purge => self.purge(remote, now_ms).await,
            Step::Verify => self.verify(remote),
            Step::Locate(offset) => self.locate(offset).await,
            Step::AdoptLogStart(start) => self.save_log_start(start).await,
            Step::FindMissing => gaps::find(partition, remote, epoch).await.map(drop),
            Step::TakeOver => {
                self.after_expiry(remote, remote.chain().take_over(epoch, now_ms).await)
            }
            Step::Expire(limits) => {
                let expired = self.expire(remote, limits, now_ms).await;
                self.after_expiry(remote, expired)
            }
            Step::DeleteExpired => {
                let deleted = self.delete_expired(remote, now_ms).await;
                self.after_expiry(remote, deleted)
            }
            Step::Roll(offset) => {
                let log = Arc::clone(&partition.log);
                on_disk(io, move || {
                    log.appender().roll_below(offset, now_ms).map(drop)
                })
                .await
            }
            Step::RecordGap => gaps::record_dropped(partition, remote, epoch).await,
            Step::SendAhead {
                from,
                limit,
                stable_end,
            } => {
                self.record(|progress| progress.ahead_end = stable_end);
                ahead::send(partition, remote, epoch, io, from..limit).await;
                Ok(())
            }
            Step::Upload(plan) => self.upload(remote, plan, now_ms).await,
            Step::Merge => self.merge(remote, now_ms).await,
            Step::ListObjects => {
                self.must_list = true;
                Ok(())
            }
            Step::Sweep => self.sweep(remote, now_ms).await,
            Step::ChangeClass => self.change_class(remote, now_ms).await,
            Step::DeleteLocal(end) => self.delete_local(remote, end, now_ms).await,
        }
    }

    fn record(&self, change: impl FnOnce(&mut Progress)) {
        self.partition.with_progress(self.epoch, change);
    }

    async fn upload(&mut self, remote: &RemotePartition, plan: Upload, now_ms: i64) -> Done {
        let partition = self.partition;
        let uploader = Uploader {
            partition,
            remote,
            epoch: self.epoch,
            io: self.io,
            now_ms,
            max_ranges: self.ranges,
        };
        self.ranges = uploader.run(plan).await?;
        self.turn.has_uploaded = self.ranges > 0;
        // Followers can now free their disks.
        partition.watchers.wake();
        if !self.turn.has_uploaded {
            return Ok(());
        }
        self.record(|progress| progress.grants.uploaded(plan.is_granted));
        if plan.is_granted {
            partition.ask_for(Kind::Compaction);
        }
        let aborted = remote.sweeper().abort_abandoned_parts(self.epoch).await;
        self.step_failures
            .tolerate("aborting unfinished uploads", aborted)
    }

    async fn purge(&self, remote: &RemotePartition, now_ms: i64) -> Done {
        match remote.deleter().clear(self.epoch, now_ms).await {
            Ok(()) | Err(TieringError::Deleted) => {}
            Err(error) => return Err(error),
        }
        self.chain.forget();
        self.record(|progress| progress.is_purged = true);
        Ok(())
    }

    fn verify(&self, remote: &RemotePartition) -> Done {
        self.record(|progress| progress.is_purged = false);
        if remote.view().manifest().deleted {
            // Read the chain again next time, in case an operator removes the tombstone.
            self.chain.forget();
            return Err(TieringError::Deleted);
        }
        lineage::check(self.partition, remote, self.epoch)
    }

    async fn locate(&self, offset: Offset) -> Done {
        let log = Arc::clone(&self.partition.log);
        let find = move || match log.reader().position_of(offset) {
            // The upload must run, because it records the gap if no copy is intact (H-14).
            Err(LogError::Corrupt { .. }) => match log.reader().position_of_damage(offset)? {
                None => Ok((log.reader().position_of(offset)?, false)),
                found => Ok((found, true)),
            },
            found => Ok((found?, false)),
        };
        let (found, is_damaged) = on_disk(self.io, find).await?;
        if is_damaged {
            suspicion::suspect_offsets(self.partition, offset..offset + 1);
        }
        let position = found.map(|at| Position {
            offset,
            segment_base: at.segment_base,
            bytes: at.position,
        });
        self.record(|progress| progress.tiered_to = position);
        Ok(())
    }

    /// After a crash, an older log start applies only until the chain is open.
    async fn save_log_start(&self, start: Offset) -> Done {
        let partition = Arc::clone(self.partition);
        let save = move || {
            partition.log.start().advance_to(start)?;
            partition.configure(None);
            partition.log.start().persist_soon()
        };
        on_disk(self.io, save).await
    }

    async fn expire(&self, remote: &RemotePartition, limits: Expiry, now_ms: i64) -> Done {
        let second = &self.partition.broker_context.second_clock;
        let confirmed_ms = second.confirmed_ms(snapshot::now(&self.partition.clock));
        let request = ExpireRequest {
            log_start_offset: limits.log_start,
            retention_ms: confirmed_ms.map_or(-1, |_| limits.retention_ms),
            arrival_grace: self.partition.arrival_grace(),
            retention_bytes: limits.retention_bytes,
            local_unuploaded_bytes: limits.untiered_bytes,
            without_grace: limits.without_grace,
        };
        let reason = self.why_start_moved();
        let expiry_ms = confirmed_ms.unwrap_or(now_ms);
        let expired = remote
            .retention()
            .expire_for(reason, request, self.epoch, expiry_ms)
            .await?;
        let segments = expired.segments;
        let log_start_offset = expired.log_start_offset;
        let interval_ms = snapshot::settings(self.partition).retention_check_interval_ms;
        self.record(|progress| {
            progress.expired(expired.has_more && segments > 0, interval_ms, now_ms)
        });
        if log_start_offset <= self.partition.log.start().stored_offset() {
            return Ok(());
        }
        self.save_log_start(log_start_offset).await
    }

    async fn delete_expired(&self, remote: &RemotePartition, now_ms: i64) -> Done {
        let second = &self.partition.broker_context.second_clock;
        let by_ms = second.likely_ms(snapshot::now(&self.partition.clock));
        remote.retention().delete_expired(self.epoch, by_ms).await?;
        let interval_ms = snapshot::settings(self.partition).retention_check_interval_ms;
        self.record(|progress| {
            progress.deleted_by_ms = by_ms;
            progress.expired(false, interval_ms, now_ms);
        });
        Ok(())
    }

    fn why_start_moved(&self) -> Removal {
        let settings = self.partition.settings();
        let log = &self.partition.log;
        let is_hold_over = settings.hidden(self.partition.id.partition)
            == Some((log.start().stored_offset(), true));
        if settings.topic.remote_log_delete_on_disable && !log.start().depends_on_bucket() {
            Removal::TieringEnded
        } else if is_hold_over || !snapshot::is_uploading(self.partition) {
            Removal::Retention
        } else {
            Removal::DeleteRecords
        }
    }

    /// A failure of retention only schedules a retry, unless the next upload depends on it.
    fn after_expiry(&mut self, remote: &RemotePartition, result: Done) -> Done {
        let log = snapshot::log_state(&self.partition.log);
        let now_ms = self.partition.clock.now_ms();
        if result.is_ok()
            || plan::must_expire_first(&log, &snapshot::chain_state(self.partition, remote, now_ms))
        {
            return result;
        }
        self.step_failures
            .tolerate("retention in the bucket", result)?;
        self.turn.has_expiry_failed = true;
        let interval_ms = snapshot::settings(self.partition).retention_check_interval_ms;
        self.record(|progress| progress.expiry_failed(interval_ms, now_ms));
        Ok(())
    }

    /// Merges small segments, up to the size of a local segment.
    async fn merge(&mut self, remote: &RemotePartition, now_ms: i64) -> Done {
        let config = self.partition.config();
        if config.cleanup_policy.compact {
            // Compaction joins them, and a merge would interrupt its round.
            return Ok(());
        }
        let limits = MergeLimits {
            segments: MERGE_SEGMENTS,
            bytes: u64::try_from(config.segment_bytes).unwrap_or(0),
            span_ms: MergeLimits::span_ms(config.segment_ms, config.retention_ms),
            max_age_ms: self
                .partition
                .arrival_grace()
                .max_joined_age_ms(config.retention().ms),
        };
        let merged = remote.merger().merge(limits, self.epoch, now_ms).await;
        self.step_failures
            .tolerate("merging small segments", merged)
    }

    async fn sweep(&mut self, remote: &RemotePartition, now_ms: i64) -> Done {
        self.record(|progress| progress.sweep_stage = SweepStage::Idle);
        let swept = match self.chain.take_listing() {
            Some(Ok(listing)) => {
                remote
                    .sweeper()
                    .finish_sweep(listing, self.epoch, now_ms)
                    .await
            }
            Some(Err(error)) => Err(error),
            // The sweep stays due.
            None => return Ok(()),
        };
        let must_retry = swept.as_ref().is_err_and(TieringError::is_retriable);
        self.record(|progress| {
            progress
                .sweeps
                .ended(self.partition.clock.now_ms(), must_retry)
        });
        self.step_failures.tolerate("the sweep", swept)
    }

    async fn change_class(&mut self, remote: &RemotePartition, now_ms: i64) -> Done {
        let config = self.partition.config();
        let class = &config.strandline_tier_storage_class;
        let after_ms = config.strandline_tier_storage_class_after_ms;
        // The setting may have changed since the decision.
        if class == "none" {
            return Ok(());
        }
        let has_more = remote
            .storage_classes()
            .move_to_class(class, after_ms, self.epoch, now_ms)
            .await;
        if !matches!(has_more, Ok(true)) {
            let must_retry = has_more.as_ref().is_err_and(TieringError::is_retriable);
            self.record(|progress| progress.class_changes.ended(now_ms, must_retry));
        }
        self.step_failures
            .tolerate("changing the storage class", has_more.map(drop))
    }

    async fn delete_local(&self, remote: &RemotePartition, end: Offset, now_ms: i64) -> Done {
        remote.chain().preload_lists();
        // The earlier steps may have loaded another writer's manifests.
        lineage::check(self.partition, remote, self.epoch)?;
        let partition = Arc::clone(self.partition);
        let delete = move || local_retention::apply_to_sealed(&partition, end, now_ms);
        on_disk(self.io, delete).await
    }
}
