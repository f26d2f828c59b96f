//! Caches chunks of segment objects in memory and on disk, using foyer.
//!
//! The cache opens on the first cold read and costs nothing until then. Chunks are verified against
//! the object's checksums before they are cached.
//!
//! **Crash safety**: foyer validates the entries on disk. Keys are never reused, so entries cannot
//! be stale.

mod admission;
mod files;
mod handle;

use std::path::PathBuf;

use bytes::Bytes;
use foyer::{
    BlockEngineConfig, DeviceBuilder, FsDeviceBuilder, HybridCache, HybridCacheBuilder,
    HybridCachePolicy, PsyncIoEngineConfig, RecoverMode, S3FifoConfig, StorageFilter,
};
use tokio::sync::{OnceCell, Semaphore};

use self::admission::SecondFetch;
use self::files::CacheFiles;
pub use self::files::trim_disk_cache;
use self::handle::SharedChunks;
pub(crate) use self::handle::{ChunkHandle, Promise};
use super::plan::ChunkKey;
use crate::metrics::TieringMetrics;

/// Concurrent reads of the disk cache. Each takes a thread and a buffer.
const DISK_READS: usize = 16;

/// Settings of the cache. A size of 0 disables that level.
#[derive(Debug, Clone)]
pub(crate) struct ChunkCacheOptions {
    pub(crate) dir: PathBuf,
    pub(crate) memory_bytes: u64,
    pub(crate) disk_bytes: u64,
    /// Memory for chunks on their way to the disk. foyer drops the writes that do not fit.
    pub(crate) write_bytes: u64,
    pub(crate) chunk_bytes: u64,
}

type Hybrid = HybridCache<ChunkKey, Bytes>;

/// The broker's cache of chunks.
pub(crate) struct ChunkCache {
    options: ChunkCacheOptions,
    hybrid: OnceCell<Option<Hybrid>>,
    shared: SharedChunks,
    disk_reads: Semaphore,
    metrics: TieringMetrics,
}

impl std::fmt::Debug for ChunkCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ChunkCache")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl ChunkCache {
    pub(crate) fn new(options: ChunkCacheOptions, metrics: TieringMetrics) -> Self {
        Self {
            options,
            hybrid: OnceCell::new(),
            shared: SharedChunks::default(),
            disk_reads: Semaphore::new(DISK_READS),
            metrics,
        }
    }

    /// Returns `true` if the chunk appears to be cached. Does no I/O.
    pub(crate) fn contains(&self, key: &ChunkKey) -> bool {
        self.opened().is_some_and(|hybrid| hybrid.contains(key))
    }

    /// Returns the chunk if it is in memory or being fetched.
    pub(crate) fn find(&self, key: &ChunkKey) -> Option<ChunkHandle> {
        let cached = self.opened().and_then(|hybrid| hybrid.memory().get(key));
        let cached = cached.map(|entry| ChunkHandle::Ready(entry.value().clone()));
        let found = cached.or_else(|| self.shared.find(key))?;
        self.metrics.cache_hits.inc();
        Some(found)
    }

    /// Returns a handle to the chunk. With a promise, the caller must load or download the chunk.
    pub(crate) fn claim(&self, key: ChunkKey) -> (ChunkHandle, Option<Promise>) {
        match self.find(&key) {
            Some(handle) => (handle, None),
            None => self.shared.claim(key),
        }
    }

    /// Reads a chunk from the disk. Opens the cache if necessary.
    pub(crate) async fn load(&self, key: ChunkKey) -> Option<Bytes> {
        let hybrid = self
            .hybrid
            .get_or_init(|| Box::pin(open(&self.options)))
            .await;
        if let Some(hybrid) = hybrid.as_ref().filter(|hybrid| hybrid.contains(&key)) {
            let _turn = self.disk_reads.acquire().await;
            match hybrid.get(&key).await {
                Ok(Some(entry)) => {
                    self.metrics.cache_hits.inc();
                    return Some(entry.value().clone());
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::debug!(%error, "cannot read a chunk from the disk cache; downloading it")
                }
            }
        }
        self.metrics.cache_misses.inc();
        None
    }

    /// Caches a verified chunk that [`ChunkCache::load`] has not found.
    pub(crate) fn insert(&self, key: ChunkKey, chunk: &Bytes) {
        if let Some(hybrid) = self.opened() {
            hybrid.insert(key, chunk.clone());
        }
    }

    /// Flushes and closes the disk cache.
    pub(crate) async fn close(&self) {
        if let Some(hybrid) = self.opened()
            && let Err(error) = hybrid.close().await
        {
            tracing::warn!(%error, "the chunk cache did not close cleanly");
        }
    }

    fn opened(&self) -> Option<&Hybrid> {
        self.hybrid.get()?.as_ref()
    }
}

/// Builds the cache with its disk level. Creates the directory first, because foyer would panic if
/// creating the directory failed.
async fn build_on_disk(options: &ChunkCacheOptions, files: CacheFiles) -> Result<Hybrid, String> {
    let dir = options.dir.clone();
    let made =
        strandline_env::spawn_blocking(move || strandline_env::files::create_folders(&dir)).await;
    made.map_err(|error| error.to_string())?
        .map_err(|error| error.to_string())?;
    build(options, Some(files))
        .await
        .map_err(|error| error.to_string())
}

/// Opens the cache. Returns `None` if it is disabled or cannot be opened. Reads then go directly to
/// the bucket.
async fn open(options: &ChunkCacheOptions) -> Option<Hybrid> {
    if options.memory_bytes == 0 && options.disk_bytes == 0 {
        return None;
    }
    let Some(files) = CacheFiles::within(options.disk_bytes) else {
        return build(options, None).await.ok();
    };
    match build_on_disk(options, files).await {
        Ok(hybrid) => Some(hybrid),
        Err(error) => {
            let dir = options.dir.display();
            tracing::warn!(%error, %dir, "cannot open the disk cache; continuing without it");
            build(options, None).await.ok()
        }
    }
}

async fn build(options: &ChunkCacheOptions, files: Option<CacheFiles>) -> foyer::Result<Hybrid> {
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
    let Some(CacheFiles { count, file_bytes }) = files else {
        return builder.build().await;
    };
    let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    let device = FsDeviceBuilder::new(&options.dir)
        .with_capacity(size(count * file_bytes))
        .build()?;
    // foyer has a queue and two buffers.
    let third = size((options.write_bytes / 3).clamp(1 << 20, count * file_bytes));
    let admission = SecondFetch::new(options.disk_bytes / options.chunk_bytes);
    let engine = BlockEngineConfig::new(device)
        .with_block_size(size(file_bytes))
        .with_buffer_pool_size(third)
        .with_admission_filter(StorageFilter::new().with_condition(admission))
        .with_submit_queue_size_threshold(third)
        .with_indexer_shards(4);
    builder
        // foyer's other I/O engine busy-waits while it is idle.
        .with_io_engine_config(PsyncIoEngineConfig::new())
        .with_engine_config(engine)
        .with_recover_mode(RecoverMode::Quiet)
        .build()
        .await
}
