//! Collects the facts about the brokers, the quorum and the partitions.

mod losses;

use std::collections::{BTreeMap, BTreeSet};

use axum::response::Response;
use strandline_config::HostPort;
use strandline_metadata::{BrokerImage, redundancy};
use strandline_types::{AclOperation, BrokerId, Resource, TopicName};

use crate::api::call::Call;
use crate::api::findings::{self, Affected, Partitions, Topics};
use crate::api::topic_rows;
use crate::error::{Result, json};
use crate::model::health::{Broker, BrokerState, Health, Import, Severity};
use crate::reports::messages::Status;
use crate::reports::reporter::Answers;

const MAX_NAMED_TOPICS: usize = 5;
/// For findings whose topics have no common cause, so that each needs its own change.
const MAX_LISTED_TOPICS: usize = 50;

/// The numbers of each broker's leaders and replicas.
type Load = BTreeMap<BrokerId, (usize, usize)>;

/// Reports the cluster's health, and what to do next. It needs DESCRIBE on the cluster.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/health", tag = "health",
    responses((status = 200, description = "OK", body = Health)),
))]
pub(super) async fn get_health(call: Call) -> Result<Response> {
    call.require(AclOperation::Describe, Resource::CLUSTER)?;
    let (status, broken_links) = tokio::join!(
        call.console.overview.status(),
        call.client.node.backend.broken_links()
    );
    let (reports, quorum) = &*status?;
    let (partitions, load) = count(&call);
    let config = call.client.node.host.config.get();
    let losses = Vec::from_iter(reports.each.iter().flat_map(|report| &report.1.losses));
    let mut health = Health {
        status: Severity::Ok,
        findings: Vec::new(),
        brokers: call
            .image
            .cluster()
            .brokers()
            .map(|registered| broker(&call, registered, reports, &load))
            .collect(),
        quorum: quorum.clone(),
        topics: call
            .image
            .topics()
            .iter()
            .filter(|topic| !topic.name().is_internal())
            .count(),
        partitions: call.image.topics().partition_count(),
        offline_partitions: partitions.offline.count,
        under_replicated_partitions: partitions.under_replicated.count,
        recovery_point_ms: reports
            .each
            .iter()
            .filter_map(|report| report.1.recovery.point_ms)
            .max(),
        recovery_interval_ms: if config.settings.remote_log_storage_system_enable {
            config.strandline.recovery_interval_ms as i64
        } else {
            0
        },
        damage_findings: reports
            .each
            .iter()
            .map(|report| report.1.damaged_on_disk + report.1.damaged_in_bucket)
            .sum(),
        scrubbed_ms: reports
            .each
            .iter()
            .map(|report| report.1.scrubbed_ms)
            .min()
            .flatten(),
        import: import(&call, reports),
        as_of_ms: reports.freshness.as_of_ms,
    };
    let min_in_sync = call.client.node.backend.min_in_sync(&call.image);
    let topics = Topics {
        late: late_topics(&call, reports),
        lacking_replicas: affected(&call, redundancy::lacking_replicas(&call.image)),
        blocked_by_a_stop: affected(
            &call,
            redundancy::blocked_by_a_stop(&call.image, None, &min_in_sync),
        ),
        acknowledging_one_copy: affected(
            &call,
            redundancy::acknowledging_one_copy(&call.image, &min_in_sync),
        ),
    };
    health.findings = findings::of(&health, &partitions, &topics, &reports.each, &broken_links);
    let may_see = |topic: &str| call.may_see(topic);
    health
        .findings
        .extend(losses::findings(&losses, may_see, health.as_of_ms));
    health.findings.sort_by_key(|finding| finding.severity);
    // Until here, it is the time of the newest cut.
    health.recovery_point_ms = health.recovery_point_ms.map(|cut_ms| {
        let delayed = losses.iter().filter(|loss| loss.delays_recovery_point);
        delayed.map(|loss| loss.since_ms).fold(cut_ms, i64::min)
    });
    health.status = health
        .findings
        .first()
        .map_or(Severity::Ok, |finding| finding.severity);
    Ok(json(&health))
}

fn affected<'a>(call: &Call, names: impl Iterator<Item = &'a TopicName>) -> Affected {
    let mut names = Vec::from_iter(names);
    names.sort_by_key(|name| name.is_internal());
    let visible = names.iter().filter(|name| call.may_see(name));
    Affected {
        count: names.len(),
        topics: visible
            .take(MAX_LISTED_TOPICS)
            .map(ToString::to_string)
            .collect(),
    }
}

fn late_topics(call: &Call, reports: &Answers<Status>) -> Affected {
    let names = reports.each.iter().flat_map(|report| &report.1.late_topics);
    let names = BTreeSet::from_iter(names);
    let visible = names.iter().copied().filter(|name| call.may_see(name));
    Affected {
        count: names.len(),
        topics: visible.take(MAX_NAMED_TOPICS).cloned().collect(),
    }
}

fn import(call: &Call, reports: &Answers<Status>) -> Option<Import> {
    let copies = call
        .image
        .topics()
        .iter()
        .filter_map(|topic| topic.import());
    Some(Import {
        source: call.image.import()?.servers.clone(),
        topics: copies.filter(|copy| !copy.is_cancelled).count(),
        lag_ms: reports
            .each
            .iter()
            .map(|report| report.1.import_lag_ms)
            .max()
            .unwrap_or(0),
    })
}

fn count(call: &Call) -> (Partitions, Load) {
    let mut all = Partitions::default();
    let mut load = Load::new();
    let image = &*call.image;
    let min_in_sync = call.client.node.backend.min_in_sync(image);
    for topic in image.topics().iter() {
        let name = topic.name().as_str();
        let add = |to: &mut Affected| {
            to.count += 1;
            if to.topics.len() < MAX_NAMED_TOPICS
                && to.topics.last().is_none_or(|last| last != name)
                && call.may_see(name)
            {
                to.topics.push(name.to_owned());
            }
        };
        for _ in topic
            .import()
            .iter()
            .filter(|import| !import.is_cancelled)
            .flat_map(|import| &import.stops)
        {
            add(&mut all.stopped_imports);
        }
        for partition in topic.partitions() {
            let leader = topic_rows::leader(image, partition);
            let in_sync = topic_rows::in_sync(image, partition).count();
            for id in partition.replicas.iter() {
                let own = load.entry(*id).or_default();
                *own = (own.0 + usize::from(leader == Some(*id)), own.1 + 1);
            }
            let is_short = leader.is_some() && in_sync < partition.replication_factor();
            if is_short {
                add(&mut all.under_replicated);
            }
            if leader.is_none() {
                add(&mut all.offline);
            } else if is_short && in_sync < min_in_sync(name) {
                add(&mut all.under_minimum);
            }
        }
    }
    (all, load)
}

fn broker(call: &Call, broker: &BrokerImage, reports: &Answers<Status>, load: &Load) -> Broker {
    let status = reports
        .each
        .iter()
        .find(|report| report.0 == broker.id && !broker.fenced)
        .map(|report| &report.1);
    let (leaders, replicas) = load.get(&broker.id).copied().unwrap_or_default();
    let listener = call
        .policy
        .sasl_listener
        .as_ref()
        .and_then(|name| broker.listener(name))
        .or(broker.listeners.first());
    Broker {
        id: broker.id.0,
        address: listener
            .map(|at| {
                HostPort {
                    host: at.host.clone(),
                    port: at.port,
                }
                .to_string()
            })
            .unwrap_or_default(),
        rack: broker.rack.clone(),
        state: if !broker.is_alive() {
            BrokerState::Down
        } else if reports.freshness.silent_brokers.contains(&broker.id.0) {
            BrokerState::Silent
        } else if call.image.is_cordoned(broker.id) {
            BrokerState::Cordoned
        } else {
            BrokerState::Up
        },
        version: status.map(|status| status.version.clone()),
        started_ms: status.map(|status| status.started_ms),
        disks: status
            .map(|status| status.disks.clone())
            .unwrap_or_default(),
        leaders,
        replicas,
    }
}
