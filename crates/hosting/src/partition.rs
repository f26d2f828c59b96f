//! A partition on this broker: its log, leadership, waiting requests and tiered data.
//!
//! The log handles bytes and offsets. [`Partition`] decides whether appends are allowed, tracks the
//! committed offset and completes waiting requests. Rules: P-9, P-10, P-80 … P-84, F-6, F-20, F-22.

pub(crate) mod aborted;
mod commit;
mod damage;
mod error;
pub(crate) mod export;
pub(crate) mod first_unread;
mod followed_leader;
pub(crate) mod following;
mod leading;
mod rack_reads;
pub(crate) mod read;
pub(crate) mod remote_state;
pub(crate) mod table;
mod throttling;
pub(crate) mod tiering;
mod transactions;
mod waiters;
pub(crate) mod watch;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU32, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use strandline_config::TopicConfig;
use strandline_env::Clock;
use strandline_log::{AppendChecks, AppendError, Appended, Log, LogConfig, LogError};
use strandline_metadata::PartitionImage;
use strandline_records::{Batch, ValidateOptions};
use strandline_replication::LeaderState;
use strandline_types::{BrokerList, LeaderEpoch, Offset, TopicPartition};

use crate::append_room::AppendRoom;
use crate::log_settings;
use crate::neighbours::Neighbours;
use crate::partition::followed_leader::FollowedLeader;
use crate::partition::remote_state::RemoteState;
use crate::partition::waiters::Waiters;
use crate::partition::watch::Watch;

pub use error::{CommitError, PartitionError};

/// The replicas of a partition according to the metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Replicas {
    /// The ISR, including the leader.
    in_sync: BrokerList,
    eligible: BrokerList,
    assigned: usize,
    /// The replication factor. It excludes replicas that a reassignment is adding.
    factor: usize,
}

impl Replicas {
    fn of(image: &PartitionImage) -> Self {
        Self {
            in_sync: image.isr.clone(),
            eligible: image.eligible().into(),
            assigned: image.replicas.len(),
            factor: image.replication_factor(),
        }
    }
}

/// A partition that this broker leads or follows.
#[derive(Debug)]
pub struct Partition {
    /// Topic and partition index.
    pub id: TopicPartition,
    /// The local log.
    pub log: Arc<Log>,
    /// The partition's state in the bucket.
    pub remote: Arc<RemoteState>,
    leader_epoch: AtomicI32,
    /// The epoch since which this broker has been leader without interruption.
    leads_since: AtomicI32,
    config: ArcSwap<TopicConfig>,
    replicas: ArcSwap<Replicas>,
    /// Progress of the followers, while this broker leads.
    leader: Mutex<Option<LeaderState>>,
    /// The leader epoch in which this broker found damage in its log, or -1. Only set if another
    /// replica has the affected records.
    damaged_in: AtomicI32,
    /// The offset from which the export last read a damaged batch, or -1.
    export_fails_at: AtomicI64,
    /// Whether damage prevents this replica from truncating its log to follow the leader.
    cannot_truncate: AtomicBool,
    /// The leader that this broker follows. Every follower operation holds this lock.
    following: Mutex<FollowedLeader>,
    /// The leader epoch in which a successful fetch showed that this follower's log matches the
    /// leader's log, or -1.
    confirmed_in: AtomicI32,
    /// The high watermark stands still while this is above zero.
    commit_holds: AtomicU32,
    /// The stable offsets in the newest cut of the recovery catalogue that this broker knows.
    in_cut: Mutex<Range<Offset>>,
    neighbours: Arc<Neighbours>,
    waiters: Waiters,
    room: AppendRoom,
    clock: Clock,
}

impl Partition {
    /// Creates a leader or follower partition for a log.
    pub(crate) fn new(
        log: Arc<Log>,
        id: TopicPartition,
        image: &PartitionImage,
        config: Arc<TopicConfig>,
        remote: RemoteState,
        (neighbours, clock): (&Arc<Neighbours>, &Clock),
    ) -> Arc<Self> {
        let partition = Arc::new(Self {
            id,
            log,
            remote: Arc::new(remote),
            leader_epoch: AtomicI32::new(-1),
            leads_since: AtomicI32::new(-1),
            config: ArcSwap::new(config),
            replicas: ArcSwap::from_pointee(Replicas::of(image)),
            waiters: Waiters::default(),
            room: AppendRoom::default(),
            leader: Mutex::default(),
            damaged_in: AtomicI32::new(-1),
            export_fails_at: AtomicI64::new(-1),
            cannot_truncate: AtomicBool::new(false),
            following: Mutex::default(),
            confirmed_in: AtomicI32::new(-1),
            commit_holds: AtomicU32::new(0),
            in_cut: Mutex::default(),
            neighbours: Arc::clone(neighbours),
            clock: clock.clone(),
        });
        let weak = Arc::downgrade(&partition);
        partition.log.set_on_written(Box::new(move |written| {
            if let Some(partition) = weak.upgrade() {
                partition.on_written(written);
            }
        }));
        if image.leader == Some(neighbours.node_id) {
            partition.become_leader(image);
        } else {
            partition.follow(image);
        }
        partition
    }

    /// Becomes or remains leader for the epoch in `image`.
    pub(crate) fn become_leader(&self, image: &PartitionImage) {
        let epoch = image.leader_epoch;
        // Let follower operations for the previous leader finish first.
        self.stop_following();
        let is_new = self.leader_epoch() != epoch;
        self.replicas.store(Arc::new(Replicas::of(image)));
        if is_new && let Some(seen) = self.log.latest_epoch().filter(|seen| *seen > epoch) {
            self.neighbours
                .missing_epochs
                .fetch_max(seen.abs_diff(epoch) + 1, Ordering::Relaxed);
        }
        // Update the log first, so that no append with the old epoch follows an append with the new
        // epoch.
        if is_new && let Err(e) = self.log.begin_leadership(epoch) {
            tracing::error!(partition = %self.id, error = %e, "failed to record the leader epoch");
        }
        if self.remote.leadership.epoch().is_none() {
            self.leads_since.store(epoch, Ordering::Release);
        }
        self.leader_epoch.store(epoch, Ordering::Release);
        self.remote.begin_leadership(epoch);
        self.lead_followers(image, is_new);
        self.commit_written();
    }

    /// Steps down as leader. Appends and uploads stop, and waiting requests fail with
    /// NOT_LEADER_OR_FOLLOWER.
    ///
    /// The order matters: once the leadership has ended, no new request can start waiting.
    pub(crate) fn end_leadership(&self) {
        self.log.end_leadership(self.leader_epoch());
        *self.leader.lock() = None;
        self.remote.end_leadership();
        self.waiters.fail(CommitError::NotLeader);
    }

    /// Returns `true` if this broker has been leader without interruption since `epoch`.
    fn has_led_since(&self, epoch: LeaderEpoch) -> bool {
        let is_leader = self.remote.leadership.epoch().is_some();
        is_leader && self.leads_since.load(Ordering::Acquire) <= epoch
    }

    /// Returns the epoch of this broker's current or last leadership.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch.load(Ordering::Acquire)
    }

    /// Returns `true` if the partition has more than one replica.
    pub fn is_replicated(&self) -> bool {
        self.replicas.load().assigned > 1
    }

    /// Returns the current topic settings.
    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Applies new settings.
    pub fn set_config(&self, config: Arc<TopicConfig>, log: LogConfig) {
        self.log.update_config(log);
        if !config.remote_storage_enable {
            self.remote.forget_reported_end();
        }
        self.config.store(config);
        // `min.insync.replicas` may have been lowered.
        self.commit_written();
    }

    /// Returns the options for validating produced batches.
    pub fn validate_options(&self, full_check: bool) -> ValidateOptions {
        log_settings::validate_options(&self.config.load(), full_check)
    }

    /// Checks that this broker is leader with the client's epoch. -1 matches any epoch (F-22).
    pub fn check_epoch(&self, client_epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let ours = self.leader_epoch();
        if self.remote.leadership.epoch().is_none() {
            return Err(PartitionError::NotLeader);
        }
        compare_epochs(client_epoch, ours)
    }

    /// Waits until another batch may be appended. This limits the bytes that are accepted but not
    /// yet written.
    pub async fn wait_for_room(&self) {
        self.room.wait(&self.log).await;
    }

    /// Appends a validated batch without waiting for the write. See [`Partition::acknowledged`].
    pub fn append(&self, batch: Batch, now_ms: i64) -> Result<Appended, AppendError> {
        self.append_checked(batch, self.leader_epoch(), AppendChecks::default(), now_ms)
    }

    fn append_checked(
        &self,
        batch: Batch,
        epoch: LeaderEpoch,
        checks: AppendChecks,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let bytes = batch.size_in_bytes();
        let appended = self.log.append_checked(batch, epoch, checks, now_ms)?;
        self.neighbours.client_load.record_append(bytes);
        if self.is_replicated() {
            // Followers fetch the batch while the leader is still writing it.
            self.waiters.wake_readers();
        }
        Ok(appended)
    }

    /// Returns `true` if the rejected batch may have overtaken one that went to the previous leader.
    pub fn may_have_overtaken(&self, error: &AppendError) -> bool {
        let AppendError::OutOfOrderSequence {
            producer_id,
            sequence,
            expected,
            ..
        } = *error
        else {
            return false;
        };
        let last = self.log.last_offset_of(producer_id);
        // Sequence numbers wrap after 31 bits.
        sequence.wrapping_sub(expected) << 1 > 0
            && self.is_replicated()
            && last.is_some_and(|last| self.log.epoch_for_offset(last) < Some(self.leader_epoch()))
    }

    /// Wakes `watch` with `token` at the next change that readers can see (F-6).
    pub fn watch(&self, watch: &Arc<Watch>, token: u64) {
        self.waiters.watch(watch, token);
    }

    /// Fails all waiting requests because this broker stops serving the partition.
    pub fn resign(&self) {
        self.waiters.fail(CommitError::NotLeader);
    }

    /// Fails all waiting requests and then deletes the local log.
    pub fn delete(&self) -> Result<(), LogError> {
        self.waiters.fail(CommitError::Deleted);
        self.log.delete()
    }

    /// Moves the log start up to `offset`; returns the low watermark.
    pub fn delete_records(&self, offset: Offset) -> Result<Offset, PartitionError> {
        let high_watermark = self.log.high_watermark();
        let target = if offset == -1 { high_watermark } else { offset };
        if target < 0 || target > high_watermark {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let is_new = target > self.log.stored_start_offset();
        self.log
            .delete_records_to(target)
            // The deletion must survive a crash. Persist the log start even if this call did not
            // move it: an earlier request may have moved it without persisting it yet.
            .and_then(|_| self.log.persist_log_start())?;
        if is_new {
            self.waiters.wake_readers();
        }
        Ok(self.log.log_start_offset())
    }
}

/// Checks a client's leader epoch against the current epoch (F-22).
fn compare_epochs(client_epoch: LeaderEpoch, ours: LeaderEpoch) -> Result<(), PartitionError> {
    match client_epoch {
        e if e < 0 || e == ours => Ok(()),
        e if e < ours => Err(PartitionError::OldEpoch),
        _ => Err(PartitionError::UnknownEpoch),
    }
}
