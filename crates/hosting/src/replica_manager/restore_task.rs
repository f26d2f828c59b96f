//! Background task that restores partitions from the bucket if their local log is lost or may lack
//! records.

use std::collections::HashMap;
use std::time::Duration;

use strandline_env::{Backoff, BackoffOptions, Shutdown};
use strandline_log::LogError;
use strandline_types::TopicPartition;

use crate::disks::vouching::vouch_again;
use crate::host::Host;
use crate::replica_manager::restored_log::RestoreError;

/// Number of partitions that are restored concurrently.
const PARALLEL: usize = 16;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(200),
    max: Duration::from_secs(10),
    jitter: 0.2,
};

/// Starts the task, which restores queued partitions until shutdown.
pub fn start(host: &Host, shutdown: &Shutdown) {
    let (host, shutdown) = (host.clone(), shutdown.clone());
    host.tasks
        .clone()
        .spawn("restore from the bucket", async move {
            loop {
                let mut backoffs = HashMap::new();
                while let Some(wait) = restore_waiting(&host, &mut backoffs).await {
                    tokio::select! {
                        () = shutdown.cancelled() => return,
                        () = host.clock.sleep(wait) => {}
                    }
                }
                vouch_again(&host).await;
                tokio::select! {
                    () = shutdown.cancelled() => return,
                    () = host.replicas.restore_queued() => {}
                }
            }
        });
}

/// Tries once to restore each queued partition. Returns the delay before the next attempt, or
/// `None` if the queue was empty.
pub async fn restore_waiting(
    host: &Host,
    backoffs: &mut HashMap<TopicPartition, Backoff>,
) -> Option<Duration> {
    let waiting = host.replicas.to_restore();
    if waiting.is_empty() {
        return None;
    }
    let (mut wait, mut missing_epochs) = (Duration::ZERO, Vec::new());
    for some in waiting.chunks(PARALLEL) {
        let jobs = some.iter().map(|id| host.replicas.restore(id, &host.io));
        for (id, done) in some.iter().zip(futures::future::join_all(jobs).await) {
            let Err(error) = done else { continue };
            if matches!(error, RestoreError::Local(LogError::Deleted(_))) {
                continue;
            }
            if let RestoreError::OlderMetadata { bucket, ours } = error {
                missing_epochs.push((id, bucket.saturating_sub(ours) + 1));
                continue;
            }
            let backoff = backoffs
                .entry(id.clone())
                .or_insert_with(|| Backoff::new(BACKOFF));
            wait = wait.max(backoff.next_delay());
            // `Closed` needs no warning: the broker is stopping and retries at its next start.
            if !matches!(error, RestoreError::Local(LogError::Closed)) {
                tracing::warn!(partition = %id, %error, "the partition is not restored from the bucket yet, will try again");
            }
        }
    }
    // A newer epoch in the bucket can also mean that another broker leads by now. Catch up with the
    // controller, and keep only the partitions that this broker still leads.
    if !missing_epochs.is_empty() {
        let is_current = host.owns_bucket().await && host.controller.has_newest_metadata().await;
        let still_here = host.replicas.to_restore();
        missing_epochs.retain(|(id, _)| is_current && still_here.contains(id));
        if !is_current {
            wait = wait.max(Backoff::new(BACKOFF).next_delay());
        }
    }
    let by = missing_epochs.iter().map(|(_, by)| *by).max();
    if let Ok(by @ 1..) = u32::try_from(by.unwrap_or(0)) {
        tracing::warn!(
            by,
            "the metadata is older than the bucket (a restored backup?): raising the leader epochs"
        );
        if let Err(error) = host.controller.raise_leader_epochs(by).await {
            tracing::warn!(%error, "failed to raise the leader epochs, will try again");
            wait = wait.max(BACKOFF.base);
        }
    }
    Some(wait)
}
