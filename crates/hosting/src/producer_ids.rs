//! Allocates unique ids for idempotent producers. Rules: T-5.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_metadata::{Metadata, ProducerIdBlock, RequestError};
use strandline_types::BrokerId;

use crate::disks::log_dirs::LogDirs;
use crate::host::Host;

/// Hands out producer ids from the block allocated to this broker (T-5).
#[derive(Debug)]
pub struct ProducerIds {
    broker_epoch: i64,
    node_id: BrokerId,
    /// The log directories also record which ids are allocated. This prevents reuse if the metadata
    /// is restored from an old backup.
    log_dirs: Arc<LogDirs>,
    /// Lower bound for new blocks.
    lowest: AtomicI64,
    block: Mutex<Option<ProducerIdBlock>>,
    fetching: tokio::sync::Mutex<()>,
    clock: Clock,
}

fn stopping() -> RequestError {
    RequestError::Unavailable("the broker is stopping".to_owned())
}

/// Upper bound of the ids that a broker allocates between restarts: 1,000 per second for 50 days.
const IDS_PER_RUN: i64 = 1 << 32;
/// Timeout for getting a block of ids, including time spent in the queue.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(30);
/// Producers wait this long for a hanging disk. The metadata already has the block.
const SAVE_WAIT: Duration = Duration::from_secs(1);

impl ProducerIds {
    /// Creates the allocator for this run of the broker.
    pub fn new(node_id: BrokerId, host: &Host) -> Self {
        Self {
            broker_epoch: host.controller.broker_epoch(),
            node_id,
            log_dirs: Arc::clone(&host.log_dirs),
            lowest: AtomicI64::new(0),
            block: Mutex::new(None),
            fetching: tokio::sync::Mutex::default(),
            clock: host.clock.clone(),
        }
    }

    /// Skips all ids that may have been allocated before this restart. Metadata restored from a
    /// backup may not know about them.
    ///
    /// The bucket can still hold producer state for such an id. If a new producer reused the id,
    /// its first batches could be dropped as duplicates. The new ids are derived from the broker
    /// epoch, which must therefore be higher than ever before.
    pub fn skip_lost(&self) {
        let lowest = self.broker_epoch.saturating_mul(IDS_PER_RUN);
        self.lowest.store(lowest, Ordering::Relaxed);
    }

    /// Returns an id that has never been used in the cluster.
    ///
    /// # Errors
    /// Fails if the allocation of a new block fails or times out.
    pub async fn next(&self, metadata: &Metadata) -> Result<i64, RequestError> {
        let next = self.wait_for_next(metadata);
        let next = self.clock.timeout(BLOCK_TIMEOUT, next).await;
        next.unwrap_or(Err(RequestError::Timeout))
    }

    async fn wait_for_next(&self, metadata: &Metadata) -> Result<i64, RequestError> {
        loop {
            if let Some(id) = self.take() {
                return Ok(id);
            }
            // All waiting requests share one allocation.
            let _fetching = self.fetching.lock().await;
            if let Some(id) = self.take() {
                return Ok(id);
            }
            let dirs = Arc::clone(&self.log_dirs);
            let known = metadata.image().producer_ids().next_producer_id();
            let seen = strandline_env::spawn_blocking(move || dirs.next_producer_id(known));
            let seen = seen.await.map_err(|_| stopping())?;
            let seen = seen.max(self.lowest.load(Ordering::Relaxed));
            let block = metadata
                .allocate_producer_ids(self.node_id, self.broker_epoch, seen)
                .await?;
            self.save(block.first + block.count).await;
            *self.block.lock() = Some(block);
        }
    }

    /// Records in every online directory that the ids below `next` are allocated.
    async fn save(&self, next: i64) {
        let saves = join_all(self.log_dirs.online().cloned().map(|dir| {
            strandline_env::spawn_blocking(move || {
                if let Err(error) = dir.note_next_producer_id(next) {
                    tracing::warn!(dir = %dir.path().display(), %error, "cannot save the producer ids in use");
                }
            })
        }));
        let _ = self.clock.timeout(SAVE_WAIT, saves).await;
    }

    fn take(&self) -> Option<i64> {
        let mut block = self.block.lock();
        let block = block.as_mut().filter(|b| b.count > 0)?;
        let id = block.first;
        block.first += 1;
        block.count -= 1;
        Some(id)
    }
}
