//! One partition on this broker: its log, its leadership, its waiters, its remote half.
//!
//! The log knows bytes and offsets; this type knows who may append, what is committed and who waits
//! for it. Rules: P-9, P-10, P-80 … P-84, F-6, F-20, F-22.

pub(crate) mod aborted;
mod commit;
mod damage;
mod error;
mod followed_leader;
pub(crate) mod following;
mod leading;
mod rack_reads;
pub(crate) mod read;
pub(crate) mod remote_half;
mod throttling;
pub(crate) mod tiering;
mod transactions;
mod waiters;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use strandline_config::TopicConfig;
use strandline_env::Clock;
use strandline_log::{AppendChecks, AppendError, Appended, Log, LogConfig, LogError};
use strandline_metadata::PartitionImage;
use strandline_records::{Batch, ValidateOptions};
use strandline_replication::LeaderState;
use strandline_types::{BrokerList, LeaderEpoch, Offset, TopicPartition};
use tokio::sync::Notify;

use crate::append_room::AppendRoom;
use crate::log_settings;
use crate::neighbours::Neighbours;
use crate::partition::followed_leader::FollowedLeader;
use crate::partition::remote_half::RemoteHalf;
use crate::partition::waiters::Waiters;

pub use error::{CommitError, PartitionError};

/// How many replicas a partition has, by the metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Replicas {
    /// With the leader.
    in_sync: BrokerList,
    eligible: BrokerList,
    assigned: usize,
    /// Without the replicas that a reassignment is adding.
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

/// A partition that this broker leads, or led and still has.
#[derive(Debug)]
pub struct Partition {
    /// Topic and number.
    pub id: TopicPartition,
    /// The part on a disk of this broker.
    pub log: Arc<Log>,
    /// The part in the bucket.
    pub remote: Arc<RemoteHalf>,
    leader_epoch: AtomicI32,
    /// The epoch with which this broker began to lead without a break.
    leads_since: AtomicI32,
    config: ArcSwap<TopicConfig>,
    replicas: ArcSwap<Replicas>,
    /// What the leader knows of its followers.
    leader: Mutex<Option<LeaderState>>,
    /// The leadership in which this broker found that its disk had lost records that other replicas have; -1 for none.
    damaged_in: AtomicI32,
    /// The damage keeps this replica from following its leader.
    cannot_truncate: AtomicBool,
    /// The leader that this broker follows. Locked while something is done for it.
    following: Mutex<FollowedLeader>,
    /// The epoch of the leader whose last answer confirmed the log of this follower; -1 for none.
    confirmed_in: AtomicI32,
    neighbours: Arc<Neighbours>,
    waiters: Waiters,
    room: AppendRoom,
    clock: Clock,
}

impl Partition {
    /// Takes over a log, as its leader or as a follower.
    pub(crate) fn new(
        log: Arc<Log>,
        id: TopicPartition,
        image: &PartitionImage,
        config: Arc<TopicConfig>,
        remote: RemoteHalf,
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
            cannot_truncate: AtomicBool::new(false),
            following: Mutex::default(),
            confirmed_in: AtomicI32::new(-1),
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

    /// Starts, or goes on, as the leader that the metadata says.
    pub(crate) fn become_leader(&self, image: &PartitionImage) {
        let epoch = image.leader_epoch;
        // What is done for the last leader ends first.
        self.stop_following();
        let is_new = self.leader_epoch() != epoch;
        self.replicas.store(Arc::new(Replicas::of(image)));
        if is_new && let Some(seen) = self.log.latest_epoch().filter(|seen| *seen > epoch) {
            self.neighbours
                .missing_epochs
                .fetch_max(seen.abs_diff(epoch) + 1, Ordering::Relaxed);
        }
        // The log first: an append with the old epoch must not follow one with the new.
        if is_new && let Err(e) = self.log.begin_leadership(epoch) {
            tracing::error!(partition = %self.id, error = %e, "leader epoch is not recorded");
        }
        if self.remote.leadership.epoch().is_none() {
            self.leads_since.store(epoch, Ordering::Release);
        }
        self.leader_epoch.store(epoch, Ordering::Release);
        self.remote.begin_leadership(epoch);
        self.lead_followers(image, is_new);
        self.commit_written();
    }

    /// Another broker leads now, or none: nothing is appended or uploaded any more, and waiting requests fail with
    /// NOT_LEADER_OR_FOLLOWER. The order matters: after the log refuses appends, no request can begin to wait.
    pub(crate) fn end_leadership(&self) {
        self.log.end_leadership(self.leader_epoch());
        *self.leader.lock() = None;
        self.remote.end_leadership();
        self.waiters.fail(CommitError::NotLeader);
    }

    /// True if this broker has led the partition since this epoch without a break.
    fn has_led_since(&self, epoch: LeaderEpoch) -> bool {
        let is_leader = self.remote.leadership.epoch().is_some();
        is_leader && self.leads_since.load(Ordering::Acquire) <= epoch
    }

    /// The epoch of this leadership.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch.load(Ordering::Acquire)
    }

    /// The settings in force.
    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Puts new settings in force.
    pub fn set_config(&self, config: Arc<TopicConfig>, log: LogConfig) {
        self.log.update_config(log);
        self.config.store(config);
        // Fewer replicas may be enough now.
        self.commit_written();
    }

    /// What a produced batch is checked against.
    pub fn validate_options(&self, full_check: bool) -> ValidateOptions {
        log_settings::validate_options(&self.config.load(), full_check)
    }

    /// Compares the epoch that a client knows with ours; -1 is no epoch (F-22). Errors: also if this broker does not lead.
    pub fn check_epoch(&self, client_epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let ours = self.leader_epoch();
        if self.remote.leadership.epoch().is_none() {
            return Err(PartitionError::NotLeader);
        }
        compare_epochs(client_epoch, ours)
    }

    /// Returns when another batch may be appended: what is accepted and not written yet is bounded.
    pub async fn wait_for_room(&self) {
        self.room.wait(&self.log).await;
    }

    /// Appends a validated batch. It is readable, and acknowledged, once it is written.
    pub fn append(&self, batch: Batch, now_ms: i64) -> Result<Appended, AppendError> {
        self.append_checked(batch, AppendChecks::default(), now_ms)
    }

    fn append_checked(
        &self,
        batch: Batch,
        checks: AppendChecks,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let epoch = self.leader_epoch();
        let appended = self.log.append_checked(batch, epoch, checks, now_ms)?;
        if self.replicas.load().assigned > 1 {
            // Followers write it at the same time as the leader.
            self.waiters.wake_readers();
        }
        Ok(appended)
    }

    /// Wakes `notify` at each change of what can be read here (F-6).
    pub fn watch(&self, notify: &Arc<Notify>) {
        self.waiters.watch(notify);
    }

    /// Leaves this broker: nobody waits here any longer.
    pub fn resign(&self) {
        self.waiters.fail(CommitError::NotLeader);
    }

    /// Deletes the partition here; those who wait are told before.
    pub fn delete(&self) -> Result<(), LogError> {
        self.waiters.fail(CommitError::Deleted);
        self.log.delete()
    }

    /// Moves the log start up to `offset` (6.6); returns the low watermark.
    pub fn delete_records(&self, offset: Offset) -> Result<Offset, PartitionError> {
        let high_watermark = self.log.high_watermark();
        let target = if offset == -1 { high_watermark } else { offset };
        if target < 0 || target > high_watermark {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let is_new = target > self.log.log_start_offset();
        self.log
            .delete_records_to(target)
            // What is deleted stays deleted, also over a kill. Also where it was deleted before: that
            // request may have failed, or be at it still.
            .and_then(|_| self.log.persist_log_start())?;
        if is_new {
            self.waiters.wake_readers();
        }
        Ok(self.log.log_start_offset())
    }
}

/// F-22.
fn compare_epochs(client_epoch: LeaderEpoch, ours: LeaderEpoch) -> Result<(), PartitionError> {
    match client_epoch {
        e if e < 0 || e == ours => Ok(()),
        e if e < ours => Err(PartitionError::OldEpoch),
        _ => Err(PartitionError::UnknownEpoch),
    }
}
