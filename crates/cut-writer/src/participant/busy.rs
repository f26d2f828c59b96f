//! Tiers a busy partition's new records during a cut, so that they are not uploaded for the cut too.
//!
//! **Consistency**: the cut afterwards adds whatever the chain still lacks. So the cut is complete
//! even if tiering fails.

use std::sync::Arc;

use strandline_cut::{Content, Resume};
use strandline_hosting::Host;
use strandline_partition::work::{CutWait, busy_bytes};
use strandline_types::{Offset, millis_or_zero};

use crate::participant::captured::Captured;

const CHECK_INTERVAL_MS: i64 = 20;

/// The uploads that one cut waits for.
#[derive(Debug)]
pub(crate) struct BusyUploads<'h> {
    host: &'h Host,
    wait: CutWait,
}

impl<'h> BusyUploads<'h> {
    /// Starts the time that the cut may wait.
    pub(crate) fn new(host: &'h Host) -> Self {
        let wait = CutWait::new(
            host.config.get().cut_timeout_ms(),
            host.clock.monotonic_ms(),
        );
        Self { host, wait }
    }

    /// Starts tiering a partition if it is busy. Returns `true` if the cut should [wait](Self::wait).
    pub(crate) async fn start(&self, captured: &Captured, resume: &Resume) -> bool {
        let partition = &captured.partition;
        let end = captured.offsets.end;
        let broker = self.host.config.get();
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
        let interval_ms = broker.strandline.recovery_interval_ms;
        let pressures = self.host.pressures();
        if let Some((bytes, roll_bytes)) = busy_bytes(interval_ms, is_delayed, &pressures)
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
        let whole = log.segments().suffix_from(from).bytes;
        whole >= bytes && {
            let found = self
                .host
                .io
                .run(move || log.reader().position_of(from))
                .await;
            matches!(found, Ok(Ok(Some(at))) if whole.saturating_sub(at.position) >= bytes)
        }
    }

    /// Waits for a partition's demanded uploads, unless they fail or stall.
    pub(crate) async fn wait(&mut self, captured: &Captured) {
        let partition = &captured.partition;
        let clock = &self.host.clock;
        while let Some(end) = partition.demanded_end()
            && partition.tiered_end() < captured.offsets.end
            && partition.can_tier_now(end)
        {
            let written = self
                .host
                .replicas
                .tier()
                .map_or(0, |tier| tier.written_bytes());
            let pressures = self.host.pressures();
            if partition.log().high_watermark() < end && !self.wait.allows_commit(CHECK_INTERVAL_MS)
            {
                return;
            }
            if !self
                .wait
                .allows_upload(written, &pressures, clock.monotonic_ms())
            {
                tracing::debug!(partition = %partition.id(), "the cut stops waiting for a slow upload");
                return;
            }
            // The last turn may have come before the commit.
            partition.tier_now(end, u64::MAX);
            clock.sleep(millis_or_zero(CHECK_INTERVAL_MS)).await;
        }
    }
}
