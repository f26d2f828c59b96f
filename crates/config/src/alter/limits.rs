//! Checks a change of broker settings against the settings in effect.
//!
//! Rules: D-43.

use std::collections::BTreeMap;

use crate::broker::BrokerConfig;
use crate::error::{ConfigError, conflict, quote};
use crate::layers::DynamicFor;
use crate::storage_class;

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
        let Some(next) = wanted.get(name).and_then(|text| number(text)) else {
            continue;
        };
        let Some(now) = number(&now) else {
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
    let names = &next.settings.cordoned_log_dirs;
    let found = next.cordoned_dirs().count();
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
