//! [`Host`], the shared context of the background tasks that work on a broker's partitions.

use std::sync::Arc;

use strandline_config::LiveConfig;
use strandline_env::{Clock, Pool, Tasks};

use crate::controller::Controller;
use crate::log_dirs::LogDirs;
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
