//! Reads and changes a topic's settings. A change that removes records needs a confirmation.

use axum::response::Response;
use strandline_client::{Client, To, only, string};
use strandline_config::TopicConfig;
use strandline_metadata::TopicImage;
use strandline_node::text::setting;
use strandline_types::{AclOperation, Resource};
use strandline_wire::messages::describe_configs_request::DescribeConfigsResource;
use strandline_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use crate::api::call::Call;
use crate::api::topic_rows;
use crate::error::{ErrorKind, Result, check, json, unavailable};
use crate::model::topics::{Removal, Setting, SettingsChange, SettingsEffect, Source};
use crate::reports::messages::{Limits, Question};

/// Kafka's id of the resource type.
const TOPIC: i8 = 2;

/// Lists a topic's settings with their sources.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/settings", tag = "settings",
    params(("topic" = String, Path)),
    responses((status = 200, description = "OK", body = Vec<Setting>)),
))]
pub(super) async fn get_settings(call: Call) -> Result<Response> {
    let name = call.topic_name();
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(string(name));
    let request = DescribeConfigsRequest::default()
        .with_include_documentation(true)
        .with_resources(vec![resource]);
    let result = only(call.client.send(To::Any, &request).await?.results)?;
    check(
        &format!("topic {name}"),
        result.error_code,
        result.error_message.as_deref(),
    )?;
    let settings = result.configs.iter().map(|it| Setting {
        name: it.name.to_string(),
        value: it.value.as_deref().map(str::to_owned),
        display: it
            .value
            .as_ref()
            .and_then(|value| setting::with_unit(&it.name, value)),
        source: match it.config_source {
            1 => Source::Topic,
            2 => Source::Broker,
            3 => Source::Cluster,
            4 => Source::File,
            _ => Source::Default,
        },
        is_read_only: it.read_only,
        documentation: it.documentation.as_deref().map(str::to_owned),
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
    let (topic, change) = (
        call.topic(call.topic_name(), AclOperation::AlterConfigs)?,
        call.json::<SettingsChange>()?,
    );
    let mut overrides = topic_rows::overrides(&call, topic);
    let before = topic_rows::config(&call, topic, &overrides);
    let mut resource = AlterConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(string(topic.name()));
    for (name, value) in &change.settings {
        let value = value
            .as_ref()
            .map(|it| without_unit(name, it))
            .transpose()?;
        // Operation 0 sets a value, and 1 deletes it.
        let config = AlterableConfig::default()
            .with_name(string(name))
            .with_config_operation(value.is_none().into());
        resource
            .configs
            .push(config.with_value(value.as_deref().map(string)));
        overrides.remove(name);
        overrides.extend(value.map(|it| (name.clone(), it)));
    }
    let after = topic_rows::config(&call, topic, &overrides);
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
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![resource])
        .with_validate_only(is_dry_run || is_refused);
    let it = only(call.client.send(To::Any, &request).await?.responses)?;
    check(
        &format!("topic {}", topic.name()),
        it.error_code,
        it.error_message.as_deref(),
    )?;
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
    let (mut total, mut covered) = (Removal::default(), 0);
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
    let parsed = setting::parse(&format!("{name}={}", value.trim()));
    parsed
        .map(|it| it.1)
        .map_err(|why| ErrorKind::Invalid.with(format!("{name} {why}")))
}
