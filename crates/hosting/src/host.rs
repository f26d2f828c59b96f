//! [`Host`], the shared context of the background tasks that work on a broker's partitions.

use std::sync::Arc;
use std::time::Duration;

use strandline_config::LiveConfig;
use strandline_env::{Clock, Pool, Tasks};
use strandline_types::millis_or_zero;

use crate::controller::Controller;
use crate::disks::log_dirs::LogDirs;
use crate::replica_manager::ReplicaManager;

/// The broker's partitions and the services that their background tasks share. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Host {
    /// The partitions.
    pub replicas: Arc<ReplicaManager>,
    /// The log directories.
    pub log_dirs: Arc<LogDirs>,
    /// Client for metadata changes.
    pub controller: Arc<Controller>,
    /// The current settings.
    pub config: Arc<LiveConfig>,
    /// The clock.
    pub clock: Clock,
    /// Thread pool for blocking disk I/O.
    pub io: Pool,
    /// Background tasks. If one panics, the broker exits with an error.
    pub tasks: Tasks,
}

impl Host {
    /// Lets partitions with transactions wait for the next cut of the recovery catalogue before
    /// they tier their records. Call this at startup, after each cut, and when the export stops.
    pub fn expect_cut(&self) {
        let config = self.config.get();
        let ours = &config.strandline;
        let is_on = ours.recovery_interval_ms > 0 && ours.recovery_untiered_enable;
        let by_ms = is_on.then(|| self.clock.monotonic_ms() + config.cut_timeout_ms());
        self.replicas
            .broker_context()
            .pressures
            .lock()
            .next_cut_by_ms = by_ms;
    }

    /// Returns `remote.log.manager.task.interval.ms`, but at most a second. Checking a partition is very cheap.
    pub(crate) fn scan_interval(&self) -> Duration {
        millis_or_zero(
            self.config
                .get()
                .settings
                .remote_log_manager_task_interval_ms
                .clamp(1, 1000),
        )
    }

    /// Waits until a broker needs a cut to free its disk.
    pub async fn until_cut_is_needed(&self) {
        self.replicas
            .broker_context()
            .urgent_work
            .take_cut
            .notified()
            .await;
    }

    /// Returns `false` if a rebuild has given the bucket another id, or if the id cannot be read.
    /// The broker must then not raise its leader epochs above those in the bucket.
    pub(crate) async fn owns_bucket(&self) -> bool {
        let Some(tier) = self.replicas.tier() else {
            return true;
        };
        let Some(known) = self.controller.bucket() else {
            return true;
        };
        let found = tier.find_identity().await;
        found.is_ok_and(|found| found.is_none_or(|found| found.id == known.id))
    }
}
