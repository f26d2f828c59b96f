//! The rules for changes of `ssl.*` and `sasl.*` settings at runtime. The broker rejects a change
//! that no listener would use, because the operator would rely on it.

use crate::broker::BrokerConfig;
use crate::def::Setting;
use crate::error::{ConfigError, quote};
use crate::layers::setting_of;
use crate::listener_overrides::{MECHANISMS, listener_override};
use crate::sasl::SASL_SETTINGS;
use crate::ssl::SSL_SETTINGS;

/// Returns `true` for a TLS or SASL setting that Strandline supports.
pub(crate) fn is_security(setting: &Setting) -> bool {
    let mut all = SSL_SETTINGS.iter().chain(SASL_SETTINGS);
    all.any(|other| other.name == setting.name)
}

/// Returns the error for one of Kafka's security settings that Strandline lacks.
pub(crate) fn unsupported(name: &str) -> Option<ConfigError> {
    let is_security = ["ssl.", "sasl.", "principal.", "delegation.token."]
        .iter()
        .any(|word| name.contains(word));
    is_security.then(|| {
        refuse(
            name,
            "Strandline does not have this security setting, and will not ignore it silently",
        )
    })
}

/// Checks the name and the value of a supported setting.
pub(crate) fn check_value(name: &str, setting: &Setting, value: &str) -> Result<(), ConfigError> {
    let is_store = ["ssl.keystore.", "ssl.truststore.", "ssl.key.password"]
        .iter()
        .any(|start| name.starts_with(start));
    if is_store {
        return Err(refuse(
            name,
            "at runtime, it needs the prefix listener.name.<name>.",
        ));
    }
    // The text of the reference would otherwise become the password.
    if setting.config_type.is_sensitive() && value.contains("${") {
        return Err(refuse(
            name,
            "a value that is set at runtime cannot contain a ${…} reference",
        ));
    }
    Ok(())
}

/// Checks that a listener of `next` uses a new value.
pub(crate) fn check_is_used(name: &str, next: &BrokerConfig) -> Option<ConfigError> {
    let setting = setting_of(name).filter(|setting| is_security(setting))?;
    let is_ssl = setting.name.starts_with("ssl.");
    let has_protocol = next.listeners.iter().filter(|it| match is_ssl {
        true => it.security_protocol.has_tls(),
        false => it.security_protocol.has_sasl(),
    });
    let mut listeners: Vec<&str> = has_protocol.map(|it| it.name.as_str()).collect();
    let is_used = match listener_override(name) {
        None => !listeners.is_empty(),
        Some((prefix, _)) => {
            if is_ssl {
                listeners.extend(next.controller_tls_listener.as_deref());
                listeners.extend(next.has_https().then_some(crate::broker::HTTP_LISTENER));
            }
            let is_per_mechanism = ["jaas", "reauth", "oauthbearer"]
                .iter()
                .any(|word| setting.name.contains(word));
            let is_mechanism = |it: &str| MECHANISMS.iter().any(|m| m.eq_ignore_ascii_case(it));
            let listener = match prefix.split_once('.') {
                Some((listener, rest)) if is_per_mechanism && is_mechanism(rest) => listener,
                _ => &prefix,
            };
            listeners.contains(&listener)
        }
    };
    let reason = match is_ssl {
        true => {
            "no TLS listener of this broker would use it: add a new listener in the same request"
        }
        false => {
            "no SASL listener for clients would use it: add a new listener in the same request, \
             and restart to change the controller listener"
        }
    };
    (!is_used).then(|| refuse(name, reason))
}

fn refuse(name: &str, reason: &'static str) -> ConfigError {
    let name = quote(name);
    ConfigError::Refused { name, reason }
}
