//! The file of a Kafka client, in the syntax of Java or of kcat.
//!
//! kcat has no escapes, so a backslash in a password is a backslash. The names reveal the syntax.

use std::fmt;

use crate::listeners::HostPort;
use crate::properties::{BYTE_ORDER_MARK, PropertiesError, Property, parse_properties};
use crate::providers::{Providers, declared_name};
use crate::secrets::{hide_joined, is_secret_name};
use crate::sources::Sources;

/// Starts the files that we write, which may have librdkafka's names in Java's syntax.
const HEADER: &str = "# This file has the syntax of Java's properties.";
const ONLY_JAVA: [&str; 3] = [HEADER, "sasl.jaas.config", "ssl.truststore."];
const ONLY_LIBRDKAFKA: [&str; 6] = [
    "sasl.password",
    "sasl.mechanisms",
    "sasl.oauthbearer.method",
    "metadata.broker.list",
    "ssl.ca.location",
    "ssl.key.location",
];
const DEFAULT_PORT: u16 = 9092;

/// The settings of a client. Its `Display` is a file that reads back as the same settings.
#[derive(Clone, Default)]
pub struct ClientFile(Vec<Property>);

impl ClientFile {
    /// The setting with the addresses.
    pub const SERVERS: &str = "bootstrap.servers";

    /// Parses either syntax.
    pub fn parse(text: &str) -> Result<Self, PropertiesError> {
        let mut all = parse_properties(&java_syntax(text))?;
        // Messages and `profile show` print the values that are not secret.
        for property in &mut all {
            if let Some(joined) = property.joined_secret.take()
                && !is_secret_name(&property.name)
            {
                property.value = joined.masked_value;
            }
        }
        Ok(Self(all))
    }

    /// Returns the last value of a setting or of its alias, without the blanks around it.
    pub fn get(&self, name: &str) -> Option<&str> {
        let last = self
            .0
            .iter()
            .rfind(|property| unaliased(&property.name) == unaliased(name));
        last.map(|property| property.value.trim())
    }

    /// Replaces a setting, or removes it.
    pub fn set(&mut self, name: &str, value: Option<String>) {
        self.0
            .retain(|property| unaliased(&property.name) != unaliased(name));
        self.0.extend(value.map(|value| Property {
            name: name.to_owned(),
            value,
            line: 0,
            joined_secret: None,
        }));
    }

    /// Returns the names and values in the file's order.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .iter()
            .map(|property| (property.name.as_str(), property.value.trim()))
    }

    /// Returns the settings with their lines, in the file's order.
    pub(super) fn properties(&self) -> &[Property] {
        &self.0
    }

    /// Replaces references such as `${env:NAME}` in the addresses.
    pub fn resolve_servers(&mut self, sources: &Sources) -> Result<(), String> {
        let providers = self.providers(sources);
        let list = self
            .get(Self::SERVERS)
            .map(|list| providers.resolve(list))
            .transpose()?;
        self.set(Self::SERVERS, list);
        Ok(())
    }

    /// Returns the providers that the file declares.
    pub(super) fn providers(&self, sources: &Sources) -> Providers {
        let classes = self
            .entries()
            .filter_map(|entry| Some((declared_name(entry.0)?.to_owned(), entry.1.to_owned())));
        Providers {
            classes: classes.collect(),
            environment: sources.environment.clone(),
            read_file: sources.read_file,
        }
    }

    /// Returns the addresses, if the file has that setting. Each may have a protocol, or lack the port.
    pub fn servers(&self) -> Result<Option<Vec<HostPort>>, String> {
        let Some(list) = self.get(Self::SERVERS) else {
            // Ignoring a misspelt address would send a change to another cluster.
            return match self
                .entries()
                .find_map(|(name, value)| foreign_address(name, value))
            {
                Some(name) => Err(format!(
                    "{name:?} must be spelt {}, in a file of NAME=VALUE lines",
                    Self::SERVERS
                )),
                None => Ok(None),
            };
        };
        let all = list
            .split([',', ' '])
            .filter(|server| !server.is_empty())
            .map(|text| {
                let text = text.split_once("://").map_or(text, |parts| parts.1);
                let found = HostPort::parse(text)
                    .or_else(|| HostPort::parse(&format!("{text}:{DEFAULT_PORT}")));
                found.filter(|address| !address.host.is_empty())
            });
        match all.collect::<Option<Vec<_>>>() {
            Some(all) if !all.is_empty() => Ok(Some(all)),
            _ => Err(format!(
                "{} must be a list of HOST:PORT, not {:?}",
                Self::SERVERS,
                hide_joined(list)
            )),
        }
    }
}

impl fmt::Display for ClientFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let escape = |text: &str| {
            text.replace('\\', r"\\")
                .replace('\n', r"\n")
                .replace('\r', r"\r")
                .replace('\0', r"\u0000")
                .replace(char::REPLACEMENT_CHARACTER, r"\uFFFD")
        };
        writeln!(f, "{HEADER}")?;
        self.entries()
            .try_for_each(|(name, value)| writeln!(f, "{}={}", escape(name), escape(value)))
    }
}

impl fmt::Debug for ClientFile {
    /// Omits the values, because they may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientFile").finish_non_exhaustive()
    }
}

/// Keeps the numbers of the lines.
pub(crate) fn java_syntax(text: &str) -> String {
    let text = text.trim_start_matches(BYTE_ORDER_MARK);
    let has = |name: &&str| text.lines().any(|line| line.trim_start().starts_with(name));
    match ONLY_LIBRDKAFKA.iter().any(has) && !ONLY_JAVA.iter().any(has) {
        true => text.replace('\\', r"\\"),
        false => text.to_owned(),
    }
}

/// Returns the name of an address that is misspelt, or in the file of another program.
fn foreign_address<'a>(name: &'a str, value: &'a str) -> Option<&'a str> {
    // JSON may have all its names in one line.
    let rest = if name.starts_with(['{', '[']) {
        value
    } else if name == "export" {
        value.split('=').next()?
    } else {
        ""
    };
    std::iter::once(name).chain(rest.split('"')).find(|name| {
        let name = name.to_lowercase();
        let letters = name.replace(|character: char| !character.is_alphabetic(), "");
        let ends = [
            "bootstrapservers",
            "bootstrapserver",
            "bootstrap",
            "brokers",
            "broker",
            "brokerlist",
            "kafkaurl",
            "kafkaapi",
        ];
        ends.iter().any(|ending| letters.ends_with(ending))
            || strsim::levenshtein(&name, ClientFile::SERVERS) <= 2
    })
}

pub(super) fn unaliased(name: &str) -> &str {
    match name {
        "metadata.broker.list" => ClientFile::SERVERS,
        "sasl.mechanisms" => "sasl.mechanism",
        "schema.registry.basic.auth.user.info" => "basic.auth.user.info",
        "schema.registry.bearer.auth.token" => "bearer.auth.token",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backslash_of_kcat_survives_reading_and_writing() {
        let file = ClientFile::parse("sasl.password=a\\u\\\nsasl.mechanisms=PLAIN").unwrap();
        for parsed in [ClientFile::parse(&file.to_string()).unwrap(), file] {
            assert_eq!(
                [parsed.get("sasl.password"), parsed.get("sasl.mechanism")],
                [Some(r"a\u\"), Some("PLAIN")]
            );
        }
    }

    #[test]
    fn a_provider_may_supply_the_address() {
        let sources = Sources {
            read_file: Some(|_| Ok("k=a:1".to_owned())),
            ..Sources::default()
        };
        let mut file = ClientFile::parse("bootstrap.servers=${file:f:k}").unwrap();
        file.resolve_servers(&sources).unwrap();
        assert_eq!(file.servers().unwrap().unwrap()[0].to_string(), "a:1");
    }

    #[test]
    fn an_address_is_used_or_refused() {
        let servers = |text| ClientFile::parse(text).unwrap().servers();
        let found = servers("metadata.broker.list=SSL://a:1, b")
            .unwrap()
            .unwrap();
        assert_eq!(
            Vec::from_iter(found.iter().map(ToString::to_string)),
            ["a:1", "b:9092"]
        );
        assert_eq!(
            servers("metadata.recovery.rebootstrap.trigger.ms=1"),
            Ok(None)
        );
        for text in [
            "bootstrap.servers=",
            "bootstrap.servers=a:x",
            "bootstrap-server=a:1",
            "BOOTSTRAP_SERVERS=a:1",
            "spring.kafka.bootstrap-servers=a:1",
            "export KAFKA_BROKERS=a:1",
            "rpk:\n  brokers:\n  - a:1",
            r#"{"acks": 1, "bootstrap.servers": "a:1"}"#,
        ] {
            assert!(servers(text).is_err(), "{text}");
        }
    }
}
