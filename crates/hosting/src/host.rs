//! [`Host`], the shared context of the background tasks that work on a broker's partitions.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::LiveConfig;
use strandline_env::{Clock, Pool, Tasks};
use strandline_partition::Now;
use strandline_partition::work::Pressures;
use strandline_types::{BrokerId, millis_or_zero};

use crate::controller::Controller;
use crate::disks::log_dirs::LogDirs;
use crate::partition::broker_context::ConvertAhead;
use crate::replica_manager::ReplicaManager;
use crate::tier_state::snapshot;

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
    /// Lets partitions with transactions wait for the next cut before
    /// they tier their records. Call this at startup, after each cut, and when the cuts stop.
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

    /// Returns this broker's id.
    pub fn node_id(&self) -> BrokerId {
        self.replicas.broker_context().node_id
    }

    /// Returns the path of the bucket, if it is a local directory.
    pub fn store_folder(&self) -> Option<&Path> {
        self.replicas.broker_context().store_folder.as_deref()
    }

    /// Returns what slows this broker's background work now.
    pub fn pressures(&self) -> Pressures {
        self.replicas.broker_context().pressures()
    }

    /// Returns the time by both of this broker's clocks.
    pub fn now(&self) -> Now {
        snapshot::now(&self.clock)
    }

    /// Returns the time by which records may expire, or `None` until the second clock was read (H-2).
    pub fn confirmed_ms(&self, now: Now) -> Option<i64> {
        let second_clock = &self.replicas.broker_context().second_clock;
        second_clock.confirmed_ms(now)
    }

    /// Lets the tables see each upload before it starts.
    pub fn convert_ahead_with(&self, convert: ConvertAhead) {
        let _ = self.replicas.broker_context().convert_ahead.set(convert);
    }

    /// Returns `remote.log.manager.task.interval.ms`, but at most a second. Checking a partition is very cheap.
    pub fn scan_interval(&self) -> Duration {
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
    pub async fn owns_bucket(&self) -> bool {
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
