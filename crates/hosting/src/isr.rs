//! Asks the controller to add replicas to the ISR of partitions that this broker leads, or to remove them. Rules.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_env::Shutdown;
use strandline_telemetry::Throttle;

use crate::host::Host;
use crate::partition::Partition;

/// Longest time between two looks at the followers.
const LOOK: Duration = Duration::from_secs(1);

/// Shortest time between two requests to the controller: followers that catch up at the same time share one.
const REST: Duration = Duration::from_millis(5);

/// Reports after which a log line says who is missing.
const WAITS_BETWEEN_LINES: u32 = 20;

/// Time between two checks for partitions without a leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Time between two log lines about them, in ms.
const NO_LEADER_LINE_INTERVAL_MS: i64 = 30_000;

/// Works until shutdown.
pub fn start(host: &Host, shutdown: &Shutdown) {
    let (host, shutdown) = (host.clone(), shutdown.clone());
    let tasks = host.tasks.clone();
    tasks.spawn("keep replicas in sync", async move {
        shutdown
            .run_until(futures::future::join(
                work(&host),
                log_absent_leaders(&host),
            ))
            .await;
    });
}

/// Tells the controller where the logs of partitions without a leader end. When all replicas have said it, the one with the longest
/// log leads. `waits` counts how often others had not.
async fn report_ends(host: &Host, waits: &mut u32) {
    let ends = host.replicas.ends_without_leader();
    let partitions = ends.len();
    if partitions == 0 {
        *waits = 0;
        return;
    }
    match host.controller.report_log_ends(ends).await {
        Ok(awaited) if awaited.is_empty() => *waits = 0,
        Ok(awaited) => {
            *waits += 1;
            if waits.is_multiple_of(WAITS_BETWEEN_LINES) {
                tracing::warn!(
                    partitions,
                    ?awaited,
                    "no replica is sure to have all committed records: partitions wait until these brokers say what they have \
                     (kafka-leader-election --election-type unclean ends the wait)"
                );
            }
        }
        Err(error) => tracing::debug!(%error, "the controller did not learn where logs end"),
    }
}

/// Tells the operator about partitions that stay without a leader, and how to end the wait.
async fn log_absent_leaders(host: &Host) {
    let (lines, mut has_waited) = (Throttle::new(NO_LEADER_LINE_INTERVAL_MS), false);
    loop {
        host.clock.sleep(LEADER_CHECK_INTERVAL).await;
        let (partitions, awaited) = host.replicas.waiting_for_brokers();
        if has_waited && partitions > 0 && lines.pass(host.clock.monotonic_ms()).is_some() {
            tracing::warn!(
                partitions,
                ?awaited,
                "partitions have no leader, because only absent brokers have all committed records: start one of them, or accept \
                 the loss with kafka-leader-election --election-type unclean"
            );
        }
        has_waited = partitions > 0;
    }
}

/// Tells the controller which replicas are on a failed disk or damaged. Other replicas then lead, and no longer wait for these.
pub async fn report_failed(host: &Host) {
    let has_damage = host
        .replicas
        .neighbours()
        .has_damage
        .load(Ordering::Relaxed);
    if host.log_dirs.offline_count() == 0 && !host.replicas.has_broken() && !has_damage {
        return;
    }
    let failed = host.replicas.failed_replicas();
    if !failed.is_empty()
        && let Err(error) = host.controller.give_up_replicas(failed).await
    {
        tracing::debug!(%error, "the controller did not learn of failed replicas");
    }
}

/// Raises the leader epochs if older metadata made this broker a leader with an epoch that its log has passed. Followers take no
/// records of a later epoch than the leader's.
pub async fn raise_missing_epochs(host: &Host) {
    let missing = &host.replicas.neighbours().missing_epochs;
    let by = missing.swap(0, Ordering::Relaxed);
    if by == 0 {
        return;
    }
    tracing::warn!(
        by,
        "the metadata are older than the logs (a restored backup?): raising the leader epochs"
    );
    if host.controller.raise_leader_epochs(by).await.is_err() {
        missing.fetch_max(by, Ordering::Relaxed);
    }
}

/// Checks in the background whether a damaged batch holds a follower up.
fn check_stuck_follower(host: &Host, partition: &Arc<Partition>) {
    if let Some(offset) = partition.take_stuck_offset() {
        let (io, partition) = (host.io.clone(), Arc::clone(partition));
        host.tasks.spawn("check a batch", async move {
            // An error means that the broker stops.
            let _ = io.run(move || partition.check_batch(offset)).await;
        });
    }
}

async fn work(host: &Host) {
    let neighbours = host.replicas.neighbours();
    let (mut next_report, mut waits) = (host.clock.after(LOOK), 0);
    loop {
        let changed = neighbours.isr_may_change.notified();
        let _ = host.clock.timeout(LOOK, changed).await;
        // However often followers catch up meanwhile.
        if host.clock.instant() >= next_report {
            report_ends(host, &mut waits).await;
            report_failed(host).await;
            raise_missing_epochs(host).await;
            next_report = host.clock.after(LOOK);
        }
        host.clock.sleep(REST).await;
        let mut partitions = Vec::new();
        let (mut proposals, mut lagging) = (Vec::new(), BTreeSet::new());
        for partition in host.replicas.led() {
            check_stuck_follower(host, &partition);
            if let Some(proposal) = partition.propose_isr() {
                lagging.extend(partition.leaving(&proposal));
                proposals.push(proposal);
                partitions.push(Arc::clone(&partition));
            }
        }
        if proposals.is_empty() {
            continue;
        }
        if !lagging.is_empty() {
            tracing::info!(brokers = ?lagging, "followers are more than replica.lag.time.max.ms behind: asking to remove them from the ISR");
        }
        let accepted = match host.controller.alter_partitions(proposals).await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::debug!(%error, "the controller did not answer about replicas in sync");
                Vec::new()
            }
        };
        let mut accepted = accepted.into_iter();
        for partition in partitions {
            if accepted.next() != Some(true) {
                partition.isr_was_refused();
            }
        }
    }
}
