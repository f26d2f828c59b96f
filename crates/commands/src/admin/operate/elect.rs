//! The `strandline partitions elect` command.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::json;
use strandline_client::{Client, Error, Router, To, check, string};
use strandline_wire::ErrorCode;
use strandline_wire::messages::ElectLeadersRequest;
use strandline_wire::messages::elect_leaders_request::TopicPartitions;

use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::operate::selection::{PartitionName, Selection, States, by_topic, ids};
use crate::admin::requests::CHANGE_TIMEOUT_MS;
use crate::admin::user_text::note;
use crate::progress::count;

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("scope").args(["topic", "all"]))]
pub(super) struct Elect {
    #[command(flatten)]
    selection: Selection,
    /// Selects all topics, which is the default without --unclean.
    #[arg(long)]
    all: bool,
    /// Gives the partitions without a leader one that is not in sync. Consumers no longer see the records that it lacks.
    #[arg(long, requires = "scope")]
    unclean: bool,
    /// Changes nothing. Lists the partitions that need an election.
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(router: &Router, options: &Elect) -> Result<Listing, AdminError> {
    let mut due = options.selection.read(router).await?;
    options.selection.warn_of_hidden(router).await;
    due.retain(|_, partition| {
        partition.leader_id.0 < 0
            || !options.unclean && partition.replica_nodes.first() != Some(&partition.leader_id)
    });
    if options.unclean && !due.is_empty() {
        note(
            "after an unclean election, a partition can lack acknowledged records, and the election cannot be undone",
        );
    }
    let failures = match options.dry_run || due.is_empty() {
        true => BTreeMap::new(),
        false => {
            router
                .change(async || elect(router, &due, options.unclean).await)
                .await?
        }
    };
    let rows = Vec::from_iter(due.iter().map(|(place, partition)| {
        json!({
            "topic": place.0, "partition": place.1, "old_leader": Some(partition.leader_id.0).filter(|id| *id >= 0),
            "replicas": ids(&partition.replica_nodes), "isr": ids(&partition.isr_nodes), "error": failures.get(place),
        })
    }));
    let done = format!(
        "elected {}",
        count(due.len().saturating_sub(failures.len()) as u64, "leader")
    );
    let mut listing = Listing::new(json!({"partitions": rows}));
    listing.has_problems = !failures.is_empty();
    Ok(listing
        .table(
            "partitions",
            &[
                "topic",
                "partition",
                "old_leader",
                "replicas",
                "isr",
                "error",
            ],
        )
        .outcome(options.dry_run, &done))
}

/// Returns why partitions have no new leader.
async fn elect(
    router: &Router,
    due: &States,
    is_unclean: bool,
) -> Result<BTreeMap<PartitionName, String>, Error> {
    let topics = by_topic(due.keys()).into_iter().map(|(name, indexes)| {
        TopicPartitions::default()
            .with_topic(string(name).into())
            .with_partitions(indexes)
    });
    let request = ElectLeadersRequest::default()
        .with_election_type(is_unclean.into())
        .with_topic_partitions(Some(topics.collect()))
        .with_timeout_ms(CHANGE_TIMEOUT_MS);
    let response = router.send(To::Controller, &request).await?;
    let mut failures = BTreeMap::new();
    check("the election", response.error_code, None)?;
    for topic in response.replica_election_results {
        for result in topic.partition_result {
            let place = (topic.topic.to_string(), result.partition_id);
            let why = match check(
                "not elected",
                result.error_code,
                result.error_message.as_deref(),
            ) {
                Err(error) if error.code() != Some(ErrorCode::ElectionNotNeeded) => {
                    error.to_string()
                }
                _ => continue,
            };
            failures.insert(place, why);
        }
    }
    Ok(failures)
}
