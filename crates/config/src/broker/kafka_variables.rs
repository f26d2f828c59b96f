//! Translates the `KAFKA_` and `KAFKA_CFG_` variables of Kafka's container images into settings.

use crate::listener_overrides::{MECHANISMS, listener_override};
use crate::variables::is_platform_variable;

const CLUSTER_ID: &str = "strandline.cluster.id";

/// Returns each setting's name with its variable and value, lowest precedence first.
pub(crate) fn settings_in(environment: &[(String, String)]) -> Vec<(String, &(String, String))> {
    let named = environment
        .iter()
        .filter_map(|variable| Some((name_of(&variable.0)?, variable)));
    let mut found: Vec<_> = named.collect();
    // Other programs use this name too, so it counts only beside Kafka's variables.
    if !found.is_empty() {
        let id = environment
            .iter()
            .find(|variable| variable.0 == "CLUSTER_ID");
        found.extend(id.map(|variable| (CLUSTER_ID.to_owned(), variable)));
    }
    found.retain(|(name, (_, value))| name != CLUSTER_ID || !value.is_empty());
    found.sort_by_key(|&(_, (variable, _))| (variable.starts_with("KAFKA_CFG_"), variable));
    found
}

fn name_of(variable: &str) -> Option<String> {
    let rest = variable.strip_prefix("KAFKA_")?;
    if is_platform_variable(variable) || is_for_scripts(rest) {
        return None;
    }
    let words = rest
        .strip_prefix("CFG_")
        .unwrap_or(rest)
        .to_ascii_lowercase();
    let words = words.replace("___", "-");
    let parts: Vec<_> = words
        .split("__")
        .map(|part| part.replace('_', "."))
        .collect();
    let name = parts.join("_");
    Some(match name.as_str() {
        "cluster.id" | "kraft.cluster.id" => CLUSTER_ID.to_owned(),
        _ => for_listener(&name).unwrap_or(name),
    })
}

/// `KAFKA_OPTS` is not among these, because it may name a JAAS file and so deserves a warning.
fn is_for_scripts(name: &str) -> bool {
    name.ends_with("_OPTS")
        || name.contains("LOG4J")
        || name.starts_with("JMX_")
        || ["HOME", "VERSION", "DEBUG"].contains(&name)
}

/// Accepts a single `_` within the name of a listener or a mechanism. The override would otherwise
/// belong to no listener, and have no effect.
fn for_listener(name: &str) -> Option<String> {
    let (prefix, setting) = listener_override(name)?;
    let prefix = prefix.to_ascii_lowercase().replace('.', "_");
    let setting = setting.name;
    let is_per_mechanism = setting.contains("sasl.oauthbearer.")
        || ["sasl.jaas.config", "connections.max.reauth.ms"].contains(&setting);
    let split = MECHANISMS
        .iter()
        .filter(|_| is_per_mechanism)
        .find_map(|mechanism| {
            let rest = prefix.strip_suffix(mechanism);
            let rest = rest.or_else(|| prefix.strip_suffix(&mechanism.replace('-', "_")))?;
            Some(format!("{}.{mechanism}", rest.strip_suffix('_')?))
        });
    Some(format!(
        "listener.name.{}.{setting}",
        split.unwrap_or(prefix)
    ))
}
