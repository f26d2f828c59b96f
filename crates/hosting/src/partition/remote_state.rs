//! A partition's state in the bucket: its manifest chain and its tiering progress.
//!
//! A manifest lists the partition's objects in the bucket. Each change writes a new manifest, and
//! the sequence of manifests is called the *chain*.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_log::{Log, LogPosition};
use strandline_tiering::{
    Leadership, RemotePartition, RemotePartitionId, RemoteTier, TieringError,
};
use strandline_types::{LeaderEpoch, Offset, TopicId};
use tokio::sync::Mutex as AsyncMutex;

use crate::lineage;
use crate::periodic::Periodic;

/// Value of `waiting_since_ms` before the first check.
const UNKNOWN: i64 = i64::MIN;
/// Value of `waiting_since_ms` while everything is tiered.
const NO_RECORD: i64 = i64::MAX;

/// Value of `followed_end` while this broker is not a follower.
const NOT_FOLLOWING: Offset = -1;

/// A partition's state in the bucket. The manifest chain is opened on first use.
pub struct RemoteState {
    tier: Option<Arc<RemoteTier>>,
    /// Path of the bucket, if it is a local directory.
    pub(super) store_folder: Option<Arc<Path>>,
    id: RemotePartitionId,
    chain: Arc<Chain>,
    /// The leadership that allows this broker to write to the bucket.
    pub leadership: Leadership,
    /// Where the tiered records end in the local log.
    pub(super) tiered_to: Mutex<Option<LogPosition>>,
    /// When the first un-tiered record was seen, in ms, or [`NO_RECORD`].
    waiting_since_ms: AtomicI64,
    /// Time between retention checks, in ms (`log.retention.check.interval.ms`).
    pub(super) expiry_interval_ms: i64,
    pub(super) next_expiry_ms: AtomicI64,
    /// Whether the last retention check failed. The broker retries at the next scheduled check, or
    /// earlier if an upload needs retention to run first.
    pub(super) has_expiry_failed: AtomicBool,
    /// Whether this leader has deleted the tiered data, and has not tiered anything since.
    pub(super) is_purged: AtomicBool,
    /// Whether the local log lacks the tiered records. If so, local segments must be neither
    /// deleted nor uploaded.
    is_ahead: AtomicBool,
    is_contested: AtomicBool,
    /// On a follower, the offset after the last tiered record as reported by the leader, or 0 if
    /// unknown.
    followed_end: AtomicI64,
    /// The tiered end before the last leader change, or 0.
    earlier_end: AtomicI64,
    pub(super) sweeps: Periodic,
    pub(super) class_changes: Periodic,
    pub(super) is_refusing: AtomicBool,
    /// Offset after the records that this process has dropped before their upload.
    pub(super) dropped_end: AtomicI64,
    /// Offset after the records that lost manifests referenced, or 0.
    pub(super) unaccounted_end: AtomicI64,
    /// Whether the last tiering work failed with an error that a retry does not repair.
    pub(super) has_failed_for_good: AtomicBool,
    /// Whether the chain is known to have a table.
    pub(super) has_table: AtomicBool,
}

/// The cached manifest chain of a partition.
#[derive(Debug, Default)]
struct Chain {
    opened: ArcSwapOption<RemotePartition>,
    /// Serializes opening and refreshing.
    opening: Arc<AsyncMutex<()>>,
}

impl fmt::Debug for RemoteState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RemoteState")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl RemoteState {
    /// Creates the state without accessing the bucket. `tier` is `None` if the cold tier is
    /// disabled. `expiry_interval_ms` is the time between retention checks.
    pub fn new(
        tier: Option<Arc<RemoteTier>>,
        store_folder: Option<Arc<Path>>,
        id: RemotePartitionId,
        expiry_interval_ms: i64,
    ) -> Self {
        let next_expiry_ms = AtomicI64::new(0);
        // The large odd factor spreads a topic's partitions over the interval.
        let phase_ms =
            id.topic_id.0.as_fields().0 ^ id.partition.cast_unsigned().wrapping_mul(0x9e37_79b9);
        Self {
            sweeps: Periodic::new(phase_ms),
            class_changes: Periodic::new(phase_ms),
            earlier_end: AtomicI64::new(0),
            is_refusing: AtomicBool::new(false),
            dropped_end: AtomicI64::new(0),
            unaccounted_end: AtomicI64::new(0),
            has_failed_for_good: AtomicBool::new(false),
            has_table: AtomicBool::new(false),
            tier,
            store_folder,
            id,
            chain: Arc::default(),
            leadership: Leadership::default(),
            tiered_to: Mutex::default(),
            waiting_since_ms: AtomicI64::new(UNKNOWN),
            expiry_interval_ms,
            next_expiry_ms,
            has_expiry_failed: AtomicBool::new(false),
            is_purged: AtomicBool::new(false),
            is_ahead: AtomicBool::new(false),
            is_contested: AtomicBool::new(false),
            followed_end: AtomicI64::new(NOT_FOLLOWING),
        }
    }

    /// Returns the chain, opening it if needed. Fails if the store fails or the cold tier is
    /// disabled.
    pub async fn open(&self) -> Result<Arc<RemotePartition>, TieringError> {
        if let Some(remote) = self.get() {
            return Ok(remote);
        }
        let opening = Arc::clone(&self.chain.opening).lock_owned().await;
        if let Some(remote) = self.get() {
            return Ok(remote);
        }
        let tier = self.tier.as_ref().ok_or(TieringError::Deleted)?;
        let (tier, chain, id) = (Arc::clone(tier), Arc::clone(&self.chain), self.id.clone());
        let leadership = self.leadership.clone();
        // Opening takes several requests to the bucket, so it runs in its own task. Otherwise a
        // fetch that times out (F-60) would cancel it, and the next fetch would have to start over.
        let opened = strandline_env::spawn("open a chain", async move {
            let _opening = opening;
            let epoch = leadership.epoch();
            let remote = tier.open_partition(id, leadership.clone()).await?;
            // Do not cache the chain after a leader change, because it may be stale.
            if leadership.epoch() == epoch {
                chain.opened.store(Some(Arc::clone(&remote)));
            }
            Ok(remote)
        });
        // There is no result if the task panicked (which is logged) or the runtime is shutting
        // down.
        opened
            .join()
            .await
            .and_then(Result::ok)
            .unwrap_or(Err(TieringError::Cancelled))
    }

    /// Runs `read` on the chain. If the records are missing, a follower reloads the manifest and
    /// retries. Its cached manifest may be stale, because only the leader changes the bucket.
    pub async fn read<T, F: Future<Output = Result<T, TieringError>>>(
        &self,
        read: impl Fn(Arc<RemotePartition>) -> F,
    ) -> Result<T, TieringError> {
        let remote = self.open().await?;
        let known = remote.view().manifest().number;
        match read(Arc::clone(&remote)).await {
            Err(error) if error.is_gone() && self.leadership.epoch().is_none() => {
                self.refresh(Arc::clone(&remote), known).await?;
                read(remote).await
            }
            result => result,
        }
    }

    /// Loads the newest manifest. Does nothing if another reader has already loaded a manifest
    /// newer than number `known`.
    async fn refresh(&self, remote: Arc<RemotePartition>, known: u64) -> Result<(), TieringError> {
        let opening = Arc::clone(&self.chain.opening).lock_owned().await;
        if remote.view().manifest().number != known {
            return Ok(());
        }
        // Use a separate task, as in `open`.
        let refreshed = strandline_env::spawn("refresh a chain", async move {
            let _opening = opening;
            remote.refresh().await
        });
        refreshed
            .join()
            .await
            .and_then(Result::ok)
            .unwrap_or(Err(TieringError::Cancelled))
    }

    /// Ends the leadership and clears the cached state, because the next leader will change the
    /// bucket.
    pub(crate) fn end_leadership(&self) {
        self.earlier_end
            .store(self.last_known_end(), Ordering::Release);
        self.leadership.end();
        self.reset();
    }

    /// Starts a leadership. Clears state cached as a follower, which may be stale.
    pub(super) fn begin_leadership(&self, epoch: LeaderEpoch) {
        let has_followed = self.followed_end.swap(NOT_FOLLOWING, Ordering::AcqRel) != NOT_FOLLOWING;
        if has_followed {
            self.reset();
        }
        self.leadership.begin(epoch);
    }

    fn reset(&self) {
        self.forget();
        self.sweeps.reset();
        self.class_changes.reset();
        *self.tiered_to.lock() = None;
        self.waiting_since_ms.store(UNKNOWN, Ordering::Relaxed);
        self.unaccounted_end.store(0, Ordering::Release);
        for flag in [
            &self.is_purged,
            &self.is_ahead,
            &self.is_contested,
            &self.has_failed_for_good,
        ] {
            flag.store(false, Ordering::Release);
        }
    }

    /// Returns the topic id and partition index. Unlike the name, they differ after a topic is
    /// recreated.
    pub fn identity(&self) -> (TopicId, i32) {
        (self.id.topic_id, self.id.partition)
    }

    /// Returns the chain if it is open.
    pub fn get(&self) -> Option<Arc<RemotePartition>> {
        self.chain.opened.load_full()
    }

    /// Drops the cached chain, so the next use opens it again.
    pub(super) fn forget(&self) {
        self.chain.opened.store(None);
    }

    /// Returns `true` if this broker has a cold tier.
    pub fn exists(&self) -> bool {
        self.tier.is_some()
    }

    /// Returns `true` if the broker started without access to the bucket and has not validated the
    /// bucket yet.
    pub(super) fn is_locked(&self) -> bool {
        self.tier.as_ref().is_some_and(|tier| tier.is_locked())
    }

    /// Returns the last tiered offset (inclusive), if it is known and the bucket matches the local
    /// log.
    pub fn highest_offset(&self) -> Option<Offset> {
        if self.leadership.epoch().is_none() {
            let end = self.followed_end.load(Ordering::Acquire);
            return (end > 0).then(|| end - 1);
        }
        let remote = self.get()?;
        let is_of_this_log = !self.is_ahead.load(Ordering::Acquire) && !remote.was_taken_over();
        remote.highest_offset().filter(|_| is_of_this_log)
    }

    /// Returns the offset after the tiered records. If a new leader cannot reach the store, this is
    /// the last value from its predecessor.
    pub(super) fn last_known_end(&self) -> Offset {
        match self.highest_offset() {
            Some(highest) => highest + 1,
            None if self.leadership.epoch().is_some() && self.get().is_some() => 0,
            None => self.earlier_end.load(Ordering::Acquire),
        }
    }

    /// Returns the offset after the tiered records, or `None` if this leader does not know it.
    /// It is 0 if nothing is tiered, so that followers learn of a purge.
    pub fn end_for_followers(&self) -> Option<Offset> {
        self.leadership.epoch()?;
        let is_known = self.get().is_some() || self.is_purged.load(Ordering::Relaxed);
        is_known.then(|| self.highest_offset().map_or(0, |highest| highest + 1))
    }

    /// Starts following another leader, which has not reported its tiered end yet.
    pub(super) fn begin_following(&self) {
        self.followed_end.store(0, Ordering::Release);
    }

    /// Stores the end of the tiered records as reported by the leader.
    pub(super) fn set_followed_end(&self, end: Offset) {
        self.followed_end.store(end, Ordering::Release);
        self.earlier_end.store(end, Ordering::Release);
    }

    /// Forgets what leaders have reported, because a purge may delete the tiered records.
    pub(super) fn forget_reported_end(&self) {
        self.followed_end.fetch_min(0, Ordering::AcqRel);
        self.earlier_end.store(0, Ordering::Release);
    }

    /// Returns `true` if the error is about a missing segment object that the manifest still lists.
    pub(super) fn lists_missing_segment(&self, error: &TieringError) -> bool {
        let missing = error.missing_segment().zip(self.get());
        missing.is_some_and(|((key, last), remote)| remote.view().references(key, last))
    }

    /// Returns a more exact error if `error` is about records that lost manifests referenced.
    pub(super) fn unaccounted(&self, error: &TieringError) -> Option<TieringError> {
        let &TieringError::OutOfRange {
            offset,
            log_start_offset,
            end_offset,
        } = error
        else {
            return None;
        };
        let from = end_offset.max(log_start_offset);
        let to = self.unaccounted_end.load(Ordering::Acquire);
        let key = self
            .get()
            .filter(|_| (from..to).contains(&offset))?
            .manifests_key();
        Some(TieringError::Unaccounted { key, from, to })
    }

    /// Deletes all of the partition's objects, if the cold tier is enabled (S-24).
    pub async fn delete_all(
        &self,
        leader_epoch: LeaderEpoch,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        let Some(tier) = &self.tier else {
            return Ok(());
        };
        let remote = match self.open().await {
            Err(error) if error.is_corruption() => {
                let (id, leadership) = (self.id.clone(), self.leadership.clone());
                tier.open_for_deletion(id, leadership, clock.now_ms()).await
            }
            opened => opened,
        }?;
        remote.delete_all(leader_epoch, clock.now_ms()).await
    }

    /// Fails if the log does not contain the tiered records. After one failure, later checks fail
    /// too.
    pub(super) fn check_matches_log(
        &self,
        remote: &RemotePartition,
        log: &Log,
    ) -> Result<(), TieringError> {
        let view = remote.view();
        let (remote_end, is_same_log) = match view.end_offset() {
            Some(end) => (
                end,
                lineage::has_tiered_records(log, &lineage::epochs_of(&view), end),
            ),
            None => (
                view.log_start_offset(),
                !lineage::reuses_expired_offsets(log, view.manifest()),
            ),
        };
        if !is_same_log {
            self.is_ahead.store(true, Ordering::Release);
        }
        if self.is_ahead.load(Ordering::Acquire) {
            return Err(TieringError::NotTheTieredLog {
                remote_end,
                local_end: log.log_end_offset(),
            });
        }
        Ok(())
    }

    /// Records that another cluster writes to this partition's chain. Uploads stop until a
    /// restart or a leader change.
    pub(crate) fn mark_contested(&self) {
        self.is_contested.store(true, Ordering::Release);
    }

    /// Returns `true` if another cluster writes to this partition's chain.
    pub fn is_contested(&self) -> bool {
        self.is_contested.load(Ordering::Acquire)
    }

    /// Returns when the oldest un-tiered record started waiting for upload, in ms. Returns `None`
    /// if all records are tiered.
    ///
    /// `first_append_ms` is the time of the first append to that record's segment. It is the best
    /// estimate after a restart.
    pub(super) fn waiting_since_ms(
        &self,
        first_append_ms: Option<i64>,
        now_ms: i64,
    ) -> Option<i64> {
        let known = &self.waiting_since_ms;
        let since = match (first_append_ms, known.load(Ordering::Relaxed)) {
            (None, _) => NO_RECORD,
            (Some(at), UNKNOWN) => at,
            (Some(_), NO_RECORD) => now_ms,
            (Some(_), since) => since,
        };
        known.store(since, Ordering::Relaxed);
        first_append_ms.map(|_| since)
    }

    /// Resets the age of the un-tiered records after an upload. If the upload ended at a segment
    /// boundary, the age counts from the first append to the next segment. Otherwise the upload
    /// covered all available records, so the age counts from when the broker sees the next one.
    pub(super) fn reset_waiting_since(&self, ends_segment: bool) {
        let since = if ends_segment { UNKNOWN } else { NO_RECORD };
        self.waiting_since_ms.store(since, Ordering::Relaxed);
    }
}
