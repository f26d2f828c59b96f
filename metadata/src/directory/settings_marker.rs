//! The empty file that says that the directory's cluster has level 1 of `strandline.settings.version`.
//! A node needs the level before it can open its metadata.
//!
//! **Crash safety**: the marker is durable before the first metadata is written. In a directory
//! without metadata it means nothing, and each start sets it again.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// The marker's name in the metadata directory.
pub const SETTINGS_MARKER: &str = "kafka-settings";

/// Returns `true` if the metadata directory has the marker.
pub fn has_settings_marker(dir: &Path) -> io::Result<bool> {
    dir.join(SETTINGS_MARKER).try_exists()
}

/// Creates or removes the marker durably.
pub fn set_settings_marker(dir: &Path, is_wanted: bool) -> io::Result<()> {
    match (is_wanted, has_settings_marker(dir)?) {
        (true, _) => File::create(dir.join(SETTINGS_MARKER))?.sync_all()?,
        (false, true) => fs::remove_file(dir.join(SETTINGS_MARKER))?,
        (false, false) => return Ok(()),
    }
    File::open(dir)?.sync_all()
}
