//! Turns the facts about a cluster into findings with a next action, as in `docs/operations/alerts.md`.
//! Within a severity, a cause precedes its effects.

use std::collections::BTreeMap;

use strandline_config::HTTP_LISTENER;
use strandline_types::BrokerId;

use crate::model::health::Severity::{Critical, Warning};
use crate::model::health::{Broker, BrokerState, Finding, Health, Severity};
use crate::reports::messages::Status;

const MIN_FREE_PERCENT: u64 = 15;
const STALE_RECOVERY_MS: i64 = 300_000;
const LAGGING_IMPORT_MS: i64 = 300_000;
const DOCTOR: &str = "strandline doctor --config server.properties";

#[derive(Default)]
pub(super) struct Partitions {
    pub(super) offline: Affected,
    pub(super) under_minimum: Affected,
    pub(super) under_replicated: Affected,
    pub(super) stopped_imports: Affected,
}

pub(super) struct Topics {
    pub(super) late: Affected,
    pub(super) lacking_replicas: Affected,
    pub(super) blocked_by_a_stop: Affected,
    pub(super) acknowledging_one_copy: Affected,
}

#[derive(Default)]
pub(super) struct Affected {
    pub(super) count: usize,
    pub(super) topics: Vec<String>,
}

/// A fault that brokers report: its test, its severity, what they do, the action and its command.
type Fault = (
    fn(&Status) -> bool,
    Severity,
    &'static str,
    &'static str,
    &'static str,
);

const FAULTS: [Fault; 13] = [
    (
        |status| status.partitions_to_restore > 0,
        Critical,
        "Partitions are offline because their logs are lost",
        "Mount the old disks and restart the brokers. If the disks are lost, restore the partitions from the bucket.",
        "strandline restore --dry-run",
    ),
    (
        |status| status.is_store_failing,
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
        |status| status.has_refused_tls_files,
        Warning,
        "Changed TLS files are unusable",
        "The broker's log names the cause. Correct the files before a restart, which would load them.",
        "",
    ),
    (
        |status| status.unserved_partitions > status.partitions_to_restore,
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
        |status| status.overdue_partitions > 0,
        Warning,
        "Uploads are overdue",
        "Check the bucket. An open transaction also blocks a partition's uploads.",
        DOCTOR,
    ),
    (
        |status| status.recovery.kept_cuts > 0,
        Warning,
        "The export keeps cuts with records that partitions have lost",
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
];

pub(super) fn of(
    health: &Health,
    partitions: &Partitions,
    topics: &Topics,
    reports: &[(BrokerId, Status)],
    broken_links: &[String],
) -> Vec<Finding> {
    let mut all = Vec::from_iter(broken_links.iter().map(|line| {
        let action = "Correct the certificates, the logins, the ACLs or the network. Until then, restart only a node that is part of every failure.";
        finding(Critical, format!("The nodes could not reconnect: {line}."), action)
    }));
    all.extend(of_nodes(health));
    for (is_on, severity, what, action, command) in FAULTS {
        let ids = Vec::from_iter(
            reports
                .iter()
                .filter(|report| is_on(&report.1))
                .map(|report| report.0.to_string()),
        );
        if !ids.is_empty() {
            let summary = format!(
                "{what} on {} {}.",
                if ids.len() == 1 { "broker" } else { "brokers" },
                ids.join(", ")
            );
            all.push(Finding {
                command: (!command.is_empty()).then(|| command.to_owned()),
                ..finding(severity, summary, action)
            });
        }
    }
    all.extend(of_partitions(partitions));
    all.extend(of_exposed_listeners(reports));
    all.extend(of_late_topics(&topics.late));
    all.extend(of_redundancy(health, topics));
    let since_ms = health
        .recovery_point_ms
        .or(reports.iter().map(|report| report.1.started_ms).min());
    let age_ms = since_ms.map_or(0, |since_ms| health.as_of_ms - since_ms);
    let interval_ms = health.recovery_interval_ms;
    if interval_ms > 0 && age_ms > STALE_RECOVERY_MS.max(interval_ms.saturating_mul(2)) {
        let summary = format!(
            "The recovery point is at least {} minutes old, so the loss of all disks would lose more.",
            age_ms / 60_000
        );
        all.push(Finding {
            command: Some("strandline cut".to_owned()),
            ..finding(Warning, summary, "Take a cut to see what prevents it.")
        });
    }
    all.extend(of_zones(health));
    all
}

fn of_nodes(health: &Health) -> Vec<Finding> {
    let mut all = Vec::new();
    let mut add = |severity, summary, action| all.push(finding(severity, summary, action));
    if health.quorum.leader.is_none() {
        let summary = "This broker reaches no leader of the metadata quorum, so its view of the partitions may be out of date.";
        add(
            Critical,
            summary.to_owned(),
            "Start voters until a majority runs, and check the network between them.",
        );
    }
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
                format!("Broker {id} does not report."),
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

/// Finds the zones that the quorum cannot do without. Only with three zones could it do without each.
fn of_zones(health: &Health) -> Vec<Finding> {
    let mut zones = BTreeMap::<_, Vec<_>>::new();
    let voters = &health.quorum.voters;
    for broker in &health.brokers {
        if let Some(zone) = broker.rack.as_deref().filter(|rack| !rack.is_empty()) {
            let voter = voters.iter().find(|voter| voter.id == broker.id);
            zones
                .entry(zone)
                .or_default()
                .extend(voter.map(|voter| voter.id.to_string()));
        }
    }
    let severity = if zones.len() >= 3 {
        Warning
    } else {
        Severity::Ok
    };
    zones.retain(|_, ids| ids.len() > 1 && ids.len() * 2 >= voters.len());
    Vec::from_iter(zones.iter().map(|(zone, ids)| {
        let summary = format!(
            "Voters {} share the zone {zone}, so its loss would stop the metadata quorum.",
            ids.join(", ")
        );
        finding(
            severity,
            summary,
            "To survive that, spread the voters over three zones. Replace one machine at a time.",
        )
    }))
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

fn of_partitions(partitions: &Partitions) -> Vec<Finding> {
    let mut all = Vec::new();
    for (affected, severity, what, action) in [
        (
            &partitions.offline,
            Critical,
            "no leader, so clients can neither read nor write",
            "Start the brokers that have these replicas.",
        ),
        (
            &partitions.under_minimum,
            Critical,
            "too few in-sync replicas for acks=all",
            "Pause any rolling restart, and start the missing brokers.",
        ),
        (
            &partitions.under_replicated,
            Warning,
            "a replica that is out of sync",
            "Stop no further broker. A running replica catches up by itself; if it does not, check its disk and network.",
        ),
        (
            &partitions.stopped_imports,
            Warning,
            "an import that cannot continue",
            "Run strandline import status for the reasons.",
        ),
    ] {
        let summary = match affected.count {
            0 => continue,
            1 => format!("1 partition has {what}."),
            count => format!("{count} partitions have {what}."),
        };
        all.push(Finding {
            topics: affected.topics.clone(),
            ..finding(severity, summary, action)
        });
    }
    all
}

fn of_redundancy(health: &Health, topics: &Topics) -> Vec<Finding> {
    // A drill on a single node is expected to lack replicas.
    let of_lack = if health.brokers.len() > 1 {
        Warning
    } else {
        Severity::Ok
    };
    let each = [
        (
            &topics.lacking_replicas,
            of_lack,
            "Replicas are missing in",
            "Start or add a broker, which then gets them. To keep the lower number, set it with strandline partitions move --replication-factor.",
        ),
        (
            &topics.acknowledging_one_copy,
            Warning,
            "One copy is enough to acknowledge a write with acks=all to",
            "While the other replicas are out of sync, one failed disk loses acknowledged records. Remove min.insync.replicas=1 from these topics, the cluster and the brokers' files. With three replicas, writes still continue during a restart.",
        ),
        (
            &topics.blocked_by_a_stop,
            Severity::Ok,
            "The stop of one broker blocks writes with acks=all to",
            "Give them more replicas than min.insync.replicas, with strandline partitions move --replication-factor.",
        ),
    ];
    let each = each.into_iter().filter(|row| row.0.count > 0);
    Vec::from_iter(each.map(|(affected, severity, what, action)| {
        let summary = match affected.count {
            1 => format!("{what} 1 topic."),
            count => format!("{what} {count} topics."),
        };
        Finding {
            topics: affected.topics.clone(),
            ..finding(severity, summary, action)
        }
    }))
}

fn of_exposed_listeners(reports: &[(BrokerId, Status)]) -> Vec<Finding> {
    let mut brokers = BTreeMap::<&str, Vec<String>>::new();
    for (id, status) in reports {
        for listener in &status.exposed_listeners {
            brokers.entry(listener).or_default().push(id.to_string());
        }
    }
    let findings = brokers.into_iter().map(|(listener, ids)| {
        let summary = format!(
            "Listener {listener} serves clients from public addresses without a login on {} {}.",
            if ids.len() == 1 { "broker" } else { "brokers" },
            ids.join(", ")
        );
        let action = match listener {
            HTTP_LISTENER => "Name a listener with logins in strandline.console.listener.name, or close the console's port to the internet. The broker's log names an address. This warning ends an hour after the last such request.",
            _ => "Require SASL or client certificates on that listener, or close its port to the internet. The broker's log names an address. This warning ends an hour after the last such request.",
        };
        finding(Warning, summary, action)
    });
    findings.collect()
}

fn of_late_topics(late: &Affected) -> Option<Finding> {
    let summary = match late.count {
        0 => return None,
        1 => "1 topic receives records that are already past its retention.".to_owned(),
        count => format!("{count} topics receive records that are already past their retention."),
    };
    let action = "Raise retention.ms now to keep these records. They can expire after the undo window. If their timestamps are wrong, correct the producer.";
    Some(Finding {
        topics: late.topics.clone(),
        ..finding(Warning, summary, action)
    })
}

fn finding(severity: Severity, summary: String, action: &'static str) -> Finding {
    Finding {
        severity,
        summary,
        action,
        command: None,
        topics: Vec::new(),
    }
}
