//! The `strandline groups` command.

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_node::text::position::Position;
use strandline_wire::ErrorCode;
use strandline_wire::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_wire::messages::{DeleteGroupsRequest, ListGroupsRequest, OffsetCommitRequest};

use crate::admin::client::AdminError;
use crate::admin::kafka::codes::{check, only};
use crate::admin::kafka::offsets::{EARLIEST, LATEST, Lookup};
use crate::admin::kafka::router::{Router, To, string, with_router};
use crate::admin::manage::group_state::Group;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::options::ConnectOptions;
use crate::exit::Output;
use crate::progress::count;

/// The arguments of `strandline groups`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline groups describe billing
  strandline groups reset billing --to 2026-01-01 --dry-run
  strandline groups reset billing --topic orders --partition 0,3 --to -2h")]
pub struct GroupsOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the groups.
    List,
    /// Shows a group's offsets, lag and members.
    Describe {
        /// The group's id.
        group: String,
    },
    /// Moves the offsets of a group that has no active members.
    Reset(Reset),
    /// Deletes a group that has no active members, with its offsets.
    Delete {
        /// The group's id.
        group: String,
        /// Changes nothing. Shows what would be deleted.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
struct Reset {
    /// The group's id.
    group: String,
    /// start, end, an offset, a time in UTC such as 2026-01-01T12:00, or an age such as -1h.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Position::from_argument)]
    to: Position,
    /// Topics, separated by commas. The default is every topic for which the group has an offset.
    #[arg(long, value_delimiter = ',')]
    topic: Vec<String>,
    /// Partitions of those topics, separated by commas. The default is all.
    #[arg(long, short, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
    /// Changes nothing. Shows the old and the new offsets.
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn groups(options: &GroupsOptions) -> Result<Output, AdminError> {
    with_router(&options.connect, async |router| {
        let listing = match &options.action {
            Action::List => router.retry(async || list(router).await).await,
            Action::Describe { group } => {
                describe(router, group, &Group::read(router, group).await?).await
            }
            Action::Reset(options) => reset(router, options).await,
            Action::Delete { group, dry_run } => delete(router, group, *dry_run).await,
        };
        listing?.output(&options.connect)
    })
}

async fn list(router: &Router) -> Result<Listing, AdminError> {
    let (request, mut rows) = (ListGroupsRequest::default(), Vec::new());
    for broker in router.metadata(Some(&[])).await?.brokers {
        let response = router.send(To::Broker(broker.node_id.0), &request).await?;
        check("the groups", response.error_code, None)?;
        rows.extend(response.groups.iter().map(|it| {
            json!({
                "group": it.group_id.as_str(), "state": &*it.group_state,
                "type": &*it.group_type, "coordinator": broker.node_id.0,
            })
        }));
    }
    let mut rows = sorted(rows, &["group"]);
    // Two brokers list a group if it moves between the requests.
    rows.dedup_by(|a, b| a["group"] == b["group"]);
    Ok(Listing::of_rows(
        rows,
        &["group", "state", "type", "coordinator"],
    ))
}

async fn describe(router: &Router, name: &str, group: &Group) -> Result<Listing, AdminError> {
    if group.state == "Dead" && group.committed.is_empty() {
        return Err(AdminError::Refused(format!("group {name} does not exist")));
    }
    let (mut rows, mut total) = (Vec::new(), Some(0_i64));
    for (topic, indexes) in group.partitions() {
        let indexes = Vec::from_iter(indexes);
        let lookup = Lookup::new(router, &topic, &indexes);
        let (starts, ends) = tokio::join!(lookup.available(EARLIEST), lookup.available(LATEST));
        for index in indexes {
            let (offset, end) = (group.offset(&topic, index), ends.get(&index));
            let lag = offset.zip(end).map(|(offset, end)| (end - offset).max(0));
            total = end.and(total).map(|it| it.saturating_add(lag.unwrap_or(0)));
            rows.push(json!({
                "topic": topic, "partition": index, "offset": offset, "end": end, "lag": lag,
                "deleted_unread": offset.zip(starts.get(&index)).map(|(offset, start)| (start - offset).max(0)),
                "member": group.owner(&topic, index),
            }));
        }
    }
    let title = format!(
        "group {name}: {}, {}, lag {}",
        group.state,
        count(group.members.len() as u64, "member"),
        total.map_or("unknown".to_owned(), |it| it.to_string())
    );
    let listing = Listing::new(json!({
        "group": name, "state": group.state, "lag": total,
        "partitions": rows, "members": group.members,
    }));
    let columns = [
        "topic",
        "partition",
        "offset",
        "end",
        "lag",
        "deleted_unread",
        "member",
    ];
    Ok(listing
        .line(&title)
        .table("partitions", &columns)
        .table("members", &["member", "client", "host"]))
}

async fn reset(router: &Router, options: &Reset) -> Result<Listing, AdminError> {
    let name = &options.group;
    let group = Group::read(router, name).await?;
    // A preview is useful before the consumers stop.
    if !options.dry_run {
        group.require_idle(name)?;
    }
    let topics = match options.topic.is_empty() {
        true => group.committed.keys().cloned().collect(),
        false => options.topic.clone(),
    };
    if topics.is_empty() {
        return Err(AdminError::Refused(format!(
            "group {name} has no offsets: name its topics with --topic"
        )));
    }
    let mut request = OffsetCommitRequest::default().with_group_id(string(name).into());
    let mut rows = Vec::new();
    for topic in &topics {
        let indexes = router.partitions(topic, &options.partition).await?;
        let mut commit = OffsetCommitRequestTopic::default().with_name(string(topic).into());
        for (index, new) in Lookup::new(router, topic, &indexes)
            .resolve(options.to)
            .await?
        {
            let old = group.offset(topic, index);
            rows.push(json!({
                "topic": topic, "partition": index, "old_offset": old, "new_offset": new,
                "change": old.map(|old| new.saturating_sub(old)),
            }));
            let partition = OffsetCommitRequestPartition::default().with_partition_index(index);
            commit.partitions.push(partition.with_committed_offset(new));
        }
        request.topics.push(commit);
    }
    let step = async || {
        for topic in router.send(To::Coordinator(name), &request).await?.topics {
            let title = format!("group {name} on topic {}", topic.name.as_str());
            topic
                .partitions
                .iter()
                .try_for_each(|it| check(&title, it.error_code, None))?;
        }
        Ok(())
    };
    if !options.dry_run {
        router.retry(step).await?;
    }
    let mut done = format!(
        "reset {} of group {name}",
        count(rows.len() as u64, "offset")
    );
    if !group.members.is_empty() {
        done.push_str(", but its active members must stop first");
    }
    let columns = ["topic", "partition", "old_offset", "new_offset", "change"];
    let listing = Listing::new(json!({"group": name, "partitions": rows}));
    Ok(listing
        .table("partitions", &columns)
        .outcome(options.dry_run, &done))
}

async fn delete(router: &Router, name: &str, is_dry_run: bool) -> Result<Listing, AdminError> {
    let group = Group::read(router, name).await?;
    group.require_idle(name)?;
    let listing = describe(router, name, &group).await?;
    let request = DeleteGroupsRequest::default().with_groups_names(vec![string(name).into()]);
    let step = async || {
        let it = only(router.send(To::Coordinator(name), &request).await?.results)?;
        // The group existed, so an attempt without a response has deleted it.
        if it.error_code == ErrorCode::GroupIdNotFound.code() {
            return Ok(());
        }
        check(&format!("group {name}"), it.error_code, None)
    };
    if !is_dry_run {
        router.retry(step).await?;
    }
    Ok(listing.outcome(is_dry_run, &format!("deleted group {name}")))
}
