//! Reads and changes a topic's settings. A change that removes records needs a confirmation.

use axum::response::Response;
use strandline_client::{advice, configs};
use strandline_config::{
    ConfigEntry, Overrides, TopicConfig, TopicKind, describe_topic, setting_text, topic_setting,
};
use strandline_metadata::TopicImage;
use strandline_types::{AclOperation, Resource};

use crate::api::call::Call;
use crate::deletion;
use crate::error::{ErrorKind, Result, json, unavailable};
use crate::model::topics::{Removal, Setting, SettingsChange, SettingsEffect, Source};
use crate::reports::messages::{Limits, Question};

/// Lists a topic's settings with their sources.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/settings", tag = "settings",
    params(("topic" = String, Path)),
    responses((status = 200, description = "OK", body = Vec<Setting>)),
))]
pub(super) async fn get_settings(call: Call) -> Result<Response> {
    let resource = configs::Resource::Topic(call.topic_name());
    let all = resource.describe(&call.client, true).await?;
    let settings = all.iter().map(|config| Setting {
        name: config.name.to_string(),
        value: config.value.as_deref().map(str::to_owned),
        display: config
            .value
            .as_ref()
            .and_then(|value| setting_text::with_unit(&config.name, value)),
        source: match config.config_source {
            1 => Source::Topic,
            2 => Source::Broker,
            3 => Source::Cluster,
            4 => Source::File,
            _ => Source::Default,
        },
        is_read_only: config.read_only,
        documentation: config.documentation.as_deref().map(str::to_owned),
    });
    Ok(json(&Vec::from_iter(settings)))
}

/// Changes a topic's settings, or shows what that would remove.
#[cfg_attr(test, utoipa::path(
    patch, path = "/api/v1/topics/{topic}/settings", tag = "settings",
    params(("topic" = String, Path)),
    request_body = SettingsChange,
    responses((status = 200, description = "OK", body = SettingsEffect)),
))]
pub(super) async fn change_settings(call: Call) -> Result<Response> {
    let topic = call.topic(call.topic_name(), AclOperation::AlterConfigs)?;
    let change = call.json::<SettingsChange>()?;
    let broker = call.client.node.host.config.get();
    let kind = TopicKind::of(topic.name());
    let stored = call.image.configs().topic(topic.name());
    let mut overrides = stored
        .map(|stored| Overrides::clone(stored))
        .unwrap_or_default();
    let (before, _) = TopicConfig::resolve_stored(&overrides, &broker, kind);
    let names = Vec::from_iter(change.settings.keys().cloned());
    let old_values = describe_topic(&overrides, &broker, kind, Some(&names));
    let mut changes = Vec::new();
    for (name, value) in &change.settings {
        // The cluster would remove an unknown setting without an error.
        if value.is_none() && topic_setting(name).is_none() && !overrides.contains_key(name) {
            let why = format!("topic {} has no setting {name}", topic.name());
            return Err(ErrorKind::Invalid.with(why));
        }
        let value = value
            .as_ref()
            .map(|value| without_unit(name, value))
            .transpose()?;
        changes.push((name.clone(), value.clone()));
        overrides.remove(name);
        overrides.extend(value.map(|value| (name.clone(), value)));
    }
    let (after, _) = TopicConfig::resolve_stored(&overrides, &broker, kind);
    let drops_bucket = !after.remote_storage_enable
        && TopicConfig::confirms_deletion(&overrides)
        && (before.remote_storage_enable || !before.remote_log_delete_on_disable);
    let removes = drops_bucket || after.retention().is_shorter_than(before.retention());
    let resource = configs::Resource::Topic(topic.name());
    let new_values = describe_topic(&overrides, &broker, kind, Some(&names));
    let mut effect = SettingsEffect {
        warnings: warnings(resource, &old_values, &new_values),
        notes: Vec::new(),
        removal: None,
        starts_compaction: after.cleanup_policy.compact && !before.cleanup_policy.compact,
    };
    let is_dry_run = change.dry_run == Some(true);
    let is_refused =
        !is_dry_run && change.accept_removal != Some(true) && (removes || effect.starts_compaction);
    resource
        .alter(&call.client, &changes, is_dry_run || is_refused)
        .await?;
    if is_refused {
        return Err(ErrorKind::Conflict.with("this change removes records: see which with dry_run, and then repeat it with accept_removal"));
    }
    if is_dry_run && removes {
        let limits = Limits {
            retention_ms: after.retention().ms,
            retention_bytes: after.retention().bytes,
            drops_bucket,
        };
        effect.removal = Some(predict(&call, topic, limits).await?);
    }
    if is_dry_run && effect.starts_compaction {
        effect.warnings.push(advice::COMPACTION.to_owned());
    }
    if !is_dry_run {
        let set = changes
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        effect.notes = advice(&call, topic.name(), &Vec::from_iter(set)).await;
    }
    Ok(json(&effect))
}

/// Returns the fees and the advice for new settings of a topic.
pub(super) async fn advice(call: &Call, topic: &str, settings: &[(String, String)]) -> Vec<String> {
    let mut lines = Vec::new();
    if call.wants_notes() {
        lines = advice::costs(&call.client, configs::Resource::Topic(topic), settings).await;
    }
    lines.extend(advice::of_settings(settings));
    lines
}

/// Says what the change of each setting can remove. Both lists have the same names.
fn warnings(topic: configs::Resource<'_>, old: &[ConfigEntry], new: &[ConfigEntry]) -> Vec<String> {
    let each = old.iter().zip(new).filter_map(|(old, new)| {
        let name = &new.name;
        let removal = advice::removal(topic, name, old.value.as_deref(), new.value.as_deref())?;
        Some(format!("the change of {name} {}", removal.effect))
    });
    each.collect()
}

async fn predict(call: &Call, topic: &TopicImage, limits: Limits) -> Result<Removal> {
    call.require(AclOperation::Describe, Resource::topic(topic.name()))?;
    let mut total = Removal::default();
    let mut covered = 0;
    for (_, (count, removal)) in call
        .console
        .reporter
        .ask_all::<(usize, Removal)>(&Question::Removal(topic.id(), limits))
        .await
        .each
    {
        total.add(&removal);
        covered += count;
    }
    if covered != topic.partitions().len() {
        return Err(unavailable(
            "cannot tell what this would remove, because a partition's leader or the bucket does not respond",
        ));
    }
    if !limits.drops_bucket {
        let broker = call.client.node.host.config.get();
        let outlook = deletion::outlook(&call.image, &broker, topic.name());
        total.undo_window_ms = deletion::window_of_records(outlook);
    }
    Ok(total)
}

pub(super) fn without_unit(name: &str, value: &str) -> Result<String> {
    setting_text::parse_value(name, value.trim())
        .map_err(|why| ErrorKind::Invalid.with(format!("{name} {why}")))
}
