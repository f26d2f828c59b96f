//! Divides `strandline.memory.bytes` among the broker's caches and pools.
//!
//! `docs/reference/configs.md` lists the defaults. The sizes are limits, and no pool takes memory
//! before it is used.

const MIB: u64 = 1 << 20;

/// The sizes of the pools that have no setting of their own, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PoolSizes {
    /// Downloads for cold reads that find no free read-ahead memory.
    pub fill_bytes: u64,
    /// The unsent parts of the chunks that responses hold.
    pub response_slack_bytes: u64,
    /// The parsed indexes of segment objects.
    pub index_cache_bytes: u64,
    /// Chunks on their way to the disk cache.
    pub cache_write_bytes: u64,
    /// Free buffers for downloads. Responses have as many.
    pub idle_buffer_bytes: u64,
    /// Fetch sessions.
    pub fetch_session_bytes: u64,
    /// The next batches of share partitions.
    pub share_buffer_bytes: u64,
    /// The downloads and the new objects of compaction in the bucket.
    pub compaction_bytes: u64,
    /// Responses to followers on their way to the bucket. Those from leaders have as much.
    pub parcel_bytes: u64,
    /// The hashes of the records that no run of a search index covers yet.
    pub recent_hash_bytes: u64,
}

impl PoolSizes {
    pub(crate) fn of(memory_bytes: u64, read_ahead_bytes: u64) -> Self {
        let part = |divisor, min_mib, max_mib| part(memory_bytes, divisor, min_mib, max_mib);
        Self {
            fill_bytes: part(32, 8, 128),
            response_slack_bytes: part(256, 1, 128),
            // Each reader needs the indexes of its segment.
            index_cache_bytes: part(32, 4, 32).max(read_ahead_bytes / 8),
            cache_write_bytes: part(64, 4, 384),
            idle_buffer_bytes: part(64, 4, 64),
            share_buffer_bytes: part(32, 8, 256),
            compaction_bytes: part(16, 32, 1024),
            parcel_bytes: part(16, 16, 1024),
            recent_hash_bytes: part(16, 8, 2048),
            fetch_session_bytes: part(16, 16, 256),
        }
    }
}

/// Returns the defaults of the settings that depend on the memory and the processors.
pub(crate) fn defaults(
    memory_bytes: u64,
    largest_request: u64,
    processors: u64,
) -> [(&'static str, u64); 8] {
    let part = |divisor, min_mib, max_mib| part(memory_bytes, divisor, min_mib, max_mib);
    let requests = largest_request
        .saturating_mul(2)
        .clamp(memory_bytes / 8, memory_bytes / 4);
    let table_workers = if memory_bytes < 2048 * MIB { 1 } else { 2 };
    [
        ("queued.max.request.bytes", requests.max(largest_request)),
        ("log.cleaner.dedupe.buffer.size", part(32, 4, 128)),
        ("strandline.cache.memory.bytes", part(32, 4, 512)),
        (
            "strandline.read.ahead.memory.bytes",
            part(16, 128, 64 * processors.max(16)).min(memory_bytes / 8),
        ),
        (
            "strandline.upload.memory.bytes",
            part(16, 32, 128 * processors.max(4)),
        ),
        (
            "remote.log.manager.copier.thread.pool.size",
            2 * processors.max(5),
        ),
        ("strandline.tail.memory.bytes", part(128, 16, 64)),
        ("strandline.table.workers", table_workers),
    ]
}

fn part(memory_bytes: u64, divisor: u64, min_mib: u64, max_mib: u64) -> u64 {
    (memory_bytes / divisor).clamp(min_mib * MIB, max_mib * MIB)
}
