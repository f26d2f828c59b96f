//! The security settings of a command that connects to a broker, under the names of Java's client or of librdkafka.
//!
//! Each reader takes the settings that it uses out of `Unread`. What remains is reported, so no login setting is lost silently.

mod catalogue;
pub(crate) mod file;
pub(crate) mod login;
pub(crate) mod names;
mod oauth;
mod registry;
#[cfg(test)]
mod tests;
mod tls;
mod unread;
pub(crate) mod unused;

use strandline_types::SecurityProtocol;

use crate::client::file::{ClientFile, java_syntax};
use crate::client::login::Login;
use crate::client::names::Key::Setting;
use crate::client::registry::RegistryLogin;
use crate::client::tls::IDENTIFICATION;
use crate::client::unread::Unread;
use crate::client::unused::UnusedSettings;
use crate::error::{ConfigError, ConfigErrors, ConfigWarning};
use crate::listeners::supported;
use crate::sasl::SaslSettings;
use crate::secrets::is_secret_name;
use crate::sources::{Merged, Sources};
use crate::ssl::SslSettings;
use crate::value::Secret;

const PROTOCOL: &str = "security.protocol";
const NAMED_LOGIN: &str = "strandline.import.login";

/// How a command secures its connection.
#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// `basic.auth.user.info`, for a schema registry.
    pub registry_user_info: Option<Secret>,
    /// `bearer.auth.token`, for a schema registry.
    pub registry_token: Option<Secret>,
    /// The settings for a schema registry that take no effect.
    pub registry_unused: UnusedSettings,
    /// `security.protocol`.
    pub security_protocol: SecurityProtocol,
    /// The `ssl.*` settings.
    pub ssl: SslSettings,
    /// The SASL mechanism, or an empty string.
    pub sasl_mechanism: String,
    /// The whole login as one JAAS entry, with the option names of `strandline.import.logins`.
    /// A command and the brokers of an import both log in from it.
    pub jaas_config: Option<Secret>,
    /// `strandline.import.login`.
    pub named_login: Option<String>,
    /// The login and TLS settings that take no effect. The caller must report them before it connects.
    pub unused: UnusedSettings,
}

impl ClientConfig {
    /// Reads the settings from the file in `sources`. Those of producers and consumers are ignored.
    pub fn load(sources: &Sources) -> Result<Self, ConfigErrors> {
        // The merge reports a malformed file.
        let text = sources.file.as_ref().map_or("", |(_, text)| text);
        let file = ClientFile::parse(text).unwrap_or_default();
        let merged = merge(sources, &file);
        let mut errors = merged.errors;
        let mut unread = Unread::of(&file, sources);
        note_joined_lines(&merged.warnings, &mut unread);
        let registry = RegistryLogin::read(&mut unread);

        let protocol = read_protocol(&mut unread).unwrap_or_else(|error| {
            errors.0.push(error);
            SecurityProtocol::Plaintext
        });
        let mut ssl = SslSettings::of(&SslSettings::lookup(&merged.layers, "", false, true));
        errors
            .0
            .extend(tls::read(&mut ssl, protocol, &mut unread, sources).err());

        let named_login = unread.take_even_empty(Setting(NAMED_LOGIN));
        let jaas_config = SaslSettings::of_listener(&merged.layers, "", None, false).jaas_config;
        let login = match (protocol.has_sasl(), &named_login) {
            (false, _) => Login::skip(&mut unread, "security.protocol selects no SASL login"),
            (true, Some(_)) => Login::skip(
                &mut unread,
                "the brokers log in only with the entry that strandline.import.login names",
            ),
            (true, None) => Login::read(&mut unread, jaas_config),
        };
        errors.into_result(Self {
            registry_user_info: registry.user_info,
            registry_token: registry.token,
            registry_unused: registry.unused,
            security_protocol: protocol,
            ssl,
            sasl_mechanism: login.mechanism,
            jaas_config: login.jaas_config,
            named_login,
            unused: unread.finish(),
        })
    }
}

/// Validates and resolves the settings that a client shares with a broker.
fn merge(sources: &Sources, file: &ClientFile) -> Merged {
    let mut sources = sources.clone();
    if let Some((_, text)) = &mut sources.file {
        *text = java_syntax(text);
    }
    let skips_host_name = file.get(IDENTIFICATION).is_some_and(tls::skips_host_name);
    // A broker's variables and refusals do not apply to a client.
    let mut merged = sources.merge_without_kafka_variables();
    // Some names, such as `compression.type`, have other values on a client than on a broker.
    merged.errors.0.retain(|error| match error {
        ConfigError::InvalidValue { name, .. } if name == IDENTIFICATION => !skips_host_name,
        ConfigError::InvalidValue { name, .. } | ConfigError::Unresolved { name, .. } => {
            name.starts_with("ssl.") || name.starts_with("sasl.")
        }
        ConfigError::UnknownName { name, .. } => name != NAMED_LOGIN,
        ConfigError::NotIgnored { .. } => false,
        _ => true,
    });
    merged
}

fn read_protocol(unread: &mut Unread) -> Result<SecurityProtocol, ConfigError> {
    let Some(value) = unread.take_even_empty(Setting(PROTOCOL)) else {
        return Ok(SecurityProtocol::Plaintext);
    };
    let value = value.to_ascii_uppercase();
    supported(PROTOCOL, &value, &value)
}

/// Reports the secret settings that a stray backslash has made a part of another value.
fn note_joined_lines(warnings: &[ConfigWarning], unread: &mut Unread) {
    for warning in warnings {
        // The lines of a JAAS entry look like settings.
        if let ConfigWarning::Joined(ConfigError::Joined { name, line, .. }) = warning
            && !is_secret_name(name)
        {
            unread.warn(
                format!("line {line}"),
                "it continues the previous line: remove the \\ there",
            );
        }
    }
}
