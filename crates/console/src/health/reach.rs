//! The findings about what cannot be reached: the other nodes, the controller, single brokers and the bucket.

use std::collections::BTreeMap;

use strandline_metadata::addresses::SharedAddress;
use strandline_reports::health::Severity::Critical;
use strandline_reports::health::{Finding, brokers};
use strandline_types::BrokerId;

use crate::health::findings::DOCTOR;
use crate::reports::messages::Status;

pub(super) fn of_links(broken_links: &[String]) -> Vec<Finding> {
    let action = "Correct the certificates, the logins, the ACLs or the network. Until then, restart only a node that is part of every failure.";
    let summaries = broken_links
        .iter()
        .map(|line| format!("The nodes could not reconnect: {line}."));
    summaries
        .map(|summary| Finding::new(Critical, summary, action))
        .collect()
}

pub(super) fn no_controller() -> Finding {
    Finding::new(
        Critical,
        "This broker's view of the partitions may be out of date, because no controller responds to it.".to_owned(),
        "Start voters until a majority runs, and check the network between them.",
    )
}

pub(super) fn of_addresses(shared: &[SharedAddress]) -> Vec<Finding> {
    let findings = shared.iter().map(|shared| {
        let summary = format!(
            "The {} advertise the same address {} for listener {}, so clients reach the wrong broker.",
            brokers(shared.brokers.iter().copied()),
            shared.address,
            Vec::from_iter(shared.listeners.iter().map(String::as_str)).join(" and "),
        );
        let action = "Give each broker its own host or port in advertised.listeners, and restart it. One load balancer for all brokers can serve only as a bootstrap address.";
        Finding::new(Critical, summary, action)
    });
    findings.collect()
}

/// Returns one finding for each error, with the brokers that get it.
pub(super) fn of_bucket(reports: &[(BrokerId, Status)]) -> Vec<Finding> {
    let mut by_text = BTreeMap::<_, Vec<_>>::new();
    for (id, status) in reports {
        let Some(fault) = &status.store_fault else {
            continue;
        };
        let requests = match (fault.fails_reads, fault.fails_writes) {
            (true, true) => "reads and writes",
            (true, false) => "reads",
            (false, _) => "writes",
        };
        let entry = by_text.entry((&fault.location, requests, &fault.error));
        entry.or_default().push(*id);
    }
    let findings = by_text.into_iter().map(|((location, requests, error), ids)| {
        let summary = format!(
            "The bucket {location} is unusable on {}, where {requests} fail: {}.",
            brokers(ids),
            error.trim_end_matches('.')
        );
        let action = "Check the store, the credentials and the network. Until then, consumers of tiered records may wait, and new records stay on the disks.";
        Finding {
            command: Some(DOCTOR.to_owned()),
            ..Finding::new(Critical, summary, action)
        }
    });
    findings.collect()
}
