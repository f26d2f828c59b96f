//! Tiers a busy partition's new records during a cut, so that they are not uploaded to the catalogue too.
//!
//! **Consistency**: the export afterwards adds whatever the chain still lacks. So the cut is complete
//! even if tiering fails.

use std::sync::Arc;
use std::time::Duration;

use strandline_recovery::{Content, Resume};
use strandline_types::Offset;

use crate::export::captured::Captured;
use crate::host::Host;

/// A partition is busy if it has this much to export per ms of the interval: 500 kB/s.
const BYTES_PER_MS: u64 = 500;
/// The limits of that amount. A smaller object would be merged, and a larger one fills a pack by itself.
const BUSY_BYTES: (u64, u64) = (1 << 20, 16 << 20);
/// An upload that ends within a segment reads all its earlier batches for the producers' state. So a
/// segment of this size is rolled.
const ROLL_BYTES: u64 = 64 << 20;
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// A cut waits this long in total for the commits of rolled records.
const COMMIT_WAIT: Duration = Duration::from_secs(2);
/// While the store is the bottleneck, this much is enough. The disk needs these uploads soon anyway.
const BACKLOGGED_BYTES: u64 = 64 << 10;

/// The uploads that one cut waits for.
#[derive(Debug)]
pub struct BusyUploads<'h> {
    host: &'h Host,
    began_ms: i64,
    uncommitted: Duration,
    /// The bytes that the broker had written to the store at the last progress, and its monotonic time.
    progress: (u64, i64),
}

impl<'h> BusyUploads<'h> {
    /// Starts the time that the cut may wait.
    pub fn new(host: &'h Host) -> Self {
        let began_ms = host.clock.monotonic_ms();
        Self {
            host,
            began_ms,
            uncommitted: Duration::ZERO,
            progress: (0, began_ms),
        }
    }

    /// Starts tiering a partition if it is busy. Returns `true` if its export should [wait](Self::wait).
    pub async fn start(&self, captured: &Captured, resume: &Resume) -> bool {
        let (partition, end, broker) = (
            &captured.partition,
            captured.offsets.end,
            self.host.config.get(),
        );
        let content = captured.content(broker.strandline.recovery_untiered_enable);
        let from = resume
            .offsets
            .end
            .max(partition.tiered_end())
            .max(captured.offsets.start);
        if content != Content::Untiered || from >= end {
            return false;
        }
        let config = partition.config();
        let is_delayed = config.remote_copy_lag_ms != 0 || config.strandline_tier_max_delay_ms == 0;
        let bytes = (broker.strandline.recovery_interval_ms * BYTES_PER_MS)
            .clamp(BUSY_BYTES.0, BUSY_BYTES.1);
        let is_backlogged = self.host.replicas.neighbours().pressures().is_backlogged;
        let (bytes, roll_bytes) = if is_backlogged {
            (BACKLOGGED_BYTES, 0)
        } else {
            (bytes, ROLL_BYTES)
        };
        if (is_backlogged || !is_delayed)
            && self.has_bytes(captured, from, bytes).await
            && partition.can_tier_now(end)
            && captured
                .facts(resume, self.host)
                .check_room(content)
                .is_ok()
        {
            partition.tier_now(end, roll_bytes);
        }
        // A disk may have demanded the same records.
        partition.demanded_end() > Some(from)
    }

    async fn has_bytes(&self, captured: &Captured, from: Offset, bytes: u64) -> bool {
        let log = Arc::clone(captured.partition.log());
        let whole = log.suffix_from(from).bytes;
        whole >= bytes && {
            let found = self.host.io.run(move || log.position_of(from)).await;
            matches!(found, Ok(Ok(Some(at))) if whole.saturating_sub(at.position) >= bytes)
        }
    }

    /// Waits for a partition's demanded uploads, unless they fail or stall.
    pub async fn wait(&mut self, captured: &Captured) {
        let (partition, clock) = (&captured.partition, &self.host.clock);
        let timeout_ms = self.host.config.get().cut_timeout_ms();
        while let Some(end) = partition.demanded_end()
            && partition.tiered_end() < captured.offsets.end
            && partition.can_tier_now(end)
        {
            let written = self.host.replicas.tier().map_or(0, |it| it.written_bytes());
            let now_ms = clock.monotonic_ms();
            if written != self.progress.0 {
                self.progress = (written, now_ms);
            }
            let (max_ms, stall_ms) = match self
                .host
                .replicas
                .neighbours()
                .pressures()
                .is_near_watermark
            {
                // The store is the bottleneck, so a second upload would delay the cut and the producers.
                true => (i64::MAX, timeout_ms),
                false => (timeout_ms, timeout_ms / 2),
            };
            if partition.log().high_watermark() < end {
                self.uncommitted += CHECK_INTERVAL;
                if self.uncommitted > COMMIT_WAIT {
                    return;
                }
            }
            if now_ms - self.began_ms > max_ms || now_ms - self.progress.1 > stall_ms {
                tracing::debug!(partition = %partition.id(), "the cut stops waiting for a slow upload");
                return;
            }
            // The last turn may have come before the commit.
            partition.tier_now(end, u64::MAX);
            clock.sleep(CHECK_INTERVAL).await;
        }
    }
}
