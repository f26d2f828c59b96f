//! Stops a node whose directories show a cluster in which its settings meant something else. Rule: U-1.
//!
//! An empty node learns that from the voters or the bucket, before it stores any metadata or records.

use std::fs;
use std::path::Path;

use strandline_config::BrokerConfig;
use strandline_metadata::{Reading, SETTINGS_MARKER, has_unfinished_rebuild, stored_reading};

const EXPLANATION: &str = "the node does not start, because 0.3.3 or an earlier release created its cluster, in which these settings \
    meant something else. Correct them as above. The check ends when you run `strandline features upgrade --all`";

/// Returns the lines that say why the node stays out of a cluster with the older reading of the settings.
pub fn older_cluster_refusal(config: &BrokerConfig) -> Vec<String> {
    let mut lines = config.older_cluster_objections.clone();
    lines.push(EXPLANATION.to_owned());
    lines
}

/// Returns the reading that the node's metadata directory shows, or `None` for an empty node. `older_dir` is
/// that directory in the older reading. Fails if the node would not find its metadata, or has objections.
pub(super) fn check_disks(
    config: &BrokerConfig,
    older_dir: &Path,
) -> Result<Option<Reading>, Vec<String>> {
    let dir = &config.metadata_log_dir;
    match (reading_in(older_dir)?, reading_in(dir)?) {
        (Some(Reading::Older), Some(_)) if dir != older_dir => Err(vec![format!(
            "both {} and {} hold metadata: move the one away that is not this node's",
            older_dir.display(),
            dir.display()
        )]),
        (Some(Reading::Older), _) | (_, Some(Reading::Older))
            if !config.older_cluster_objections.is_empty() =>
        {
            Err(older_cluster_refusal(config))
        }
        (Some(_), None) => Err(vec![format!(
            "{} holds metadata, but these settings put the metadata into {}: move it there, or correct metadata.log.dir",
            older_dir.display(),
            dir.display()
        )]),
        (_, reading) => Ok(reading),
    }
}

/// Returns `true` if a directory has more than the files of a node that has only waited.
pub(super) fn has_data(dir: &Path) -> bool {
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name() != ".lock" && entry.file_name() != SETTINGS_MARKER)
}

fn reading_in(dir: &Path) -> Result<Option<Reading>, Vec<String>> {
    if !has_data(dir) || has_unfinished_rebuild(dir) {
        return Ok(None);
    }
    stored_reading(dir).map_err(|error| vec![format!("cannot read {}: {error}", dir.display())])
}
