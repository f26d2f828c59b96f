//! The rules for changes of `ssl.*` and `sasl.*` settings at runtime. The broker rejects a change
//! that no listener would use, because the operator would rely on it.

use std::sync::Arc;

use crate::broker::names::setting_of;
use crate::broker::{BrokerConfig, HTTP_LISTENER};
use crate::def::Setting;
use crate::dynamic_value::refuse;
use crate::error::ConfigError;
use crate::reader::Given;
use crate::sasl::{SASL_SETTINGS, SaslSettings};
use crate::ssl::SSL_SETTINGS;

/// Returns `true` for a TLS or SASL setting that Strandline supports.
pub(crate) fn is_security(setting: &Setting) -> bool {
    let mut all = SSL_SETTINGS.iter().chain(SASL_SETTINGS);
    all.any(|other| other.name == setting.name)
}

/// Checks that a listener of `next` takes its value from this very name.
pub(crate) fn check_is_used(name: &str, next: &BrokerConfig) -> Option<ConfigError> {
    const MARKER: &str = "\0";
    let setting = setting_of(name).filter(|setting| is_security(setting))?;
    let mut marked = next.clone();
    let own = &mut Arc::make_mut(&mut marked.layers).dynamic.broker;
    own.insert(name.to_owned(), MARKER.to_owned());
    let is_marked = |given: Option<Given>| given.is_some_and(|given| given.text == MARKER);
    if setting.name.starts_with("ssl.") {
        let http = next.has_https().then_some(HTTP_LISTENER);
        let mut listeners = next.tls_listeners().chain(http);
        let reason = "no TLS listener would use it: use the listener's prefix, and add a new \
                      listener in the same request";
        let is_used = listeners.any(|listener| is_marked(marked.ssl_lookup(listener)(setting)));
        return (!is_used).then(|| refuse(name, reason));
    }
    let listeners = next.listeners.iter().map(|listener| listener.name.as_str());
    let is_used = listeners
        .filter(|listener| next.has_sasl(listener))
        .any(|listener| {
            readers(next, listener, name, setting)
                .iter()
                .any(|mechanism| {
                    let lookup =
                        SaslSettings::lookup(&marked.layers, listener, mechanism.as_deref(), false);
                    is_marked(lookup(setting))
                })
        });
    let reason = "no SASL listener for clients would use it: use the prefix of the current value, \
                  and add a new listener or mechanism in the same request";
    (!is_used).then(|| refuse(name, reason))
}

/// Returns the mechanisms of a listener that read a setting. `None` stands for the listener itself.
fn readers(
    config: &BrokerConfig,
    listener: &str,
    name: &str,
    setting: &Setting,
) -> Vec<Option<String>> {
    let sasl = config.sasl(listener, None);
    let node = config
        .connects_through(listener)
        .then_some(&sasl.mechanism_inter_broker_protocol);
    let reads = |mechanism: &&String| match setting.name {
        // Kafka needs an entry for each mechanism, so tools send one even if it has no options.
        "sasl.jaas.config" => {
            *mechanism == "PLAIN"
                || Some(*mechanism) == node
                || name.contains(&mechanism.to_lowercase())
        }
        "connections.max.reauth.ms" => true,
        _ => *mechanism == "OAUTHBEARER",
    };
    match ["jaas", "reauth", "oauthbearer"]
        .iter()
        .any(|word| setting.name.contains(word))
    {
        true => sasl
            .enabled_mechanisms
            .iter()
            .filter(reads)
            .cloned()
            .map(Some)
            .collect(),
        false if setting.name == "sasl.mechanism.controller.protocol" => Vec::new(),
        false => vec![None],
    }
}
