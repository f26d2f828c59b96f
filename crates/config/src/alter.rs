//! Applies and validates changes of topic and broker settings at runtime.
//!
//! Rules: D-40, D-41, D-42, D-43.

use std::collections::{BTreeMap, BTreeSet};

use crate::broker::known::{KafkaStatus, kafka_status};
use crate::broker::{BrokerConfig, broker_setting, unsupported};
use crate::def::{ConfigType, Setting};
use crate::describe::{ConfigEntry, describe_broker, describe_topic};
use crate::dynamic_security::{self, check_is_used, is_security};
use crate::error::{ConfigError, ConfigErrors, Origin, quote};
use crate::layers::{DynamicFor, setting_of, unknown_broker_name};
use crate::listener_overrides::listener_override;
use crate::rules::{check_change, check_default_policy};
use crate::secrets;
use crate::table::{Given, parse};
use crate::topic::{Overrides, TopicConfig, TopicKind, topic_setting, unknown_topic_name};

/// The operation that IncrementalAlterConfigs applies to a setting (D-41).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlterOp {
    /// Sets the value.
    Set,
    /// Restores the default.
    Delete,
    /// Adds items to a list, skipping duplicates.
    Append,
    /// Removes items from a list.
    Subtract,
}

impl AlterOp {
    /// Parses the wire value.
    pub fn from_wire(value: i8) -> Option<Self> {
        Some(match value {
            0 => Self::Set,
            1 => Self::Delete,
            2 => Self::Append,
            3 => Self::Subtract,
            _ => return None,
        })
    }
}

/// One operation of IncrementalAlterConfigs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlterEntry {
    /// Name of the setting.
    pub name: String,
    /// The operation.
    pub op: AlterOp,
    /// The value; may be `None` for DELETE only.
    pub value: Option<String>,
}

/// Applies the operations and returns the topic's new overrides. List operations start from the
/// effective value. Use [`TopicConfig::resolve_change`] to validate the result.
pub fn apply_to_topic(
    current: &Overrides,
    entries: &[AlterEntry],
    broker: &BrokerConfig,
    kind: TopicKind,
) -> Result<Overrides, ConfigErrors> {
    apply(
        current,
        entries,
        topic_setting,
        unknown_topic_name,
        &|name| describe_topic(current, broker, kind, Some(&[name.to_owned()])),
    )
}

/// Applies the operations and returns the new dynamic settings of one broker or of all brokers. Use
/// [`validate_broker_dynamic`] to validate the result.
pub fn apply_to_broker(
    current: &BTreeMap<String, String>,
    entries: &[AlterEntry],
    broker: &BrokerConfig,
) -> Result<BTreeMap<String, String>, ConfigErrors> {
    let unknown = |name: &str| unknown_broker_name(name, Origin::Request);
    apply(current, entries, broker_setting, unknown, &|name| {
        describe_broker(broker, Some(&[name.to_owned()]))
    })
}

fn apply(
    current: &BTreeMap<String, String>,
    entries: &[AlterEntry],
    setting_of: impl Fn(&str) -> Option<&'static Setting>,
    unknown: impl Fn(&str) -> ConfigError,
    described: &dyn Fn(&str) -> Vec<ConfigEntry>,
) -> Result<BTreeMap<String, String>, ConfigErrors> {
    let mut result = current.clone();
    let mut errors = ConfigErrors::default();
    for entry in entries {
        let name = &entry.name;
        let value = match (entry.op, &entry.value) {
            (AlterOp::Delete, _) => {
                result.remove(name);
                continue;
            }
            (_, Some(value)) => value,
            (_, None) => {
                errors.0.push(ConfigError::NullValue { name: quote(name) });
                continue;
            }
        };
        let value = match (entry.op, setting_of(name)) {
            (AlterOp::Set, _) => value.clone(),
            (_, None) => {
                errors.0.push(unknown(name));
                continue;
            }
            (_, Some(setting)) if setting.config_type != ConfigType::List => {
                errors.0.push(ConfigError::NotAList { name: quote(name) });
                continue;
            }
            (op, Some(_)) => {
                let inherited = described(name)
                    .into_iter()
                    .next()
                    .and_then(|entry| entry.value);
                let before = result.get(name).cloned().or(inherited).unwrap_or_default();
                changed_list(&before, op, value)
            }
        };
        result.insert(name.clone(), value);
    }
    errors.into_result(result)
}

fn changed_list(before: &str, op: AlterOp, value: &str) -> String {
    fn items(text: &str) -> impl Iterator<Item = &str> {
        text.split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
    }
    if op == AlterOp::Subtract {
        let removed: BTreeSet<&str> = items(value).collect();
        return items(before)
            .filter(|item| !removed.contains(item))
            .collect::<Vec<_>>()
            .join(",");
    }
    let mut seen: BTreeSet<&str> = items(before).collect();
    let mut list: Vec<&str> = items(before).collect();
    list.extend(items(value).filter(|item| seen.insert(item)));
    list.join(",")
}

/// Validates the new overrides of a topic. `previous` is `None` when the topic is created. The
/// client receives errors as INVALID_CONFIG (D-4, D-43).
pub fn validate_topic_overrides(
    previous: Option<&Overrides>,
    overrides: &Overrides,
    broker: &BrokerConfig,
    kind: TopicKind,
) -> Result<TopicConfig, ConfigErrors> {
    TopicConfig::resolve_change(previous, overrides, broker, kind)
}

/// Settings that cannot be set cluster-wide.
const PER_BROKER_ONLY: [&str; 4] = [
    "advertised.listeners",
    "cordoned.log.dirs",
    "listener.security.protocol.map",
    "listeners",
];

/// Validates the new dynamic settings of one broker or of all brokers, and returns the values to
/// store.
///
/// Tools write back every setting that they read, so a read-only setting is accepted if its value
/// is unchanged (D-42). The client receives errors as INVALID_REQUEST (D-43).
pub fn validate_broker_dynamic(
    wanted: &BTreeMap<String, String>,
    broker: &BrokerConfig,
    target: DynamicFor,
) -> Result<BTreeMap<String, String>, ConfigErrors> {
    let mut to_store = BTreeMap::new();
    let mut errors = ConfigErrors::default();
    for (name, value) in wanted {
        let own = PER_BROKER_ONLY.into_iter().find(|own| own == name);
        let security = setting_of(name).filter(|setting| is_security(setting));
        if target == DynamicFor::Cluster && (own.is_some() || security.is_some()) {
            let reason = "it can only be set per broker, not cluster-wide";
            let name = quote(name);
            errors.0.push(ConfigError::Refused { name, reason });
            continue;
        }
        match check_dynamic(name, value, broker) {
            Ok(()) => {
                to_store.insert(name.clone(), value.clone());
            }
            Err(ConfigError::ReadOnly { .. } | ConfigError::Refused { .. })
                if is_in_effect(name, value, broker) => {}
            Err(error) => errors.0.push(error),
        }
    }
    if errors.0.is_empty() && target == DynamicFor::Broker {
        errors.0.extend(drop_unused(&mut to_store, broker));
    }
    if errors.0.is_empty() {
        errors.0.extend(check_change(broker, &to_store, target));
    }
    errors.into_result(to_store)
}

/// Removes the new security settings that no listener would use. Returns an error for each one,
/// unless a tool only writes back the current value (D-42).
fn drop_unused(wanted: &mut BTreeMap<String, String>, broker: &BrokerConfig) -> Vec<ConfigError> {
    let mut dynamic = broker.dynamic().clone();
    let stored = std::mem::replace(&mut dynamic.broker, wanted.clone());
    let (next, mut errors) = (broker.with_dynamic(&dynamic).0, Vec::new());
    wanted.retain(|name, value| {
        let unused = check_is_used(name, &next).filter(|_| stored.get(name) != Some(value));
        let is_kept = unused.is_none();
        errors.extend(unused.filter(|_| !is_in_effect(name, value, broker)));
        is_kept
    });
    errors
}

/// Checks that a broker setting may be changed to this value at runtime.
pub(crate) fn check_dynamic(
    name: &str,
    value: &str,
    broker: &BrokerConfig,
) -> Result<(), ConfigError> {
    let cannot_be_set = || {
        unsupported(
            name,
            &secrets::hide_unknown(name, value),
            "it cannot be set",
        )
    };
    let Some(setting) = setting_of(name) else {
        return Err(match kafka_status(name) {
            KafkaStatus::Known => dynamic_security::unsupported(name).unwrap_or_else(cannot_be_set),
            KafkaStatus::Removed | KafkaStatus::Unknown => {
                unknown_broker_name(name, Origin::Request)
            }
        });
    };
    if !setting.supported {
        return Err(cannot_be_set());
    }
    // As in Kafka, every override of a listener is dynamic.
    if !setting.dynamic && listener_override(name).is_none() {
        return Err(ConfigError::ReadOnly { name: quote(name) });
    }
    dynamic_security::check_value(name, setting, value)?;
    let given = Given {
        text: value.to_owned(),
        origin: Origin::Request,
    };
    parse(setting, &given)?;
    let has_cold_tier = broker.settings.remote_log_storage_system_enable;
    match check_default_policy(value, has_cold_tier) {
        Some(error) if name == "log.cleanup.policy" => Err(error),
        _ => Ok(()),
    }
}

fn is_in_effect(name: &str, value: &str, broker: &BrokerConfig) -> bool {
    let entries = describe_broker(broker, Some(&[name.to_owned()]));
    entries.first().is_some_and(|entry| {
        !entry.is_sensitive && entry.value.as_deref().unwrap_or_default() == value.trim()
    })
}
