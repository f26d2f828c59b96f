//! The findings about the nodes, each with a next action as in `docs/operations/alerts.md`.

use std::collections::BTreeMap;

use strandline_config::HTTP_LISTENER;
use strandline_reports::health::Severity::{Critical, Warning};
use strandline_reports::health::{Broker, BrokerState, Finding, Health, Severity, brokers};
use strandline_types::BrokerId;

use crate::reports::messages::Status;

const MIN_FREE_PERCENT: u64 = 15;
const STALE_RECOVERY_MS: i64 = 300_000;
const LAGGING_IMPORT_MS: i64 = 300_000;
pub(super) const DOCTOR: &str = "strandline doctor --config server.properties";

/// A fault that brokers report: its test, its severity, what they do, the action and its command.
type Fault = (
    fn(&Status) -> bool,
    Severity,
    &'static str,
    &'static str,
    &'static str,
);

const FAULTS: [Fault; 16] = [
    (
        |status| status.failed_logs > 0,
        Critical,
        "Logs have failed or cannot be opened",
        "The broker's log names the partitions and the cause. Repair it, and restart the broker.",
        "",
    ),
    (
        |status| status.partitions_to_restore > 0,
        Critical,
        "Partitions are offline because their logs are lost",
        "Mount the old disks and restart the brokers. If the disks are lost, restore the partitions from the bucket.",
        "strandline restore --dry-run",
    ),
    (
        |status| status.is_store_failing && status.store_fault.is_none(),
        Critical,
        "Requests to the bucket fail",
        "Check the store, the credentials and the network. Records stay on the disks until uploads work again.",
        DOCTOR,
    ),
    (
        |status| status.is_unreachable,
        Critical,
        "Connections from the other brokers fail",
        "Check the firewall, the name service and advertised.listeners.",
        "",
    ),
    (
        |status| status.is_metadata_log_hanging,
        Critical,
        "The metadata log cannot be written",
        "Repair that disk, and stop no other voter until then.",
        "",
    ),
    (
        |status| status.damaged_in_bucket > 0,
        Critical,
        "Objects in the bucket are damaged or missing, and no disk has replaced them",
        "The broker's log names the objects and their offsets. Restore earlier versions of them while the bucket keeps those.",
        "strandline verify",
    ),
    (
        |status| status.damaged_on_disk > 0,
        Critical,
        "Records on the disks are damaged, and no intact copy has been found",
        "The broker's log names the partitions and the offsets. Start their other replicas, and check the bucket.",
        "",
    ),
    (
        |status| status.has_refused_tls_files && status.refused_tls_files.is_empty(),
        Warning,
        "Changed TLS files are unusable",
        "The broker's log names the cause. Correct the files before a restart, which would load them.",
        "",
    ),
    (
        |status| status.unserved_partitions > status.partitions_to_restore + status.failed_logs,
        Warning,
        "Some logs are not open",
        "New partitions open by themselves. If this lasts, the broker's log names the partitions and the cause.",
        "",
    ),
    (
        |status| status.are_dead_letters_failing,
        Warning,
        "A share group cannot write its dead letters",
        "The broker's log names the group and the cause. The queue stops until its dead-letter topic works.",
        "",
    ),
    (
        |status| status.failing_partitions > 0 && status.store_fault.is_none(),
        Warning,
        "Uploads of some partitions keep failing",
        "The broker's log names the partitions and the cause. Their records stay on the disks.",
        "",
    ),
    (
        |status| status.overdue_partitions > 0,
        Warning,
        "Uploads are overdue",
        "Check the bucket. An open transaction also blocks a partition's uploads.",
        DOCTOR,
    ),
    (
        |status| status.recovery.kept_cuts > 0,
        Warning,
        "The cluster keeps cuts with records that partitions have lost",
        "Read the records that you need from a copy of the cluster, and then purge the cuts.",
        "strandline cut --list",
    ),
    (
        |status| status.logs_set_aside > 0,
        Warning,
        "Logs are set aside",
        "Read the records that you need from the directories that end in -stray, and then delete those.",
        "",
    ),
    (
        |status| status.import_lag_ms > LAGGING_IMPORT_MS,
        Warning,
        "The import has not caught up with its source for five minutes",
        "That is normal during the first copy. Otherwise a failover now would lose the records since then.",
        "strandline import status",
    ),
    (
        |status| !status.is_store_watched,
        Severity::Ok,
        "An older release can miss an unusable bucket",
        "Finish the upgrade.",
        "",
    ),
];

pub(super) fn of_brokers(health: &Health, reports: &[(BrokerId, Status)]) -> Vec<Finding> {
    let mut all = of_nodes(health);
    for (is_on, severity, what, action, command) in FAULTS {
        let affected = reports.iter().filter(|report| is_on(&report.1));
        let ids = Vec::from_iter(affected.map(|report| report.0));
        if !ids.is_empty() {
            all.push(Finding {
                command: (!command.is_empty()).then(|| command.to_owned()),
                ..Finding::new(severity, format!("{what} on {}.", brokers(ids)), action)
            });
        }
    }
    all
}

pub(super) fn of_recovery(health: &Health, reports: &[(BrokerId, Status)]) -> Option<Finding> {
    let first_start_ms = reports.iter().map(|report| report.1.started_ms).min();
    let age_ms = health.as_of_ms - health.recovery_point_ms.or(first_start_ms)?;
    let interval_ms = health.recovery_interval_ms;
    if interval_ms <= 0 || age_ms <= STALE_RECOVERY_MS.max(interval_ms.saturating_mul(2)) {
        return None;
    }
    let summary = format!(
        "The recovery point is at least {} minutes old, so the loss of all disks would lose more.",
        age_ms / 60_000
    );
    Some(Finding {
        command: Some("strandline cut".to_owned()),
        ..Finding::new(Warning, summary, "Take a cut to see what prevents it.")
    })
}

/// Stands for the faults that a user without Describe on the cluster may not see.
pub(super) fn hidden_fault() -> Finding {
    let summary = "The cluster has a fault, whose details need Describe on the cluster.";
    let action = "Repeat the command as a user with that permission.";
    Finding::new(Critical, summary.to_owned(), action)
}

fn of_nodes(health: &Health) -> Vec<Finding> {
    let mut all = Vec::new();
    let mut add = |severity, summary, action| all.push(Finding::new(severity, summary, action));
    for broker in &health.brokers {
        let id = broker.id;
        match broker.state {
            BrokerState::Down => add(
                Warning,
                format!("Broker {id} is down."),
                "Read the end of its log, and start it. If its machine is lost, start a replacement with the same node.id.",
            ),
            BrokerState::Silent => add(
                Warning,
                format!("Broker {id} does not report, so its faults are unknown."),
                "Check its process and its network.",
            ),
            BrokerState::Up | BrokerState::Cordoned => {}
        }
        add_disks(broker, &mut add);
    }
    let is_named = |id| {
        health.brokers.iter().any(|broker| {
            broker.id == id && matches!(broker.state, BrokerState::Down | BrokerState::Silent)
        })
    };
    for voter in health.quorum.voters.iter().filter(|voter| {
        health.quorum.leader.is_some() && !voter.is_responding && !is_named(voter.id)
    }) {
        add(
            Warning,
            format!("Voter {} does not respond.", voter.id),
            "Start it, and stop no other voter until then.",
        );
    }
    all
}

fn add_disks(broker: &Broker, add: &mut dyn FnMut(Severity, String, &'static str)) {
    let id = broker.id;
    for disk in &broker.disks {
        let summary = |what: &str| format!("The disk of {} on broker {id} is {what}.", disk.path);
        let is_low = disk
            .free_bytes
            .zip(disk.total_bytes)
            .is_some_and(|(free, total)| free < total / 100 * MIN_FREE_PERCENT);
        match disk.fault.as_deref() {
            Some("full") => add(
                Critical,
                summary("full"),
                "Enlarge it. The broker recovers without a restart. Never delete segment files.",
            ),
            Some("hanging") => add(
                Critical,
                summary("hanging"),
                "Check the volume and the kernel's log.",
            ),
            Some(fault) => add(
                Critical,
                summary(fault),
                "Repair or replace it, and restart the broker.",
            ),
            None if is_low => add(
                Warning,
                summary("almost full"),
                "Check that uploads work. Then lower the local retention of the largest topics, or enlarge the disk.",
            ),
            None => {}
        }
    }
}

pub(super) fn of_exposed_listeners(reports: &[(BrokerId, Status)]) -> Vec<Finding> {
    let mut by_listener = BTreeMap::<&str, Vec<_>>::new();
    for (id, status) in reports {
        for listener in &status.exposed_listeners {
            by_listener.entry(listener).or_default().push(*id);
        }
    }
    let findings = by_listener.into_iter().map(|(listener, ids)| {
        let summary = format!(
            "Listener {listener} serves clients from public addresses without a login on {}.",
            brokers(ids)
        );
        let action = match listener {
            HTTP_LISTENER => "Name a listener with logins in strandline.console.listener.name, or close the console's port to the internet. The broker's log names an address. This warning ends an hour after the last such request.",
            _ => "Require SASL or client certificates on that listener, or close its port to the internet. The broker's log names an address. This warning ends an hour after the last such request.",
        };
        Finding::new(Warning, summary, action)
    });
    findings.collect()
}
