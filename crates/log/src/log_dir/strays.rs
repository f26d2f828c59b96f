//! Handles stray partition directories, which the metadata does not list.
//!
//! Absence from the metadata is no reason to delete data, because the metadata may come from an old
//! backup. A stray is removed only if its topic is known to be deleted.

use std::path::Path;

use strandline_types::TopicId;

use super::LogDir;
use crate::error::LogError;
use crate::folder_names::MAX_FILE_NAME;
use crate::janitor::Task;
use crate::log_dir::Strays;
use crate::{partition_metadata, sys};

const STRAY: &str = "-stray";

impl LogDir {
    /// Removes the strays whose topic `was_deleted`, and counts the rest for [`LogDir::strays`].
    ///
    /// Covers all directories that [`LogDir::load_logs`] set aside, including in earlier runs.
    /// Blocks. Fails if listing or renaming fails.
    pub fn remove_strays(&self, was_deleted: &dyn Fn(TopicId) -> bool) -> Result<(), LogError> {
        let mut kept = Strays::default();
        let fail = |e| LogError::io("list", self.path(), e);
        for entry in std::fs::read_dir(self.path()).map_err(fail)? {
            let folder = entry.map_err(fail)?.path();
            let name = folder.file_name().and_then(|name| name.to_str());
            let Some(name) = name.and_then(|name| name.strip_suffix(STRAY)) else {
                continue;
            };
            // Keep the directory if its topic id is unreadable.
            let topic_id = partition_metadata::read(&folder).ok().flatten();
            if !topic_id.is_some_and(was_deleted) {
                kept.folders += 1;
                kept.bytes += bytes_in(&folder);
                continue;
            }
            let target = format!("{name}-delete");
            let too_long = target.len().saturating_sub(MAX_FILE_NAME);
            let target = self.path().join(target.get(too_long..).unwrap_or(&target));
            sys::rename(&folder, &target).map_err(|e| LogError::io("rename", &folder, e))?;
            tracing::info!(folder = %folder.display(), "removing a partition of a deleted topic");
            self.shared.janitor.add(Task::RemoveFolder(target), 0);
        }
        *self.strays.lock() = kept;
        Ok(())
    }

    /// Returns the strays that [`LogDir::remove_strays`] kept.
    pub fn strays(&self) -> Strays {
        *self.strays.lock()
    }
}

/// Returns the total size of the files in a directory, ignoring errors.
fn bytes_in(folder: &Path) -> u64 {
    let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    files
        .filter_map(|file| file.metadata().ok())
        .map(|found| found.len())
        .sum()
}
