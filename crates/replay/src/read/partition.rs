//! Keeps the view of one partition current while clients use it.
//!
//! **Consistency**: nothing stops the source from deleting an object. A missing object is damage only if
//! the newest cut and manifest still name it. **Cancellation**: a load continues without its caller.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_cut::CutLog;
use strandline_env::Background;
use strandline_hosting::{OffsetLookup, PartitionError};
use strandline_tiering::RemotePartitionId;
use strandline_types::{
    IsolationLevel, LeaderEpoch, ListOffsetsTimestamp, Offset, TopicId, TopicPartition,
};

use crate::error::ReadError;
use crate::read::loader::Loader;
use crate::read::lookup;
use crate::read::pieces::Pieces;
use crate::read::view::View;
use crate::source::follower::Follower;

/// The result of a load is used for at least this long. Otherwise frequent cuts could keep readers
/// waiting forever, and an error would make each request go to the store.
const MIN_USE: Duration = Duration::from_secs(1);
/// The age at which a manifest is read again, if its changes could matter to the reader.
const MANIFEST_AGE: Duration = Duration::from_secs(5);
/// The same for a reader at the end of the log, while the source takes no cuts.
const MANIFEST_AGE_WITHOUT_CUTS: Duration = Duration::from_secs(60);
/// With many open partitions, both ages grow, so that the broker reads one manifest in this time.
/// A read that misses its object loads the newest manifest at once.
const MANIFEST_PACE: Duration = Duration::from_millis(500);
/// The limit of that age for a compacted chain, whose erased values may be in a cache.
const MAX_COMPACTED_AGE: Duration = Duration::from_secs(600);
/// A reader waits this long for a refresh, if it can do without. A store that hangs fails much later.
const REFRESH_WAIT: Duration = Duration::from_secs(1);
/// The attempts of an operation that races with the source's deletions.
const ATTEMPTS: usize = 3;

/// A partition of the source.
#[derive(Debug)]
pub struct ReplayedPartition {
    /// Its name.
    pub id: TopicPartition,
    topic_id: TopicId,
    follower: Arc<Follower>,
    background: Background,
    loader: Arc<tokio::sync::Mutex<Loader>>,
    loaded: Mutex<Option<Loaded>>,
    /// The number of open partitions.
    open: Arc<AtomicU32>,
}

#[derive(Debug)]
struct Loaded {
    view: Result<Arc<View>, PartitionError>,
    at: Instant,
    /// The manifest was the newest one at this time, or later.
    refreshed: Instant,
    log: CutLog,
    /// The newest cut that is known to have this `log`.
    cut: u64,
}

impl Loaded {
    /// Returns `true` if the view stays in use when an outage prevents its refresh. Consumers that
    /// reconnect need its first and last offset (F-68).
    fn outlasts_outage(&self, newest_cut: u64, now: Instant) -> bool {
        let is_recent = now.saturating_duration_since(self.refreshed) < MAX_COMPACTED_AGE;
        let is_usable = |view: &Arc<View>| is_recent || !is_compacted(view);
        self.cut == newest_cut && self.view.as_ref().is_ok_and(is_usable)
    }
}

fn is_compacted(view: &View) -> bool {
    let chain = view.chain.as_ref();
    chain.is_some_and(|chain| chain.view().manifest().cleaned_end() > 0)
}

/// What a reader must do first.
enum Step {
    Use(Result<Arc<View>, PartitionError>),
    Load { must_refresh: bool },
}

impl ReplayedPartition {
    pub(crate) fn new(
        id: TopicPartition,
        topic_id: TopicId,
        follower: &Arc<Follower>,
        pieces: &Arc<Pieces>,
        open: &Arc<AtomicU32>,
    ) -> Arc<Self> {
        let remote = RemotePartitionId {
            topic_id,
            topic: id.topic.to_string(),
            partition: id.partition,
        };
        let loader = Loader::new(remote, follower.tier.clone(), Arc::clone(pieces));
        Arc::new(Self {
            id,
            topic_id,
            follower: Arc::clone(follower),
            background: pieces.background.clone(),
            loader: Arc::new(loader.into()),
            loaded: Mutex::default(),
            open: Arc::clone(open),
        })
    }

    /// Returns a view that is current enough for a reader of the offsets from `offset` on.
    pub async fn view(self: &Arc<Self>, offset: Offset) -> Result<Arc<View>, PartitionError> {
        if let Step::Use(view) = self.next_step(offset) {
            return view;
        }
        let mut loading = std::pin::pin!(self.load_view(offset));
        let clock = &self.follower.clock;
        if let Ok(view) = clock.timeout(REFRESH_WAIT, &mut loading).await {
            return view;
        }
        match self.view_without_refresh() {
            Some(view) => Ok(view),
            None => loading.await,
        }
    }

    /// Waits for the loads of other readers, and loads the view if it is still needed.
    async fn load_view(self: &Arc<Self>, offset: Offset) -> Result<Arc<View>, PartitionError> {
        let mut loader = Arc::clone(&self.loader).lock_owned().await;
        match (self.next_step(offset), Arc::clone(self)) {
            (Step::Use(view), _) => view,
            (Step::Load { must_refresh }, own) => {
                let load = async move {
                    let view = own.load(&mut loader, must_refresh).await;
                    view.or_else(|error| own.view_during_outage(error))
                };
                self.detached(load).await
            }
        }
    }

    /// Looks up an offset for a client that knows this leader epoch.
    pub async fn list_offset(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        wanted: ListOffsetsTimestamp,
        isolation: IsolationLevel,
    ) -> Result<OffsetLookup, PartitionError> {
        let from = if wanted == ListOffsetsTimestamp::Latest {
            Offset::MAX
        } else {
            0
        };
        for _ in 0..ATTEMPTS {
            let view = self.view(from).await?;
            view.check_epoch(epoch)?;
            match lookup::list_offset(&view, wanted, isolation).await {
                Ok(found) => return Ok(found),
                Err(error) => self.recover(&view, &error).await?,
            }
        }
        Err(PartitionError::Moved)
    }

    /// Returns the parts of `offsets` for which the chain proves that no record has one of the `times`.
    pub async fn offsets_outside(
        self: &Arc<Self>,
        times: &RangeInclusive<i64>,
        offsets: Range<Offset>,
    ) -> Vec<Range<Offset>> {
        if let Ok(view) = self.view(0).await
            && let Some(chain) = &view.chain
        {
            let start = offsets
                .start
                .max(view.extent.log_start_offset.max(view.hidden_end));
            let end = offsets.end.min(view.extent.tail_start);
            return chain.view().offsets_outside(times, start..end).await;
        }
        Vec::new()
    }

    /// Handles the failure of a read. Succeeds if the reader can try again with a newer view.
    pub async fn recover(
        self: &Arc<Self>,
        old: &View,
        error: &ReadError,
    ) -> Result<(), PartitionError> {
        if error.may_be_outdated() {
            let mut loader = Arc::clone(&self.loader).lock_owned().await;
            let own = Arc::clone(self);
            let new = self.detached(async move {
                own.poll().await;
                own.load(&mut loader, true).await
            });
            let new = new.await?;
            if (new.manifest, &new.extent) != (old.manifest, &old.extent) {
                return Ok(());
            }
        }
        Err(self.report(error))
    }

    fn next_step(&self, offset: Offset) -> Step {
        let snapshot = self.follower.snapshot();
        let clock = &self.follower.clock;
        let Some(saved) = snapshot.partition(self.topic_id, self.id.partition) else {
            return Step::Use(Err(PartitionError::Unknown));
        };
        let mut loaded = self.loaded.lock();
        let Some(loaded) = loaded.as_mut() else {
            return Step::Load { must_refresh: true };
        };
        let is_new = clock.since(loaded.at) < MIN_USE;
        let view = match &loaded.view {
            Ok(view) if view.leader_epoch == saved.leader_epoch => view,
            Err(error) if is_new => return Step::Use(Err(*error)),
            _ => return Step::Load { must_refresh: true },
        };
        if loaded.cut != snapshot.cut.number
            && (&loaded.log, view.hidden_end) == (saved.log, saved.hidden_end)
        {
            loaded.cut = snapshot.cut.number;
        }
        // No cut reports compaction, or the upload of records that the cuts lack.
        let awaits_uploads =
            loaded.log.stale_since_ms.is_some() || view.extent.end_offset < view.source_end;
        let max_age = match offset < view.extent.tail_start || awaits_uploads {
            true => MANIFEST_AGE,
            false if self.follower.is_late() => MANIFEST_AGE_WITHOUT_CUTS,
            false => Duration::MAX,
        };
        let mut paced = MANIFEST_PACE.saturating_mul(self.open.load(Ordering::Relaxed));
        if is_compacted(view) {
            paced = paced.min(MAX_COMPACTED_AGE);
        }
        let must_refresh =
            view.chain.is_some() && clock.since(loaded.refreshed) > max_age.max(paced);
        match is_new || !must_refresh && loaded.cut == snapshot.cut.number {
            true => Step::Use(Ok(Arc::clone(view))),
            false => Step::Load { must_refresh },
        }
    }

    async fn load(
        &self,
        loader: &mut Loader,
        mut must_refresh: bool,
    ) -> Result<Arc<View>, PartitionError> {
        let mut attempt = 1;
        loop {
            let snapshot = self.follower.snapshot();
            let saved = snapshot
                .partition(self.topic_id, self.id.partition)
                .ok_or(PartitionError::Unknown)?;
            let result = loader.load(saved, must_refresh).await;
            if attempt < ATTEMPTS && result.as_ref().is_err_and(ReadError::may_be_outdated) {
                attempt += 1;
                must_refresh = true;
                self.poll().await;
                continue;
            }
            let view = result.map(Arc::new).map_err(|error| self.report(&error));
            let mut loaded = self.loaded.lock();
            let at = self.follower.clock.instant();
            if matches!(view, Err(PartitionError::BucketOutage))
                && let Some(previous) = loaded.as_mut()
                && previous.outlasts_outage(snapshot.cut.number, at)
            {
                previous.at = at;
                return view;
            }
            let refreshed = loaded
                .as_ref()
                .filter(|_| !must_refresh)
                .map_or(at, |previous| previous.refreshed);
            *loaded = Some(Loaded {
                view: view.clone(),
                at,
                refreshed,
                log: saved.log.clone(),
                cut: snapshot.cut.number,
            });
            return view;
        }
    }

    /// Returns the view that would stay in use if its refresh failed.
    fn view_without_refresh(&self) -> Option<Arc<View>> {
        let newest_cut = self.follower.snapshot().cut.number;
        let now = self.follower.clock.instant();
        let loaded = self.loaded.lock();
        let usable = loaded
            .as_ref()
            .filter(|loaded| loaded.outlasts_outage(newest_cut, now))?;
        usable.view.clone().ok()
    }

    /// Returns the view that a failed load has left in use.
    fn view_during_outage(&self, error: PartitionError) -> Result<Arc<View>, PartitionError> {
        match &*self.loaded.lock() {
            Some(loaded) if error == PartitionError::BucketOutage => loaded.view.clone(),
            _ => Err(error),
        }
    }

    async fn poll(&self) {
        // The regular poll meets the same error, and handles it.
        let _ = self.follower.poll().await;
    }

    async fn detached(
        &self,
        load: impl Future<Output = Result<Arc<View>, PartitionError>> + Send + 'static,
    ) -> Result<Arc<View>, PartitionError> {
        let result = self.background.spawn("load a partition", load).join().await;
        result.and_then(Result::ok).ok_or(PartitionError::Storage)?
    }

    fn report(&self, error: &ReadError) -> PartitionError {
        if matches!(error, ReadError::Deleted) {
            return PartitionError::Unknown;
        }
        tracing::warn!(partition = %self.id, %error, "cannot read a partition from the bucket: its consumers retry. If the store is available, run 'strandline verify'");
        match error.is_outage() {
            true => PartitionError::BucketOutage,
            false => PartitionError::Storage,
        }
    }
}
