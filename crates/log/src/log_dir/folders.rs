//! Recognizes the partition directories in a log directory.

use std::fs;
use std::path::Path;

use strandline_types::{DATA_FOLDER, TopicName, TopicPartition};

use crate::error::LogError;
use crate::meta_properties;

/// Rejects a directory that has partitions but no `meta.properties`. It belongs to another broker
/// or is a partial copy, and loading it would set its partitions aside as strays.
pub(super) fn reject_foreign_partitions(dir: &Path) -> Result<(), LogError> {
    if meta_properties::exists(dir)? {
        return Ok(());
    }
    let fail = |e| LogError::io("list", dir, e);
    for entry in fs::read_dir(dir).map_err(fail)? {
        let entry = entry.map_err(fail)?;
        let partition = entry.file_name().to_str().and_then(parse_folder_name);
        if let Some(partition) = partition.filter(|_| entry.path().is_dir()) {
            let dir = dir.to_path_buf();
            return Err(LogError::UnknownOwner { dir, partition });
        }
    }
    Ok(())
}

/// Returns `true` for a directory, unless it holds the node's metadata or its other data.
pub(super) fn may_be_partition(path: &Path) -> bool {
    path.is_dir()
        && !path.ends_with(DATA_FOLDER)
        && !path.ends_with(crate::COPIES_FOLDER)
        && !meta_properties::exists(path).unwrap_or(false)
}

/// Reads `<topic>-<partition>`.
pub(super) fn parse_folder_name(name: &str) -> Option<TopicPartition> {
    let (topic, partition) = name.rsplit_once('-')?;
    let digits = partition.bytes().all(|b| b.is_ascii_digit());
    let partition = partition.parse().ok().filter(|_| digits)?;
    Some(TopicPartition::new(TopicName::new(topic).ok()?, partition))
}
