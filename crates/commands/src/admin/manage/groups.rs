//! The `strandline groups` command.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_client::configs::Resource;
use strandline_client::group_offsets;
use strandline_client::groups::{Group, GroupType};
use strandline_client::partitions::{EARLIEST, LATEST, Lookup};
use strandline_client::{Client, Error, Router, To, check, only, string, worst};
use strandline_node::text::position::Position;
use strandline_wire::ErrorCode;
use strandline_wire::messages::{DeleteGroupsRequest, ListGroupsRequest};

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::configs;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::offsets::{self, resolve};
use crate::admin::options::ConnectOptions;
use crate::exit::Output;
use crate::progress::count;

/// The arguments of `strandline groups`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline groups describe billing
  strandline groups reset billing --to 2026-01-01 --dry-run
  strandline groups reset billing --topic orders --partition 0,3 --to -2h
  strandline groups reset workers --share --topic jobs --to start")]
pub struct GroupsOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the groups with their types: classic, consumer or share.
    List,
    /// Shows a group's offsets, lag and members.
    ///
    /// A share group's offset is its start offset. Its lag omits the later records that are complete.
    Describe {
        /// The group's id.
        group: String,
    },
    /// Moves the offsets of a group that has no active members.
    ///
    /// A share group also forgets its acknowledgements and delivery counts in those partitions.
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
    /// Creates a share group, not a consumer group, if the group does not exist.
    #[arg(long)]
    share: bool,
    /// Changes nothing. Shows the old and the new offsets.
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn groups(options: &GroupsOptions) -> Result<Output, AdminError> {
    let is_change = !matches!(options.action, Action::List | Action::Describe { .. });
    with_change(&options.connect, is_change, async |router| {
        let listing = match &options.action {
            Action::List => Ok(router.retry(async || list(router).await).await?),
            Action::Describe { group } => {
                describe(router, group, &Group::read(router, group).await?).await
            }
            Action::Reset(options) => reset(router, options).await,
            Action::Delete { group, dry_run } => delete(router, group, *dry_run).await,
        };
        listing?.output(&options.connect)
    })
}

async fn list(router: &Router) -> Result<Listing, Error> {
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
    if !group.exists() {
        return Err(AdminError::Refused(format!("group {name} does not exist")));
    }
    let is_share = group.kind == GroupType::Share;
    let (mut rows, mut total) = (Vec::new(), Some(0_i64));
    for (topic, partitions) in group.partitions() {
        let indexes = Vec::from_iter(partitions.keys().copied());
        let lookup = Lookup::new(router, &topic, &indexes);
        let (starts, ends) = tokio::join!(lookup.available(EARLIEST), lookup.available(LATEST));
        for (index, readers) in partitions {
            let (progress, end) = (group.progress_in(&topic, index), ends.get(&index).copied());
            let offset = progress.and_then(|it| it.offset);
            let lag = match is_share {
                true => progress.and_then(|it| it.share_lag),
                false => end.zip(offset).map(|(end, offset)| (end - offset).max(0)),
            };
            let counted = if progress.is_some() {
                lag
            } else {
                end.and(Some(0))
            };
            total = total.zip(counted).map(|(sum, it)| sum.saturating_add(it));
            rows.push(json!({
                "topic": topic, "partition": index, "offset": offset, "end": end, "lag": lag,
                "deleted_unread": offset.zip(starts.get(&index)).map(|(offset, start)| (start - offset).max(0)),
                "member": readers.first().filter(|_| !is_share).map(|it| &it.member), "members": readers.len(),
            }));
        }
    }
    let title = format!(
        "{}: {}, {}, lag {}",
        title(name, is_share),
        group.state,
        count(group.members.len() as u64, "member"),
        total.map_or("unknown".to_owned(), |it| it.to_string())
    );
    let listing = Listing::new(json!({
        "group": name, "type": group.kind, "state": group.state, "lag": total,
        "partitions": rows, "members": group.members,
    }));
    let columns = [
        "topic",
        "partition",
        "offset",
        "end",
        "lag",
        "deleted_unread",
        if is_share { "members" } else { "member" },
    ];
    Ok(listing
        .line(&title)
        .table("partitions", &columns)
        .table("members", &["member", "client", "host"]))
}

fn require_idle(group: &Group, name: &str) -> Result<(), AdminError> {
    match group.members.is_empty() {
        true => Ok(()),
        false => Err(AdminError::Refused(format!(
            "group {name} has active members: stop them first"
        ))),
    }
}

fn title(name: &str, is_share: bool) -> String {
    format!("{}group {name}", if is_share { "share " } else { "" })
}

/// A user that may reset offsets need not be allowed to read settings, so an error counts as no.
async fn has_share_settings(router: &Router, name: &str) -> bool {
    let settings = configs::describe(router, Resource::Group(name))
        .await
        .unwrap_or_default();
    let own = settings.iter().filter(|it| it["source"] == "group");
    own.filter_map(|it| it["name"].as_str())
        .any(|it| it.starts_with("share.") || it.starts_with("errors.deadletterqueue."))
}

async fn reset(router: &Router, options: &Reset) -> Result<Listing, AdminError> {
    let name = &options.group;
    let group = Group::read(router, name).await?;
    let is_share = group.kind == GroupType::Share
        || !group.exists() && (options.share || has_share_settings(router, name).await);
    if options.share && !is_share {
        return Err(AdminError::Refused(format!(
            "group {name} exists, and is not a share group"
        )));
    }
    // A preview is useful before the consumers stop.
    if !options.dry_run {
        require_idle(&group, name)?;
    }
    let topics = match options.topic.is_empty() {
        true => group.progress.keys().cloned().collect(),
        false => options.topic.clone(),
    };
    if topics.is_empty() {
        return Err(AdminError::Refused(format!(
            "group {name} has no offsets: name its topics with --topic"
        )));
    }
    let (mut moves, mut rows) = (BTreeMap::new(), Vec::new());
    for topic in &topics {
        let indexes = offsets::partitions(router, topic, &options.partition).await?;
        let offsets = resolve(&Lookup::new(router, topic, &indexes), options.to).await?;
        for (&index, new) in &offsets {
            let old = group.progress_in(topic, index).and_then(|it| it.offset);
            rows.push(json!({
                "topic": topic, "partition": index, "old_offset": old, "new_offset": new,
                "change": old.map(|old| new.saturating_sub(old)),
            }));
        }
        moves.insert(topic.clone(), offsets);
    }
    let step = async || match is_share {
        true => group_offsets::set_starts(router, name, &moves).await,
        false => {
            let results = group_offsets::commit(router, name, &moves).await?;
            worst(results.into_values().flat_map(BTreeMap::into_values))
        }
    };
    if !options.dry_run {
        router.retry(step).await?;
    }
    let mut done = format!(
        "reset {} of {}",
        count(rows.len() as u64, "offset"),
        title(name, is_share)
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
    require_idle(&group, name)?;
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
