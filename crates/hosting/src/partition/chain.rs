//! A role's handle for a partition's records in the bucket.
//!
//! A manifest lists the partition's objects in the bucket. Each change writes a new manifest, and
//! the sequence of manifests is called the *chain*.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_partition::ChainHandle;
use strandline_tiering::{
    Leadership, RemotePartition, RemotePartitionId, RemoteTier, SweepListing, TieringError,
};
use strandline_types::{LeaderEpoch, Offset};
use tokio::sync::Mutex as AsyncMutex;

/// A partition's manifest chain, which is opened on first use. Clones share the cached manifest and
/// the permission to write.
#[derive(Clone)]
pub struct Chain(Arc<Shared>);

struct Shared {
    tier: Option<Arc<RemoteTier>>,
    id: RemotePartitionId,
    /// The cold tier checks this before each write.
    permit: Leadership,
    opened: ArcSwapOption<RemotePartition>,
    /// Serializes opening and refreshing.
    opening: Arc<AsyncMutex<()>>,
    /// The monotonic time at which [`Chain::load_since`] last loaded the manifest.
    loaded_ms: AtomicI64,
    /// The result of a listing, until a turn finishes its sweep.
    listing: Mutex<Option<Result<SweepListing, TieringError>>>,
}

impl Chain {
    /// Creates a handle that cannot write. `tier` is `None` if the cold tier is disabled.
    pub fn new(tier: Option<Arc<RemoteTier>>, id: RemotePartitionId) -> Self {
        Self(Arc::new(Shared {
            tier,
            id,
            permit: Leadership::default(),
            opened: ArcSwapOption::empty(),
            opening: Arc::default(),
            loaded_ms: AtomicI64::new(i64::MIN),
            listing: Mutex::default(),
        }))
    }

    /// Returns the chain, opening it if needed. Fails if the store fails or the cold tier is
    /// disabled.
    pub async fn open(&self) -> Result<Arc<RemotePartition>, TieringError> {
        if let Some(remote) = self.get() {
            return Ok(remote);
        }
        let opening = Arc::clone(&self.0.opening).lock_owned().await;
        if let Some(remote) = self.get() {
            return Ok(remote);
        }
        let tier = self.0.tier.as_ref().ok_or(TieringError::Deleted)?;
        let tier = Arc::clone(tier);
        let chain = Arc::clone(&self.0);
        detached("open a chain", async move {
            let _opening = opening;
            let id = chain.id.clone();
            let permit = chain.permit.clone();
            let remote = tier.open_partition(id, permit).await?;
            chain.opened.store(Some(Arc::clone(&remote)));
            Ok(remote)
        })
        .await
    }

    /// Runs `read` on the chain. If the records are missing, a handle that cannot write reloads the
    /// manifest and retries, because the writer may have changed it. If an object is missing, so does a
    /// leader, because it may be deposed without knowing it.
    pub async fn read<T, F: Future<Output = Result<T, TieringError>>>(
        &self,
        read: impl Fn(Arc<RemotePartition>) -> F,
    ) -> Result<T, TieringError> {
        let remote = self.open().await?;
        let known = remote.view().manifest().number;
        match read(Arc::clone(&remote)).await {
            Err(error)
                if error.missing_segment().is_some()
                    || error.is_gone() && self.write_epoch().is_none() =>
            {
                self.refresh(Arc::clone(&remote), known).await?;
                read(remote).await
            }
            result => result,
        }
    }

    /// Returns `true` if [`Chain::load_since`] would do nothing.
    pub(crate) fn is_loaded_since(&self, since_ms: i64) -> bool {
        self.0.loaded_ms.load(Ordering::Acquire) >= since_ms
    }

    /// Loads the newest manifest, unless this method has done so since a monotonic time.
    pub(crate) async fn load_since(
        &self,
        since_ms: i64,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        let remote = self.open().await?;
        let opening = Arc::clone(&self.0.opening).lock_owned().await;
        if self.is_loaded_since(since_ms) {
            return Ok(());
        }
        let chain = Arc::clone(&self.0);
        let clock = clock.clone();
        detached("refresh a chain", async move {
            let _opening = opening;
            remote.chain().refresh().await?;
            chain
                .loaded_ms
                .store(clock.monotonic_ms(), Ordering::Release);
            Ok(())
        })
        .await
    }

    /// Loads the newest manifest. Does nothing if another reader has already loaded a manifest
    /// newer than number `known`.
    async fn refresh(&self, remote: Arc<RemotePartition>, known: u64) -> Result<(), TieringError> {
        let opening = Arc::clone(&self.0.opening).lock_owned().await;
        if remote.view().manifest().number != known {
            return Ok(());
        }
        detached("refresh a chain", async move {
            let _opening = opening;
            remote.chain().refresh().await
        })
        .await
    }

    /// Returns `true` if the bucket has failed its check for another reason than an outage.
    pub(crate) fn has_failed_check(&self) -> bool {
        let tier = self.0.tier.as_ref();
        tier.is_some_and(|tier| tier.has_failed_check())
    }

    /// Returns the chain if it is open.
    pub fn get(&self) -> Option<Arc<RemotePartition>> {
        self.0.opened.load_full()
    }

    /// Drops the cached chain, so the next use opens it again.
    pub(crate) fn forget(&self) {
        self.0.opened.store(None);
        self.take_listing();
    }

    /// Lists the partition's objects for a sweep, and keeps the result.
    pub(crate) async fn list_for_sweep(&self) {
        if let Some(remote) = self.get() {
            let listing = remote.sweeper().list_for_sweep().await;
            *self.0.listing.lock() = Some(listing);
        }
    }

    /// Removes and returns the result of [`Chain::list_for_sweep`].
    pub(crate) fn take_listing(&self) -> Option<Result<SweepListing, TieringError>> {
        self.0.listing.lock().take()
    }

    pub(crate) fn tier(&self) -> Option<&Arc<RemoteTier>> {
        self.0.tier.as_ref()
    }

    /// Returns `true` if this broker has a cold tier.
    pub fn exists(&self) -> bool {
        self.0.tier.is_some()
    }

    /// Returns `true` if the broker started without access to the bucket and has not validated the
    /// bucket yet.
    pub(crate) fn is_locked(&self) -> bool {
        self.0.tier.as_ref().is_some_and(|tier| tier.is_locked())
    }

    /// Returns `true` if the error is about a missing segment object that the manifest still lists.
    pub(crate) fn lists_missing_segment(&self, error: &TieringError) -> bool {
        let missing = error.missing_segment().zip(self.get());
        missing.is_some_and(|((key, last), remote)| remote.view().references(key, last))
    }

    /// Deletes all of the partition's objects, if the cold tier is enabled (S-24).
    pub async fn delete_all(
        &self,
        leader_epoch: LeaderEpoch,
        clock: &Clock,
    ) -> Result<(), TieringError> {
        let Some(tier) = &self.0.tier else {
            return Ok(());
        };
        let remote = match self.open().await {
            Err(error) if error.is_corruption() => {
                let id = self.0.id.clone();
                let permit = self.0.permit.clone();
                tier.open_for_deletion(id, permit, clock.now_ms()).await
            }
            opened => opened,
        }?;
        remote
            .deleter()
            .delete_all(leader_epoch, clock.now_ms())
            .await
    }
}

/// Loads a manifest in its own task, because that takes several requests. Otherwise a fetch that times
/// out (F-60) would cancel it, and the next fetch would have to start over.
async fn detached<T: Send + 'static>(
    name: &'static str,
    load: impl Future<Output = Result<T, TieringError>> + Send + 'static,
) -> Result<T, TieringError> {
    // There is no result if the task panicked (which is logged) or the runtime is shutting down.
    let loaded = strandline_env::spawn(name, load).join().await;
    loaded
        .and_then(Result::ok)
        .unwrap_or(Err(TieringError::Cancelled))
}

impl ChainHandle for Chain {
    fn fresh(&self) -> Self {
        Self::new(self.0.tier.clone(), self.0.id.clone())
    }

    fn set_write_epoch(&self, epoch: Option<LeaderEpoch>) {
        match epoch {
            Some(epoch) => self.0.permit.begin(epoch),
            None => self.0.permit.end(),
        }
    }

    fn write_epoch(&self) -> Option<LeaderEpoch> {
        self.0.permit.epoch()
    }

    fn tiered_end(&self) -> Option<Offset> {
        let remote = self.get()?;
        let end = remote.view().end_offset();
        Some(
            end.filter(|_| !remote.chain().was_taken_over())
                .unwrap_or(0),
        )
    }
}

impl fmt::Debug for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Chain").field(&self.0.id).finish()
    }
}
