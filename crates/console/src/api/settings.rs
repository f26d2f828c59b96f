//! Reads and changes a topic's settings. A change that removes records needs a confirmation.

use axum::response::Response;
use strandline_client::configs;
use strandline_config::{Overrides, TopicConfig, TopicKind};
use strandline_metadata::TopicImage;
use strandline_node::text::setting;
use strandline_types::{AclOperation, Resource};

use crate::api::call::Call;
use crate::api::topic_rows;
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
            .and_then(|value| setting::with_unit(&config.name, value)),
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
    let mut changes = Vec::new();
    for (name, value) in &change.settings {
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
    let mut effect = SettingsEffect {
        removal: None,
        starts_compaction: after.cleanup_policy.compact && !before.cleanup_policy.compact,
    };
    let is_dry_run = change.dry_run == Some(true);
    let is_refused =
        !is_dry_run && change.accept_removal != Some(true) && (removes || effect.starts_compaction);
    let resource = configs::Resource::Topic(topic.name());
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
    Ok(json(&effect))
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
        total.undo_window_ms = topic_rows::undo_window_ms(call, topic);
    }
    Ok(total)
}

pub(super) fn without_unit(name: &str, value: &str) -> Result<String> {
    setting::parse_value(name, value.trim())
        .map_err(|why| ErrorKind::Invalid.with(format!("{name} {why}")))
}
