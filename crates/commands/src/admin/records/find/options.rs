//! The arguments that select records. Rules: SE-30.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use bytes::Bytes;
use clap::Args;
use strandline_env::Clock;
use strandline_schemas::{Registry, RegistryAddress, registry_login};
use strandline_search::{Criteria, Header, KeyEncoding, Selector, has_padded_key};

use crate::admin::connect::{choose, report_unused};
use crate::admin::error::AdminError;
use crate::admin::options::ConnectOptions;
use crate::admin::records::find::filter::Filter;
use crate::admin::user_text::{note, read_text};

/// A record must meet each kind of selector that is given.
#[derive(Debug, Args)]
pub(crate) struct SelectorOptions {
    /// Selects the records with exactly this key, in all partitions. May be repeated.
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    key: Vec<OsString>,
    /// Like --key, for each line of a file with up to 100,000 keys. - is standard input.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// How the keys in --key and --key-file are written: text, hex or base64.
    #[arg(long, value_name = "ENCODING", value_parser = encoding, default_value = "text")]
    key_encoding: KeyEncoding,
    /// Selects the records that have exactly this header. May be repeated, and all must be present.
    #[arg(long, short = 'H', value_name = "NAME=VALUE", value_parser = header)]
    header: Vec<Header>,
    /// Selects by fields of the value or the key, such as 'customer.id = 471 and total > 100' or 'key:id = 7'. May be repeated, and all must hold.
    #[arg(long = "where", value_name = "CONDITION")]
    conditions: Vec<String>,
    /// Decodes Avro, Protobuf and JSON Schema records, for --where and to print them as JSON. The login is basic.auth.user.info or bearer.auth.token in --command-config.
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
}

impl SelectorOptions {
    /// Reads the file of keys, and checks the selectors.
    pub(crate) fn filter(&self, connect: &ConnectOptions) -> Result<Filter, AdminError> {
        let url = self.schema_registry.as_deref();
        let decoding_url = url.filter(|_| !self.conditions.is_empty());
        let criteria = Criteria {
            keys: self.keys()?,
            headers: self.header.clone(),
            conditions: self.conditions.clone(),
            has_key_as_root: false,
            registry: RegistryAddress::of(decoding_url.unwrap_or_default()),
        };
        let selector =
            Selector::new(criteria).map_err(|error| AdminError::usage(error.to_string()))?;
        let registry = url.map(|url| registry(url, connect)).transpose()?;
        Ok(Filter::new(selector, registry))
    }

    fn keys(&self) -> Result<Vec<Bytes>, AdminError> {
        let mut all = Vec::new();
        for written in &self.key {
            let refusal = |why| AdminError::usage(format!("--key {} {why}", written.display()));
            let key = self.key_encoding.decode(written.as_bytes());
            all.push(key.map_err(refusal)?);
        }
        if let Some(path) = &self.key_file {
            let name = path.display();
            let keys = self.key_encoding.decode_lines(&read_text(path)?);
            let keys =
                keys.map_err(|why| AdminError::usage(format!("cannot use {name}: {why}")))?;
            if has_padded_key(self.key_encoding, &keys) {
                note(&format!(
                    "{name} has quotes or spaces around a key, and they count as part of it"
                ));
            }
            all.extend(keys);
        }
        Ok(all)
    }
}

fn encoding(text: &str) -> Result<KeyEncoding, &'static str> {
    match text {
        "text" => Ok(KeyEncoding::Text),
        "hex" => Ok(KeyEncoding::Hex),
        "base64" => Ok(KeyEncoding::Base64),
        _ => Err("must be text, hex or base64"),
    }
}

fn registry(url: &str, options: &ConnectOptions) -> Result<Registry, AdminError> {
    if !url.split(',').all(|address| {
        address.trim().starts_with("http://") || address.trim().starts_with("https://")
    }) {
        return Err(AdminError::usage(
            "--schema-registry must start with http:// or https://".to_owned(),
        ));
    }
    let config = choose(options)?.login.config()?;
    report_unused(&config.registry_unused)?;
    let login = registry_login(
        config
            .registry_user_info
            .as_ref()
            .map(|secret| secret.expose()),
        config.registry_token.as_ref().map(|token| token.expose()),
    );
    Ok(Registry::new(url, login, Clock::system()))
}

/// Splits at the first `=`, because names such as `ce:id` exist.
fn header(text: &str) -> Result<Header, &'static str> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok(Header {
            name: name.to_owned(),
            value: Bytes::copy_from_slice(value.as_bytes()),
        }),
        _ => Err("must be NAME=VALUE"),
    }
}
