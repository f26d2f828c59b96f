//! The options for opening a log directory.

use std::sync::Arc;

use strandline_env::Clock;
use strandline_types::BrokerId;

use crate::tail::TailBudget;

/// Options for opening a log directory.
#[derive(Debug, Clone)]
pub struct LogDirOptions {
    /// The cluster id. A directory of another cluster is rejected.
    pub cluster_id: String,
    /// The id of this node. A directory of another node is rejected.
    pub node_id: BrokerId,
    /// Memory for the newest batches, shared by all directories of the broker.
    pub tail: Arc<TailBudget>,
    /// Threads that load and recover logs at start.
    pub recovery_threads: usize,
    /// Maximum number of cached segment and index file handles.
    pub open_files: usize,
    /// Space reserved for recovering from a full disk. See [`DiskReserve`](crate::DiskReserve).
    pub reserve_bytes: u64,
    /// Whether a log with a damaged batch fails to load, so that the caller can repair it before a
    /// recovery removes records. See [`LogDir::load_again`](crate::LogDir::load_again).
    pub spares_damaged_logs: bool,
    /// Clock for the timers of the directory's threads.
    pub clock: Clock,
}

impl LogDirOptions {
    /// Creates options with default thread and file counts and no disk reserve.
    pub fn new(cluster_id: &str, node_id: BrokerId, tail: Arc<TailBudget>) -> Self {
        let recovery_threads = std::thread::available_parallelism().map_or(2, |n| n.get());
        Self {
            cluster_id: cluster_id.to_owned(),
            node_id,
            tail,
            recovery_threads,
            open_files: 256,
            reserve_bytes: 0,
            spares_damaged_logs: false,
            clock: Clock::system(),
        }
    }
}
