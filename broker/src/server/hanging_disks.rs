//! Names the disks that delay a start or a stop. The broker's health checks do not run then.

use std::path::PathBuf;

use futures::future::join_all;
use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_log::DiskWatch;
use strandline_types::millis_or_zero;

/// Logs an error for each directory that stops responding. Never returns.
pub(super) async fn log<T>(config: &BrokerConfig, clock: &Clock) -> T {
    let timeout = millis_or_zero(config.strandline.disk_timeout_ms);
    let watch = async |dir: &PathBuf| {
        loop {
            clock.sleep(timeout / 4).await;
            let path = dir.clone();
            let probe = strandline_env::spawn_blocking(move || DiskWatch::probe_at(&path));
            if clock.timeout(timeout, probe).await.is_err() {
                return tracing::error!(dir = %dir.display(), "the disk hangs: this broker can neither start nor stop until it responds; check the disk");
            }
        }
    };
    let dirs = config.log_dirs.iter().chain([&config.metadata_log_dir]);
    join_all(dirs.map(watch)).await;
    std::future::pending().await
}
