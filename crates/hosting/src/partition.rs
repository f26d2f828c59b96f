//! A partition on this broker: its log, its settings, and the lock around its role.
//!
//! `crates/partition/src/role.rs` says what each role owns. This file changes the role, advances the
//! high watermark and notifies the waiters. Rules: P-9, P-10, P-80 … P-84, F-6, F-20, F-22, R-9.
//!
//! **Locks** are taken in this order: `role_changes`, `setting_changes`, `replica`, the log's lock. No code waits for
//! I/O or notifies a waiter while holding `replica`.

mod append_room;
pub(crate) mod broker_context;
pub(crate) mod chain;
pub(crate) mod changed;
pub(crate) mod client_load;
pub(crate) mod copies;
mod error;
mod fenced_log;
pub(crate) mod health_state;
pub(crate) mod index_resources;
mod late_records;
pub(crate) mod produce_throttle;
pub(crate) mod settings;
pub(crate) mod suspected_damage;
mod urgent_work;
pub(crate) mod wait;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use strandline_config::TopicConfig;
use strandline_env::Clock;
use strandline_fetch_session::{Change, Interest, Token, Watch, Watchers};
use strandline_log::{Log, LogConfig, LogError};
use strandline_metadata::PartitionImage;
use strandline_partition::tiering::Progress;
use strandline_partition::work::{Failure, Jobs, Kind, Memory};
use strandline_partition::{Assignment, Ended, GraceExceptions, Members, Role, StopReason};
use strandline_replication::LeaderContext;
use strandline_types::{ArrivalGrace, BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition};

use crate::partition::append_room::AppendRoom;
use crate::partition::broker_context::BrokerContext;
use crate::partition::chain::Chain;
use crate::partition::changed::{Armed, Scanner};
use crate::partition::fenced_log::FencedLog;
use crate::partition::late_records::LateRecords;
use crate::partition::settings::TopicSettings;
use crate::partition::wait::Wait;

pub(crate) use error::compare_epochs;
pub use error::{CommitError, PartitionError};

/// A change of role takes less than this, unless it waits for the disk.
const ROLE_WAIT: Duration = Duration::from_millis(1);

pub(crate) type Replica = strandline_partition::Replica<Wait, Chain>;

/// A partition that this broker leads or follows.
#[derive(Debug)]
pub struct Partition {
    /// Topic and partition index.
    pub id: TopicPartition,
    /// The local log.
    pub log: Arc<Log>,
    /// What clients write and read.
    pub traffic: client_load::Traffic,
    config: ArcSwap<TopicConfig>,
    settings: ArcSwap<TopicSettings>,
    setting_changes: Mutex<()>,
    pub(crate) armed: Armed,
    /// Whether the leader may lack committed records, according to the metadata.
    pub(crate) is_after_unclean_election: AtomicBool,
    /// Tombstones below this offset may have expired with a shorter `delete.retention.ms` than today's.
    pub(crate) tombstone_retention_start: AtomicI64,
    /// Whether the log had no records when the topic's compaction was last turned on.
    was_empty_before_compaction: AtomicBool,
    pub(crate) grace_exceptions: Mutex<GraceExceptions>,
    pub(crate) late_records: LateRecords,
    replica: Mutex<Replica>,
    /// Held during a change of role, and while a follower changes its log.
    role_changes: Mutex<()>,
    pub(crate) watchers: Watchers,
    /// When this replica last served a consumer as a follower, in monotonic ms.
    pub(crate) last_follower_read_ms: AtomicI64,
    pub(crate) room: AppendRoom,
    pub(crate) broker_context: Arc<BrokerContext>,
    pub(crate) clock: Clock,
}

impl Partition {
    /// Creates a leader or follower partition for a log.
    pub(crate) fn new(
        log: Arc<Log>,
        id: TopicPartition,
        image: &PartitionImage,
        settings: Arc<TopicSettings>,
        chain: Chain,
        broker_context: &Arc<BrokerContext>,
        clock: &Clock,
    ) -> Arc<Self> {
        let fenced = &mut FencedLog {
            log: &log,
            broker_context,
        };
        let now_ms = clock.monotonic_ms();
        let replica = Replica::new(
            broker_context.node_id,
            assignment(image),
            chain,
            fenced,
            now_ms,
        );
        let partition = Arc::new(Self {
            tombstone_retention_start: AtomicI64::new(log.log_end_offset()),
            id,
            log,
            config: ArcSwap::new(Arc::clone(&settings.topic)),
            settings: ArcSwap::new(Arc::clone(&settings)),
            was_empty_before_compaction: AtomicBool::new(false),
            setting_changes: Mutex::default(),
            grace_exceptions: Mutex::default(),
            late_records: LateRecords::new(),
            armed: Armed::default(),
            is_after_unclean_election: AtomicBool::new(image.unclean_epoch().is_some()),
            replica: Mutex::new(replica),
            role_changes: Mutex::default(),
            watchers: Watchers::default(),
            last_follower_read_ms: AtomicI64::new(i64::MIN),
            traffic: client_load::Traffic::default(),
            room: AppendRoom::default(),
            broker_context: Arc::clone(broker_context),
            clock: clock.clone(),
        });
        let weak = Arc::downgrade(&partition);
        partition
            .log
            .writer()
            .set_on_written(Box::new(move |written| {
                if let Some(partition) = weak.upgrade() {
                    partition.on_written(written);
                }
            }));
        partition.follow_lowering(&settings, 0);
        partition.configure(Some(settings));
        partition.abort_imported();
        partition
    }

    /// Leads or follows, as the metadata says. Returns `true` if a new role has begun.
    pub(crate) fn assign(&self, image: &PartitionImage) -> bool {
        let is_unclean = image.unclean_epoch().is_some();
        self.is_after_unclean_election
            .store(is_unclean, Ordering::Relaxed);
        let ended = {
            let _changing = self.keep_role();
            let log = &mut FencedLog {
                log: &self.log,
                broker_context: &self.broker_context,
            };
            self.replica()
                .assign(assignment(image), log, self.clock.monotonic_ms())
        };
        let is_new = ended.is_some();
        if let Some(ended) = ended {
            self.release(ended, CommitError::NotLeader);
        }
        self.note_end_of_tiering();
        self.abort_imported();
        self.commit_written();
        is_new
    }

    /// Each new leader checks this, because the markers of a forced promotion may not have reached it.
    fn abort_imported(&self) {
        // This fails only if the log is closed.
        if let Some(Ok(count @ 1..)) = self.term_epoch().map(|epoch| {
            self.log
                .appender()
                .abort_imported(epoch, self.clock.now_ms())
        }) {
            tracing::info!(partition = %self.id, count, "aborted the transactions that were open when the import ended");
        }
    }

    /// Ends a term that is older than `epoch`, and returns `true` if it did. Never waits for the disk.
    pub(crate) fn resign_before(&self, epoch: LeaderEpoch) -> bool {
        let Some(changing) = self.role_changes.try_lock() else {
            return false;
        };
        let mut replica = self.replica();
        if replica.term().is_none_or(|term| term.epoch() >= epoch) {
            return false;
        }
        let ended = replica.stop(
            StopReason::Left,
            &mut FencedLog {
                log: &self.log,
                broker_context: &self.broker_context,
            },
        );
        drop((replica, changing));
        self.release(ended, CommitError::NotLeader);
        true
    }

    /// Ends all waits for a role that is over.
    fn release(&self, Ended(waiters, _jobs): Ended<Wait>, error: CommitError) {
        Wait::end_all(waiters, Err(error));
        self.room.notify_progress();
        self.watchers.wake();
    }

    /// Stops leading or following. Waiting requests fail with NOT_LEADER_OR_FOLLOWER.
    pub fn stop(&self) {
        self.stop_for(StopReason::Left, CommitError::NotLeader);
    }

    /// Stops, and then deletes the local log.
    pub fn delete(&self) -> Result<(), LogError> {
        self.stop_deleted();
        self.log.lifecycle().delete()
    }

    pub(crate) fn stop_deleted(&self) {
        // Only the leader tells clients that a partition is gone.
        match self.term_epoch() {
            Some(_) => self.stop_for(StopReason::Deleted, CommitError::Deleted),
            None => self.stop(),
        }
    }

    /// Returns `true` while the change to `cleanup.policy=compact` can be undone, and has records to lose.
    pub(crate) fn delays_compaction(&self) -> bool {
        let hold = self.settings().hold.as_ref().map(|hold| hold.record);
        hold.is_some_and(|hold| hold.delays_compaction && !hold.window.is_purging)
            && !self.was_empty_before_compaction.load(Ordering::Relaxed)
    }

    fn stop_for(&self, reason: StopReason, error: CommitError) {
        let ended = {
            let _changing = self.keep_role();
            let log = &mut FencedLog {
                log: &self.log,
                broker_context: &self.broker_context,
            };
            self.replica().stop(reason, log)
        };
        self.release(ended, error);
    }

    /// Delays changes of role. The caller may wait for the disk in the meantime.
    pub(crate) fn keep_role(&self) -> MutexGuard<'_, ()> {
        self.role_changes.lock()
    }

    /// Like [`Partition::keep_role`], for an async task. Returns `None` if the holder waits for the disk.
    pub(crate) fn try_keep_role(&self) -> Option<MutexGuard<'_, ()>> {
        self.role_changes.try_lock_for(ROLE_WAIT)
    }

    /// Locks the role and its data. The lock is not reentrant, and most methods here take it.
    pub(crate) fn replica(&self) -> MutexGuard<'_, Replica> {
        self.replica.lock()
    }

    /// Uses the tiering state, unless the term of `epoch` has ended.
    pub(crate) fn with_progress<T>(
        &self,
        epoch: LeaderEpoch,
        work: impl FnOnce(&mut Progress) -> T,
    ) -> Option<T> {
        Some(work(&mut self.replica().term_since(epoch)?.tiering))
    }

    /// Uses the role's background work, if the role does this kind.
    pub(crate) fn with_jobs<T>(&self, kind: Kind, work: impl FnOnce(&mut Jobs) -> T) -> Option<T> {
        self.replica().jobs(kind).map(work)
    }

    /// Makes the scheduler look at this partition before its next scan.
    pub fn ask_for(&self, kind: Kind) {
        self.broker_context.urgent_work.add(kind, self.identity());
    }

    /// Makes the next scans for tiering and for ISR changes visit this partition.
    pub(crate) fn note_change(&self) {
        for scanner in Scanner::ALL {
            self.note_change_for(scanner);
        }
    }

    pub(crate) fn note_change_for(&self, scanner: Scanner) {
        if self.armed.disarm(scanner) {
            self.broker_context.changed.add(scanner, self.identity());
        }
    }

    /// Keeps data for a kind of work until the role ends, and returns the data that is no longer kept.
    pub fn remember(&self, kind: Kind, mut memory: Option<Memory>) -> Option<Memory> {
        self.with_jobs(kind, |jobs| memory = jobs.remember(kind, memory.take()));
        memory
    }

    /// Returns the data that a kind of work has kept.
    pub fn memory(&self, kind: Kind) -> Option<Memory> {
        self.with_jobs(kind, |jobs| jobs.memory(kind))?
    }

    /// Returns `None` unless the role's last job of this kind has failed.
    pub fn failure(&self, kind: Kind) -> Option<Failure> {
        self.with_jobs(kind, |jobs| jobs.failure(kind))?
    }

    /// Returns `true` if this kind of work has stopped, because it would have broken an invariant.
    pub fn is_halted(&self, kind: Kind) -> bool {
        self.with_jobs(kind, |jobs| jobs.is_halted(kind)) == Some(true)
    }

    /// Returns the leader epoch if this broker leads.
    pub fn term_epoch(&self) -> Option<LeaderEpoch> {
        Some(self.replica().term()?.epoch())
    }

    /// Returns the epoch of this broker's current or last term.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.replica().last_led_epoch()
    }

    /// Returns `true` if this broker has been leader without interruption since `epoch`.
    pub fn has_led_since(&self, epoch: LeaderEpoch) -> bool {
        self.replica().term_since(epoch).is_some()
    }

    /// Checks that this broker is leader with the client's epoch. -1 matches any epoch (F-22).
    pub fn check_epoch(&self, client_epoch: LeaderEpoch) -> Result<(), PartitionError> {
        match self.replica().role() {
            Role::Leader(term) => compare_epochs(client_epoch, term.epoch()),
            Role::Follower(_) | Role::Stopped(StopReason::Left) => Err(PartitionError::NotLeader),
            Role::Stopped(StopReason::Deleted) => Err(PartitionError::Unknown),
        }
    }

    /// Fails if the log is offline or deleted.
    pub fn check_online(&self) -> Result<(), PartitionError> {
        if self.log.is_offline() {
            return Err(self.unless_deleted(PartitionError::Storage));
        }
        Ok(())
    }

    /// Returns `error`, or `Unknown` if the partition has been deleted.
    pub fn unless_deleted(&self, error: PartitionError) -> PartitionError {
        if self.log.is_deleted() {
            PartitionError::Unknown
        } else {
            error
        }
    }

    /// Returns the topic id and partition index. Unlike the name, they differ after a topic is
    /// recreated.
    pub fn identity(&self) -> (TopicId, i32) {
        (self.log.topic_id(), self.id.partition)
    }

    /// Returns the current role's handle for the partition's records in the bucket.
    pub fn chain(&self) -> Chain {
        self.replica().chain().clone()
    }

    /// Returns the replicas according to the metadata.
    pub fn members(&self) -> Members {
        self.replica().members().clone()
    }

    /// Returns the live members of the ISR other than this broker.
    pub(crate) fn others_in_sync(&self) -> Vec<BrokerId> {
        let members = self.members();
        let mut others = self.broker_context.others();
        others.retain(|id| members.in_sync.contains(id));
        others
    }

    /// Returns `true` if the partition has more than one replica.
    pub fn is_replicated(&self) -> bool {
        self.replica().members().is_replicated()
    }

    /// Returns `true` if the ISR is large enough for acks=all. The required size is
    /// `min.insync.replicas`, capped at the replication factor (P-10).
    pub fn has_enough_in_sync(&self) -> bool {
        self.compare_isr_to_minimum().is_ge()
    }

    /// Compares the size of the ISR with the size that acks=all requires.
    pub fn compare_isr_to_minimum(&self) -> std::cmp::Ordering {
        self.replica().members().compare_isr_to(self.min_in_sync())
    }

    fn min_in_sync(&self) -> usize {
        usize::try_from(self.config.load().min_insync_replicas).unwrap_or(1)
    }

    /// Returns the current topic settings.
    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Returns `true` if followers in other zones fetch this partition through the bucket (Z-2).
    pub fn replicates_through_bucket(&self) -> bool {
        self.settings.load().replicates_through_bucket
    }

    pub(crate) fn settings(&self) -> Arc<TopicSettings> {
        self.settings.load_full()
    }

    /// Returns how long this partition's records are safe from expiry by time after they arrive (H-16).
    pub fn arrival_grace(&self) -> ArrivalGrace {
        let settings = self.settings.load();
        self.grace_exceptions.lock().apply(
            ArrivalGrace::of(settings.arrival_window_ms),
            settings.bucket_retention().ms,
            self.log.log_end_offset(),
            self.clock.monotonic_ms(),
        )
    }

    fn follow_lowering(&self, settings: &TopicSettings, high_watermark: Offset) {
        if let Some(lowering) = settings.lowering() {
            let mut exceptions = self.grace_exceptions.lock();
            exceptions.follow(lowering, high_watermark, self.clock.now_ms());
        }
    }

    /// Applies the topic's new settings. Without any, it chooses again among the current ones, which
    /// is needed after the log's start has moved.
    pub(crate) fn configure(&self, new: Option<Arc<TopicSettings>>) {
        let _changing = self.setting_changes.lock();
        let mut is_due = new.is_some();
        let settings = new.unwrap_or_else(|| self.settings());
        if let Some((offset, true)) = settings.hidden(self.id.partition) {
            // This fails only if the log is closed.
            let _ = self.log.start().advance_to(offset);
        }
        self.follow_lowering(&settings, self.log.high_watermark());
        if settings.topic.cleanup_policy.compact && !self.settings().topic.cleanup_policy.compact {
            let is_empty = self.log.start().stored_offset() >= self.log.log_end_offset();
            let is_known = self.term_epoch().is_some();
            self.was_empty_before_compaction
                .store(is_empty && is_known, Ordering::Relaxed);
        }
        self.settings.store(Arc::clone(&settings));
        // Local retention may delete a segment until it has the new settings.
        loop {
            let config =
                settings.effective(self.log.start().depends_on_bucket(), self.is_replicated());
            if !std::mem::take(&mut is_due) && Arc::ptr_eq(config, &self.config()) {
                break;
            }
            self.set_config(Arc::clone(config), settings.log(config, &self.id));
        }
        if !settings.ends_tiering
            && let Some(term) = self.replica().term_mut()
        {
            term.tiering.may_purge = false;
        } else if settings.ends_tiering && self.log.start().depends_on_bucket() {
            // H-7: the leader's request for a full copy may have arrived before these settings.
            self.replica().unconfirm();
        }
        self.note_change();
        self.note_end_of_tiering();
        // F-43: a session reads an idle partition only if it hears of the new start.
        self.watchers.wake();
    }

    /// Returns `true` if the topic's own settings turn tiering off.
    pub(crate) fn has_ended_tiering(&self) -> bool {
        self.settings.load().ends_tiering
    }

    /// Returns `true` if the partition is tiered, and compaction may have changed its chain.
    pub(crate) fn may_have_cleaned_chain(&self) -> bool {
        self.settings.load().compacts_in_bucket && self.config.load().remote_storage_enable
    }

    fn note_end_of_tiering(&self) {
        if self.has_ended_tiering() {
            self.broker_context.urgent_work.tiering_may_end.notify_one();
        }
    }

    /// Replaces the settings that apply to this partition.
    pub fn set_config(&self, config: Arc<TopicConfig>, log: LogConfig) {
        if config.delete_retention_ms > self.config().delete_retention_ms {
            self.tombstone_retention_start
                .store(self.log.log_end_offset(), Ordering::Release);
        }
        self.late_records
            .configure(config.retention().ms, log.arrival_window_ms);
        self.log.update_config(log);
        if !config.remote_storage_enable {
            // A purge may delete the tiered records.
            self.replica().set_reported_tiered_end(0);
        }
        self.config.store(config);
        // `min.insync.replicas` may have been lowered.
        self.commit_written();
    }

    /// Wakes `watch` with `token` at the next change of its `interest` (F-6).
    pub fn watch(&self, watch: &Arc<Watch>, token: Token, interest: Interest) {
        self.watchers.add(watch, token, interest);
    }

    /// On the leader, commits the records that all in-sync replicas have written (P-82). Then
    /// notifies the waiters and all fetches.
    pub fn commit_written(&self) {
        self.commit();
        self.watchers.wake();
    }

    /// Returns `true` if the high watermark advanced.
    fn commit(&self) -> bool {
        let replica = self.replica();
        let has_committed = self.raise_high_watermark(&replica);
        self.notify_waiters(replica);
        has_committed
    }

    /// Returns `true` if the high watermark advanced. Without the lock, it could pass a follower
    /// that is being proposed for the ISR.
    pub(crate) fn raise_high_watermark(&self, replica: &Replica) -> bool {
        let written = self.log.written_end_offset();
        let current = self.log.high_watermark();
        match self.with_context(|context| replica.high_watermark(written, current, context)) {
            Ok(end) => end > current && self.log.set_high_watermark(end) > current,
            Err(violation) => {
                self.log.halt(&violation.0);
                false
            }
        }
    }

    pub(crate) fn with_context<T>(&self, decide: impl FnOnce(&LeaderContext<'_>) -> T) -> T {
        decide(&LeaderContext {
            min_isr: self.min_in_sync(),
            max_lag_ms: self.broker_context.max_lag_ms(),
            now_ms: self.clock.monotonic_ms(),
            may_join: &|id, epoch| self.broker_context.may_join(id, epoch, self.identity()),
        })
    }

    /// Releases the lock, and completes the waiters that have reached their goal.
    pub(crate) fn notify_waiters(&self, mut replica: MutexGuard<'_, Replica>) {
        let written = self.log.written_end_offset();
        let committed = self.log.high_watermark();
        self.note_change();
        let reached = replica
            .waiters()
            .map(|waiters| waiters.take_reached(written, committed));
        drop(replica);
        Wait::end_all(reached.unwrap_or_default(), Ok(()));
    }

    /// Like [`Partition::notify_waiters`], after the high watermark has advanced. Also tells the fetches.
    pub(crate) fn notify_committed(&self, replica: MutexGuard<'_, Replica>) {
        self.notify_waiters(replica);
        self.watchers.report(Change::Committed);
    }

    /// Fails the waiters that `is_wanted` selects, and wakes the fetches.
    pub(crate) fn fail_waiters(&self, error: CommitError, is_wanted: fn(&Wait) -> bool) {
        let failed = self
            .replica()
            .waiters()
            .map(|waiters| waiters.take(is_wanted));
        Wait::end_all(failed.unwrap_or_default(), Err(error));
        self.watchers.wake();
    }

    /// Handles the result of a write by the log directory's writer.
    fn on_written(&self, written: Result<Offset, LogError>) {
        match written {
            Ok(_) => {
                if self.commit() {
                    self.watchers.report(Change::Committed);
                }
                // A follower that is served from the files sees only written records.
                self.watchers.report(Change::Appended);
            }
            // The writer retries once there is space, so the records may still be committed. Keep
            // the callbacks, because the coordinators need the final outcome.
            Err(LogError::DiskFull(_)) => self.fail_waiters(CommitError::Storage, Wait::is_request),
            Err(LogError::Deleted(_)) => self.fail_waiters(CommitError::Deleted, |_| true),
            Err(_) => self.fail_waiters(CommitError::Storage, |_| true),
        }
        self.room.notify_progress();
    }
}

fn assignment(image: &PartitionImage) -> Assignment {
    Assignment {
        state: image.state(),
        leader_epoch: image.leader_epoch,
        partition_epoch: image.partition_epoch,
    }
}
