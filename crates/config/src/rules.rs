//! Consistency checks that involve several settings. All violations are reported together.
//!
//! Rules: D-42, D-43, D-44.

use std::collections::BTreeMap;

use crate::broker::settings::BrokerSettings;
use crate::broker::{BrokerConfig, unsupported};
use crate::error::{ConfigError, Conflict, quote};
use crate::lake::TableFormat;
use crate::layers::{DynamicFor, Layers};
use crate::listeners::ResolvedListeners;
use crate::storage_class;
use crate::table::Given;
use crate::topic::{Overrides, TOPIC_SETTINGS, TopicConfig, TopicKind, inherited, topic_setting};

/// Checks the broker's static settings against each other.
pub(crate) fn check_broker(layers: &Layers, settings: &BrokerSettings) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    if layers.given.contains_key("node.id")
        && settings.broker_id >= 0
        && settings.broker_id != settings.node_id
    {
        errors.push(conflict(
            &[
                ("node.id", &settings.node_id),
                ("broker.id", &settings.broker_id),
            ],
            "both set the id of this broker and must be equal",
        ));
    }
    for (name, dirs) in [
        ("log.dirs", settings.log_dirs.clone().unwrap_or_default()),
        ("log.dir", settings.log_dir.clone()),
    ] {
        let is_empty = dirs.is_empty() || dirs.iter().any(|dir| dir.trim().is_empty());
        if layers.given.contains_key(name) && is_empty {
            errors.push(conflict(
                &[(name, &dirs.join(","))],
                "must name a directory",
            ));
        }
        let mut sorted = dirs.clone();
        sorted.sort_unstable();
        sorted.dedup();
        if sorted.len() < dirs.len() {
            errors.push(conflict(
                &[(name, &dirs.join(","))],
                "contains a directory twice",
            ));
        }
    }
    if settings.group_min_session_timeout_ms > settings.group_max_session_timeout_ms {
        errors.push(conflict(
            &[
                (
                    "group.min.session.timeout.ms",
                    &settings.group_min_session_timeout_ms,
                ),
                (
                    "group.max.session.timeout.ms",
                    &settings.group_max_session_timeout_ms,
                ),
            ],
            "the minimum must not exceed the maximum",
        ));
    }
    let queued = settings.queued_max_request_bytes;
    if queued > 0 && queued < i64::from(settings.socket_request_max_bytes) {
        let largest = &settings.socket_request_max_bytes;
        errors.push(conflict(
            &[
                ("queued.max.request.bytes", &queued),
                ("socket.request.max.bytes", largest),
            ],
            "the largest request must fit into the memory for requests",
        ));
    }
    let policy = layers.static_text("log.cleanup.policy");
    errors.extend(check_default_policy(
        &policy,
        settings.remote_log_storage_system_enable,
    ));
    if settings.remote_log_storage_system_enable {
        errors.extend(check_local_retention_of_broker(layers));
    }
    errors
}

/// Checks that `inter.broker.listener.name` refers to a client listener.
pub(crate) fn check_inter_broker_listener(
    settings: &BrokerSettings,
    listeners: &ResolvedListeners,
) -> Option<ConfigError> {
    let name = settings.inter_broker_listener()?;
    let setting = match settings.inter_broker_listener_name {
        Some(_) => "inter.broker.listener.name",
        None => "security.inter.broker.protocol",
    };
    let mut names = listeners.listeners.iter().map(|listener| &listener.name);
    (!names.any(|listener| listener.eq_ignore_ascii_case(name))).then(|| {
        let given: [(_, &dyn std::fmt::Display); 2] = [
            (setting, &name),
            ("listeners", &settings.listeners.join(",")),
        ];
        conflict(&given, "must be the name of a client listener")
    })
}

/// Checks that the topic defaults `log.local.retention.*` do not exceed `log.retention.*`.
fn check_local_retention_of_broker(layers: &Layers) -> Vec<ConfigError> {
    let value = |name: &str| -> Option<i64> {
        let setting = topic_setting(name)?;
        match inherited(setting, layers) {
            Some(given) => given.text.trim().parse().ok(),
            None => setting.default_text()?.parse().ok(),
        }
    };
    let pairs = [
        (
            ("local.retention.ms", "log.local.retention.ms"),
            ("retention.ms", "log.retention.ms"),
        ),
        (
            ("local.retention.bytes", "log.local.retention.bytes"),
            ("retention.bytes", "log.retention.bytes"),
        ),
    ];
    let wrong = pairs
        .into_iter()
        .filter_map(|((local, local_name), (total, total_name))| {
            let (local, total) = (value(local)?, value(total)?);
            exceeds_total(local, total).then(|| {
                conflict(
                    &[(local_name, &local), (total_name, &total)],
                    LOCAL_ABOVE_TOTAL,
                )
            })
        });
    wrong.collect()
}

/// Thread counts that can be changed at runtime.
const THREADS: [&str; 10] = [
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
];

/// Checks Kafka's limits on runtime changes. A change may at most halve or double a thread count.
/// It must not remove an advertised listener or change its security protocol.
///
/// These limits do not apply when stored settings are loaded at startup.
pub(crate) fn check_change(
    broker: &BrokerConfig,
    wanted: &BTreeMap<String, String>,
    target: DynamicFor,
) -> Vec<ConfigError> {
    if target == DynamicFor::OtherBroker {
        return Vec::new();
    }
    let mut errors = Vec::new();
    if let Some(class) = wanted.get(storage_class::NAME) {
        errors.extend(storage_class::check(class, &broker.store_url));
    }
    for name in THREADS {
        let number = |text: &str| text.trim().parse::<i64>().ok();
        let now = broker.layers.value(name).map(|given| given.text);
        let now = now.unwrap_or_else(|| broker.layers.static_text(name));
        let (Some(next), Some(now)) =
            (wanted.get(name).and_then(|text| number(text)), number(&now))
        else {
            continue;
        };
        if next != now && (next < 1 || next < now / 2 || next > now * 2) {
            let reason = "must be at least 1, and between half and double the current value";
            errors.push(conflict(&[(name, &next)], reason));
        }
    }
    let mut dynamic = broker.dynamic().clone();
    match target {
        DynamicFor::Cluster => dynamic.cluster = wanted.clone(),
        DynamicFor::Broker => dynamic.broker = wanted.clone(),
        DynamicFor::OtherBroker => {}
    }
    let (next, wrong) = broker.with_dynamic(&dynamic);
    errors.extend(wrong.0);
    errors.extend(check_listeners(broker, &next));
    if next.settings.cordoned_log_dirs != broker.settings.cordoned_log_dirs {
        errors.extend(check_cordoned(&next));
    }
    errors
}

fn check_cordoned(next: &BrokerConfig) -> Option<ConfigError> {
    let (names, found) = (
        &next.settings.cordoned_log_dirs,
        next.cordoned_dirs().count(),
    );
    let reason = if names == &["*"] {
        return None;
    } else if found != names.len() || names.iter().any(|name| name == "*") {
        "must be * or list directories of log.dirs by their absolute paths"
    } else if found == next.log_dirs.len() {
        // The controller does not know the paths, so it would still place replicas here.
        "use * to cordon all directories"
    } else {
        return None;
    };
    Some(conflict(
        &[("cordoned.log.dirs", &quote(&names.join(",")))],
        reason,
    ))
}

fn check_listeners(now: &BrokerConfig, next: &BrokerConfig) -> Option<ConfigError> {
    for old in &now.listeners {
        let mut same = next.listeners.iter().filter(|new| new.name == old.name);
        if same.any(|new| new.security_protocol != old.security_protocol) {
            let reason = "changing the security protocol of a listener requires a restart";
            return Some(conflict(
                &[("listener.security.protocol.map", &old.name)],
                reason,
            ));
        }
    }
    let advertised = now.settings.advertised_listeners.as_ref();
    let is_advertised = |name: &str| {
        let name_of = |item: &String| item.split("://").next().map(str::to_ascii_uppercase);
        advertised.is_none_or(|advertised| {
            advertised
                .iter()
                .filter_map(name_of)
                .any(|other| other == name)
        })
    };
    let is_kept = |name: &str| next.listeners.iter().any(|other| other.name == name);
    let names = now.listeners.iter().map(|listener| &listener.name);
    let removed = names
        .clone()
        .find(|name| is_advertised(name) && !is_kept(name))?;
    let reason = "removing an advertised listener requires a restart";
    Some(conflict(&[("listeners", removed)], reason))
}

const LOCAL_ABOVE_TOTAL: &str = "the local retention must not exceed the total retention";

/// Returns `true` if local retention exceeds total retention. -1 means no limit, and a `local` of
/// -2 means the same as `total`.
fn exceeds_total(local: i64, total: i64) -> bool {
    local != -2 && total != -1 && (local == -1 || local > total)
}

/// Rejects `compact` as the default policy if tiered storage is enabled.
///
/// Compacted topics cannot be tiered, so every topic that inherits the policy would lose access to
/// its tiered records. Users can still set `compact` on individual topics.
pub(crate) fn check_default_policy(policy: &str, has_cold_tier: bool) -> Option<ConfigError> {
    let is_compact = policy.split(',').any(|word| word.trim() == "compact");
    (is_compact && has_cold_tier).then(|| {
        conflict(
            &[
                ("log.cleanup.policy", &policy),
                ("remote.log.storage.system.enable", &true),
            ],
            "a compacted topic cannot be tiered: set cleanup.policy on individual topics instead",
        )
    })
}

/// Checks a topic's settings against each other. `config` holds the configured values, not the
/// effective values.
pub(crate) fn check_topic(
    config: &TopicConfig,
    overrides: &Overrides,
    broker: &BrokerConfig,
    kind: TopicKind,
) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    if kind == TopicKind::User {
        errors.extend(check_supported(overrides));
    }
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
        errors.extend(check_may_be_tiered(config, broker, kind));
    }
    if overrides.contains_key(storage_class::NAME) {
        errors.extend(storage_class::check(
            &config.strandline_tier_storage_class,
            &broker.store_url,
        ));
    }
    let is_tiered = config.remote_storage_enable && may_be_tiered(config, broker, kind);
    if is_tiered {
        errors.extend(check_local_retention(config, overrides, broker));
    } else if config.strandline_table_format != TableFormat::None {
        errors.push(conflict(
            &[("strandline.table.format", &"parquet")],
            "only a tiered topic can have a table",
        ));
    }
    if config.strandline_table_iceberg_enable && broker.strandline.table_catalog_url.is_none() {
        errors.push(conflict(
            &[("strandline.table.iceberg.enable", &true)],
            "the broker has no strandline.table.catalog.url",
        ));
    }
    errors
}

/// Checks that unsupported settings have their default value. This way no value is silently
/// ignored, and tools can still write back the values they read (D-42).
fn check_supported(overrides: &Overrides) -> impl Iterator<Item = ConfigError> {
    TOPIC_SETTINGS
        .iter()
        .filter(|setting| !setting.supported)
        .filter_map(|setting| {
            let text = overrides.get(setting.name)?;
            let default = setting.default_text().unwrap_or_default();
            // Skip an unparsable value: `Reader` has already reported it.
            let differs = setting.parse(text).ok()? != setting.parse(default).ok()?;
            let allowed = format!("only its default '{default}' is accepted");
            differs.then(|| unsupported(setting.name, text, &allowed))
        })
}

fn may_be_tiered(config: &TopicConfig, broker: &BrokerConfig, kind: TopicKind) -> bool {
    check_may_be_tiered(config, broker, kind).is_empty()
}

/// Returns the reasons why the topic cannot have `remote.storage.enable=true`.
fn check_may_be_tiered(
    config: &TopicConfig,
    broker: &BrokerConfig,
    kind: TopicKind,
) -> Vec<ConfigError> {
    const ENABLE: (&str, &dyn std::fmt::Display) = ("remote.storage.enable", &true);
    let mut errors = Vec::new();
    if !broker.settings.remote_log_storage_system_enable {
        let system = (
            "remote.log.storage.system.enable",
            &false as &dyn std::fmt::Display,
        );
        errors.push(conflict(&[ENABLE, system], "the broker has no cold tier"));
    }
    if config.cleanup_policy.compact {
        errors.push(conflict(
            &[ENABLE, ("cleanup.policy", &"compact")],
            "a compacted topic cannot be tiered",
        ));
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
        if local == -2 || !is_overridden(local_name, overrides, broker) {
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
pub(crate) fn check_transition(before: &TopicConfig, after: &TopicConfig) -> Option<ConfigError> {
    let leaves = before.remote_storage_enable && !after.remote_storage_enable;
    (leaves && !after.remote_log_delete_on_disable).then(|| {
        conflict(
            &[("remote.storage.enable", &false), ("remote.log.delete.on.disable", &false)],
            "disabling tiering deletes the topic's data in the bucket: set \
             remote.log.delete.on.disable=true to confirm, or remote.log.copy.disable=true to keep it",
        )
    })
}

pub(crate) fn conflict(
    settings: &[(&'static str, &dyn std::fmt::Display)],
    reason: &'static str,
) -> ConfigError {
    let settings = settings
        .iter()
        .map(|(name, value)| (*name, value.to_string()))
        .collect();
    ConfigError::Conflict(Conflict { settings, reason })
}
