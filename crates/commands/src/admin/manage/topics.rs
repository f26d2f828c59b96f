//! The `strandline topics` command.

use clap::{Args, Subcommand, value_parser};
use serde_json::json;
use strandline_calls::commands::PreviewDeletion;
use strandline_client::configs::Resource;
use strandline_client::partitions::{
    EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED, Lookup, Offsets,
};
use strandline_client::{Error, Router, advice, calls, topics};
use strandline_config::setting_text;
use strandline_reports::undo;
use strandline_types::TopicId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::BrokerId;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::creation::await_spread;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::manage::{configs, current_state, index_reach, repair_table, trim, upload};
use crate::admin::options::{ConnectOptions, WaitOptions};
use crate::admin::records::copy::command::copy;
use crate::admin::records::copy::options::CopyOptions;
use crate::admin::undo::window::Window;
use crate::admin::user_text::{note, note_all, note_units};
use crate::admin::visibility::{self, Subject};
use crate::exit::Output;
use crate::progress::count;

/// The arguments of `strandline topics`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline topics list
  strandline topics create orders --partitions 6 --set retention.ms=90d
  strandline topics describe orders
  strandline topics grow orders --partitions 12
  strandline topics copy orders orders-january --from 2026-01-01 --to 2026-02-01
  strandline topics upload orders
  strandline topics trim orders --to 2026-01-01 --dry-run
  strandline topics delete orders --dry-run
  strandline topics repair-table orders
  strandline topics current-state customers | duckdb")]
pub struct TopicsOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the topics.
    List {
        /// Includes internal topics.
        #[arg(long)]
        all: bool,
    },
    /// Shows a topic's replicas, its offsets on disk and in the bucket, its own settings, and how far its index reaches.
    Describe(Named),
    /// Creates a topic.
    Create(Create),
    /// Adds partitions. This changes the partition of most keys, and is final.
    Grow {
        #[command(flatten)]
        named: Named,
        /// The new total.
        #[arg(long, short, value_parser = value_parser!(i32).range(1..))]
        partitions: i32,
        /// Changes nothing. The cluster only validates the request.
        #[arg(long)]
        dry_run: bool,
    },
    /// Copies committed records to another topic or cluster, with their partitions, keys, headers and timestamps.
    Copy(Box<CopyOptions>),
    /// Deletes a topic with its records.
    Delete {
        #[command(flatten)]
        named: Named,
        /// Changes nothing. Shows what would be deleted.
        #[arg(long)]
        dry_run: bool,
    },
    /// Deletes the records before an offset or a time, also in the bucket. This is final.
    #[command(alias = "trim-prefix")]
    Trim(trim::Trim),
    /// Uploads a topic's records to the bucket now. Needs ALTER on the topic, and a Strandline cluster.
    Upload {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        wait: WaitOptions,
    },
    /// Reads the files of a topic's table, and writes missing or damaged ones again. Needs ALTER on the topic.
    RepairTable {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        options: repair_table::RepairOptions,
    },
    /// Prints the SQL for the newest row of each key in a topic's table. Needs READ on the topic.
    CurrentState(current_state::StateOptions),
}

#[derive(Debug, Args)]
struct Named {
    /// The topic's name.
    topic: String,
}

#[derive(Debug, Args)]
struct Create {
    /// The topic's name.
    topic: String,
    /// The default is the broker's num.partitions.
    #[arg(long, short, value_parser = value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// The default is the broker's default.replication.factor.
    #[arg(long, short, value_name = "REPLICAS", value_parser = value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting of the topic, such as retention.ms=90d. May be repeated.
    #[arg(long, alias = "config", value_name = "NAME=VALUE", value_parser = setting_text::parse)]
    set: Vec<(String, String)>,
    /// Succeeds without a change if the topic exists.
    #[arg(long)]
    if_not_exists: bool,
    /// Changes nothing. The cluster only validates the request.
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn topics(options: &TopicsOptions) -> Result<Output, AdminError> {
    let is_change = !matches!(
        options.action,
        Action::List { .. } | Action::Describe(_) | Action::CurrentState(_)
    );
    with_change(&options.connect, is_change, async |router| {
        let listing = match &options.action {
            Action::List { all } => list(router, *all).await,
            Action::Describe(named) => describe(router, &named.topic).await,
            Action::Create(options) => create(router, options).await,
            Action::Grow {
                named,
                partitions,
                dry_run,
            } => grow(router, &named.topic, *partitions, *dry_run).await,
            Action::Copy(own) => Box::pin(copy(router, own, &options.connect)).await,
            Action::Delete { named, dry_run } => {
                delete(router, &options.connect, &named.topic, *dry_run).await
            }
            Action::RepairTable { named, options } => {
                repair_table::repair(router, &named.topic, options).await
            }
            Action::CurrentState(state) => {
                return current_state::print(router, state, &options.connect).await;
            }
            Action::Trim(options) => trim::trim(router, options).await,
            Action::Upload { named, wait } => upload::upload(router, &named.topic, wait).await,
        };
        listing?.output(&options.connect)
    })
}

async fn list(router: &Router, has_internal: bool) -> Result<Listing, AdminError> {
    let topics = router
        .retry(async || router.metadata(None).await)
        .await?
        .topics;
    let subject = match has_internal {
        true => Subject::Partitions,
        false => Subject::Topics,
    };
    visibility::warn(router, subject).await;
    let rows = topics
        .iter()
        .filter(|topic| has_internal || !topic.is_internal)
        .map(|topic| {
            let all = || topic.partitions.iter();
            let short =
                all().filter(|partition| partition.isr_nodes.len() < partition.replica_nodes.len());
            json!({
                "topic": topic.name.as_ref().map(|name| name.as_str()),
                "partitions": all().len(),
                "replicas": all().map(|partition| partition.replica_nodes.len()).min(),
                "under_replicated": short.count(),
                "offline": all().filter(|partition| partition.leader_id.0 < 0).count(),
            })
        });
    let columns = [
        "topic",
        "partitions",
        "replicas",
        "under_replicated",
        "offline",
    ];
    Ok(Listing::of_rows(
        sorted(rows.collect(), &["topic"]),
        &columns,
    ))
}

async fn describe(router: &Router, name: &str) -> Result<Listing, AdminError> {
    let partitions = router
        .retry(async || router.topic(name).await)
        .await?
        .partitions;
    let online = partitions
        .iter()
        .filter(|partition| partition.leader_id.0 >= 0);
    let online = Vec::from_iter(online.map(|partition| partition.partition_index));
    let lookup = Lookup::new(router, name, &online);
    let mut found: [Offsets; 4] = Default::default();
    for (offsets, timestamp) in
        found
            .iter_mut()
            .zip([EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, LATEST])
    {
        *offsets = lookup.available(timestamp).await;
    }
    let ids = |ids: &[BrokerId]| Vec::from_iter(ids.iter().map(|id| id.0));
    let rows = Vec::from_iter(partitions.iter().map(|partition| {
        let [start, local, tiered, end] = found.each_ref().map(|all| all.get(&partition.partition_index));
        json!({
            "partition": partition.partition_index, "leader": Some(partition.leader_id.0).filter(|id| *id >= 0),
            "replicas": ids(&partition.replica_nodes), "isr": ids(&partition.isr_nodes),
            "start": start, "end": end,
            "local_start": local, "tiered_end": tiered.map(|last| last.saturating_add(1)),
        })
    }));
    let mut title = format!("topic {name} has {}", count(rows.len() as u64, "partition"));
    let settings = match configs::describe(router, Resource::Topic(name)).await {
        Ok(all) => all
            .into_iter()
            .filter(|setting| setting["source"] == "topic")
            .collect(),
        Err(error) => {
            title.push_str(&format!("; cannot read its settings: {error}"));
            json!(null)
        }
    };
    let columns = [
        "partition",
        "leader",
        "replicas",
        "isr",
        "start",
        "end",
        "local_start",
        "tiered_end",
    ];
    let index = index_reach::report(&lookup, &settings, partitions.len()).await;
    let json = json!({"topic": name, "partitions": rows, "settings": settings, "index": index});
    let listing = Listing::new(json)
        .line(&title)
        .table("partitions", &columns)
        .table("settings", configs::COLUMNS);
    let lines = index.iter().flat_map(index_reach::lines);
    Ok(lines.fold(listing, |listing, line| listing.line(&line)))
}

async fn create(router: &Router, options: &Create) -> Result<Listing, AdminError> {
    let name = &options.topic;
    let title = format!("topic {}", options.topic);
    note_units(&options.set);
    let step = async || match topics::create(
        router,
        name,
        options.partitions,
        options.replication_factor,
        &options.set,
        options.dry_run,
    )
    .await
    {
        Err(error)
            if options.if_not_exists && error.code() == Some(ErrorCode::TopicAlreadyExists) =>
        {
            Ok(false)
        }
        result => result.map(|()| true),
    };
    let is_new = router.change(step).await?;
    let listing = Listing::new(json!({"topic": name, "existed": !is_new}));
    if !is_new {
        return Ok(listing.line(&format!("{title} already exists")));
    }
    if !options.dry_run {
        await_spread(router, name, &|partitions| partitions > 0).await;
        note_all(advice::costs(router, Resource::Topic(name), &options.set).await);
    }
    note_all(advice::of_settings(&options.set));
    Ok(listing.outcome(options.dry_run, &format!("created {title}")))
}

async fn grow(
    router: &Router,
    name: &str,
    total: i32,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    let step = async || topics::grow(router, name, total, is_dry_run).await;
    router.change(step).await?;
    if !is_dry_run {
        await_spread(router, name, &|partitions| partitions >= total as usize).await;
    }
    let done = format!("extended topic {name} to {total} partitions");
    Ok(Listing::new(json!({"topic": name, "partitions": total})).outcome(is_dry_run, &done))
}

async fn delete(
    router: &Router,
    connect: &ConnectOptions,
    name: &str,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    let done = format!("deleted topic {name}");
    if is_dry_run {
        let listing = describe(router, name).await?;
        let outlook = calls::try_ask(router, &PreviewDeletion(name.to_owned())).await;
        note(&undo::outlook(outlook));
        return Ok(listing.outcome(true, &done));
    }
    let topic = router.retry(async || router.topic(name).await).await?;
    // The audit log needs the name. After an unconfirmed attempt, the id spares a new topic of that name.
    let mut id = TopicId::ZERO;
    let step = async || match topics::delete(router, name, id).await {
        // The topic existed, so an attempt without a response has deleted it.
        Err(Error::Missing(_)) => Ok(()),
        Err(error) if error.may_have_run() => {
            id = TopicId(topic.topic_id);
            Err(error)
        }
        result => result,
    };
    router.retry(step).await?;
    await_spread(router, name, &|partitions| partitions == 0).await;
    let window = Window::read(router, name).await;
    note(&window.of_deletion(connect, name, TopicId(topic.topic_id)));
    Ok(Listing::new(json!({"topic": name})).outcome(false, &done))
}
