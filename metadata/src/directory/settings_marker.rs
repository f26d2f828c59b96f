//! The empty file that says that the directory's cluster applies Kafka's settings. Rule: U-1.
//!
//! A node must know that before it opens its metadata or a socket. The marker is missing in a cluster that
//! 0.3.3 or an earlier release created, until metadata level 5. Release 0.6.0 reads it in the same way.
//!
//! **Crash safety**: the marker is durable before the first metadata is written. In a directory
//! without metadata it means nothing. Each start corrects it from the metadata.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use strandline_env::files;

use crate::directory::unused::{SETTINGS_MARKER, has_no_metadata};

/// How release 0.6.0 reads the settings of a cluster's nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// As 0.3.3 did. A node starts only if its settings mean the same today.
    Older,
    /// As this release does.
    Current,
}

/// Returns what the directory says about its cluster, or `None` if its node has joined none.
pub fn stored_reading(dir: &Path) -> io::Result<Option<Reading>> {
    // A broker that does not vote creates this folder when it joins, and stores its image later.
    let has_observed = dir.join("snapshots").is_dir() && !dir.join("log").is_dir();
    if has_no_metadata(dir) && !has_observed {
        return Ok(None);
    }
    Ok(Some(match dir.join(SETTINGS_MARKER).try_exists()? {
        true => Reading::Current,
        false => Reading::Older,
    }))
}

/// Creates or removes the marker durably.
pub(super) fn store(dir: &Path, reading: Reading) -> io::Result<()> {
    let path = dir.join(SETTINGS_MARKER);
    match (reading, path.try_exists()?) {
        (Reading::Current, _) => files::flush(&File::create(path)?)?,
        (Reading::Older, true) => fs::remove_file(path)?,
        (Reading::Older, false) => return Ok(()),
    }
    files::flush_path(dir)
}
