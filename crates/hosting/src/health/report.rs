//! Keeps the controller's record of this broker's health in line with the verdict.
//!
//! **Retries**: the task compares the verdict with the metadata again and again. That also corrects a
//! report that arrives late.

use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt};
use strandline_metadata::BrokerHealth;

use crate::health::disks;
use crate::host::Host;
use crate::partition::health_state::Verdict;
use crate::peers::{Answer, PeerBrokers, Question};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A report is repeated after this time, because the controller may have changed.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Reports until cancelled.
pub(super) async fn run(host: &Host, peer_brokers: &dyn PeerBrokers) {
    if !host.config.get().is_in_cluster() {
        return std::future::pending().await;
    }
    let mut verdicts = host.replicas.broker_context().health.verdict.subscribe();
    let mut is_disk_confirmed = false;
    let mut logged = Vec::new();
    loop {
        let next_check = host.clock.next_tick(CHECK_INTERVAL);
        let _ = host.clock.timeout_at(next_check, verdicts.changed()).await;
        let verdict = verdicts.borrow_and_update().clone();
        is_disk_confirmed = verdict.dirs.iter().any(|dir| dir.is_bad())
            && (is_disk_confirmed || confirm_disk_fault(host, peer_brokers).await);
        let health = describe(host, &verdict, is_disk_confirmed);
        log_change(host, &mut logged, &health);
        if host.controller.reported_health().as_ref() == Some(&health) {
            continue;
        }
        let reported = host.controller.report_health(health);
        match host.clock.timeout(REPORT_TIMEOUT, reported).await {
            Ok(Ok(())) => {}
            other => tracing::debug!(?other, "cannot report this broker's health yet"),
        }
    }
}

/// Returns `true` if another broker can write, and this one still cannot after that answer.
async fn confirm_disk_fault(host: &Host, peer_brokers: &dyn PeerBrokers) -> bool {
    let others = host.replicas.broker_context().others().into_iter();
    let answers: FuturesUnordered<_> = others
        .map(|id| peer_brokers.ask(id, Question::Disks))
        .collect();
    let can_write = |answer| async move { answer == Ok(Answer::Disks { can_write: true }) };
    answers.any(can_write).await && disks::has_fault_now(host)
}

fn describe(host: &Host, verdict: &Verdict, is_disk_confirmed: bool) -> BrokerHealth {
    let is_stuck =
        verdict.is_disk_hanging() && host.replicas.broker_context().health.is_image_stuck();
    let has_good_disk = is_disk_confirmed && !is_stuck && {
        let mut dirs = host.log_dirs.all().iter().zip(&verdict.dirs);
        dirs.any(|(dir, verdict)| !dir.is_offline() && !verdict.is_bad())
    };
    let on_bad_disks = has_good_disk.then(|| {
        let is_bad = |path: &std::path::Path| {
            verdict
                .dirs
                .iter()
                .any(|dir| dir.is_bad() && dir.path == path)
        };
        let partitions = host.replicas.led_and_followed();
        let on_bad = partitions
            .iter()
            .filter(|partition| is_bad(&partition.log.log_dir()));
        on_bad.map(|partition| partition.identity()).collect()
    });
    BrokerHealth {
        is_disk_full: is_disk_confirmed && verdict.is_disk_full(),
        is_disk_hanging: is_disk_confirmed && verdict.is_disk_hanging(),
        has_no_bucket: verdict.has_no_bucket,
        is_unreachable: verdict.is_unreachable,
        on_bad_disks,
    }
}

fn log_change(host: &Host, logged: &mut Vec<&'static str>, health: &BrokerHealth) {
    let reasons = [
        (health.is_disk_full, "disk_full"),
        (health.is_disk_hanging, "disk_hanging"),
        (health.has_no_bucket, "no_bucket"),
        (health.is_unreachable, "unreachable"),
    ];
    let reasons: Vec<_> = reasons
        .iter()
        .filter(|reason| reason.0)
        .map(|reason| reason.1)
        .collect();
    if reasons == *logged {
        return;
    }
    let advice = match (health.has_bad_disk(), health.has_no_bucket) {
        (true, _) => Some("check its disks"),
        (false, true) => Some("check its network path and credentials for the object store"),
        (false, false) => health
            .is_unreachable
            .then_some("check its firewall, its name and advertised.listeners"),
    };
    let store_error = host
        .replicas
        .broker_context()
        .health
        .store_error
        .lock()
        .clone();
    match advice {
        Some(advice) => tracing::error!(
            reason = reasons.join(","),
            store_error = health.has_no_bucket.then_some(store_error),
            "this broker is unhealthy: healthy in-sync replicas take over its partitions until the fault ends; {advice}"
        ),
        None => tracing::info!("this broker is healthy again"),
    }
    *logged = reasons;
}
