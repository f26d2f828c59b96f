//! The `strandline features` command.

use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;
use strandline_calls::commands::{FragileTopics, ListFragileTopics};
use strandline_client::{Client, Error, Router, To, check, incomplete, string, worst};
use strandline_config::setting_text;
use strandline_metadata::floor::FLOOR_METADATA_VERSION;
use strandline_metadata::redundancy::TWO_COPIES_LEVEL;
use strandline_metadata::retired;
use strandline_types::METADATA_VERSION;
use strandline_wire::messages::UpdateFeaturesRequest;
use strandline_wire::messages::update_features_request::FeatureUpdateKey;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::fragile;
use crate::admin::manage::listing::Listing;
use crate::admin::options::ConnectOptions;
use crate::admin::requests::{CHANGE_TIMEOUT_MS, ask, await_spread, features_request};
use crate::admin::user_text::note;
use crate::exit::Output;
use crate::progress::count;

const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// The arguments of `strandline features`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline features list
  strandline features upgrade --all --dry-run
  strandline features upgrade share.version=2
  strandline features downgrade share.version=0 --dry-run")]
pub struct FeaturesOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Shows each feature's level, and the levels that all live brokers support.
    #[command(alias = "describe")]
    List,
    /// Raises levels. First upgrade all nodes: afterwards, none can return to a release without those levels.
    #[command(group = clap::ArgGroup::new("features").args(["all", "levels"]).required(true))]
    Upgrade {
        #[command(flatten)]
        change: Change,
        /// Raises all features to their highest levels.
        #[arg(long)]
        all: bool,
    },
    /// Lowers levels, where the cluster allows that. Level 0 turns a feature off.
    #[command(mut_arg("levels", |argument| argument.required(true)))]
    Downgrade(Change),
}

#[derive(Debug, Args)]
struct Change {
    /// The features and their new levels.
    #[arg(value_name = "NAME=LEVEL", value_parser = level)]
    levels: Vec<(String, i16)>,
    /// Changes nothing. The cluster only validates the request.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Feature {
    feature: String,
    level: i16,
    lowest: i16,
    highest: i16,
}

pub(crate) fn features(options: &FeaturesOptions) -> Result<Output, AdminError> {
    with_change(
        &options.connect,
        !matches!(options.action, Action::List),
        async |router| {
            let known = router.retry(async || read(router).await).await?;
            let listing = match &options.action {
                Action::List => Listing::of_rows(
                    known.iter().map(|feature| json!(feature)).collect(),
                    &["feature", "level", "lowest", "highest"],
                ),
                Action::Upgrade { change, all } => {
                    let lower = known
                        .iter()
                        .filter(|feature| feature.level < feature.highest);
                    let levels = match all {
                        true => lower
                            .map(|feature| (feature.feature.clone(), feature.highest))
                            .collect(),
                        false => change.levels.clone(),
                    };
                    update(router, &known, &Change { levels, ..*change }, UPGRADE).await?
                }
                Action::Downgrade(change) => update(router, &known, change, SAFE_DOWNGRADE).await?,
            };
            listing.output(&options.connect)
        },
    )
}

/// Has the levels of the broker with the oldest metadata, so a change appears once all brokers know it.
async fn read(router: &Router) -> Result<Vec<Feature>, Error> {
    let request = features_request();
    let mut all = Vec::new();
    for broker in router.metadata(Some(&[])).await?.brokers {
        let response = router.send(To::Broker(broker.node_id.0), &request).await?;
        check("the features", response.error_code, None)?;
        all.push(response);
    }
    if all
        .array_windows()
        .any(|[a, b]| a.supported_features != b.supported_features)
    {
        note("the brokers support different levels, so some still have an older release");
    }
    let oldest = all
        .iter()
        .min_by_key(|response| response.finalized_features_epoch)
        .ok_or_else(incomplete)?;
    let names = std::collections::BTreeSet::from_iter(
        all.iter()
            .flat_map(|response| &response.supported_features)
            .map(|feature| &feature.name)
            // A broker of 0.6.0 still lists them.
            .filter(|name| !retired::is_feature(name)),
    );
    let features = names.into_iter().map(|name| {
        let ranges = all.iter().map(|response| {
            response
                .supported_features
                .iter()
                .find(|feature| feature.name == *name)
                .map_or((0, 0), |feature| (feature.min_version, feature.max_version))
        });
        let (lowest, highest) = ranges.fold((0, i16::MAX), |a, b| (a.0.max(b.0), a.1.min(b.1)));
        let level = oldest
            .finalized_features
            .iter()
            .find(|feature| feature.name == *name)
            .map_or(0, |feature| feature.max_version_level);
        Feature {
            feature: name.to_string(),
            level,
            lowest,
            highest,
        }
    });
    Ok(features.collect())
}

async fn update(
    router: &Router,
    known: &[Feature],
    change: &Change,
    kind: i8,
) -> Result<Listing, AdminError> {
    let mut request = UpdateFeaturesRequest::default()
        .with_timeout_ms(CHANGE_TIMEOUT_MS)
        .with_validate_only(change.dry_run);
    let mut rows = Vec::new();
    let mut fragile = FragileTopics::default();
    for (name, level) in &change.levels {
        let old = known.iter().find(|feature| feature.feature == *name);
        let old = old
            .ok_or_else(|| {
                AdminError::Refused(format!(
                    "feature {name} is unknown: see 'strandline features list'"
                ))
            })?
            .level;
        if kind == SAFE_DOWNGRADE && *level > old {
            return Err(AdminError::Refused(format!(
                "feature {name} has level {old}, so {level} is an upgrade"
            )));
        }
        // U-4: a waiting broker cannot say what a higher level would change.
        if name == METADATA_VERSION
            && old < FLOOR_METADATA_VERSION
            && *level > FLOOR_METADATA_VERSION
        {
            return Err(AdminError::Refused(format!(
                "feature {name} has level {old}: first run 'strandline features upgrade {name}={FLOOR_METADATA_VERSION}'"
            )));
        }
        if name == METADATA_VERSION && *level > old {
            note(&format!("{name} can never be lowered again"));
        }
        if name == METADATA_VERSION && old < TWO_COPIES_LEVEL && *level >= TWO_COPIES_LEVEL {
            fragile = ask(router, ListFragileTopics).await?;
            if let Some(line) = fragile::lowered(&fragile) {
                note(&line);
            }
        }
        rows.push(json!({"feature": name, "old_level": old, "new_level": level}));
        request.feature_updates.push(
            FeatureUpdateKey::default()
                .with_feature(string(name))
                .with_max_version_level(*level)
                .with_upgrade_type(kind),
        );
    }
    let step = async || {
        let response = router.send(To::Controller, &request).await?;
        check(
            "the features",
            response.error_code,
            response.error_message.as_deref(),
        )?;
        worst(response.results.iter().map(|result| {
            check(
                &result.feature,
                result.error_code,
                result.error_message.as_deref(),
            )
        }))
    };
    if !rows.is_empty() {
        router.change(step).await?;
    }
    let is_current = |feature: &Feature| {
        change
            .levels
            .iter()
            .all(|new| new.0 != feature.feature || new.1 == feature.level)
    };
    await_spread(router, async || {
        Ok(change.dry_run || read(router).await?.iter().all(is_current))
    })
    .await;
    let done = format!("set {}", count(rows.len() as u64, "feature level"));
    let changes =
        json!({"features": rows, "min_insync_replicas_removed": fragile.with_lowered_minimum});
    Ok(Listing::new(changes)
        .table("features", &["feature", "old_level", "new_level"])
        .outcome(change.dry_run, &done))
}

fn level(text: &str) -> Result<(String, i16), String> {
    let (name, level) = setting_text::split(text)?;
    Ok((
        name,
        level
            .parse()
            .ok()
            .filter(|level| *level >= 0)
            .ok_or("a level is a number from 0")?,
    ))
}
