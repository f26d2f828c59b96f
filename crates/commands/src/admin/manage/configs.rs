//! The `strandline configs` command.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use strandline_client::configs::Resource;
use strandline_client::new_names::{self, Name};
use strandline_client::partitions::Lookup;
use strandline_client::{Client, Router, advice};
use strandline_config::setting_text;
use strandline_text::position::Position;

use crate::admin::apply::broker_values::BrokerValues;
use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::offsets;
use crate::admin::options::ConnectOptions;
use crate::admin::undo::settings::{self as undo, Old};
use crate::admin::user_text::{note_all, note_units, read_value};
use crate::exit::{Output, print_error};
use crate::progress::count;

pub(super) const COLUMNS: &[&str] = &["name", "value", "with_unit", "source"];

/// The arguments of `strandline configs`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline configs get --topic orders --all
  strandline configs set --topic orders retention.ms=90d retention.bytes=2TB
  strandline configs set --group workers share.auto.offset.reset=earliest
  strandline configs unset --cluster log.retention.ms --dry-run")]
pub struct ConfigsOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Shows settings and their sources.
    #[command(alias = "describe")]
    Get {
        #[command(flatten)]
        target: Target,
        /// The settings to show. The default is those that are set somewhere.
        names: Vec<String>,
        /// Also shows the defaults.
        #[arg(long)]
        all: bool,
    },
    /// Changes some settings, and keeps the others.
    Set {
        #[command(flatten)]
        target: Target,
        /// A name that ends in .ms takes a duration such as 90d, and one in .bytes a size such as 2GiB.
        #[arg(value_name = "NAME=VALUE", value_parser = setting_text::parse, required_unless_present = "from_file")]
        settings: Vec<(String, String)>,
        /// Reads a value, such as a password, from a file. May be repeated.
        #[arg(long, value_name = "NAME=FILE", value_parser = setting_text::split)]
        from_file: Vec<(String, String)>,
        /// Changes nothing. The cluster only validates the request.
        #[arg(long)]
        dry_run: bool,
    },
    /// Returns settings to their defaults.
    Unset {
        #[command(flatten)]
        target: Target,
        /// The settings to remove.
        #[arg(required = true)]
        names: Vec<String>,
        /// Changes nothing. The cluster only validates the request.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Target {
    /// The settings of this topic.
    #[arg(long)]
    topic: Option<String>,
    /// The settings of this consumer group or share group. It need not exist yet.
    #[arg(long)]
    group: Option<String>,
    /// The settings of the broker with this node.id.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// The dynamic defaults of all brokers.
    #[arg(long)]
    cluster: bool,
}

pub(crate) fn configs(options: &ConfigsOptions) -> Result<Output, AdminError> {
    let is_change = !matches!(options.action, Action::Get { .. });
    with_change(&options.connect, is_change, async |router| {
        let (Action::Get { target, .. }
        | Action::Set { target, .. }
        | Action::Unset { target, .. }) = &options.action;
        let resource = find(router, target).await?;
        let listing = match &options.action {
            Action::Get { names, all, .. } => get(router, resource, names, *all).await,
            Action::Set {
                settings,
                from_file,
                dry_run,
                ..
            } => {
                let settings = &mut settings.clone();
                for (name, path) in from_file {
                    let value = setting_text::parse_value(name, &read_value(path.as_ref())?);
                    let value = value.map_err(|why| AdminError::usage(format!("{name} {why}")))?;
                    settings.push((name.clone(), value));
                }
                note_units(settings);
                if let Some(group) = &target.group {
                    note_all(
                        new_names::unknown(router, Name::Group(group), "settings for it").await,
                    );
                }
                let changes = Vec::from_iter(
                    settings
                        .iter()
                        .cloned()
                        .map(|setting| (setting.0, Some(setting.1))),
                );
                let retention = settings
                    .iter()
                    .find(|setting| setting.0 == "retention.ms")
                    .and_then(|setting| setting.1.parse().ok());
                if *dry_run
                    && let Some(topic) = &target.topic
                    && let Some(ms @ 0..) = retention
                {
                    // The user may lack DESCRIBE, which the change does not need.
                    print_error(
                        &expiring(router, topic, ms)
                            .await
                            .unwrap_or_else(|why| format!("cannot count the older records: {why}")),
                    );
                }
                if *dry_run
                    && target.topic.is_some()
                    && starts_compaction(router, resource, settings).await
                {
                    print_error(advice::COMPACTION);
                }
                let changed = alter(router, &options.connect, resource, changes, *dry_run).await;
                if changed.is_ok() && !dry_run {
                    note_all(advice::costs(router, resource, settings).await);
                }
                changed.inspect(|_| note_all(advice::of_settings(settings)))
            }
            Action::Unset { names, dry_run, .. } => {
                check_names(router, resource, names).await?;
                let changes = names.iter().map(|name| (name.clone(), None)).collect();
                alter(router, &options.connect, resource, changes, *dry_run).await
            }
        };
        listing?.output(&options.connect)
    })
}

async fn starts_compaction(
    router: &Router,
    topic: Resource<'_>,
    settings: &[(String, String)],
) -> bool {
    let compacts = |name: &str, value: &str| {
        name == "cleanup.policy" && value.split(',').any(|policy| policy.trim() == "compact")
    };
    if !settings
        .iter()
        .any(|setting| compacts(&setting.0, &setting.1))
    {
        return false;
    }
    // The user may lack DESCRIBE_CONFIGS, which the change does not need.
    let current = topic.describe(router, false).await.unwrap_or_default();
    !current
        .iter()
        .any(|setting| compacts(&setting.name, setting.value.as_deref().unwrap_or_default()))
}

async fn expiring(router: &Router, topic: &str, retention_ms: i64) -> Result<String, AdminError> {
    let partitions = offsets::partitions(router, topic, &[]).await?;
    let lookup = Lookup::new(router, topic, &partitions);
    let starts = lookup.resolve(Position::Start).await?;
    let oldest_ms = (router.clock().now_ms() - retention_ms).max(0);
    let kept = lookup.resolve(Position::Time(oldest_ms)).await?;
    let older = kept
        .values()
        .zip(starts.values())
        .map(|(kept, start)| kept.abs_diff(*start));
    Ok(format!(
        "this retention would expire up to {} now",
        count(older.sum(), "record")
    ))
}

async fn find<'a>(router: &Router, target: &'a Target) -> Result<Resource<'a>, AdminError> {
    Ok(match (&target.topic, &target.group, target.broker) {
        // ALTER_CONFIGS does not imply DESCRIBE, so only the request itself can check the topic.
        (Some(topic), ..) => Resource::Topic(topic),
        (_, Some(group), _) => Resource::Group(group),
        (.., None) => Resource::Cluster,
        (.., Some(id)) => {
            router
                .retry(async || router.metadata(Some(&[])).await)
                .await?;
            if !router.brokers().contains(&id) {
                return Err(AdminError::Refused(format!(
                    "broker {id} is unknown or down"
                )));
            }
            Resource::Broker(id)
        }
    })
}

/// Returns all settings, with the fields in [`COLUMNS`].
pub(crate) async fn describe(
    router: &Router,
    resource: Resource<'_>,
) -> Result<Vec<Value>, AdminError> {
    let step = async || resource.describe(router, false).await;
    let rows = router.retry(step).await?.into_iter().map(|config| {
        let source = match config.config_source {
            1 => "topic",
            2 => "broker",
            3 => "cluster",
            4 => "static",
            5 => "default",
            8 => "group",
            _ => "other",
        };
        let value = config.value.as_deref();
        json!({
            "name": &*config.name, "value": value, "source": source, "sensitive": config.is_sensitive,
            "with_unit": value.and_then(|value| setting_text::with_unit(&config.name, value)),
        })
    });
    Ok(sorted(rows.collect(), &["name"]))
}

/// The cluster removes unknown settings without an error. Only topics and groups list all their valid names.
async fn check_names(
    router: &Router,
    resource: Resource<'_>,
    names: &[String],
) -> Result<(), AdminError> {
    let rows = describe(router, resource).await?;
    for name in names
        .iter()
        .filter(|&name| rows.iter().all(|row| row["name"] != *name))
    {
        let why = format!("{} has no setting {name}", resource.title());
        if matches!(resource, Resource::Topic(_) | Resource::Group(_)) {
            return Err(AdminError::Refused(why));
        }
        print_error(&why);
    }
    Ok(())
}

async fn get(
    router: &Router,
    resource: Resource<'_>,
    names: &[String],
    has_defaults: bool,
) -> Result<Listing, AdminError> {
    let mut rows = describe(router, resource).await?;
    if let Some(name) = names
        .iter()
        .find(|&name| rows.iter().all(|row| row["name"] != *name))
    {
        return Err(AdminError::Refused(format!(
            "{} has no setting {name}",
            resource.title()
        )));
    }
    rows.retain(|row| match names {
        [] => has_defaults || row["source"] != "default",
        _ => names.iter().any(|name| row["name"] == *name),
    });
    Ok(Listing::of_rows(rows, COLUMNS))
}

async fn alter(
    router: &Router,
    connect: &ConnectOptions,
    resource: Resource<'_>,
    changes: Vec<(String, Option<String>)>,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    // The values may be secret, so the output omits them.
    let names = Vec::from_iter(changes.iter().map(|change| change.0.as_str()));
    let step = async || resource.alter(router, &changes, is_dry_run).await;
    let before = Before::read(router, resource, &changes).await;
    router.retry(step).await?;
    if !is_dry_run {
        note_undo(router, connect, resource, &changes, &before).await;
    }
    let done = format!("changed {} of {}", names.join(", "), resource.title());
    Ok(Listing::new(json!({"changed": names})).outcome(is_dry_run, &done))
}

/// The settings before a change. The user may lack DESCRIBE_CONFIGS, which the change does not need.
struct Before {
    rows: Option<Vec<Value>>,
    brokers: Option<BrokerValues>,
}

impl Before {
    async fn read(
        router: &Router,
        resource: Resource<'_>,
        changes: &[(String, Option<String>)],
    ) -> Self {
        let may_remove = |(name, value): &(String, Option<String>)| {
            value.is_some() && advice::removal(resource, name, None, value.as_deref()).is_some()
        };
        let rows = describe(router, resource).await.ok();
        let brokers = match changes.iter().any(may_remove) {
            true => BrokerValues::read(router, resource).await,
            false => None,
        };
        Self { rows, brokers }
    }
}

async fn note_undo(
    router: &Router,
    connect: &ConnectOptions,
    resource: Resource<'_>,
    changes: &[(String, Option<String>)],
    before: &Before,
) {
    let own_source = match resource {
        Resource::Topic(_) => "topic",
        Resource::Group(_) => "group",
        Resource::Broker(_) => "broker",
        Resource::Cluster => "cluster",
    };
    let after = match before.rows.is_some() && changes.iter().any(|change| change.1.is_none()) {
        true => describe(router, resource).await.unwrap_or_default(),
        false => Vec::new(),
    };
    let changes = changes.iter().map(|(name, value)| {
        let is_named = |row: &&Value| row["name"] == *name;
        let row = before.rows.iter().flatten().find(is_named);
        let old_value = row.and_then(|row| row["value"].as_str());
        let old = match row.filter(|row| row["source"] == own_source) {
            Some(_) => old_value.map_or(Old::Unknown, Old::Own),
            None if before.rows.is_some() => Old::Inherited,
            None => Old::Unknown,
        };
        let inherited = after
            .iter()
            .find(is_named)
            .filter(|row| row["source"] != own_source);
        let new_value = value
            .as_deref()
            .or(inherited.and_then(|row| row["value"].as_str()));
        let removes_more = match (value, &before.brokers) {
            (Some(value), Some(brokers)) => Some(brokers.removes_more(name, value)),
            (None, _) if matches!(old, Old::Inherited) => Some(false),
            _ => None,
        };
        let removal = advice::removal(resource, name, old_value, new_value);
        let removal = removal.filter(|_| removes_more != Some(false));
        undo::Change {
            name,
            old,
            is_unset: value.is_none(),
            effect: removal.map(|removal| removal.effect),
            is_certain: removes_more.is_some() || old_value.and(new_value).is_some(),
        }
    });
    undo::note_undo(router, connect, resource, &Vec::from_iter(changes)).await;
}
