//! Compares a node's settings with what they meant in a cluster that 0.3.3 or an earlier release created.
//! Rule: U-1.
//!
//! Until 0.6.0, such a cluster ignored Kafka's variables, `controller.quorum.bootstrap.servers`, the refused
//! settings and the line after a byte order mark. Its data directory did not follow `log.dirs`, and an
//! empty host meant only IPv4. Each difference could move data or open access, so it stops the start.

use std::path::PathBuf;

use crate::broker::bootstrap_servers::BOOTSTRAP_SERVERS;
use crate::broker::directories::{DATA_DIR, absolute};
use crate::broker::no_effect::NO_EFFECT;
use crate::broker::{BrokerConfig, Machine};
use crate::error::{ConfigError, ConfigErrors, Origin};
use crate::layers::{ConfigSource, Layers};
use crate::listeners::HostPort;
use crate::properties::BYTE_ORDER_MARK;
use crate::reader::Given;
use crate::sources::{Merged, Sources};
use crate::strandline::IPV6_ENABLE;

/// What a node's settings meant in a cluster that 0.3.3 or an earlier release created.
#[derive(Debug)]
pub struct OlderReading {
    /// Each difference from today's meaning with its way out, as a line for the operator.
    pub objections: Vec<String>,
    /// Where such a node has its metadata.
    pub metadata_log_dir: PathBuf,
    /// The settings that it had, if they are valid, and an ignored line or variable changes them.
    pub other_config: Option<BrokerConfig>,
}

impl OlderReading {
    /// Compares with `today` and its `errors`, which [`BrokerConfig::read`] has returned for `sources`.
    pub fn new(
        sources: &Sources,
        machine: &Machine<'_>,
        today: &BrokerConfig,
        errors: &ConfigErrors,
    ) -> Self {
        let (loaded, older_errors) = BrokerConfig::resolve(merge(sources), machine, &|_| false);
        let older = loaded.config;
        let metadata_log_dir = absolute(&machine.current_dir, &older.settings.metadata_log_dir);
        let mut objections = applying_lines(&older.layers, &today.layers);
        let has_other_config = !objections.is_empty() && older_errors.0.is_empty();
        objections.extend(errors.iter().filter_map(refused_line));
        if today.data_dir != older.data_dir {
            objections.push(format!(
                "the data directory would move to {}: set {DATA_DIR}={}",
                today.data_dir.display(),
                older.data_dir.display()
            ));
        } else if today.metadata_log_dir != metadata_log_dir {
            objections.push(format!(
                "the metadata would move to {}: keep metadata.log.dir={}, and do not list it in log.dirs",
                today.metadata_log_dir.display(),
                metadata_log_dir.display()
            ));
        }
        objections.extend(listeners_with_ipv6(today));
        Self {
            objections,
            metadata_log_dir,
            other_config: has_other_config.then_some(older),
        }
    }
}

/// Merges the sources without what the older cluster ignored.
fn merge(sources: &Sources) -> Merged {
    let mut sources = sources.clone();
    if let Some((_, text)) = &mut sources.file
        && let Some(rest) = text.strip_prefix(BYTE_ORDER_MARK)
    {
        // The mark was a part of the first name, which was therefore unknown.
        *text = format!("ignored.{rest}");
    }
    let mut merged = sources.merge_without_kafka_variables();
    let is_refusal = |error: &ConfigError| matches!(error, ConfigError::NotIgnored { .. });
    merged.errors.0.retain(|error| !is_refusal(error));
    let layers = &mut merged.layers;
    layers.given.remove(BOOTSTRAP_SERVERS);
    if let Some(default) = layers.layer(ConfigSource::Default, DATA_DIR) {
        layers.given.entry(DATA_DIR).or_insert(default);
    }
    merged
}

/// Names the ignored lines and variables that would change a setting.
fn applying_lines(older: &Layers, today: &Layers) -> Vec<String> {
    let has_effect = |name: &str| match name {
        BOOTSTRAP_SERVERS => {
            today.static_text("controller.quorum.voters").is_empty()
                && !today.static_text(name).is_empty()
        }
        _ => NO_EFFECT.iter().all(|setting| setting.name != name),
    };
    let objection = |name: &str, given: &Given, before: Option<&Given>| {
        let is_same = before.is_some_and(|before| before.text.trim() == given.text.trim());
        let way_out = match &given.origin {
            _ if name == BOOTSTRAP_SERVERS => "remove it, and use controller.quorum.voters",
            Origin::Environment(_) => {
                "remove the variable. To apply the value, put it into the file"
            }
            _ => "remove the line. To apply it, save the file without a byte order mark",
        };
        (!is_same && has_effect(name)).then(|| {
            let origin = &given.origin;
            format!("{origin}: {name} was ignored, and would now apply: {way_out}")
        })
    };
    let general = (today.given.iter())
        .filter_map(|(name, given)| objection(name, given, older.given.get(name)));
    let per_listener = today.per_listener.iter().filter_map(|(key, given)| {
        let (listener, setting) = key;
        let name = format!("listener.name.{}.{setting}", listener.to_ascii_lowercase());
        objection(&name, given, older.per_listener.get(key))
    });
    general.chain(per_listener).collect()
}

/// The usual fix of a refused setting, such as another bucket, could harm a cluster that has ignored it.
fn refused_line(error: &ConfigError) -> Option<String> {
    let ConfigError::NotIgnored { name, origin, .. } = error else {
        return None;
    };
    Some(format!(
        "{origin}: {name} was ignored, and is now refused: remove it"
    ))
}

/// A firewall may cover only IPv4.
fn listeners_with_ipv6(config: &BrokerConfig) -> Vec<String> {
    if config.layers.given.contains_key(IPV6_ENABLE) {
        return Vec::new();
    }
    let clients = config.listeners.iter().map(|listener| &listener.address);
    let kafka = clients.chain(&config.controller_listener);
    let kafka = kafka.map(|address| ("listeners", address));
    let http = config.http_listener.iter();
    let http = http.map(|address| ("strandline.http.listener", address));
    let open = kafka
        .chain(http)
        .filter(|(_, address)| address.host.is_empty());
    let objection = |(name, address): (&str, &HostPort)| {
        let origin = &config.layers.given.get(name)?.origin;
        Some(format!(
            "{origin}: '{address}' in {name} would now also accept IPv6: give it the host 0.0.0.0 or [::], or set \
             {IPV6_ENABLE} to false or true in this file"
        ))
    };
    open.filter_map(objection).collect()
}
