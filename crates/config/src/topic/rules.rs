//! Consistency checks that involve several settings of a topic.
//!
//! Rules: D-42, D-43, D-44.

use crate::broker::BrokerConfig;
use crate::error::{ConfigError, conflict};
use crate::reader::Given;
use crate::rules::{LOCAL_ABOVE_TOTAL, exceeds_total};
use crate::storage_class;
use crate::table_options::TableFormat;
use crate::topic::inheritance::inherited;
use crate::topic::{Overrides, TopicConfig, TopicKind, topic_setting};
use crate::topic::{cheap_defaults, index, table_columns, tables};

/// Checks a topic's settings against each other. `config` holds the configured values, not the
/// effective values.
pub(crate) fn check_topic(
    config: &TopicConfig,
    overrides: &Overrides,
    broker: &BrokerConfig,
    kind: TopicKind,
) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    if config.min_compaction_lag_ms > config.max_compaction_lag_ms {
        errors.push(conflict(
            &[
                ("min.compaction.lag.ms", &config.min_compaction_lag_ms),
                ("max.compaction.lag.ms", &config.max_compaction_lag_ms),
            ],
            "the minimum must not exceed the maximum",
        ));
    }
    if config.remote_storage_enable && overrides.contains_key("remote.storage.enable") {
        errors.extend(check_may_be_tiered(broker, kind));
    }
    if overrides.contains_key(storage_class::NAME) {
        errors.extend(storage_class::check(
            &config.strandline_tier_storage_class,
            &broker.store_url,
        ));
    }
    let is_tiered = config.remote_storage_enable && check_may_be_tiered(broker, kind).is_empty();
    if is_tiered && config.cleanup_policy.compact {
        errors.extend(check_compacted(config));
    }
    if is_tiered {
        errors.extend(check_local_retention(config, overrides, broker));
    } else if config.strandline_table_format != TableFormat::None {
        errors.push(conflict(
            &[("strandline.table.format", &"parquet")],
            "only a tiered topic can have a table",
        ));
    }
    errors.extend(index::check(config));
    errors.extend(tables::check(config, overrides, broker));
    errors.extend(table_columns::check(config, broker));
    errors
}

/// Returns the settings that a compacted topic cannot have while it is tiered.
fn check_compacted(config: &TopicConfig) -> Vec<ConfigError> {
    const COMPACT: (&str, &dyn std::fmt::Display) = ("cleanup.policy", &"compact");
    let mut errors = Vec::new();
    if config.remote_log_copy_disable {
        errors.push(conflict(
            &[COMPACT, ("remote.log.copy.disable", &true)],
            "a tiered topic is compacted only in the bucket, so it needs its uploads",
        ));
    }
    errors
}

/// Returns the reasons why the topic cannot have `remote.storage.enable=true`.
fn check_may_be_tiered(broker: &BrokerConfig, kind: TopicKind) -> Vec<ConfigError> {
    const ENABLE: (&str, &dyn std::fmt::Display) = ("remote.storage.enable", &true);
    let mut errors = Vec::new();
    if !broker.settings.remote_log_storage_system_enable {
        let system = (
            "remote.log.storage.system.enable",
            &false as &dyn std::fmt::Display,
        );
        errors.push(conflict(&[ENABLE, system], "the broker has no cold tier"));
    }
    if kind == TopicKind::Internal {
        errors.push(conflict(&[ENABLE], "an internal topic cannot be tiered"));
    }
    errors
}

/// Checks that the topic's own `local.retention.*` does not exceed `retention.*`.
///
/// A value inherited from the broker is not checked, but capped later. Users can therefore lower
/// `retention.ms` without also setting `local.retention.ms`.
fn check_local_retention(
    config: &TopicConfig,
    overrides: &Overrides,
    broker: &BrokerConfig,
) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    for (local_name, local, total_name, total) in [
        (
            "local.retention.ms",
            config.local_retention_ms,
            "retention.ms",
            config.retention_ms,
        ),
        (
            "local.retention.bytes",
            config.local_retention_bytes,
            "retention.bytes",
            config.retention_bytes,
        ),
    ] {
        // Tools also write back the cheap default (D-42).
        let is_default = (config.strandline_tier_cheap_defaults_enable
            || config.cleanup_policy.compact)
            && (local_name, local) == ("local.retention.ms", cheap_defaults::LOCAL_RETENTION_MS);
        if local == -2 || is_default || !is_overridden(local_name, overrides, broker) {
            continue;
        }
        let both: [(&'static str, &dyn std::fmt::Display); 2] =
            [(local_name, &local), (total_name, &total)];
        if config.remote_log_copy_disable && local != total {
            let reason = "with remote.log.copy.disable=true the local retention must be -2 or \
                          equal to the total retention";
            errors.push(conflict(&both, reason));
        } else if exceeds_total(local, total) {
            errors.push(conflict(&both, LOCAL_ABOVE_TOTAL));
        }
    }
    errors
}

/// Returns `true` if the topic's override differs from the inherited value. An equal override does
/// not count, because tools create these when they write back every setting they read (D-42).
fn is_overridden(name: &'static str, overrides: &Overrides, broker: &BrokerConfig) -> bool {
    let Some(own) = overrides.get(name) else {
        return false;
    };
    let inherited = topic_setting(name).and_then(|setting| inherited(setting, &broker.layers));
    inherited.is_none_or(|Given { text, .. }| text.trim() != own.trim())
}

/// Rejects disabling tiering unless the user agrees to delete the tiered data (KIP-950). Both
/// arguments hold effective values.
pub(crate) fn check_transition(
    before: &TopicConfig,
    after: &TopicConfig,
    is_confirmed: bool,
) -> Option<ConfigError> {
    let leaves = before.remote_storage_enable && !after.remote_storage_enable;
    (leaves && !is_confirmed).then(|| {
        conflict(
            &[("remote.storage.enable", &false), ("remote.log.delete.on.disable", &false)],
            "disabling tiering deletes the topic's data in the bucket: set \
             remote.log.delete.on.disable=true to confirm, or remote.log.copy.disable=true to keep it",
        )
    })
}
