//! Fits the disk cache to its disk at the start. The cache itself opens only at the first cold read.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use strandline_config::BrokerConfig;
use strandline_tiering::trim_disk_cache;

/// Returns the cache's size, and frees the disk from an earlier, larger cache.
pub(super) fn prepare(config: &BrokerConfig, has_tier: bool) -> u64 {
    let wanted = match has_tier {
        true => config.strandline.cache_disk_bytes,
        false => 0,
    };
    let bytes = wanted.min(limit(config));
    let dir = config.cache_dir.display();
    if bytes < wanted {
        tracing::warn!(wanted, bytes, %dir, "strandline.cache.disk.bytes is too large for its disk: using a smaller cache");
    }
    if let Err(error) = trim_disk_cache(&config.cache_dir, bytes) {
        tracing::warn!(%error, %dir, "cannot delete the surplus files of the disk cache: they keep their space until they are deleted by hand");
    }
    bytes
}

/// The cache never gives space back, so a replay must not be able to fill a disk with logs.
fn limit(config: &BrokerConfig) -> u64 {
    let device = |path: &Path| {
        path.ancestors()
            .find_map(|ancestor| Some(ancestor.metadata().ok()?.dev()))
    };
    let has_logs = config
        .log_dirs
        .iter()
        .any(|log_dir| device(log_dir) == device(&config.cache_dir));
    match strandline_env::disk_total_bytes(&config.cache_dir) {
        0 => u64::MAX,
        total if has_logs => total / 2,
        total => total / 10 * 9,
    }
}
