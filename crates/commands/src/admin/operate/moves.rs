//! The commands `strandline partitions move`, `moves` and `cancel`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::{Args, value_parser};
use serde_json::json;
use strandline_client::{Client, Error, Router, To, check, string};
use strandline_config::units::{rate_bytes, spell_size};
use strandline_wire::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use strandline_wire::messages::list_partition_reassignments_response::OngoingPartitionReassignment;
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest,
};

use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::operate::log_dirs::{self, Log};
use crate::admin::operate::plan::{self, Racks, Target};
use crate::admin::operate::selection::{PartitionName, Selection, States, ids, title};
use crate::admin::operate::throttle::{self, Throttle};
use crate::admin::options::WaitOptions;
use crate::admin::requests::{CHANGE_TIMEOUT_MS, await_spread};
use crate::admin::session::watch;
use crate::admin::status::Status;
use crate::admin::user_text::{note, read_text};
use crate::progress::count;

/// Why partitions have not moved.
type Failures = BTreeMap<PartitionName, String>;

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("target").args(["to", "replication_factor", "file"]).required(true))]
pub(super) struct Move {
    #[command(flatten)]
    selection: Selection,
    /// The brokers of all replicas, separated by commas. The first is the preferred leader.
    #[arg(long, alias = "replicas", value_name = "ID", value_delimiter = ',')]
    to: Vec<i32>,
    /// Adds or removes replicas until each partition has this many.
    #[arg(long, short, value_name = "REPLICAS", value_parser = value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    /// A plan in Kafka's JSON format, which may also name log directories. - is standard input.
    #[arg(long, conflicts_with_all = ["topic", "partition"], required_unless_present = "topic")]
    file: Option<PathBuf>,
    /// Lets --to or --file leave a partition with fewer replicas than it has.
    #[arg(long)]
    allow_fewer: bool,
    /// The most bytes that each broker copies per second, such as 50MB.
    #[arg(long, value_name = "SIZE", value_parser = rate)]
    throttle: Option<i64>,
    /// Changes nothing. Shows the old and the new replicas.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    wait: WaitOptions,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("scope").args(["topic", "all"]).required(true))]
pub(super) struct Cancel {
    #[command(flatten)]
    selection: Selection,
    /// Cancels the moves of all topics.
    #[arg(long)]
    all: bool,
}

/// The partitions that still move.
struct Moving(BTreeSet<PartitionName>);

pub(super) async fn run(router: &Router, options: &Move) -> Result<Listing, AdminError> {
    let (plan, states) = options.plan(router).await?;
    if let Some(rate) = options.throttle {
        note(&format!("--throttle is {} per second", spell_size(rate)));
    }
    let mut failures = Failures::new();
    let mut throttle = Throttle::default();
    if !options.dry_run {
        let result = options.execute(router, &plan, &states, &mut throttle).await;
        if options.throttle.is_some()
            && let Err(error) = end_throttle(router, throttle, &states).await
        {
            note(&format!("the throttle's settings remain: {error}"));
        }
        failures = result?;
    }
    let rows = Vec::from_iter(plan.iter().map(|target| {
        json!({
            "topic": target.topic, "partition": target.partition, "old_replicas": ids(&states[&target.place()].replica_nodes),
            "new_replicas": target.replicas, "error": failures.get(&target.place()),
        })
    }));
    let verb = if options.wait.no_wait {
        "started to move"
    } else {
        "moved"
    };
    let done = format!(
        "{verb} {}",
        count(
            plan.len().saturating_sub(failures.len()) as u64,
            "partition"
        )
    );
    let mut listing = Listing::new(json!({"partitions": rows}));
    listing.has_problems = !failures.is_empty();
    Ok(listing
        .table(
            "partitions",
            &[
                "topic",
                "partition",
                "old_replicas",
                "new_replicas",
                "error",
            ],
        )
        .outcome(options.dry_run, &done))
}

pub(super) async fn list(router: &Router, selection: &Selection) -> Result<Listing, AdminError> {
    let logs = log_dirs::read(router, &selection.read(router).await?).await?;
    selection.warn_of_hidden(router).await;
    let between_brokers = ongoing(router)
        .await?
        .into_iter()
        .filter(|reassignment| selection.has(&reassignment.0))
        .map(|((topic, index), reassignment)| {
            json!({
                "topic": topic, "partition": index, "replicas": ids(&reassignment.replicas),
                "adding": ids(&reassignment.adding_replicas), "removing": ids(&reassignment.removing_replicas),
            })
        });
    let between_disks = logs.iter().filter(|log| log.is_future).map(|log| json!({"topic": log.place.0, "partition": log.place.1, "replicas": [log.broker], "directory": log.dir}));
    Ok(Listing::of_rows(
        between_brokers.chain(between_disks).collect(),
        &[
            "topic",
            "partition",
            "replicas",
            "adding",
            "removing",
            "directory",
        ],
    ))
}

pub(super) async fn cancel(router: &Router, options: &Cancel) -> Result<Listing, AdminError> {
    let logs = log_dirs::read(router, &options.selection.read(router).await?).await?;
    options.selection.warn_of_hidden(router).await;
    let mut places = BTreeSet::from_iter(
        ongoing(router)
            .await?
            .into_keys()
            .filter(|place| options.selection.has(place)),
    );
    let failures = reassign(
        router,
        &Vec::from_iter(
            places
                .iter()
                .map(|place| Target::new(place.clone(), Vec::new())),
        ),
    )
    .await?;
    for [log, copy] in logs.array_windows() {
        if copy.is_future && (&log.place, log.broker) == (&copy.place, copy.broker) {
            log_dirs::assign(router, &log.place, log.broker, &log.dir).await?;
            places.insert(log.place.clone());
        }
    }
    let rows = Vec::from_iter(places.iter().map(
        |place| json!({"topic": place.0, "partition": place.1, "error": failures.get(place)}),
    ));
    let done = format!(
        "cancelled {}",
        count(places.len().saturating_sub(failures.len()) as u64, "move")
    );
    let mut listing = Listing::new(json!({"partitions": rows}));
    listing.has_problems = !failures.is_empty();
    Ok(listing
        .table("partitions", &["topic", "partition", "error"])
        .line(&done))
}

impl Move {
    /// Returns a checked plan, and the states of exactly its partitions.
    async fn plan(&self, router: &Router) -> Result<(Vec<Target>, States), AdminError> {
        let mut states = self.selection.read(router).await?;
        let brokers = router
            .retry(async || router.metadata(Some(&[])).await)
            .await?
            .brokers;
        let live = Racks::from_iter(
            brokers
                .iter()
                .map(|broker| (broker.node_id.0, broker.rack.as_deref().map(str::to_owned))),
        );
        let plan = match (&self.file, self.replication_factor) {
            (Some(path), _) => plan::parse(&read_text(path)?)
                .map_err(|why| AdminError::Refused(format!("{}: {why}", path.display())))?,
            (_, Some(factor)) => {
                plan::resize(&states, &live, factor.into()).map_err(AdminError::Refused)?
            }
            _ => states
                .keys()
                .map(|place| Target::new(place.clone(), self.to.clone()))
                .collect(),
        };
        plan::check(&plan, &states, &live).map_err(AdminError::Refused)?;
        let moving = ongoing(router).await?;
        for target in plan
            .iter()
            .filter(|_| !self.allow_fewer && self.replication_factor.is_none())
        {
            let place = target.place();
            let old =
                moving
                    .get(&place)
                    .map_or(states[&place].replica_nodes.len(), |reassignment| {
                        reassignment
                            .replicas
                            .len()
                            .saturating_sub(reassignment.adding_replicas.len())
                    });
            if target.replicas.len() < old {
                return Err(AdminError::Refused(format!(
                    "{} would go from {old} replicas to {}: list all of its brokers, or add --allow-fewer",
                    title(&place),
                    target.replicas.len()
                )));
            }
        }
        let states = plan
            .iter()
            .filter_map(|target| states.remove_entry(&target.place()))
            .collect();
        Ok((plan, states))
    }

    async fn execute(
        &self,
        router: &Router,
        plan: &[Target],
        states: &States,
        throttle: &mut Throttle,
    ) -> Result<Failures, AdminError> {
        if let Some(rate) = self.throttle {
            throttle.set(router, plan, states, rate).await?;
        }
        for target in plan {
            for (broker, path) in target.dirs() {
                log_dirs::assign(router, &target.place(), broker, path).await?;
            }
        }
        let mut failures = reassign(router, plan).await?;
        if self.wait.no_wait {
            return Ok(failures);
        }
        let unreached = async || {
            Ok(&self.unreached(router, plan, states).await? - &failures.keys().cloned().collect())
        };
        let query = async || {
            // A broker's metadata may not have the start or the end of a move yet.
            await_spread(router, async || {
                Ok(unreached()
                    .await?
                    .is_subset(&Moving::read(router, states).await?.0))
            })
            .await;
            Moving::read(router, states).await
        };
        let moving = watch(query, Some(&self.wait)).await?;
        await_spread(router, async || Ok(unreached().await?.is_subset(&moving.0))).await;
        let ended: Result<BTreeSet<PartitionName>, Error> = unreached().await;
        failures.extend(
            ended?
                .into_iter()
                .map(|place| (place, "the move was cancelled or replaced".to_owned())),
        );
        failures.extend(
            moving
                .0
                .into_iter()
                .map(|place| (place, "it is still moving".to_owned())),
        );
        Ok(failures)
    }

    async fn unreached(
        &self,
        router: &Router,
        plan: &[Target],
        states: &States,
    ) -> Result<BTreeSet<PartitionName>, Error> {
        let now = self.selection.read(router).await?;
        let logs = log_dirs::read(router, states).await?;
        let is_reached = |target: &Target| {
            let place = target.place();
            let is_in = |log: &Log, dir: (i32, &str)| {
                !log.is_future && log.place == place && (log.broker, &*log.dir) == dir
            };
            now.get(&place)
                .is_some_and(|now| ids(&now.replica_nodes) == target.replicas)
                && target
                    .dirs()
                    .all(|dir| logs.iter().any(|log| is_in(log, dir)))
        };
        Ok(plan
            .iter()
            .filter(|target| !is_reached(target))
            .map(Target::place)
            .collect())
    }
}

impl Moving {
    async fn read(router: &Router, states: &States) -> Result<Self, Error> {
        let copies = log_dirs::read(router, states)
            .await?
            .into_iter()
            .filter(|log| log.is_future)
            .map(|log| log.place);
        Ok(Self(
            ongoing(router)
                .await?
                .into_keys()
                .filter(|place| states.contains_key(place))
                .chain(copies)
                .collect(),
        ))
    }
}

impl Status for Moving {
    fn is_working(&self) -> bool {
        !self.0.is_empty()
    }

    fn waiting(&self) -> &[String] {
        &[]
    }

    fn progress(&self) -> String {
        format!("{} left to move", count(self.0.len() as u64, "partition"))
    }
}

async fn end_throttle(router: &Router, throttle: Throttle, states: &States) -> Result<(), Error> {
    let moving = Moving::read(router, states).await?;
    throttle::release(
        router,
        &Vec::from_iter(states.keys().filter(|place| !moving.0.contains(place))),
    )
    .await?;
    if moving.is_working() || !ongoing(router).await?.is_empty() {
        note(
            "moves are in progress, so the throttle stays, also for later drains: remove it with 'strandline partitions unthrottle'",
        );
        return Ok(());
    }
    throttle.restore_rates(router).await
}

async fn ongoing(
    router: &Router,
) -> Result<BTreeMap<PartitionName, OngoingPartitionReassignment>, Error> {
    let request = ListPartitionReassignmentsRequest::default()
        .with_topics(None)
        .with_timeout_ms(CHANGE_TIMEOUT_MS);
    let step = async || {
        let response = router.send(To::Controller, &request).await?;
        check(
            "the moves",
            response.error_code,
            response.error_message.as_deref(),
        )
        .map(|()| response.topics)
    };
    let topics = router.retry(step).await?.into_iter();
    Ok(topics
        .flat_map(|topic| {
            topic.partitions.into_iter().map(move |partition| {
                (
                    (topic.name.to_string(), partition.partition_index),
                    partition,
                )
            })
        })
        .collect())
}

/// A target without replicas cancels the partition's move.
async fn reassign(router: &Router, plan: &[Target]) -> Result<Failures, Error> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for target in plan {
        let replicas = (!target.replicas.is_empty())
            .then(|| target.replicas.iter().map(|id| (*id).into()).collect());
        topics.entry(&target.topic).or_default().push(
            ReassignablePartition::default()
                .with_partition_index(target.partition)
                .with_replicas(replicas),
        );
    }
    let topics = topics.into_iter().map(|(name, all)| {
        ReassignableTopic::default()
            .with_name(string(name).into())
            .with_partitions(all)
    });
    let request = AlterPartitionReassignmentsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(CHANGE_TIMEOUT_MS);
    let step = async || {
        let response = router.send(To::Controller, &request).await?;
        check(
            "the moves",
            response.error_code,
            response.error_message.as_deref(),
        )
        .map(|()| response.responses)
    };
    let mut failures = Failures::new();
    for topic in router.change(step).await? {
        for partition in topic.partitions {
            let error = check(
                "refused",
                partition.error_code,
                partition.error_message.as_deref(),
            )
            .err();
            failures.extend(error.map(|why| {
                (
                    (topic.name.to_string(), partition.partition_index),
                    why.to_string(),
                )
            }));
        }
    }
    Ok(failures)
}

fn rate(text: &str) -> Result<i64, &'static str> {
    Some(rate_bytes(text)?)
        .filter(|rate| *rate >= 1000)
        .ok_or("must be at least 1kB")
}
