//! The security settings of a command that connects to a broker, under the names of Java's client or of librdkafka.

pub(crate) mod file;

use strandline_types::SecurityProtocol;

use crate::client::file::{ClientFile, java_syntax};
use crate::error::{ConfigError, ConfigErrors, Origin};
use crate::listeners::supported;
use crate::sasl::SaslSettings;
use crate::semantics::Semantics;
use crate::sources::Sources;
use crate::ssl::SslSettings;
use crate::value::Secret;

const PROTOCOL: &str = "security.protocol";
const IDENTIFICATION: &str = "ssl.endpoint.identification.algorithm";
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
        // The merge reports a malformed file.
        let text = sources.file.as_ref().map_or("", |(_, text)| text);
        let file = ClientFile::parse(text).unwrap_or_default();
        let skips_host_name = file
            .get(IDENTIFICATION)
            .is_some_and(|algorithm| algorithm.eq_ignore_ascii_case("none"));
        if let Some((_, text)) = &mut sources.file {
            *text = java_syntax(text);
        }
        // A broker's variables and refusals do not apply to a client.
        let merged = sources.merge(Semantics::Legacy);
        let mut errors = merged.errors;
        // Some names, such as `compression.type`, have other values on a client than on a broker.
        errors.0.retain(|error| match error {
            ConfigError::InvalidValue { name, .. } if name == IDENTIFICATION => !skips_host_name,
            ConfigError::InvalidValue { name, .. } | ConfigError::Unresolved { name, .. } => {
                name.starts_with("ssl.") || name.starts_with("sasl.")
            }
            ConfigError::UnknownName { name, .. } => name != NAMED_LOGIN,
            _ => true,
        });
        let own = |name| file.get(name).map(str::to_ascii_uppercase);
        let protocol = own(PROTOCOL).map(|value| supported(PROTOCOL, &value, &value));
        let protocol = protocol.transpose().unwrap_or_else(|error: ConfigError| {
            errors.0.push(error);
            None
        });
        let exact = |name: &str| file.get(name).map(str::to_owned);
        let of_registry = |name| exact(name).map(Secret::from);
        let mut ssl = SslSettings::of(&SslSettings::lookup(&merged.layers, "", false, true));
        if skips_host_name {
            ssl.endpoint_identification_algorithm.clear();
        }
        if protocol.is_some_and(|protocol| protocol.has_tls()) {
            errors
                .0
                .extend(add_librdkafka_stores(&mut ssl, &file, &sources).err());
        }
        let oauth = OAUTH.iter().filter_map(|(name, option)| {
            Some((*option, exact(&format!("sasl.oauthbearer.{name}"))?.into()))
        });
        errors.into_result(Self {
            oauth: oauth.collect(),
            named_login: exact(NAMED_LOGIN),
            registry_user_info: of_registry("basic.auth.user.info"),
            registry_token: of_registry("bearer.auth.token"),
            security_protocol: protocol.unwrap_or(SecurityProtocol::Plaintext),
            ssl,
            sasl_mechanism: own("sasl.mechanism").unwrap_or_default(),
            jaas_config: SaslSettings::of_listener(&merged.layers, "", None, false)
                .jaas_config
                .or_else(|| jaas_of(&file)),
        })
    }
}

/// Returns librdkafka's user and password as a JAAS entry.
fn jaas_of(file: &ClientFile) -> Option<Secret> {
    let quoted = |name| Some(file.get(name)?.replace('\\', r"\\").replace('"', "\\\""));
    let user = quoted("sasl.username")?;
    let password = quoted("sasl.password")?;
    let module = match file
        .get("sasl.mechanism")
        .is_some_and(|mechanism| mechanism.eq_ignore_ascii_case("PLAIN"))
    {
        true => "plain.Plain",
        false => "scram.Scram",
    };
    Some(format!(r#"org.apache.kafka.common.security.{module}LoginModule required username="{user}" password="{password}";"#).into())
}

/// Java's settings win in a file that has both.
fn add_librdkafka_stores(
    ssl: &mut SslSettings,
    file: &ClientFile,
    sources: &Sources,
) -> Result<(), ConfigError> {
    let pem = |part: &str| {
        let name = format!("ssl.{part}.location");
        // With `probe`, librdkafka uses the system's authorities.
        let path = file.get(&name).filter(|path| !["", "probe"].contains(path));
        let Some((path, read)) = path.zip(sources.read_file) else {
            return Ok(file
                .get(&format!("ssl.{part}.pem"))
                .map(|pem| Secret::from(pem.to_owned())));
        };
        read(path).map(|text| Some(text.into())).map_err(|error| {
            let (source, text) = sources.file.clone().unwrap_or_default();
            let line = text
                .lines()
                .take_while(|line| !line.trim_start().starts_with(&name))
                .count()
                + 1;
            ConfigError::Unresolved {
                name,
                origin: Origin::File { name: source, line },
                reason: format!("cannot read the file: {error}"),
            }
        })
    };
    if ssl.truststore_location.is_none() && ssl.truststore_certificates.is_none() {
        ssl.truststore_certificates = pem("ca")?;
    }
    if ssl.keystore_location.is_none()
        && ssl.keystore_key.is_none()
        && ssl.keystore_certificate_chain.is_none()
    {
        ssl.keystore_key = pem("key")?;
        ssl.keystore_certificate_chain = pem("certificate")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stores_of_kcat_are_read() {
        let text = "security.protocol=ssl\nssl.ca.location=probe\nssl.key.location=k\nssl.certificate.location=c\nssl.endpoint.identification.algorithm=none";
        let sources = Sources {
            file: Some(("f".into(), text.into())),
            read_file: Some(|path| Ok(path.repeat(2))),
            ..Sources::default()
        };
        let ssl = ClientConfig::load(&sources).unwrap().ssl;
        assert_eq!(ssl.keystore_key.unwrap().expose(), "kk");
        assert_eq!(ssl.keystore_certificate_chain.unwrap().expose(), "cc");
        assert!(
            ssl.truststore_certificates.is_none()
                && ssl.endpoint_identification_algorithm.is_empty()
        );
    }
}
