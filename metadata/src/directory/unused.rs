//! Recognises a metadata directory whose node has never been part of a cluster.

use std::fs;
use std::io;
use std::path::Path;

/// The name of the marker that holds the [`Reading`](crate::Reading). An unused directory may have it too.
pub const SETTINGS_MARKER: &str = "kafka-settings";

/// The size of a log file without frames.
const HEADER_BYTES: u64 = 32;

/// Returns `true` if `dir` is missing, or holds only the files of a node that waits for its cluster.
/// It ignores entries that are not the metadata's. Creates no files.
pub fn has_no_metadata(dir: &Path) -> bool {
    let is_empty = |name, max_bytes| match fs::read_dir(dir.join(name)) {
        Ok(mut files) => files.all(|file| {
            let size = file
                .and_then(|file| file.metadata())
                .map(|metadata| metadata.len());
            size.is_ok_and(|size| size <= max_bytes)
        }),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    };
    is_empty("log", HEADER_BYTES) && is_empty("snapshots", 0)
}

/// Removes the identity of a directory without metadata, so that the node can join another cluster
/// or be rebuilt. Returns `false` if a node has the directory open.
pub fn clear_unused(dir: &Path) -> io::Result<bool> {
    let lock = match fs::File::open(dir.join(".lock")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        lock => lock?,
    };
    match lock.try_lock() {
        Err(fs::TryLockError::WouldBlock) => return Ok(false),
        locked => locked?,
    }
    if !has_no_metadata(dir) {
        return Ok(true);
    }
    for name in [
        "meta.properties",
        "raft-id",
        "log",
        "snapshots",
        SETTINGS_MARKER,
        ".lock",
    ] {
        let path = dir.join(name);
        let removed = match path.is_dir() {
            true => fs::remove_dir_all(path),
            false => fs::remove_file(path),
        };
        removed.or_else(|error| {
            (error.kind() == io::ErrorKind::NotFound)
                .then_some(())
                .ok_or(error)
        })?;
    }
    Ok(true)
}
