//! What the workers of all tables share.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use strandline_env::Shutdown;
use strandline_lake::{Catalog, Lake};
use strandline_metadata::{HISTORY_LEVEL, METADATA_VERSION, Metadata};
use strandline_types::TopicId;
use tokio::sync::Semaphore;

use crate::host::Host;
use crate::tiering::pace::Pace;

/// One step converts as much history as the rate allows in this time.
const HISTORY_SECONDS: u64 = 10;

/// What the workers of a broker share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) host: Host,
    pub(super) metadata: Metadata,
    pub(super) shutdown: Shutdown,
    pub(super) lake: Lake,
    pub(super) catalog: Option<Arc<Catalog>>,
    /// Limits the steps in progress, and therefore their memory.
    pub(super) turns: Semaphore,
    /// The bytes of history that were converted since the start.
    pub(super) history_bytes: AtomicU64,
    pub(super) pace: Mutex<Pace>,
    /// The partitions whose chains are known to have files of a table.
    pub(super) with_files: Mutex<HashSet<(TopicId, i32)>>,
}

impl Shared {
    /// Returns `true` if no broker can return to release 0.3.3.
    pub(super) fn has_format_2(&self) -> bool {
        self.metadata.image().features().level(METADATA_VERSION) >= HISTORY_LEVEL
    }

    /// Returns the bytes of history that a step may convert now.
    pub(super) fn allowed_history_bytes(&self) -> u64 {
        let rate = self
            .host
            .config
            .get()
            .strandline
            .table_history_bytes_per_second;
        let (converted, now_ms) = (
            self.history_bytes.load(Ordering::Relaxed),
            self.host.clock.monotonic_ms(),
        );
        rate.saturating_mul(HISTORY_SECONDS)
            * u64::from(self.pace.lock().allows(converted, rate, now_ms))
    }
}
