//! Background task that expands and shrinks the ISR of the partitions this broker leads. Rules: R-6
//! to R-8.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_env::Shutdown;
use strandline_metadata::AlterPartition;
use strandline_types::BrokerId;

use crate::host::Host;
use crate::partition::Partition;
use crate::partition::changed::Scanner;
use crate::replica_manager::ReplicaManager;
use crate::replication::leader::Leader;
use crate::suspicion;
use crate::tier_state::snapshot;
use crate::work::visits::{MAX_PERIOD_MS, Visits};

/// Maximum time between checks of the followers.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum time between requests to the controller, so that simultaneous ISR changes are batched.
const BATCH_DELAY: Duration = Duration::from_millis(5);

/// Number of log end reports between warnings about brokers that have not reported.
const REPORTS_PER_WARNING: u32 = 20;

/// Time between two checks for partitions without a leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Finds the ISRs that must change. Skips the partitions whose replicas all have the whole log.
#[derive(Debug)]
pub struct Checks(Visits);

/// The result of [`Checks::run`].
#[derive(Debug, Default)]
pub struct Findings {
    /// The number of checked partitions.
    pub checked: usize,
    /// The changes to request.
    pub proposals: Vec<AlterPartition>,
    /// The partition of each proposal.
    partitions: Vec<Arc<Partition>>,
    /// The followers that the proposals remove.
    lagging: BTreeSet<BrokerId>,
}

impl Default for Checks {
    fn default() -> Self {
        Self(Visits::new(
            Scanner::Isr,
            ReplicaManager::led_and_replicated,
        ))
    }
}

impl Checks {
    /// Checks the partitions that may need a change. The caller must request the proposed ones.
    pub fn run(&mut self, host: &Host) -> Findings {
        let Self(visits) = self;
        // Kafka checks all partitions this often.
        let period_ms = (host.replicas.broker_context().max_lag_ms() / 2).min(MAX_PERIOD_MS);
        let mut findings = Findings::default();
        for partition in visits.next(&host.replicas, snapshot::now(&host.clock), period_ms) {
            findings.checked += 1;
            check_stuck_follower(&partition);
            let leader = Leader::of(&partition);
            // A fetch may settle the partition at any time, so this precedes the last check.
            if !is_settled(&partition) {
                visits.repeat(&partition);
            }
            if let Some(proposal) = leader.propose_isr() {
                findings.lagging.extend(leader.leaving(&proposal));
                findings.proposals.push(proposal);
                findings.partitions.push(partition);
            }
        }
        findings
    }
}

fn is_settled(partition: &Partition) -> bool {
    let replica = partition.replica();
    let log_end = partition.log.log_end_offset();
    replica
        .term()
        .is_none_or(|term| term.isr.is_settled(log_end))
}

/// Starts the task, which runs until shutdown.
pub fn start(host: &Host, shutdown: &Shutdown) {
    let of = host.clone();
    let work = async move { tokio::join!(work(&of), log_absent_leaders(&of)) };
    host.tasks
        .spawn_until("keep replicas in sync", shutdown, work);
}

/// Reports the log end offsets of leaderless partitions to the controller. Once all replicas have
/// reported, the controller elects the replica with the longest log.
///
/// `waits` counts the consecutive calls in which the controller was still waiting for other
/// brokers. An empty report follows the last one, so that no later election uses old log ends.
async fn report_ends(host: &Host, waits: &mut u32, has_reported: &mut bool) {
    let ends = host.replicas.leaderless_log_ends();
    let partitions = ends.len();
    if !std::mem::replace(has_reported, partitions > 0) && partitions == 0 {
        *waits = 0;
        return;
    }
    match host.controller.report_log_ends(ends).await {
        Ok(awaited) if awaited.is_empty() => *waits = 0,
        Ok(awaited) => {
            *waits += 1;
            if waits.is_multiple_of(REPORTS_PER_WARNING) {
                tracing::warn!(
                    partitions,
                    ?awaited,
                    "all replicas may have lost records: the partitions have no leader until the awaited brokers report their log ends \
                     (strandline partitions elect --unclean ends the wait)"
                );
            }
        }
        Err(error) => tracing::debug!(%error, "failed to report log ends to the controller"),
    }
}

/// Logs a warning while partitions have no leader. The warning tells the operator what to do.
async fn log_absent_leaders(host: &Host) {
    let mut has_waited = false;
    loop {
        host.clock.tick(LEADER_CHECK_INTERVAL).await;
        let (partitions, awaited) = host.replicas.leaderless_partitions();
        if has_waited && partitions > 0 {
            tracing::warn!(
                partitions,
                ?awaited,
                suppressed = tracing::field::Empty,
                "partitions have no leader, because only absent or failed brokers have all committed records: start one of them, or accept \
                 the loss with strandline partitions elect --unclean"
            );
        }
        has_waited = partitions > 0;
    }
}

/// Records that a follower has sent a fetch, which also speaks for its idle partitions.
pub fn note_fetch(replicas: &ReplicaManager, follower: BrokerId, now_ms: i64) {
    let last_fetches = &replicas.broker_context().isr.last_fetches;
    last_fetches.lock().insert(follower, now_ms);
}

/// Returns `true` if a local replica may be damaged, halted or on a failed disk.
pub fn may_have_failed(host: &Host) -> bool {
    let has_damage = &host.replicas.broker_context().isr.has_damage;
    host.log_dirs.offline_count() > 0
        || host.log_dirs.halted_logs() > 0
        || host.replicas.has_broken()
        || has_damage.load(Ordering::Relaxed)
}

/// Reports replicas that are damaged or on a failed disk. The controller removes them from the ISR
/// and elects other leaders.
pub async fn report_failed(host: &Host) {
    if !may_have_failed(host) {
        return;
    }
    let failed = host.replicas.failed_replicas();
    let offline = host.replicas.offline_leaders();
    if !(failed.is_empty() && offline.is_empty())
        && let Err(error) = host.controller.give_up_replicas(failed, offline).await
    {
        tracing::debug!(%error, "cannot report failed replicas to the controller");
    }
}

/// Raises the leader epochs if a log that this broker leads has a newer epoch than the metadata.
///
/// This happens when the metadata is restored from a backup. Replication would then stall, because
/// followers reject records whose epoch is above the current leader epoch.
pub async fn raise_missing_epochs(host: &Host) {
    let missing = &host.replicas.broker_context().isr.missing_epochs;
    let by = missing.swap(0, Ordering::Relaxed);
    if by == 0 {
        return;
    }
    tracing::warn!(
        by,
        "the metadata is older than the logs (a restored backup?): raising the leader epochs"
    );
    if host.controller.raise_leader_epochs(by).await.is_err() {
        missing.fetch_max(by, Ordering::Relaxed);
    }
}

async fn count_strays(host: &Host) {
    if host
        .replicas
        .broker_context()
        .isr
        .has_new_strays
        .swap(false, Ordering::Relaxed)
    {
        let dirs = Arc::clone(&host.log_dirs);
        // An error means that the broker is stopping.
        let _ = host.io.run(move || dirs.remove_strays(&|_| false)).await;
    }
}

/// Asks for a check whether a damaged batch blocks a follower.
fn check_stuck_follower(partition: &Partition) {
    if let Some(offset) = Leader::of(partition).take_stuck_offset() {
        suspicion::suspect_offsets(partition, offset..offset + 1);
    }
}

async fn work(host: &Host) {
    let broker_context = host.replicas.broker_context();
    let mut next_report = host.clock.next_tick(CHECK_INTERVAL);
    let mut waits = 0;
    let mut has_reported = false;
    let mut checks = Checks::default();
    loop {
        let changed = broker_context.isr.may_change.notified();
        let is_woken = host.clock.timeout_at(next_report, changed).await.is_ok();
        // Report at a fixed interval, no matter how often followers wake this loop.
        if !is_woken || host.clock.instant() >= next_report {
            report_ends(host, &mut waits, &mut has_reported).await;
            report_failed(host).await;
            raise_missing_epochs(host).await;
            count_strays(host).await;
            next_report = host.clock.next_tick(CHECK_INTERVAL);
        }
        if is_woken {
            host.clock.sleep(BATCH_DELAY).await;
        }
        if broker_context.health.holds_isrs.load(Ordering::Relaxed) {
            continue;
        }
        let Findings {
            proposals,
            partitions,
            lagging,
            ..
        } = checks.run(host);
        if proposals.is_empty() {
            continue;
        }
        if !lagging.is_empty() {
            tracing::info!(brokers = ?lagging, "followers lag by more than replica.lag.time.max.ms: asking the controller to remove them from the ISR");
        }
        let accepted = match host.controller.alter_partitions(proposals).await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::debug!(%error, "ISR change request failed");
                Vec::new()
            }
        };
        let mut accepted = accepted.into_iter();
        for partition in partitions {
            if accepted.next() != Some(true) {
                Leader::of(&partition).on_isr_rejected();
            }
        }
    }
}
