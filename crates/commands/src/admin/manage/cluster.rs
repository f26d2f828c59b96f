//! The `strandline cluster` command.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use futures::future::join_all;
use serde_json::{Value, json};
use strandline_client::{Client, Error, RequestMode, Router, To};
use strandline_env::Clock;
use strandline_node::call::commands::{ListLateTopics, PartitionCounts, SurveyLinks};
use strandline_wire::messages::{MetadataRequest, MetadataResponse};

use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::fragile;
use crate::admin::manage::listing::Listing;
use crate::admin::operate::nodes;
use crate::admin::options::ConnectOptions;
use crate::admin::requests;
use crate::admin::user_text::note;
use crate::admin::visibility::{Sight, Subject, Visibility};
use crate::exit::Output;
use crate::progress::count;

/// A broker that hangs must not delay the rest of the output for longer.
const BROKER_TIMEOUT: Duration = Duration::from_secs(2);
/// A broker waits up to 2.5 s for the other nodes' tests.
const LINKS_TIMEOUT: Duration = Duration::from_secs(5);
/// Nodes reuse their tests for up to 4 s, so a failure may be from before a node's restart.
const LINKS_CONFIRMATION: Duration = Duration::from_secs(5);
const LINKS_INTERVAL: Duration = Duration::from_millis(250);

/// The arguments of `strandline cluster`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline cluster --bootstrap-server broker-1:9093 --command-config client.properties
  strandline cluster --check --json")]
pub struct ClusterOptions {
    /// Exits with code 1 if a partition is offline or under-replicated, if no controller responds, or if the nodes cannot connect to each other.
    #[arg(long)]
    check: bool,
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
        let (late, fragile, visibility) = futures::join!(
            late_topics(router),
            fragile::read(router),
            Visibility::read(router)
        );
        let counts = add_visible(visibility.hidden().cloned().unwrap_or_default(), &metadata);
        let coverage = Coverage::of(&visibility, options.check);
        let has_faults = counts.offline + counts.under_replicated > 0;
        let fails_early = has_faults || coverage.fails_check();
        // Tests during a restart would cache failures, and delay the first check that can pass.
        let tests_links =
            options.check && !fails_early && matches!(visibility, Visibility::Described(_));
        let broken_links = match tests_links {
            true => lasting_failures(router.clock(), async || broken_links(router).await).await,
            false => Vec::new(),
        };
        if options.check && !fails_early {
            Box::pin(note_unreachable_brokers(router, &metadata)).await;
        }
        let id = metadata.cluster_id.as_deref();
        let is_down = |id: &i32| metadata.brokers.iter().all(|live| live.node_id.0 != *id);
        let down = Vec::from_iter(counts.replicas.keys().copied().filter(is_down));
        let title = format!(
            "cluster {}: {}, {}, {} offline, {} under-replicated",
            id.unwrap_or("without an id"),
            count(counts.topics as u64, "topic"),
            count(counts.partitions as u64, "partition"),
            counts.offline,
            counts.under_replicated,
        );
        let mut listing = Listing::new(json!({
            "cluster_id": id, "brokers": brokers(&metadata, &counts), "voters": voters.as_ref().ok(),
            "down": down, "topics": counts.topics, "partitions": counts.partitions,
            "offline": counts.offline, "under_replicated": counts.under_replicated,
            "past_retention": late,
            "broken_links": tests_links.then_some(&broken_links),
            "blocked_by_a_stop": fragile.as_ref().map(|topics| &topics.blocked_by_a_stop),
            "lacking_replicas": fragile.as_ref().map(|topics| &topics.lacking_replicas),
            "acknowledging_one_copy": fragile.as_ref().map(|topics| &topics.acknowledging_one_copy),
            "counts_all_topics": coverage == Coverage::All,
            "hidden_partitions": visibility.hidden().map(|hidden| hidden.partitions),
        }));
        listing.has_problems = options.check && (fails_early || !broken_links.is_empty());
        coverage.warning().into_iter().for_each(note);
        let listing = listing.line(&title).table(
            "brokers",
            &["broker", "host", "port", "rack", "leaders", "replicas"],
        );
        let listing = match visibility.hidden().filter(|hidden| hidden.partitions > 0) {
            Some(hidden) => listing.line(&format!(
                "the counts include {} of topics that ACLs hide from this user: {} offline, {} under-replicated",
                count(hidden.partitions as u64, "partition"),
                hidden.offline,
                hidden.under_replicated
            )),
            None => listing,
        };
        let listing = down.iter().fold(listing, |listing, id| {
            listing.line(&format!("broker {id} has replicas, and is down"))
        });
        let listing = broken_links
            .iter()
            .fold(listing, |listing, line| listing.line(line));
        let listing = late.iter().fold(listing, |listing, topic| {
            listing.line(&format!(
                "topic {topic} receives records that are already past its retention: raise retention.ms to keep them"
            ))
        });
        let notes = [fragile::lacking, fragile::one_copy, fragile::blocked]
            .map(|note| note(fragile.as_ref()?));
        let listing = notes
            .iter()
            .flatten()
            .fold(listing, |listing, line| listing.line(line));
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

/// Leaves out the brokers that do not respond, or that are Kafka.
async fn late_topics(router: &Router) -> BTreeSet<String> {
    let ask = async |id| {
        let reply = requests::send(router, To::Broker(id), &ListLateTopics, RequestMode::Plain);
        router
            .clock()
            .timeout(BROKER_TIMEOUT, reply)
            .await
            .ok()?
            .ok()
    };
    let replies = join_all(router.brokers().into_iter().map(ask)).await;
    replies
        .into_iter()
        .flatten()
        .flat_map(|topics| topics.into_keys())
        .collect()
}

/// This does not fail the check, because a monitor may have a route to only one broker.
async fn note_unreachable_brokers(router: &Router, metadata: &MetadataResponse) {
    let connections = metadata.brokers.iter().map(|broker| {
        let connection = router.version::<MetadataRequest>(To::Broker(broker.node_id.0));
        router.clock().timeout(BROKER_TIMEOUT, connection)
    });
    for (broker, outcome) in metadata.brokers.iter().zip(join_all(connections).await) {
        let cause = match outcome {
            Ok(Ok(_)) => continue,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "it has not responded in time".to_owned(),
        };
        note(&format!(
            "broker {} is alive, but clients on this machine cannot use it at {}:{}: {cause}",
            broker.node_id.0, &*broker.host, broker.port
        ));
    }
}

/// Returns nothing if the broker is Kafka.
async fn broken_links(router: &Router) -> Vec<String> {
    let reply = Box::pin(requests::ask(router, SurveyLinks));
    match router.clock().timeout(LINKS_TIMEOUT, reply).await {
        Ok(Ok(lines)) => lines,
        Ok(Err(Error::Refused(_))) => Vec::new(),
        _ => vec!["no broker has tested the connections between the nodes in time".to_owned()],
    }
}

/// Repeats a test until it finds no failure, or until its result cannot be an old one.
async fn lasting_failures(clock: &Clock, test: impl AsyncFn() -> Vec<String>) -> Vec<String> {
    let started = clock.instant();
    loop {
        let is_last = clock.since(started) >= LINKS_CONFIRMATION;
        let failures = test().await;
        if failures.is_empty() || is_last {
            return failures;
        }
        clock.sleep(LINKS_INTERVAL).await;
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
    use strandline_node::call::commands::View;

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
