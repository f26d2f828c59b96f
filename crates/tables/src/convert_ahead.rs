//! Converts the records of a small upload before it starts, which saves the table its own commit.
//!
//! The upload waits only briefly, and never fails for the table. The table otherwise converts them from the bucket.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use strandline_partition::work::Memory;
use strandline_tiering::{JoinedRange, RemotePartition, SegmentSource};

use crate::table::Table;

const MAX_BYTES: u64 = 1 << 20;
const MAX_WAIT: Duration = Duration::from_secs(1);
/// After a timeout, the broker's uploads wait for no table during this time.
const PAUSE_MS: i64 = 20_000;

/// Returns a guard that keeps the table from its next step.
pub(crate) async fn convert(
    table: Memory,
    remote: &RemotePartition,
    range: &JoinedRange,
) -> Option<Box<dyn Send>> {
    let table: Arc<Table> = table.downcast().ok()?;
    let shared = &table.shared;
    let clock = &table.shared.host.clock;
    let is_paused = clock.monotonic_ms() < shared.slow_until_ms.load(Relaxed);
    let bytes = range.size_in_bytes();
    if bytes > MAX_BYTES || is_paused {
        return None;
    }
    let mut worker = Arc::clone(&table.worker)
        .try_lock_owned()
        .ok()
        .filter(|worker| worker.is_leader())?;
    let source = range.clone();
    let mut batches = vec![0; bytes as usize];
    let batches = shared
        .host
        .io
        .run(move || source.read_at(0, &mut batches).map(|()| batches))
        .await
        .ok()?
        .ok()?;
    let work = Box::pin(worker.convert_ahead(
        remote,
        range.base_offset()..range.next_offset(),
        batches.into(),
    ));
    match clock.timeout(MAX_WAIT, work).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            tracing::debug!(partition = %table.partition.id(), %error, "the table converts these records after their upload")
        }
        Err(_) => shared
            .slow_until_ms
            .store(clock.monotonic_ms() + PAUSE_MS, Relaxed),
    }
    // The worker must end before the table does.
    Some(Box::new((worker, table)))
}
