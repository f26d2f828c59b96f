//! The INFO lines about the requests that create, change or remove data.

use std::collections::BTreeSet;

use strandline_config::may_be_secret;
use strandline_metadata::{
    ConfigAlteration, ConfigResource, ConfigResourceType, CreatedTopic, DeletedTopic, Image,
};
use strandline_security::short_name;
use strandline_telemetry::data_log::{Event, admit};
use strandline_types::{Offset, TopicPartition};

pub(crate) fn topic_created(created: &CreatedTopic, reason: &str, principal: &str) {
    if admit(Event::TopicCreated, &created.name, principal) {
        let settings: Vec<_> = created
            .configs
            .iter()
            .map(|(name, value)| format!("{name}={}", short_name(value)))
            .collect();
        tracing::info!(
            topic = %created.name, topic_id = %created.topic_id, partitions = created.num_partitions,
            replication_factor = created.replication_factor, ?settings, reason, principal, "created a topic"
        );
    }
}

/// `image` is the metadata after the deletion.
pub(crate) fn topic_deleted(
    DeletedTopic { name, topic_id }: &DeletedTopic,
    image: &Image,
    principal: &str,
) {
    if !admit(Event::TopicDeleted, name, principal) {
        return;
    }
    match image
        .undo()
        .topic(*topic_id)
        .map(|kept| kept.window.until_ms)
    {
        Some(until_ms) => tracing::info!(
            topic = %name, %topic_id, principal, until_ms,
            "deleted a topic: 'strandline undelete' restores it until the undo window ends"
        ),
        None => tracing::info!(topic = %name, %topic_id, principal, "deleted a topic"),
    }
}

pub(crate) fn records_deleted(partition: &TopicPartition, below_offset: Offset, principal: &str) {
    if admit(Event::RecordsRemoved, &partition.topic, principal) {
        tracing::info!(%partition, below_offset, reason = "DeleteRecords", principal, "deleted records");
    }
}

/// Logs the old and new values of the settings that a request has changed.
pub(crate) fn settings_changed(
    resource: &ConfigResource,
    alteration: &ConfigAlteration,
    before: &Image,
    after: &Image,
    principal: &str,
) {
    let old = before.configs().get(resource);
    let new = after.configs().get(resource);
    let names: BTreeSet<_> = match alteration {
        ConfigAlteration::Incremental(changes) => {
            changes.iter().map(|change| &change.name).collect()
        }
        ConfigAlteration::Replace(_) => old
            .into_iter()
            .chain(new)
            .flat_map(|settings| settings.keys())
            .collect(),
    };
    let change = |name: &String| {
        let values = [old, new].map(|map| map.and_then(|settings| settings.get(name)));
        let is_secret = resource.kind == ConfigResourceType::Broker && may_be_secret(name);
        let [from, to] = values.map(|value| {
            value.map_or("(default)", |text| {
                if is_secret {
                    "(hidden)"
                } else {
                    short_name(text)
                }
            })
        });
        (values[0] != values[1]).then(|| format!("{name}: {from} -> {to}"))
    };
    let changes: Vec<_> = names.into_iter().filter_map(change).collect();
    let name = short_name(&resource.name);
    if !changes.is_empty() && admit(Event::SettingsChanged, name, principal) {
        tracing::info!(kind = ?resource.kind, name, ?changes, principal, "changed settings");
    }
}
