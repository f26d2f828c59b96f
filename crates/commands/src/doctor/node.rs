//! Checks a node's settings, and the files and directories that they name. It changes nothing.

use std::path::Path;

use rustix::fs::{Access, access};
use rustix::io::Errno;
use strandline_bucket::doctor::Finding;
use strandline_config::{BrokerConfig, HTTP_LISTENER, Loaded};
use strandline_env::Clock;
use strandline_security::TlsContexts;
use strandline_telemetry::MetricsRegistry;
use strandline_tiering::Prices;

use crate::doctor::replication;
use crate::exit::format_error;

const CORRECT: &str =
    "Correct the file or the setting. 'strandline settings' lists the names and values";

pub(super) fn check(loaded: &Result<Loaded, Vec<String>>) -> Vec<Finding> {
    let Loaded {
        config, warnings, ..
    } = match loaded {
        Ok(loaded) => loaded,
        Err(lines) => {
            return lines
                .iter()
                .map(|line| Finding::problem("settings", line, CORRECT))
                .collect();
        }
    };
    let mut found: Vec<_> = warnings
        .iter()
        .map(|text| Finding::warning("settings", text.to_string(), CORRECT))
        .collect();
    found.extend(store(config));
    found.extend(prices(config));
    if found.is_empty() {
        found.push(Finding::ok("settings", "all settings are valid"));
    }
    found.push(directories(config));
    found.extend(audit_log(config));
    let contexts = TlsContexts::new(&MetricsRegistry::default(), Clock::system());
    let http = config.has_https().then_some(HTTP_LISTENER);
    for listener in config.tls_listeners().chain(http) {
        found.push(match contexts.open(config, listener) {
            Ok(_) => Finding::ok(
                "certificates",
                format!("listener {listener} has its certificate and key"),
            ),
            Err(error) => Finding::problem(
                "certificates",
                format!("listener {listener}: {}", format_error(&error)),
                "Correct the listener's ssl.* settings or their files",
            ),
        });
    }
    found.extend(replication::check(config, &contexts));
    found
}

fn store(config: &BrokerConfig) -> Option<Finding> {
    if !config.settings.remote_log_storage_system_enable {
        let detail = "tiering is off, so the node uses no bucket, and none is checked";
        return Some(Finding::warning(
            "settings",
            detail,
            "Set remote.log.storage.system.enable=true",
        ));
    }
    let detail = format!(
        "the bucket is the directory {}, not an object store",
        config.store_url.strip_prefix("file://")?
    );
    let fix = "Set strandline.store.url, unless the directory survives this machine and all brokers share it";
    Some(Finding::warning("settings", detail, fix))
}

fn prices(config: &BrokerConfig) -> Option<Finding> {
    let path = config.strandline.store_prices_file.as_ref()?;
    let parse = |text: String| {
        Prices::default()
            .overridden_by(&text)
            .map_err(std::io::Error::other)
    };
    let error = strandline_env::text::read_commented_file(path)
        .and_then(parse)
        .err()?;
    Some(Finding::problem(
        "settings",
        format!("cannot use the price list {path}: {error}"),
        "Correct the file, or remove strandline.store.prices.file",
    ))
}

fn directories(config: &BrokerConfig) -> Finding {
    if let Err(error) = strandline_hosting::check_directories(config) {
        return Finding::problem(
            "directories",
            format_error(&error),
            "Give the node directories of its own",
        );
    }
    let logs = config
        .log_dirs
        .iter()
        .filter(|_| config.settings.is_broker());
    match logs
        .chain([&config.metadata_log_dir])
        .find_map(|dir| obstacle(dir))
    {
        Some(detail) => Finding::problem(
            "directories",
            detail,
            "Create the directory, and let the broker's user write to it",
        ),
        None => Finding::ok(
            "directories",
            "this user can write the logs and the metadata",
        ),
    }
}

/// A node creates this file, and its directory only if that is the data directory.
fn audit_log(config: &BrokerConfig) -> Option<Finding> {
    let path = Path::new(config.strandline.audit_log_file.as_ref()?);
    let exists = |path: &&Path| matches!(path.try_exists(), Ok(true));
    let mut directory = path.parent()?;
    if directory == config.data_dir {
        directory = directory.ancestors().find(exists)?;
    }
    let create = || access(directory.join("."), Access::WRITE_OK | Access::EXEC_OK);
    let is_rotated = config.strandline.audit_log_max_bytes.is_some();
    let error = if path.is_dir() {
        Errno::ISDIR
    } else if exists(&path) {
        let rotate = |()| if is_rotated { create() } else { Ok(()) };
        access(path, Access::WRITE_OK).and_then(rotate).err()?
    } else {
        create().err()?
    };
    Some(Finding::problem(
        "directories",
        format!("cannot write the audit log {}: {error}", path.display()),
        "Create its directory, and let the broker's user write to it",
    ))
}

fn obstacle(dir: &Path) -> Option<String> {
    let existing = dir
        .ancestors()
        .find(|ancestor| matches!(ancestor.try_exists(), Ok(true)))?;
    let error = access(existing.join("."), Access::WRITE_OK | Access::EXEC_OK).err()?;
    Some(format!(
        "cannot write to {}: {}: {error}",
        dir.display(),
        existing.display()
    ))
}
