//! The `strandline cluster` command.

mod addresses;
mod health;

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use strandline_calls::commands::PartitionCounts;
use strandline_client::{Client, Error, Router};
use strandline_wire::messages::MetadataResponse;

use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::fragile;
use crate::admin::manage::listing::Listing;
use crate::admin::operate::nodes;
use crate::admin::options::ConnectOptions;
use crate::admin::user_text::note;
use crate::admin::visibility::{Sight, Subject, Visibility};
use crate::exit::Output;
use crate::progress::count;

/// The arguments of `strandline cluster`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline cluster --bootstrap-server broker-1:9093 --command-config client.properties
  strandline cluster --check --json")]
pub struct ClusterOptions {
    /// Exits with code 1 if a partition is offline or under-replicated, if a broker does not report, or if a finding is critical, such as an unusable bucket or an unreachable address.
    #[arg(long)]
    check: bool,
    /// Does not connect to each broker's address. Use it on a machine that has a route to only some brokers.
    #[arg(long)]
    skip_addresses: bool,
    /// First waits until this many brokers are alive, also while none responds. It has no time limit.
    #[arg(long, value_name = "BROKERS")]
    wait_for: Option<usize>,
    #[command(flatten)]
    connect: ConnectOptions,
}

pub(crate) fn cluster(options: &ClusterOptions) -> Result<Output, AdminError> {
    with_router(&options.connect, async |router| {
        if let Some(brokers) = options.wait_for {
            wait_for(router, brokers).await?;
        }
        let metadata = router.retry(async || router.metadata(None).await).await?;
        let voters = voters(router).await;
        let tested = if options.skip_addresses {
            &[][..]
        } else {
            &metadata.brokers
        };
        let (unreachable, fragile, visibility) = futures::join!(
            Box::pin(addresses::test(router, tested, options.check)),
            fragile::read(router),
            Visibility::read(router)
        );
        let mut counts = add_visible(visibility.hidden().cloned().unwrap_or_default(), &metadata);
        let coverage = Coverage::of(&visibility, options.check);
        let fails_early = counts.offline + counts.under_replicated > 0 || coverage.fails_check();
        let is_decisive = options.check && !fails_early;
        let health = match visibility {
            Visibility::Described(_) => Some(Box::pin(health::read(router, is_decisive)).await),
            Visibility::Inferred(_) | Visibility::Silent => None,
        };
        if let Some(health) = &health {
            // The metadata does not show a leader that cannot serve its partition.
            counts.offline = counts.offline.max(health.offline_partitions);
        }
        let live = health
            .as_ref()
            .and_then(|health| health.live_brokers.as_deref());
        let of_addresses = addresses::findings(unreachable, &metadata, live);
        let has_failed = fails_early
            || !of_addresses.is_empty()
            || health.as_ref().is_some_and(|health| health.has_failed);
        let mut findings = Vec::from_iter(health.iter().flat_map(|health| health.findings.clone()));
        findings.extend(of_addresses);
        findings.sort_by_key(|finding| finding.severity);
        let id = metadata.cluster_id.as_deref();
        let is_listed = |id: &i32| metadata.brokers.iter().any(|live| live.node_id.0 == *id);
        let is_up = |id: &i32| live.map_or_else(|| is_listed(id), |live| live.contains(id));
        let down = Vec::from_iter(counts.replicas.keys().copied().filter(|id| !is_up(id)));
        let mut listing = Listing::new(json!({
            "cluster_id": id, "brokers": brokers(&metadata, &counts), "voters": voters.as_ref().ok(),
            "down": down, "topics": counts.topics, "partitions": counts.partitions,
            "offline": counts.offline, "under_replicated": counts.under_replicated,
            "past_retention": health.as_ref().map_or(Some(&[][..]), |health| health.late_topics.as_deref()),
            "broken_links": health.as_ref().and_then(|health| health.broken_links.as_ref()),
            "blocked_by_a_stop": fragile.as_ref().map(|topics| &topics.blocked_by_a_stop),
            "lacking_replicas": fragile.as_ref().map(|topics| &topics.lacking_replicas),
            "acknowledging_one_copy": fragile.as_ref().map(|topics| &topics.acknowledging_one_copy),
            "counts_all_topics": coverage == Coverage::All,
            "hidden_partitions": visibility.hidden().map(|hidden| hidden.partitions),
            "findings": findings, "passes_check": !has_failed,
        }));
        listing.has_problems = options.check && has_failed;
        coverage.warning().into_iter().for_each(note);
        let mut listing = listing.line(&title(id, &counts)).table(
            "brokers",
            &["broker", "host", "port", "rack", "leaders", "replicas"],
        );
        if let Some(hidden) = visibility.hidden().filter(|hidden| hidden.partitions > 0) {
            listing = listing.line(&format!(
                "the counts include {} of topics that ACLs hide from this user: {} offline, {} under-replicated",
                count(hidden.partitions as u64, "partition"),
                hidden.offline,
                hidden.under_replicated
            ));
        }
        // Otherwise the findings name them.
        if live.is_none() || visibility.hidden().is_none() {
            for id in down {
                listing = listing.line(&format!("broker {id} has replicas, and is down"));
            }
        }
        for finding in &findings {
            listing = listing.lines(&health::lines(finding));
        }
        let listing = match voters {
            Ok(_) => listing.table("voters", &["voter", "role", "lag"]),
            Err(error) => listing.line(&format!(
                "the voters are unknown: {}",
                AdminError::from(error)
            )),
        };
        listing.output(&options.connect)
    })
}

fn title(cluster_id: Option<&str>, counts: &PartitionCounts) -> String {
    format!(
        "cluster {}: {}, {}, {} offline, {} under-replicated",
        cluster_id.unwrap_or("without an id"),
        count(counts.topics as u64, "topic"),
        count(counts.partitions as u64, "partition"),
        counts.offline,
        counts.under_replicated,
    )
}

/// Which topics the counts cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Coverage {
    All,
    /// ACLs hide topics, and the cluster does not count them.
    Part,
    /// Kafka does not say what it hides.
    Unknown,
    /// The question about hidden topics has timed out.
    Unanswered,
}

impl Coverage {
    fn of(visibility: &Visibility, is_check: bool) -> Self {
        match (visibility, visibility.of(Subject::Partitions)) {
            _ if visibility.hidden().is_some() => Self::All,
            (Visibility::Silent, _) => Self::Unanswered,
            (_, Sight::Narrowed) => Self::Part,
            (_, Sight::Unknown) => Self::Unknown,
            (Visibility::Inferred(_), Sight::Complete) if is_check => Self::Unknown,
            (_, Sight::Complete) => Self::All,
        }
    }

    fn fails_check(self) -> bool {
        matches!(self, Self::Part | Self::Unanswered)
    }

    fn warning(self) -> Option<&'static str> {
        Some(match self {
            Self::All => return None,
            Self::Part => {
                "the view is incomplete, because ACLs hide topics from this user: allow it Describe on the cluster, or on all topics in Kafka"
            }
            Self::Unknown => {
                "the view may be incomplete: this broker counts only the topics that this user may describe"
            }
            Self::Unanswered => {
                "the view may be incomplete: no broker has said in time whether ACLs hide topics"
            }
        })
    }
}

/// Adds the topics that the user may describe.
fn add_visible(mut counts: PartitionCounts, metadata: &MetadataResponse) -> PartitionCounts {
    for topic in &metadata.topics {
        counts.topics += usize::from(!topic.is_internal);
        for partition in &topic.partitions {
            let is_short = partition.isr_nodes.len() < partition.replica_nodes.len();
            counts.partitions += 1;
            counts.offline += usize::from(partition.leader_id.0 < 0);
            counts.under_replicated += usize::from(is_short);
            *counts.leaders.entry(partition.leader_id.0).or_default() += 1;
            for replica in &partition.replica_nodes {
                *counts.replicas.entry(replica.0).or_default() += 1;
            }
        }
    }
    counts
}

fn brokers(metadata: &MetadataResponse, counts: &PartitionCounts) -> Vec<Value> {
    let mut live = Vec::from_iter(&metadata.brokers);
    live.sort_unstable_by_key(|broker| broker.node_id.0);
    let rows = live.into_iter().map(|broker| {
        let id = broker.node_id.0;
        json!({
            "broker": id, "host": &*broker.host, "port": broker.port, "rack": broker.rack.as_deref(),
            "leaders": counts.leaders.get(&id).unwrap_or(&0),
            "replicas": counts.replicas.get(&id).unwrap_or(&0),
        })
    });
    rows.collect()
}

/// A cluster that is starting has names that do not resolve yet, and refuses connections.
async fn wait_for(router: &Router, brokers: usize) -> Result<(), Error> {
    let mut noted = String::new();
    loop {
        let state = match router.metadata(Some(&[])).await {
            Ok(metadata) if metadata.brokers.len() >= brokers => return Ok(()),
            Ok(metadata) => format!("found {}", metadata.brokers.len()),
            Err(Error::Unreachable(why) | Error::Rejected(why)) => why,
            Err(error) if error.is_retriable() => error.to_string(),
            Err(error) => return Err(error),
        };
        if state != noted {
            note(&format!(
                "waiting for {}: {state}",
                count(brokers as u64, "broker")
            ));
            noted = state;
        }
        router.clock().sleep(Duration::from_secs(1)).await;
    }
}

async fn voters(router: &Router) -> Result<Vec<Value>, Error> {
    let log = nodes::describe_quorum(router).await?;
    Ok(log
        .current_voters
        .iter()
        .map(|voter| nodes::voter_row(&log, voter))
        .collect())
}

#[cfg(test)]
mod tests {
    use strandline_calls::commands::View;

    use super::*;
    use crate::admin::visibility::Evidence;

    #[test]
    fn only_a_count_of_all_topics_passes_without_a_warning() {
        let narrowed = |hidden| {
            Visibility::Described(View {
                hides_internal_topics: true,
                hidden,
                ..View::default()
            })
        };
        for (visibility, warns, fails) in [
            (Visibility::Described(View::default()), false, false),
            (narrowed(Some(PartitionCounts::default())), false, false),
            (narrowed(None), true, true),
            (Visibility::Inferred(Evidence::default()), true, false),
            (Visibility::Silent, true, true),
        ] {
            let coverage = Coverage::of(&visibility, true);
            assert_eq!(coverage.warning().is_some(), warns, "{visibility:?}");
            assert_eq!(coverage.fails_check(), fails, "{visibility:?}");
        }
    }
}
