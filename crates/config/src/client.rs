//! The security settings of a command that connects to a broker, from a Kafka client's properties file.

use strandline_types::SecurityProtocol;

use crate::error::{ConfigError, ConfigErrors};
use crate::listeners::supported;
use crate::meaning::Meaning;
use crate::properties::{BYTE_ORDER_MARK, parse_properties};
use crate::sasl::SaslSettings;
use crate::sources::Sources;
use crate::ssl::SslSettings;
use crate::value::Secret;

const PROTOCOL: &str = "security.protocol";
const NAMED_LOGIN: &str = "strandline.import.login";
/// The names in Java's client and in librdkafka, after `sasl.oauthbearer.`, each with its JAAS option.
const OAUTH: [(&str, &str); 6] = [
    ("token.endpoint.url", "tokenEndpointUrl"),
    ("client.credentials.client.id", "clientId"),
    ("client.credentials.client.secret", "clientSecret"),
    ("client.id", "clientId"),
    ("client.secret", "clientSecret"),
    ("scope", "scope"),
];

/// How a command secures its connection.
#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// `basic.auth.user.info`, for a schema registry.
    pub registry_user_info: Option<Secret>,
    /// `bearer.auth.token`, for a schema registry.
    pub registry_token: Option<Secret>,
    /// `security.protocol`.
    pub security_protocol: SecurityProtocol,
    /// The `ssl.*` settings.
    pub ssl: SslSettings,
    /// `sasl.mechanism`, or an empty string.
    pub sasl_mechanism: String,
    /// `sasl.jaas.config`.
    pub jaas_config: Option<Secret>,
    /// The settings for OAUTHBEARER, under the names of their options in a JAAS entry.
    pub oauth: Vec<(&'static str, Secret)>,
    /// `strandline.import.login`.
    pub named_login: Option<String>,
}

impl ClientConfig {
    /// Reads the settings from the file in `sources`, and ignores those that it does not need.
    pub fn load(sources: &Sources) -> Result<Self, ConfigErrors> {
        let mut sources = sources.clone();
        if let Some((_, text)) = &mut sources.file {
            *text = text.trim_start_matches(BYTE_ORDER_MARK).to_owned();
        }
        // A broker's variables and refusals do not apply to a client.
        let merged = sources.merge(Meaning::Legacy);
        let mut errors = merged.errors;
        // Some names, such as `compression.type`, have other values on a client than on a broker.
        errors.0.retain(|error| match error {
            ConfigError::InvalidValue { name, .. } | ConfigError::Unresolved { name, .. } => {
                name.starts_with("ssl.") || name.starts_with("sasl.")
            }
            ConfigError::UnknownName { name, .. } => name != NAMED_LOGIN,
            _ => true,
        });
        // Brokers do not have these two settings. The merge has reported a malformed file.
        let text = sources.file.as_ref().map_or("", |(_, text)| text);
        let properties = parse_properties(text).unwrap_or_default();
        let own = |name: &str| {
            let last = properties.iter().rfind(|property| property.name == name);
            last.map(|property| property.value.trim().to_ascii_uppercase())
        };
        let protocol = own(PROTOCOL).map(|value| supported(PROTOCOL, &value, &value));
        let protocol = protocol.transpose().unwrap_or_else(|error: ConfigError| {
            errors.0.push(error);
            None
        });
        let of_registry = |name: &str| {
            let last = properties
                .iter()
                .rfind(|it| it.name.trim_start_matches("schema.registry.") == name);
            last.map(|it| Secret::from(it.value.trim().to_owned()))
        };
        let exact = |name: &str| {
            let last = properties.iter().rfind(|it| it.name == name);
            last.map(|it| it.value.trim().to_owned())
        };
        let oauth = OAUTH.iter().filter_map(|(name, option)| {
            Some((*option, exact(&format!("sasl.oauthbearer.{name}"))?.into()))
        });
        errors.into_result(Self {
            oauth: oauth.collect(),
            named_login: exact(NAMED_LOGIN),
            registry_user_info: of_registry("basic.auth.user.info"),
            registry_token: of_registry("bearer.auth.token"),
            security_protocol: protocol.unwrap_or(SecurityProtocol::Plaintext),
            ssl: SslSettings::of(&SslSettings::lookup(&merged.layers, "", false, true)),
            sasl_mechanism: own("sasl.mechanism").unwrap_or_default(),
            jaas_config: SaslSettings::of_listener(&merged.layers, "", None, false).jaas_config,
        })
    }
}
