//! Notices that a node's metadata directory is used at another place than before. Rules: H-6.
//!
//! The directory may then be a copy, whose original still runs. It also remembers the store's
//! endpoint, because the same URL names another bucket in another account or store.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use strandline_config::BrokerConfig;
use strandline_env::files;

/// Holds the place of the last run that had the bucket for its own cluster.
const PLACE: &str = "last-place";
/// Exists once the node has seen another cluster with its id at work.
const TWIN: &str = "live-twin";
/// Holds a hash of the endpoint at which the node has last accepted the bucket.
const ENDPOINT: &str = "last-endpoint";
const CLAIM_PREFIX: &str = "store.location.";
/// No place is written like this.
const RECOVERED: &str = "recovered";

/// Returns a hash of the host's name, the advertised hosts and the metadata directory's path.
pub fn current(config: &BrokerConfig) -> u32 {
    let dir = &config.metadata_log_dir;
    let dir = fs::canonicalize(dir).unwrap_or_else(|_| dir.clone());
    let hosts = config
        .advertised_listeners
        .iter()
        .map(|listener| &listener.address.host);
    let hosts: std::collections::BTreeSet<_> = hosts.collect();
    let text = format!("{:?} {hosts:?} {}", config.host_name, dir.display());
    crc32c::crc32c(text.as_bytes())
}

/// Returns whether the directory has moved or was recovered since [`settle`], if that is known.
pub fn has_changed(config: &BrokerConfig) -> Option<bool> {
    let text = fs::read_to_string(config.metadata_log_dir.join(PLACE)).ok()?;
    Some(text != current(config).to_string())
}

/// Returns `true` if `strandline metadata recover` has run since [`settle`].
pub fn was_recovered(config: &BrokerConfig) -> bool {
    fs::read_to_string(config.metadata_log_dir.join(PLACE)).is_ok_and(|text| text == RECOVERED)
}

/// Records that no other cluster used the bucket when the node started here. Blocks.
pub fn settle(config: &BrokerConfig) -> io::Result<()> {
    match has_changed(config) {
        Some(false) => Ok(()),
        _ => write(config, PLACE, &current(config).to_string()),
    }
}

/// Returns `true` if the node has passed another endpoint to [`settle_endpoint`] before. Blocks.
pub fn has_other_endpoint(config: &BrokerConfig, endpoint: &str) -> bool {
    let recorded = fs::read_to_string(config.metadata_log_dir.join(ENDPOINT));
    recorded.is_ok_and(|hash| hash != hash_of(endpoint))
}

/// Records that the cluster's bucket is at this endpoint. Blocks.
pub fn settle_endpoint(config: &BrokerConfig, endpoint: &str) -> io::Result<()> {
    let hash = hash_of(endpoint);
    match fs::read_to_string(config.metadata_log_dir.join(ENDPOINT)) {
        Ok(recorded) if recorded == hash => Ok(()),
        _ => write(config, ENDPOINT, &hash),
    }
}

/// Returns the entry with which a broker tells the others that it writes to this URL and endpoint.
///
/// It is one of the broker's registered defaults. The name has the hash, because brokers warn about different values.
pub fn claim(url: &str, endpoint: &str) -> (String, String) {
    let hash = hash_of(&format!("{url} {endpoint}"));
    (format!("{CLAIM_PREFIX}{hash}"), "true".to_owned())
}

/// Returns `true` if a registered default is a [`claim`].
pub fn is_claim((name, _): &(String, String)) -> bool {
    name.starts_with(CLAIM_PREFIX)
}

/// An endpoint may contain a password, so the file has only its hash.
fn hash_of(endpoint: &str) -> String {
    crc32c::crc32c(endpoint.as_bytes()).to_string()
}

/// Makes the next start check for another cluster. Blocks.
pub fn note_recovery(config: &BrokerConfig) -> io::Result<()> {
    write(config, PLACE, RECOVERED)
}

/// Keeps the node from starting until an operator deletes [`twin_marker`]. Blocks.
pub fn note_twin(config: &BrokerConfig) -> io::Result<()> {
    write(config, TWIN, "")
}

/// Returns the file that [`note_twin`] writes.
pub fn twin_marker(config: &BrokerConfig) -> PathBuf {
    config.metadata_log_dir.join(TWIN)
}

/// A torn file only causes another check.
fn write(config: &BrokerConfig, name: &str, text: &str) -> io::Result<()> {
    let mut file = File::create(config.metadata_log_dir.join(name))?;
    file.write_all(text.as_bytes())?;
    files::flush(&file)?;
    files::flush_path(&config.metadata_log_dir)
}
