//! The commands `strandline groups reset`, `export` and `import`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use strandline_client::configs::Resource;
use strandline_client::group_offsets::{self, ByTopic};
use strandline_client::groups::{Group, GroupType};
use strandline_client::partitions::{EARLIEST, LATEST, Lookup};
use strandline_client::{Client, Router, advice, worst};
use strandline_text::position::Position;
use strandline_types::Offset;

use crate::admin::error::AdminError;
use crate::admin::manage::configs;
use crate::admin::manage::listing::Listing;
use crate::admin::manage::offset_file::{self, Entry};
use crate::admin::offsets::{self, resolve};
use crate::admin::options::ConnectOptions;
use crate::admin::session::output;
use crate::admin::undo;
use crate::admin::user_text::{note, read_lossy_text};
use crate::admin::visibility::{self, Subject};
use crate::exit::Output;
use crate::progress::count;

#[derive(Debug, Args)]
pub(super) struct Reset {
    #[command(flatten)]
    target: Target,
    /// start, end, an offset, a time in UTC such as 2026-01-01T12:00, or an age such as -1h.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Position::for_change)]
    to: Position,
    /// Topics, separated by commas. The default is every topic for which the group has an offset.
    #[arg(long, value_delimiter = ',')]
    topic: Vec<String>,
    /// Partitions of those topics, separated by commas. The default is all.
    #[arg(long, short, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
}

#[derive(Debug, Args)]
pub(super) struct Import {
    #[command(flatten)]
    target: Target,
    /// The output of 'groups export', or an offsets file of Kafka's tool or of rpk. - is standard input.
    file: PathBuf,
    /// Replaces an offset outside its partition by the start or the end. Otherwise it is an error.
    #[arg(long)]
    nearest: bool,
}

#[derive(Debug, Args)]
struct Target {
    /// The group's id.
    group: String,
    /// Creates a share group, not a consumer group, if the group does not exist.
    #[arg(long)]
    share: bool,
    /// Changes nothing. Shows the old and the new offsets.
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn reset(
    router: &Router,
    connect: &ConnectOptions,
    options: &Reset,
) -> Result<Listing, AdminError> {
    note(&format!("--to is {}", options.to));
    if options.to.time_ms() > Some(router.clock().now_ms()) {
        note(advice::FUTURE_RESET);
    }
    let name = &options.target.group;
    let group = options.target.read(router).await?;
    if options.topic.is_empty() {
        visibility::warn(router, Subject::Topics).await;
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
    let mut moves = Vec::new();
    for topic in topics {
        let indexes = offsets::partitions(router, &topic, &options.partition).await?;
        let offsets = resolve(&Lookup::new(router, &topic, &indexes), options.to).await?;
        moves.extend(offsets.into_iter().map(|(partition, offset)| Entry {
            topic: topic.clone(),
            partition,
            offset,
        }));
    }
    options.target.store(router, connect, &group, &moves).await
}

pub(super) async fn export(
    router: &Router,
    name: &str,
    connect: &ConnectOptions,
) -> Result<Output, AdminError> {
    let mut entries = Vec::new();
    for (topic, partitions) in Group::read(router, name).await?.progress {
        for (partition, progress) in partitions {
            let unknown = || {
                AdminError::Refused(format!(
                    "the offset in {topic}-{partition} is unavailable, so the file would be incomplete"
                ))
            };
            entries.push(Entry {
                topic: topic.clone(),
                partition,
                offset: progress.offset.ok_or_else(unknown)?,
            });
        }
    }
    visibility::warn(router, Subject::Topics).await;
    if entries.is_empty() {
        return Err(AdminError::Refused(format!("group {name} has no offsets")));
    }
    output(connect, &entries, offset_file::format(&entries), false)
}

/// Checks the whole file before it changes an offset.
pub(super) async fn import(
    router: &Router,
    connect: &ConnectOptions,
    options: &Import,
) -> Result<Listing, AdminError> {
    let file = options.file.display();
    let mut lines = offset_file::parse(&read_lossy_text(&options.file)?)
        .map_err(|why| AdminError::usage(format!("{file}: {why}")))?;
    let group = options.target.read(router).await?;
    for same in lines.chunk_by_mut(|a, b| a.1.topic == b.1.topic) {
        let topic = same[0].1.topic.clone();
        let mut indexes = Vec::new();
        for (line, entry) in same.iter() {
            let found = offsets::partitions(router, &topic, &[entry.partition]).await;
            indexes.extend(
                found.map_err(|why| AdminError::Refused(format!("{file}: {line}: {why}")))?,
            );
        }
        let lookup = Lookup::new(router, &topic, &indexes);
        let starts = lookup.list(EARLIEST).await?;
        let ends = lookup.list(LATEST).await?;
        for (
            line,
            Entry {
                partition, offset, ..
            },
        ) in same
        {
            let start = starts[partition];
            let end = ends[partition];
            let place = format!("{file}: {line}: partition {topic}-{partition}");
            Position::Offset(*offset)
                .check_within(start..=end)
                .map_err(|_| {
                    AdminError::Refused(format!(
                        "{place}: {offset} looks like a time, and the file must have offsets"
                    ))
                })?;
            if !(start..=end).contains(offset) {
                let why = format!("{place}: offset {offset} is outside {start} to {end}");
                if !options.nearest {
                    return Err(AdminError::Refused(format!(
                        "{why}; --nearest takes the start or the end"
                    )));
                }
                note(&why);
                *offset = (*offset).min(end).max(start);
            }
        }
    }
    options
        .target
        .store(
            router,
            connect,
            &group,
            &Vec::from_iter(lines.into_iter().map(|line| line.1)),
        )
        .await
}

impl Target {
    /// A group that does not exist gets the type that it will have.
    async fn read(&self, router: &Router) -> Result<Group, AdminError> {
        let name = &self.group;
        let mut group = Group::read(router, name).await?;
        if !group.exists() && (self.share || has_share_settings(router, name).await) {
            group.kind = GroupType::Share;
        }
        if self.share && group.kind != GroupType::Share {
            return Err(AdminError::Refused(format!(
                "group {name} exists, and is not a share group"
            )));
        }
        // A preview is useful before the consumers stop.
        if !self.dry_run {
            require_idle(&group, name)?;
        }
        Ok(group)
    }

    async fn store(
        &self,
        router: &Router,
        connect: &ConnectOptions,
        group: &Group,
        entries: &[Entry],
    ) -> Result<Listing, AdminError> {
        let name = &self.group;
        let is_share = group.kind == GroupType::Share;
        let mut moves = ByTopic::<Offset>::new();
        let mut rows = Vec::new();
        for Entry {
            topic,
            partition,
            offset,
        } in entries
        {
            let old = group
                .progress_in(topic, *partition)
                .and_then(|progress| progress.offset);
            rows.push(json!({
                "topic": topic, "partition": partition, "old_offset": old, "new_offset": offset,
                "change": old.map(|old| offset.saturating_sub(old)),
            }));
            moves
                .entry(topic.clone())
                .or_default()
                .insert(*partition, *offset);
        }
        let step = async || match is_share {
            true => group_offsets::set_starts(router, name, &moves).await,
            false => {
                let results = group_offsets::commit(router, name, &moves).await?;
                worst(results.into_values().flat_map(BTreeMap::into_values))
            }
        };
        if !group.exists() {
            note(&format!(
                "{} does not exist, so this creates it",
                title(name, is_share)
            ));
        }
        if !self.dry_run {
            router.retry(step).await?;
            let is_moved =
                |topic: &str, index| moves.get(topic).is_some_and(|all| all.contains_key(&index));
            undo::entries::note_offsets(connect, name, group, is_moved);
            undo::entries::note_first_offsets(connect, name, group, &moves);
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
            .outcome(self.dry_run, &done))
    }
}

pub(super) fn require_idle(group: &Group, name: &str) -> Result<(), AdminError> {
    match group.members.is_empty() {
        true => Ok(()),
        false => Err(AdminError::Refused(format!(
            "group {name} has active members: stop them first"
        ))),
    }
}

pub(super) fn title(name: &str, is_share: bool) -> String {
    format!("{}group {name}", if is_share { "share " } else { "" })
}

/// A user that may reset offsets need not be allowed to read settings, so an error counts as no.
async fn has_share_settings(router: &Router, name: &str) -> bool {
    let settings = configs::describe(router, Resource::Group(name))
        .await
        .unwrap_or_default();
    let own = settings
        .iter()
        .filter(|setting| setting["source"] == "group");
    own.filter_map(|setting| setting["name"].as_str())
        .any(|name| name.starts_with("share.") || name.starts_with("errors.deadletterqueue."))
}
