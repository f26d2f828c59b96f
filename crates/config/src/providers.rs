//! Replaces `${file:path:key}` and similar references in static values (KIP-421).
//!
//! Dynamic values are never resolved, because a client could then read the broker's files.

use std::collections::BTreeMap;
use std::io;

use crate::properties::{check_decoded, parse_properties};

/// Reads a text file.
pub type ReadFile = fn(&str) -> io::Result<String>;

const PACKAGE: &str = "org.apache.kafka.common.config.provider.";

/// The declared providers and their inputs.
#[derive(Clone, Default)]
pub(crate) struct Providers {
    /// The value of each `config.providers.<name>.class`, by name.
    pub(crate) classes: BTreeMap<String, String>,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) read_file: Option<ReadFile>,
}

/// Returns the provider's name if the setting is `config.providers.<name>.class`.
pub(crate) fn declared_name(setting: &str) -> Option<&str> {
    setting
        .strip_prefix("config.providers.")?
        .strip_suffix(".class")
}

impl Providers {
    /// Replaces the references in `text`. An error names the reference, but no file contents.
    pub(crate) fn resolve(&self, mut text: &str) -> Result<String, String> {
        let mut resolved = String::new();
        while let Some((before, rest)) = text.split_once("${")
            && let Some((reference, after)) = rest.split_once('}')
        {
            resolved.push_str(before);
            let failed = |why| format!("cannot resolve ${{{reference}}}: {why}");
            let (value, next) = match self.look_up(reference).map_err(failed)? {
                Some(value) => (value, after),
                None => ("${".to_owned(), rest),
            };
            resolved.push_str(&value);
            text = next;
        }
        Ok(resolved + text)
    }

    /// Returns `None` for text that names no provider, such as a part of a password.
    fn look_up(&self, reference: &str) -> Result<Option<String>, String> {
        let Some((name, rest)) = reference.split_once(':') else {
            return Ok(None);
        };
        let class = match self.classes.get(name) {
            Some(class) => class.strip_prefix(PACKAGE).unwrap_or_default(),
            None if name == "file" => "FileConfigProvider",
            None => return Ok(None),
        };
        let value = match (class, rest.rsplit_once(':')) {
            ("FileConfigProvider", Some((path, key))) => {
                let all = parse_properties(&self.read(path)?).map_err(|error| error.to_string())?;
                let last = all.into_iter().rfind(|property| property.name == key);
                last.ok_or("the file has no such key")?.value
            }
            ("DirectoryConfigProvider", Some((path, key))) => {
                let text = self.read(&format!("{path}/{key}"))?;
                for (number, line) in (1..).zip(text.lines()) {
                    check_decoded(line, number).map_err(|error| error.to_string())?;
                }
                text
            }
            ("FileConfigProvider" | "DirectoryConfigProvider", None) => {
                return Err("the form must be ${provider:path:key}".to_owned());
            }
            ("EnvVarConfigProvider", _) => {
                let found = self.environment.iter().find(|(name, _)| name == rest);
                found
                    .ok_or("the environment has no such variable")?
                    .1
                    .clone()
            }
            _ => return Err("the provider's class is not supported".to_owned()),
        };
        Ok(Some(value))
    }

    fn read(&self, path: &str) -> Result<String, String> {
        let read_file = self.read_file.ok_or("files cannot be read here")?;
        read_file(path).map_err(|error| error.to_string())
    }
}
