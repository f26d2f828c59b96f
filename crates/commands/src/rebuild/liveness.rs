//! Makes sure that the old cluster no longer writes to the bucket. All times are the store's.

use std::time::Duration;

use strandline_env::Clock;
use strandline_recovery::{BrokerRun, Catalogue};
use strandline_types::millis_or_zero;

use crate::rebuild::error::RebuildError;
use crate::rebuild::report::note;

/// The timeout of a cluster with default settings, for a heartbeat that is missing or damaged.
const DEFAULT_TIMEOUT_MS: i64 = 71_000;
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Waits until the cluster's last sign of life has expired. Fails if it gives another one.
pub(super) async fn wait_until_lost(
    catalogue: &Catalogue,
    runs: &[BrokerRun],
    clock: &Clock,
) -> Result<(), RebuildError> {
    let heartbeat = catalogue.heartbeat().await?;
    let beat_ms = heartbeat.map_or(0, |(_, modified_ms)| modified_ms);
    let has_ended = |run: &BrokerRun| run.run.is_some_and(|run| run.has_ended);
    if runs.iter().all(has_ended) && runs.iter().any(|run| run.modified_ms >= beat_ms) {
        return Ok(());
    }
    let running = runs.iter().filter(|run| !has_ended(run));
    let last_ms = running.map(|run| run.modified_ms).fold(beat_ms, i64::max);
    let timeout_ms = heartbeat
        .and_then(|it| it.0)
        .map_or(DEFAULT_TIMEOUT_MS, |it| it.timeout_ms);
    let wait_ms = last_ms
        .saturating_add(timeout_ms)
        .saturating_sub(catalogue.store_time_ms().await?);
    let wait = millis_or_zero(wait_ms);
    if !wait.is_zero() {
        note(&format!(
            "waiting {} s to be sure that the cluster has stopped",
            wait.as_secs() + 1
        ));
    }
    let started = clock.instant();
    loop {
        let remaining = wait.saturating_sub(clock.since(started));
        clock.sleep(remaining.min(POLL_INTERVAL)).await;
        let now = catalogue
            .runs(runs.iter().map(|run| run.key.clone()).collect())
            .await?;
        let has_started = now
            .iter()
            .zip(runs)
            .any(|(now, before)| now.run != before.run && !has_ended(now));
        if has_started || catalogue.heartbeat().await? != heartbeat {
            return Err(RebuildError::Refused(
                "the cluster is still alive and writes to the bucket: nothing was changed. Stop all its brokers first, or use --as-copy to \
                 create a second cluster".to_owned(),
            ));
        }
        if remaining <= POLL_INTERVAL {
            return Ok(());
        }
    }
}
