//! The commands `strandline partitions move`, `moves` and `cancel`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::{Args, value_parser};
use serde_json::json;
use strandline_client::{Client, Error, Router, To, check, string};
use strandline_node::text::units::{rate_bytes, spell_size};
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
use crate::admin::operate::selection::{Place, Selection, States, ids, title};
use crate::admin::operate::throttle::{self, Throttle};
use crate::admin::options::WaitOptions;
use crate::admin::requests::{CHANGE_TIMEOUT_MS, await_spread};
use crate::admin::session::watch;
use crate::admin::status::Status;
use crate::admin::user_text::{note, read_text};
use crate::progress::count;

/// Why partitions have not moved.
type Failures = BTreeMap<Place, String>;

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
struct Moving(BTreeSet<Place>);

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
    let rows = Vec::from_iter(plan.iter().map(|it| {
        json!({
            "topic": it.topic, "partition": it.partition, "old_replicas": ids(&states[&it.place()].replica_nodes),
            "new_replicas": it.replicas, "error": failures.get(&it.place()),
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
    let between_brokers = ongoing(router)
        .await?
        .into_iter()
        .filter(|it| selection.has(&it.0))
        .map(|((topic, index), it)| {
            json!({
                "topic": topic, "partition": index, "replicas": ids(&it.replicas),
                "adding": ids(&it.adding_replicas), "removing": ids(&it.removing_replicas),
            })
        });
    let between_disks = logs.iter().filter(|it| it.is_future).map(|it| json!({"topic": it.place.0, "partition": it.place.1, "replicas": [it.broker], "directory": it.dir}));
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
    let mut places = BTreeSet::from_iter(
        ongoing(router)
            .await?
            .into_keys()
            .filter(|it| options.selection.has(it)),
    );
    let failures = reassign(
        router,
        &Vec::from_iter(places.iter().map(|it| Target::new(it.clone(), Vec::new()))),
    )
    .await?;
    for [log, copy] in logs.array_windows() {
        if copy.is_future && (&log.place, log.broker) == (&copy.place, copy.broker) {
            log_dirs::assign(router, &log.place, log.broker, &log.dir).await?;
            places.insert(log.place.clone());
        }
    }
    let rows = Vec::from_iter(
        places
            .iter()
            .map(|it| json!({"topic": it.0, "partition": it.1, "error": failures.get(it)})),
    );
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
                .map(|it| (it.node_id.0, it.rack.as_deref().map(str::to_owned))),
        );
        let plan = match (&self.file, self.replication_factor) {
            (Some(path), _) => plan::parse(&read_text(path)?)
                .map_err(|why| AdminError::Refused(format!("{}: {why}", path.display())))?,
            (_, Some(factor)) => {
                plan::resize(&states, &live, factor.into()).map_err(AdminError::Refused)?
            }
            _ => states
                .keys()
                .map(|it| Target::new(it.clone(), self.to.clone()))
                .collect(),
        };
        plan::check(&plan, &states, &live).map_err(AdminError::Refused)?;
        let moving = ongoing(router).await?;
        for it in plan
            .iter()
            .filter(|_| !self.allow_fewer && self.replication_factor.is_none())
        {
            let place = it.place();
            let old = moving
                .get(&place)
                .map_or(states[&place].replica_nodes.len(), |it| {
                    it.replicas.len().saturating_sub(it.adding_replicas.len())
                });
            if it.replicas.len() < old {
                return Err(AdminError::Refused(format!(
                    "{} would go from {old} replicas to {}: list all of its brokers, or add --allow-fewer",
                    title(&place),
                    it.replicas.len()
                )));
            }
        }
        let states = plan
            .iter()
            .filter_map(|it| states.remove_entry(&it.place()))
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
        for it in plan {
            for (broker, path) in it.dirs() {
                log_dirs::assign(router, &it.place(), broker, path).await?;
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
        let ended: Result<BTreeSet<Place>, Error> = unreached().await;
        failures.extend(
            ended?
                .into_iter()
                .map(|it| (it, "the move was cancelled or replaced".to_owned())),
        );
        failures.extend(
            moving
                .0
                .into_iter()
                .map(|it| (it, "it is still moving".to_owned())),
        );
        Ok(failures)
    }

    async fn unreached(
        &self,
        router: &Router,
        plan: &[Target],
        states: &States,
    ) -> Result<BTreeSet<Place>, Error> {
        let now = self.selection.read(router).await?;
        let logs = log_dirs::read(router, states).await?;
        let is_reached = |it: &Target| {
            let place = it.place();
            let is_in = |log: &Log, dir: (i32, &str)| {
                !log.is_future && log.place == place && (log.broker, &*log.dir) == dir
            };
            now.get(&place)
                .is_some_and(|now| ids(&now.replica_nodes) == it.replicas)
                && it.dirs().all(|dir| logs.iter().any(|log| is_in(log, dir)))
        };
        Ok(plan
            .iter()
            .filter(|it| !is_reached(it))
            .map(Target::place)
            .collect())
    }
}

impl Moving {
    async fn read(router: &Router, states: &States) -> Result<Self, Error> {
        let copies = log_dirs::read(router, states)
            .await?
            .into_iter()
            .filter(|it| it.is_future)
            .map(|it| it.place);
        Ok(Self(
            ongoing(router)
                .await?
                .into_keys()
                .filter(|it| states.contains_key(it))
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
        &Vec::from_iter(states.keys().filter(|it| !moving.0.contains(it))),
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

async fn ongoing(router: &Router) -> Result<BTreeMap<Place, OngoingPartitionReassignment>, Error> {
    let request = ListPartitionReassignmentsRequest::default()
        .with_topics(None)
        .with_timeout_ms(CHANGE_TIMEOUT_MS);
    let step = async || {
        let it = router.send(To::Controller, &request).await?;
        check("the moves", it.error_code, it.error_message.as_deref()).map(|()| it.topics)
    };
    let topics = router.retry(step).await?.into_iter();
    Ok(topics
        .flat_map(|topic| {
            topic
                .partitions
                .into_iter()
                .map(move |it| ((topic.name.to_string(), it.partition_index), it))
        })
        .collect())
}

/// A target without replicas cancels the partition's move.
async fn reassign(router: &Router, plan: &[Target]) -> Result<Failures, Error> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for it in plan {
        let replicas =
            (!it.replicas.is_empty()).then(|| it.replicas.iter().map(|it| (*it).into()).collect());
        topics.entry(&it.topic).or_default().push(
            ReassignablePartition::default()
                .with_partition_index(it.partition)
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
        let it = router.send(To::Controller, &request).await?;
        check("the moves", it.error_code, it.error_message.as_deref()).map(|()| it.responses)
    };
    let mut failures = Failures::new();
    for topic in router.change(step).await? {
        for it in topic.partitions {
            let error = check("refused", it.error_code, it.error_message.as_deref()).err();
            failures.extend(error.map(|why| {
                (
                    (topic.name.to_string(), it.partition_index),
                    why.to_string(),
                )
            }));
        }
    }
    Ok(failures)
}

fn rate(text: &str) -> Result<i64, &'static str> {
    Some(rate_bytes(text)?)
        .filter(|it| *it >= 1000)
        .ok_or("must be at least 1kB")
}
