//! Caches chunks of segment objects in memory and on disk, using foyer.
//!
//! Concurrent readers of a chunk share one download (a fill). A fill runs in its own task, so it
//! outlives the request that started it. The cache opens on the first cold read and costs nothing
//! until then. Chunks are verified against the object's checksums before they are cached.
//!
//! **Crash safety**: foyer validates the entries on disk. Keys are never reused, so entries cannot
//! be stale.

use std::collections::HashMap;
use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use foyer::{
    BlockEngineConfig, DeviceBuilder, FsDeviceBuilder, HybridCache, HybridCacheBuilder,
    HybridCachePolicy, PsyncIoEngineConfig, RecoverMode, S3FifoConfig, Source, StorageFilter,
};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use strandline_env::Background;
use tokio::sync::OnceCell;
use tokio::task::unconstrained;

use super::admission::SecondFetch;
use super::plan::ChunkKey;
use crate::error::TieringError;
use crate::metrics::TieringMetrics;

/// Settings of the cache. A size of 0 disables that level.
#[derive(Debug, Clone)]
pub(crate) struct ChunkCacheOptions {
    pub(crate) dir: PathBuf,
    pub(crate) memory_bytes: u64,
    pub(crate) disk_bytes: u64,
    /// Runs the fills.
    pub(crate) background: Background,
}

type Hybrid = HybridCache<ChunkKey, Bytes>;
type Fill = Shared<BoxFuture<'static, Result<Bytes, Arc<TieringError>>>>;

/// A chunk that is ready or being fetched. Clones share the fetch.
#[derive(Clone, Debug)]
pub(crate) enum ChunkHandle {
    Ready(Bytes),
    Pending(Fill),
}

impl ChunkHandle {
    /// Returns `true` if [`ChunkHandle::get`] would not wait.
    pub(crate) fn is_ready(&self) -> bool {
        match self {
            Self::Ready(_) => true,
            // The shared future must be polled to notice that its task has finished.
            Self::Pending(fill) => {
                fill.peek().is_some() || unconstrained(fill.clone()).now_or_never().is_some()
            }
        }
    }

    /// Returns `true` if a reader has received an error from this fetch.
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self, Self::Pending(fill) if fill.peek().is_some_and(Result::is_err))
    }

    pub(crate) async fn get(self) -> Result<Bytes, TieringError> {
        match self {
            Self::Ready(bytes) => Ok(bytes),
            Self::Pending(fill) => fill.await.map_err(TieringError::Shared),
        }
    }
}

struct Inner {
    options: ChunkCacheOptions,
    hybrid: OnceCell<Option<Hybrid>>,
    in_flight: Mutex<HashMap<ChunkKey, Fill>>,
    metrics: TieringMetrics,
}

/// The broker's cache of chunks. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ChunkCache {
    inner: Arc<Inner>,
}

impl std::fmt::Debug for ChunkCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ChunkCache")
            .field("options", &self.inner.options)
            .finish_non_exhaustive()
    }
}

/// Maximum block size of the disk cache. A chunk must fit into one block, and larger blocks mean
/// fewer files.
const DISK_BLOCK_BYTES: usize = 64 << 20;
/// The write queue and buffers are large, because foyer silently drops writes that do not fit.
const SUBMIT_QUEUE_BYTES: usize = 256 << 20;
const BUFFER_POOL_BYTES: usize = 64 << 20;

impl ChunkCache {
    pub(crate) fn new(options: ChunkCacheOptions, metrics: TieringMetrics) -> Self {
        let inner = Inner {
            options,
            hybrid: OnceCell::new(),
            in_flight: Mutex::default(),
            metrics,
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Returns the runtime for downloads.
    pub(crate) fn background(&self) -> &Background {
        &self.inner.options.background
    }

    /// Returns `true` if the chunk appears to be cached or is being fetched. Does no I/O.
    pub(crate) fn is_cached_or_pending(&self, key: &ChunkKey) -> bool {
        let cached = |hybrid: &Hybrid| hybrid.contains(key);
        self.inner.in_flight.lock().contains_key(key)
            || matches!(self.inner.hybrid.get(), Some(Some(hybrid)) if cached(hybrid))
    }

    /// Returns the chunk for `key`. On a cache miss, `fetch` must download and verify it. Must be
    /// called within a tokio runtime.
    pub(crate) fn get<F, Fut>(&self, key: ChunkKey, fetch: F) -> ChunkHandle
    where
        F: FnOnce() -> Fut,
        Fut: Future<Output = Result<Bytes, TieringError>> + Send + 'static,
    {
        if let Some(Some(hybrid)) = self.inner.hybrid.get()
            && let Some(entry) = hybrid.memory().get(&key)
        {
            self.inner.metrics.cache_hits.inc();
            return ChunkHandle::Ready(entry.value().clone());
        }
        let mut in_flight = self.inner.in_flight.lock();
        if let Some(fill) = in_flight.get(&key) {
            self.inner.metrics.cache_hits.inc();
            return ChunkHandle::Pending(fill.clone());
        }
        let fill = Self::fill(Arc::clone(&self.inner), key, fetch());
        let task = self.background().spawn("fetch a chunk", fill);
        let fill = async move {
            match task.join().await {
                Some(Ok(filled)) => filled,
                // The task panicked (already logged), or the runtime is shutting down.
                Some(Err(_)) | None => Err(Arc::new(TieringError::Cancelled)),
            }
        };
        let fill = fill.boxed().shared();
        in_flight.insert(key, fill.clone());
        ChunkHandle::Pending(fill)
    }

    async fn fill(
        inner: Arc<Inner>,
        key: ChunkKey,
        fetch: impl Future<Output = Result<Bytes, TieringError>> + Send + 'static,
    ) -> Result<Bytes, Arc<TieringError>> {
        let _done = InFlight { inner: &inner, key };
        let Some(hybrid) = inner.hybrid.get_or_init(|| open(&inner.options)).await else {
            inner.metrics.cache_misses.inc();
            return fetch.await.map_err(Arc::new);
        };
        // Call foyer once per fill, not once per waiter, because each call writes the entry to
        // disk.
        let fetched = hybrid
            .get_or_fetch(&key, || async move {
                fetch.await.map_err(|e| Failed(Arc::new(e)))
            })
            .await;
        match fetched {
            Ok(entry) => {
                match entry.source() {
                    Source::Outer => inner.metrics.cache_misses.inc(),
                    _ => inner.metrics.cache_hits.inc(),
                };
                Ok(entry.value().clone())
            }
            Err(error) => {
                inner.metrics.cache_misses.inc();
                Err(match error.downcast_ref::<Failed>() {
                    Some(Failed(cause)) => Arc::clone(cause),
                    None => {
                        tracing::warn!(%error, "the chunk cache failed");
                        Arc::new(TieringError::Cancelled)
                    }
                })
            }
        }
    }

    /// Flushes and closes the disk cache.
    pub(crate) async fn close(&self) {
        if let Some(Some(hybrid)) = self.inner.hybrid.get()
            && let Err(error) = hybrid.close().await
        {
            tracing::warn!(%error, "the chunk cache did not close cleanly");
        }
    }
}

/// Carries a fetch error through foyer.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
struct Failed(Arc<TieringError>);

/// Removes a fill from the in-flight table when it finishes or panics.
struct InFlight<'a> {
    inner: &'a Inner,
    key: ChunkKey,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.inner.in_flight.lock().remove(&self.key);
    }
}

/// Builds the cache with its disk level. Creates the directory first, because foyer would panic if
/// creating the directory failed.
async fn build_on_disk(options: &ChunkCacheOptions) -> Result<Hybrid, String> {
    let dir = options.dir.clone();
    let made = tokio::task::spawn_blocking(move || std::fs::create_dir_all(dir)).await;
    made.map_err(|error| error.to_string())?
        .map_err(|error| error.to_string())?;
    build(options, true)
        .await
        .map_err(|error| error.to_string())
}

/// Opens the cache. Returns `None` if it is disabled or cannot be opened. Reads then go directly to
/// the bucket.
async fn open(options: &ChunkCacheOptions) -> Option<Hybrid> {
    if options.memory_bytes == 0 && options.disk_bytes == 0 {
        return None;
    }
    if options.disk_bytes == 0 {
        return build(options, false).await.ok();
    }
    match build_on_disk(options).await {
        Ok(hybrid) => Some(hybrid),
        Err(error) => {
            let dir = options.dir.display();
            tracing::warn!(%error, %dir, "cannot open the disk cache; continuing without it");
            build(options, false).await.ok()
        }
    }
}

async fn build(options: &ChunkCacheOptions, on_disk: bool) -> foyer::Result<Hybrid> {
    let memory = usize::try_from(options.memory_bytes).unwrap_or(usize::MAX);
    let builder = HybridCacheBuilder::new()
        .with_name("strandline-chunks")
        .with_policy(HybridCachePolicy::WriteOnInsertion)
        .with_flush_on_close(true)
        .memory(memory)
        .with_shards(1)
        // S3-FIFO keeps new chunks in a separate, small queue, so a scan does not evict frequently
        // read chunks.
        .with_eviction_config(S3FifoConfig {
            // Keep new chunks long enough for a second reader that closely follows the first.
            small_queue_capacity_ratio: 0.25,
            ..S3FifoConfig::default()
        })
        .with_weighter(|_: &ChunkKey, chunk: &Bytes| chunk.len())
        .storage();
    if !on_disk {
        return builder.build().await;
    }
    let disk = usize::try_from(options.disk_bytes).unwrap_or(usize::MAX);
    let block = DISK_BLOCK_BYTES.min((disk / 4).max(1 << 20));
    let device = FsDeviceBuilder::new(&options.dir)
        .with_capacity(disk.max(block))
        .build()?;
    let engine = BlockEngineConfig::new(device)
        .with_block_size(block)
        .with_buffer_pool_size(BUFFER_POOL_BYTES.min(disk.max(block)))
        .with_admission_filter(StorageFilter::new().with_condition(SecondFetch::default()))
        .with_submit_queue_size_threshold(SUBMIT_QUEUE_BYTES.min(disk.max(block)))
        .with_indexer_shards(4);
    builder
        // foyer's other I/O engine busy-waits while it is idle.
        .with_io_engine_config(PsyncIoEngineConfig::new())
        .with_engine_config(engine)
        .with_recover_mode(RecoverMode::Quiet)
        .build()
        .await
}
