//! The bucket's side of a partition: its chain, opened when it is first needed, and what is known of it.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_log::{Log, LogPlace};
use strandline_tiering::{
    Leadership, RemotePartition, RemotePartitionId, RemoteTier, TieringError,
};
use strandline_types::{LeaderEpoch, Offset, TopicId};
use tokio::sync::Mutex as AsyncMutex;

use crate::lineage;

/// Value of `waiting_since_ms` before the first look.
const UNKNOWN: i64 = i64::MIN;
/// Value of `waiting_since_ms` while everything is tiered.
const NO_RECORD: i64 = i64::MAX;

/// Value of `followed_end` unless this broker follows.
const NOT_FOLLOWING: Offset = -1;

/// The bucket's side of a partition; its chain is read when it is first needed.
pub struct RemoteHalf {
    tier: Option<Arc<RemoteTier>>,
    /// The bucket, if it is a directory.
    pub(super) store_folder: Option<Arc<Path>>,
    id: RemotePartitionId,
    chain: Arc<Chain>,
    /// What the broker may write to the bucket.
    pub leadership: Leadership,
    /// Where the tiered records end in the local log.
    pub(super) tiered_to: Mutex<Option<LogPlace>>,
    /// When the first record after them was seen, in ms; [`NO_RECORD`] without one.
    waiting_since_ms: AtomicI64,
    /// Between two looks of retention, in ms (`log.retention.check.interval.ms`).
    pub(super) expiry_interval_ms: i64,
    pub(super) next_expiry_ms: AtomicI64,
    /// The last look of retention failed: until the next one it holds up nothing that it need not.
    pub(super) has_expiry_failed: AtomicBool,
    /// Nothing is left in the bucket after tiering was switched off (8.1).
    pub(super) is_purged: AtomicBool,
    /// The local log does not have the tiered records: nothing may be taken from it or added to the chain.
    is_ahead: AtomicBool,
    is_contested: AtomicBool,
    /// Offset after the last record in the bucket, as the leader says it to this follower; 0 if it did not.
    followed_end: AtomicI64,
}

/// The chain of a partition, once it was read.
#[derive(Debug, Default)]
struct Chain {
    opened: ArcSwapOption<RemotePartition>,
    /// One opening at a time.
    opening: Arc<AsyncMutex<()>>,
}

impl fmt::Debug for RemoteHalf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RemoteHalf")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl RemoteHalf {
    /// `tier` is none without a cold tier. `expiry_interval_ms` lies between two looks of retention.
    pub fn new(
        tier: Option<Arc<RemoteTier>>,
        store_folder: Option<Arc<Path>>,
        id: RemotePartitionId,
        expiry_interval_ms: i64,
    ) -> Self {
        let next_expiry_ms = AtomicI64::new(0);
        Self {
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

    /// Opens the chain, or returns it. Errors: the store's; without a cold tier, that it is off.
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
        // A task of its own: it takes several requests, and a fetch that does not wait for so long (F-60) would
        // begin them anew each time.
        let opened = strandline_env::spawn("open a chain", async move {
            let _opening = opening;
            let epoch = leadership.epoch();
            let remote = tier.open_partition(id, leadership.clone()).await?;
            // After a change of the leader it may be too old.
            if leadership.epoch() == epoch {
                chain.opened.store(Some(Arc::clone(&remote)));
            }
            Ok(remote)
        });
        // Without a result it panicked, which is logged, or the runtime ends.
        opened
            .join()
            .await
            .and_then(Result::ok)
            .unwrap_or(Err(TieringError::Cancelled))
    }

    /// Reads from the chain. If the records are not where the known manifest says, a follower reads the newest manifest and tries
    /// again: its leader uploads and deletes without telling it.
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

    /// Reads the newest manifest, unless another reader has replaced the `known` one already.
    async fn refresh(&self, remote: Arc<RemotePartition>, known: u64) -> Result<(), TieringError> {
        let opening = Arc::clone(&self.chain.opening).lock_owned().await;
        if remote.view().manifest().number != known {
            return Ok(());
        }
        // A task of its own, as in `open`.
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

    /// Another broker leads now. What was known of the bucket is forgotten, as that one uploads and deletes.
    pub(crate) fn end_leadership(&self) {
        self.leadership.end();
        self.reset();
    }

    /// This broker leads with this epoch. What it read from the bucket as a follower may be out of date.
    pub(super) fn begin_leadership(&self, epoch: LeaderEpoch) {
        let has_followed = self.followed_end.swap(NOT_FOLLOWING, Ordering::AcqRel) != NOT_FOLLOWING;
        if has_followed {
            self.reset();
        }
        self.leadership.begin(epoch);
    }

    fn reset(&self) {
        self.forget();
        *self.tiered_to.lock() = None;
        self.waiting_since_ms.store(UNKNOWN, Ordering::Relaxed);
        for flag in [&self.is_purged, &self.is_ahead, &self.is_contested] {
            flag.store(false, Ordering::Release);
        }
    }

    /// What tells this partition from others, also from earlier ones of its name.
    pub fn identity(&self) -> (TopicId, i32) {
        (self.id.topic_id, self.id.partition)
    }

    /// The chain, if it was opened.
    pub fn get(&self) -> Option<Arc<RemotePartition>> {
        self.chain.opened.load_full()
    }

    /// Forgets the chain, which was deleted: the next one begins anew.
    pub(super) fn forget(&self) {
        self.chain.opened.store(None);
    }

    /// True when this broker has a cold tier.
    pub fn exists(&self) -> bool {
        self.tier.is_some()
    }

    /// True until a broker that started without its bucket has checked it.
    pub(super) fn is_locked(&self) -> bool {
        self.tier.as_ref().is_some_and(|tier| tier.is_locked())
    }

    /// Last offset in the bucket (inclusive), as far as it is known and is of this log.
    pub fn highest_offset(&self) -> Option<Offset> {
        if self.leadership.epoch().is_none() {
            let end = self.followed_end.load(Ordering::Acquire);
            return (end > 0).then(|| end - 1);
        }
        let remote = self.get()?;
        let is_of_this_log = !self.is_ahead.load(Ordering::Acquire);
        remote.highest_offset().filter(|_| is_of_this_log)
    }

    /// The leader says where the records in the bucket end.
    pub(super) fn set_followed_end(&self, end: Offset) {
        self.followed_end.store(end, Ordering::Release);
    }

    /// True for a segment object that is not in the bucket although retention has not removed it.
    pub(super) fn lists_what_is_missing(&self, error: &TieringError) -> bool {
        let (last, remote) = (error.missing_segment(), self.get());
        last.zip(remote)
            .is_some_and(|(last, remote)| remote.view().contains(last))
    }

    /// Deletes everything of the partition in the bucket, if there is one (S-24).
    pub async fn delete_all(
        &self,
        leader_epoch: LeaderEpoch,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        if !self.exists() {
            return Ok(());
        }
        let remote = self.open().await?;
        remote.delete_all(leader_epoch, clock.now_ms()).await
    }

    /// Errors: the log does not have the tiered records, now or earlier in this run.
    pub(super) fn check_joins(
        &self,
        remote: &RemotePartition,
        log: &Log,
    ) -> Result<(), TieringError> {
        let view = remote.view();
        let remote_end = view.end_offset().unwrap_or(0);
        if !lineage::has_tiered_records(log, &lineage::epochs_of(&view), remote_end) {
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

    /// Another cluster writes to this partition's part of the bucket: nothing more is uploaded until a restart.
    pub(crate) fn contest(&self) {
        self.is_contested.store(true, Ordering::Release);
    }

    /// True if another cluster writes here, too.
    pub fn is_contested(&self) -> bool {
        self.is_contested.load(Ordering::Acquire)
    }

    /// Since when the first record that is not tiered waits, in ms; `None` without one. `first_append_ms` is when its
    /// segment got its first record, which is all that is known after a start.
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

    /// A range was tiered. If a segment ended with it, the next record has waited since its own segment began;
    /// otherwise it arrived after the range was chosen, and begins to wait when it is seen.
    pub(super) fn begin_waiting(&self, ends_segment: bool) {
        let since = if ends_segment { UNKNOWN } else { NO_RECORD };
        self.waiting_since_ms.store(since, Ordering::Relaxed);
    }
}
