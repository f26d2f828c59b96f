//! Merges the file, the environment and the flags into the static layer of the settings.

pub(crate) mod referenced_logins;

use std::collections::BTreeMap;
use std::fmt;

use crate::broker::kafka_variables::settings_in;
use crate::broker::names::{broker_setting, known_names, setting_of, unknown_broker_name};
use crate::broker::no_effect::NO_EFFECT;
use crate::broker::refusals::refusals;
use crate::broker::unsupported::{KafkaStatus, kafka_status};
use crate::error::{ConfigError, ConfigErrors, ConfigWarning, Origin, quote};
use crate::layers::Layers;
use crate::listener_overrides::{listener_override, override_of_variable};
use crate::properties::{Property, parse_properties};
use crate::providers::{Providers, ReadFile, declared_name};
use crate::reader::{Given, invalid, parse};
use crate::secrets::HIDDEN;
use crate::setting_text::without_unit;
use crate::sources::referenced_logins::{JAAS_CONFIG, ReferencedLogins};
use crate::variables::{
    ENVIRONMENT_PREFIX, environment_name, is_platform_variable, nearest_variable,
};

/// The settings that say where a node's data is.
pub(crate) const PLACES: [&str; 5] = [
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "strandline.data.dir",
    "strandline.store.url",
];

/// The unparsed settings that the user provided at startup.
#[derive(Clone, Default)]
pub struct Sources {
    /// Name and contents of the properties file. The name is used in messages.
    pub file: Option<(String, String)>,
    /// All environment variables. Those that start with `STRANDLINE_` or `KAFKA_` are settings.
    pub environment: Vec<(String, String)>,
    /// The arguments of `--set`, each `KEY=VALUE`, in their order.
    pub flags: Vec<String>,
    /// Reads the files that values refer to with `${file:path:key}`.
    pub read_file: Option<ReadFile>,
}

impl fmt::Debug for Sources {
    /// Omits the environment and the file contents because they may hold secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.as_ref().map(|(name, _)| name);
        f.debug_struct("Sources")
            .field("file", &file)
            .finish_non_exhaustive()
    }
}

/// The merged static layers, with the warnings and errors from merging.
#[derive(Default)]
pub(crate) struct Merged {
    pub(crate) layers: Layers,
    pub(crate) warnings: Vec<ConfigWarning>,
    pub(crate) errors: ConfigErrors,
    pub(crate) logins: ReferencedLogins,
    /// The last value of each setting that Strandline lacks.
    ignored: BTreeMap<String, Given>,
    providers: Providers,
    /// The providers' classes that the sources have declared so far.
    declared: BTreeMap<String, String>,
}

impl Sources {
    /// Merges the file, the environment and the flags. Validates every value, even if it is
    /// overridden.
    pub(crate) fn merge(&self) -> Merged {
        self.merge_with(&self.environment)
    }

    /// Like [`Self::merge`], but no variable of Kafka's images is a setting. A value can still refer to one.
    pub(crate) fn merge_without_kafka_variables(&self) -> Merged {
        self.merge_with(&[])
    }

    fn merge_with(&self, kafka_variables: &[(String, String)]) -> Merged {
        let merged = self.merge_once(BTreeMap::new(), kafka_variables);
        // A provider may be declared after its first use.
        match merged.declared.is_empty() {
            true => merged,
            false => self.merge_once(merged.declared, kafka_variables),
        }
    }

    fn merge_once(
        &self,
        classes: BTreeMap<String, String>,
        kafka_variables: &[(String, String)],
    ) -> Merged {
        let mut merged = Merged {
            providers: Providers {
                classes,
                environment: self.environment.clone(),
                read_file: self.read_file,
            },
            ..Merged::default()
        };
        if let Some((name, text)) = &self.file {
            merged.file(name, text);
        }
        merged.kafka_environment(kafka_variables);
        merged.environment(&self.environment);
        for flag in &self.flags {
            match flag.split_once('=') {
                Some((name, value)) if !name.trim().is_empty() => {
                    merged.set(name.trim(), value.to_owned(), Origin::Flag);
                }
                _ => merged.errors.0.push(ConfigError::Malformed {
                    origin: Origin::Flag,
                    reason: "must be KEY=VALUE",
                }),
            }
        }
        merged.refuse();
        merged.logins.providers = merged.providers.clone();
        merged
    }
}

impl Merged {
    fn file(&mut self, file: &str, text: &str) {
        let origin = |line| Origin::File {
            name: file.to_owned(),
            line,
        };
        match parse_properties(text) {
            Ok(properties) => {
                let mut follows_secret = false;
                for property in properties {
                    let count = |marker| property.value.matches(marker).count();
                    if count("-----BEGIN ") > count("-----END ") {
                        // Stop, or the lines of a key would be logged as unknown settings.
                        self.errors.0.push(ConfigError::Malformed {
                            origin: origin(property.line),
                            reason: "the PEM text is incomplete: end each of its lines except the last with \\",
                        });
                        return;
                    }
                    // Such a line is probably the rest of a secret whose previous line lacks a `\`.
                    if follows_secret
                        && kafka_status(&property.name) == KafkaStatus::Unknown
                        && !property.name.contains('.')
                        && broker_setting(&property.name).is_none()
                    {
                        self.warnings.push(ConfigWarning::Unknown(ConfigError::Malformed {
                            origin: origin(property.line),
                            reason: "the line is not a setting: to continue a value, end its line with \\",
                        }));
                        continue;
                    }
                    if may_be_lone_secret(&property) {
                        self.warnings
                            .push(ConfigWarning::Unknown(ConfigError::Malformed {
                                origin: origin(property.line),
                                reason: "the line is not a setting: it must be NAME=VALUE",
                            }));
                        continue;
                    }
                    follows_secret = setting_of(&property.name)
                        .is_some_and(|setting| setting.config_type.is_sensitive());
                    let origin = origin(property.line);
                    self.property(property, origin);
                }
            }
            Err(error) => self.errors.0.push(ConfigError::Malformed {
                origin: origin(error.line),
                reason: error.reason,
            }),
        }
    }

    /// Keeps a secret that a stray backslash has joined to a value out of all messages. Earlier
    /// releases started with such a value, so it is not an error by itself.
    fn property(&mut self, property: Property, origin: Origin) {
        let name = property.name;
        let mut value = property.value;
        if let Some(joined) = property.joined_secret {
            let error = ConfigError::Joined {
                name: quote(&name),
                origin: origin.clone(),
                line: joined.line,
            };
            self.warnings.push(ConfigWarning::Joined(error));
            // A placeholder must neither move the node's data nor change a password.
            let is_secret = setting_of(&name).is_some_and(|own| own.config_type.is_sensitive());
            if !PLACES.contains(&name.as_str()) && !is_secret {
                value = joined.masked_value;
            }
        }
        self.set(&name, value, origin);
    }

    fn kafka_environment(&mut self, variables: &[(String, String)]) {
        for (name, (variable, value)) in settings_in(variables) {
            let origin = Origin::Environment(variable.clone());
            self.set(&name, value.clone(), origin);
        }
    }

    /// Reports the settings that must not be ignored.
    fn refuse(&mut self) {
        let is_tiered = self.layers.static_text("remote.log.storage.system.enable");
        let lacks_store = is_tiered.eq_ignore_ascii_case("true")
            && !self.layers.given.contains_key("strandline.store.url");
        self.errors.0.extend(refusals(&self.ignored, lacks_store));
    }

    fn environment(&mut self, variables: &[(String, String)]) {
        let names: BTreeMap<String, &'static str> = known_names()
            .map(|name| (environment_name(name), name))
            .collect();
        let mut ours: Vec<_> = variables
            .iter()
            .filter(|(key, _)| key.starts_with(ENVIRONMENT_PREFIX))
            .collect();
        ours.sort();
        for (variable, value) in ours {
            let name = names.get(variable).map(|name| (*name).to_owned());
            let dotted = variable[ENVIRONMENT_PREFIX.len()..]
                .to_ascii_lowercase()
                .replace('_', ".");
            let name = name.or_else(|| declared_name(&dotted).map(|_| dotted.clone()));
            match name.or_else(|| override_of_variable(variable)) {
                Some(name) => {
                    self.set(&name, value.clone(), Origin::Environment(variable.clone()));
                }
                None => {
                    let text = value.clone();
                    let origin = Origin::Environment(variable.clone());
                    self.ignored.insert(dotted, Given { text, origin });
                    self.unknown_variable(variable, nearest_variable(variable, names.keys()));
                }
            }
        }
    }

    fn unknown_variable(&mut self, variable: &str, suggestion: Option<String>) {
        let name = variable[ENVIRONMENT_PREFIX.len()..].to_ascii_lowercase();
        let origin = Origin::Environment(variable.to_owned());
        match kafka_status(&name.replace('_', ".")) {
            KafkaStatus::Known => self.unsupported(&name, origin),
            KafkaStatus::Removed => self.warnings.push(ConfigWarning::Removed { name, origin }),
            KafkaStatus::Unknown if is_platform_variable(variable) => {
                let variable = variable.to_owned();
                self.warnings
                    .push(ConfigWarning::PlatformVariable { variable });
            }
            KafkaStatus::Unknown => self.errors.0.push(ConfigError::UnknownVariable {
                variable: quote(variable),
                suggestion,
            }),
        }
    }

    /// Resolves the references in a value, and adds it.
    fn set(&mut self, name: &str, text: String, origin: Origin) {
        if let Some(provider) = declared_name(name) {
            self.declared
                .insert(provider.to_owned(), text.trim().to_owned());
            return;
        }
        let Some(setting) = setting_of(name) else {
            return self.add(name, Given { text, origin });
        };
        let resolved = self.providers.resolve(&text);
        if setting.name == JAAS_CONFIG {
            let unresolved = (resolved.as_ref() != Ok(&text)).then(|| Given {
                text: text.clone(),
                origin: origin.clone(),
            });
            self.logins.note(name, unresolved);
        }
        match resolved {
            Ok(value) => match without_unit(setting, &value) {
                Ok(text) => self.add(name, Given { text, origin }),
                // The value came from a provider, so it may be a secret.
                Err(allowed) if value != text => self.errors.0.push(ConfigError::InvalidValue {
                    name: name.to_owned(),
                    value: HIDDEN.to_owned(),
                    allowed,
                    origin,
                }),
                Err(allowed) => self.errors.0.push(invalid(setting, &text, allowed, origin)),
            },
            Err(reason) => self.errors.0.push(ConfigError::Unresolved {
                name: name.to_owned(),
                origin,
                reason,
            }),
        }
    }

    /// Adds a value to the layers, or records a warning or an error.
    fn add(&mut self, name: &str, given: Given) {
        if setting_of(name)
            .is_some_and(|setting| NO_EFFECT.iter().any(|other| other.name == setting.name))
        {
            let name = name.to_owned();
            let origin = given.origin.clone();
            self.warnings.push(ConfigWarning::NoEffect { name, origin });
        }
        if name == "delegation.token.secret.key" && !given.text.trim().is_empty() {
            return self.errors.0.push(ConfigError::Refused {
                name: name.to_owned(),
                reason: "Strandline has no delegation tokens: remove the setting, and use SCRAM or OAUTHBEARER",
            });
        }
        if let Some((listener, setting)) = listener_override(name) {
            self.errors.0.extend(parse(setting, &given).err());
            let key = (listener, setting.name);
            self.layers.per_listener.insert(key, given);
            return;
        }
        if broker_setting(name).is_none() || name == "cordoned.log.dirs" {
            self.ignored.insert(name.to_owned(), given.clone());
        }
        match broker_setting(name) {
            // The controller sees only the settings in the metadata.
            Some(_) if name == "cordoned.log.dirs" && !given.text.trim().is_empty() => {
                self.unsupported(name, given.origin)
            }
            Some(setting) => match parse(setting, &given) {
                Ok(_) => {
                    self.layers.given.insert(setting.name, given);
                }
                Err(error) => self.errors.0.push(error),
            },
            None => match kafka_status(name) {
                KafkaStatus::Known => self.unsupported(name, given.origin),
                KafkaStatus::Removed => self.warnings.push(ConfigWarning::Removed {
                    name: name.to_owned(),
                    origin: given.origin,
                }),
                KafkaStatus::Unknown => {
                    // An unknown `STRANDLINE_` variable does not get here.
                    let is_for_kafka = given.origin != Origin::Flag;
                    let unknown = unknown_broker_name(name, given.origin);
                    // A file written for Kafka may contain plugin settings. Kafka ignores them too.
                    if is_for_kafka && !name.starts_with("strandline.") {
                        self.warnings.push(ConfigWarning::Unknown(unknown));
                    } else {
                        self.errors.0.push(unknown);
                    }
                }
            },
        }
    }

    fn unsupported(&mut self, name: &str, origin: Origin) {
        self.warnings.push(ConfigWarning::Unsupported {
            name: name.to_owned(),
            origin,
        });
    }
}

/// Returns `true` if the line may be a token or a password from a wrong file: it has no value apart
/// from the padding of Base64, and is not spelled like a setting.
fn may_be_lone_secret(property: &Property) -> bool {
    let name = &property.name;
    let is_of_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c);
    let is_like_setting = name.contains('.') && name.chars().all(is_of_name);
    property.value.trim_matches(['=', ' ']).is_empty()
        && !is_like_setting
        && !name.starts_with("strandline.")
        && declared_name(name).is_none()
        && setting_of(name).is_none()
        && kafka_status(name) == KafkaStatus::Unknown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_not_in_debug_text() {
        let sources = Sources {
            file: Some(("f".into(), "node.id=31337".into())),
            environment: vec![("AWS_SECRET_ACCESS_KEY".into(), "31337".into())],
            ..Sources::default()
        };
        let layers = sources.merge().layers;
        assert!(!format!("{sources:?} {layers:?}").contains("31337"));
        assert!(format!("{layers:?}").contains("node.id"));
    }
}
