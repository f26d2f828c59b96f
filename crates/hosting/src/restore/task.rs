//! Background task that restores partitions from the bucket if their local log is lost or may lack
//! records.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use strandline_cut::NewestCut;
use strandline_env::{Backoff, BackoffOptions, PoolError, Shutdown};
use strandline_log::LogError;
use strandline_types::{TRANSACTION_STATE_TOPIC, TopicPartition};

use crate::completeness::mark_complete_again;
use crate::host::Host;
use crate::restore::rewind::rewind;
use crate::restore::{late_answers, partition};
use crate::restore_state::coordinators::Coordinators;
use crate::restore_state::error::RestoreError;
use crate::restore_state::waiting::Obstacle;
use crate::work::scheduler::log_violation;

/// Number of partitions that are restored concurrently.
const PARALLEL: usize = 16;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(200),
    max: Duration::from_secs(10),
    jitter: 0.2,
};
/// New metadata ends a backoff, but no sooner than this.
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// One attempt logs this many partitions for each kind of failure.
const MAX_LINES: usize = 10;
/// How often unsettled replicas are checked.
const SETTLE_INTERVAL: Duration = Duration::from_secs(1);
/// How long the partitions wait before the first line about them. An election takes about two seconds.
const FIRST_LINE_AFTER: Duration = Duration::from_secs(4);
const LINE_INTERVAL: Duration = Duration::from_secs(30);

/// Starts the task, which restores queued partitions until shutdown.
pub fn start(host: &Host, coordinators: Arc<dyn Coordinators>, shutdown: &Shutdown) {
    let of = host.clone();
    let work = async move {
        tokio::join!(
            work(&of, &*coordinators),
            late_answers::collect(&of, &*coordinators),
            log_waiting(&of)
        )
    };
    host.tasks
        .spawn_until("restore from the bucket", shutdown, work);
}

async fn work(host: &Host, coordinators: &dyn Coordinators) {
    loop {
        let mut backoffs = HashMap::new();
        while let Some(wait) = restore_waiting(host, coordinators, &mut backoffs).await {
            let queued = host.clock.timeout(wait, host.replicas.restore_queued());
            if wait.is_zero() {
                let _ = queued.await;
            } else {
                let _ = tokio::join!(queued, host.clock.sleep(MIN_PAUSE));
            }
        }
        mark_complete_again(host).await;
        let mut queued = std::pin::pin!(host.replicas.restore_queued());
        loop {
            if !host.replicas.broker_context().unsettled_replicas.has_any() {
                break queued.await;
            }
            if host
                .clock
                .timeout(SETTLE_INTERVAL, &mut queued)
                .await
                .is_ok()
            {
                break;
            }
            settle(host).await;
        }
    }
}

async fn settle(host: &Host) {
    if host.replicas.broker_context().unsettled_replicas.has_any() {
        let replicas = Arc::clone(&host.replicas);
        let dirs = Arc::clone(&host.log_dirs);
        let job = move || {
            replicas
                .broker_context()
                .unsettled_replicas
                .settle(&dirs, |key| replicas.is_settled(key))
        };
        // This fails if the broker is stopping. The replicas then stay unsettled for the next start.
        let _ = host.io.run(job).await;
    }
}

/// Tells the operator of the partitions that only a decision brings back. Disks are lost only while
/// the broker is stopped, so this ends when the replicas of its start are settled.
async fn log_waiting(host: &Host) {
    let mut pause = FIRST_LINE_AFTER;
    while host.replicas.broker_context().unsettled_replicas.has_any() {
        host.clock
            .sleep(std::mem::replace(&mut pause, LINE_INTERVAL))
            .await;
        let mut waiting = host.replicas.waiting_for_restore();
        waiting.retain(|(_, obstacle)| *obstacle == Obstacle::Consent);
        let first: Vec<_> = waiting
            .iter()
            .take(10)
            .map(|entry| entry.0.to_string())
            .collect();
        if !waiting.is_empty() {
            tracing::error!(
                partitions = waiting.len(),
                ?first,
                "partitions are offline, because their logs were on disks that are empty or not mounted: start the brokers with \
                 their old disks, or run 'strandline restore' to continue from the bucket"
            );
        }
    }
}

/// Tries once to restore each queued partition. Returns the delay before the next attempt, or
/// `None` if the queue was empty.
pub async fn restore_waiting(
    host: &Host,
    coordinators: &dyn Coordinators,
    backoffs: &mut HashMap<TopicPartition, Backoff>,
) -> Option<Duration> {
    settle(host).await;
    let mut waiting = host.replicas.to_restore();
    if waiting.is_empty() {
        return None;
    }
    let mut wait = Duration::ZERO;
    let mut missing_epochs = Vec::new();
    let mut lines = HashMap::new();
    let newest = host.replicas.tier().map(|tier| NewestCut::new(tier));
    // The rewinds of the later partitions need the coordinators in the earlier ones.
    let rank = |id: &TopicPartition| {
        (
            id.topic.as_str() != TRANSACTION_STATE_TOPIC,
            !id.topic.is_internal(),
        )
    };
    waiting.sort_by_key(rank);
    for some in waiting
        .chunk_by(|a, b| rank(a) == rank(b))
        .flat_map(|same_rank| same_rank.chunks(PARALLEL))
    {
        for (id, done) in restore_some(host, coordinators, some, newest.as_ref()).await {
            let Err(error) = done else { continue };
            let is_first = !backoffs.contains_key(id);
            let backoff = backoffs
                .entry(id.clone())
                .or_insert_with(|| Backoff::new(BACKOFF));
            // The next attempt has other metadata. It needs a pause only if it fails too.
            let is_outdated = matches!(
                error,
                RestoreError::Local(LogError::Deleted(_))
                    | RestoreError::Superseded
                    | RestoreError::OlderMetadata { .. }
            );
            if !is_outdated {
                wait = wait.max(backoff.next_delay());
                let seen = lines
                    .entry(std::mem::discriminant(&error))
                    .or_insert(0_usize);
                *seen += usize::from(!matches!(error, RestoreError::NeedsConsent));
                if *seen <= MAX_LINES {
                    log_failure(id, &error);
                }
                continue;
            }
            if !is_first {
                wait = wait.max(BACKOFF.base);
            }
            if let RestoreError::OlderMetadata { bucket, ours } = error {
                missing_epochs.push((id, bucket.saturating_sub(ours) + 1));
            }
        }
    }
    let unlogged: usize = lines
        .values()
        .map(|all| all.saturating_sub(MAX_LINES))
        .sum();
    if unlogged > 0 {
        tracing::info!(
            partitions = unlogged,
            "more partitions are not restored yet: 'strandline restore --dry-run' lists them"
        );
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

/// Compares partitions with the bucket, rewinds them together, and starts them.
async fn restore_some<'a>(
    host: &Host,
    coordinators: &dyn Coordinators,
    ids: &'a [TopicPartition],
    newest: Option<&NewestCut>,
) -> Vec<(&'a TopicPartition, Result<(), RestoreError>)> {
    let accepts_loss = || {
        host.replicas
            .broker_context()
            .unsettled_replicas
            .accepts_loss()
    };
    let accepted = accepts_loss();
    let obstacles = &host.replicas.obstacles;
    let mut results = Vec::new();
    let mut jobs = Vec::new();
    for id in ids {
        match host
            .replicas
            .queued(id)
            .map(|queued| (queued.image.leader_epoch, queued))
        {
            None => obstacles.set(id, -1, &Ok(())),
            // Only an operator's command lets it continue.
            Some((epoch, _)) if obstacles.halted_in(id) == Some(epoch) => {
                results.push((id, Err(RestoreError::NeedsConsent)))
            }
            Some((epoch, queued)) => jobs
                .push(async move { ((id, epoch), partition::restore(host, queued, newest).await) }),
        }
    }
    let mut ready = Vec::new();
    let mut keys = Vec::new();
    let mut rewinding = Vec::new();
    for (key, compared) in futures::future::join_all(jobs).await {
        match compared {
            Ok(compared) if compared.queued.must_rewind => {
                keys.push(key);
                rewinding.push(compared);
            }
            other => ready.push((key, other)),
        }
    }
    if !rewinding.is_empty() {
        let settled = rewind(host, coordinators, &rewinding)
            .await
            .into_iter()
            .zip(rewinding);
        ready.extend(
            keys.into_iter()
                .zip(settled.map(|(result, compared)| result.map(|()| compared))),
        );
    }
    for ((id, epoch), compared) in ready {
        let result = async { partition::start(host, compared?).await }.await;
        let result = match result {
            // The operator's consent has overtaken this attempt.
            Err(RestoreError::Loss(_)) if !accepted && accepts_loss() => {
                Err(RestoreError::Superseded)
            }
            result => result,
        };
        obstacles.set(id, epoch, &result);
        results.push((id, result));
    }
    results
}

/// Returns the number of partitions whose restore has stopped, because it would have broken an invariant.
pub fn halted(host: &Host) -> usize {
    let queued = host.replicas.to_restore().into_iter();
    queued
        .filter_map(|id| host.replicas.obstacles.halted_in(&id))
        .count()
}

fn log_failure(partition: &TopicPartition, error: &RestoreError) {
    match error {
        // The broker is stopping, and retries at its next start.
        RestoreError::Local(LogError::Closed) | RestoreError::Panicked(PoolError::Stopped(_)) => {}
        RestoreError::NeedsConsent => {}
        RestoreError::Violated(why) => log_violation(partition, "restore", why),
        RestoreError::Loss(_) => {
            tracing::error!(%partition, %error, "the partition stays offline: repair the cause, or run 'strandline restore --accept-loss'");
        }
        _ => {
            tracing::warn!(%partition, %error, "the partition is not restored from the bucket yet, will try again")
        }
    }
}
