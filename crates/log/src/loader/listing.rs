//! Lists a partition's segments and snapshots at startup and removes orphaned files (L-24, L-25).

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use strandline_types::Offset;

use super::removal;
use crate::error::LogError;
use crate::producer_state::ProducerState;
use crate::replay;
use crate::segment::SegmentFile;
use crate::sys;

/// Returns the sorted file names in a directory, skipping names that are not UTF-8.
pub(crate) fn names(folder: &Path) -> Result<Vec<String>, LogError> {
    let fail = |e| LogError::io("list", folder, e);
    let mut names = Vec::new();
    for entry in fs::read_dir(folder).map_err(fail)? {
        if let Ok(name) = entry.map_err(fail)?.file_name().into_string() {
            names.push(name);
        }
    }
    names.sort_unstable();
    Ok(names)
}

/// Returns the base offsets of the segments, ascending. Index files without a log file are removed.
pub(crate) fn segment_bases(folder: &Path) -> Result<Vec<Offset>, LogError> {
    let names = names(folder)?;
    let files: Vec<_> = names
        .iter()
        .filter_map(|name| SegmentFile::parse(name))
        .collect();
    let bases: BTreeSet<Offset> = files
        .iter()
        .filter(|(_, kind)| *kind == SegmentFile::Log)
        .map(|(base, _)| *base)
        .collect();
    for (base, kind) in files {
        if kind != SegmentFile::ProducerSnapshot && !bases.contains(&base) {
            // A kill during a segment deletion can leave this file. No data is lost.
            tracing::debug!(folder = %folder.display(), base, "removing an orphaned index");
            sys::remove_if_exists(&kind.path(folder, base))?;
        }
    }
    for name in names.iter().filter(|name| name.ends_with(".tmp")) {
        sys::remove_if_exists(&folder.join(name))?;
    }
    Ok(bases.into_iter().collect())
}

/// Returns the latest valid snapshot at or below `log_end`, with its offset. Removes snapshots
/// above `log_end`, corrupt snapshots, and older snapshots that belong to no segment.
pub(super) fn newest_snapshot(
    folder: &Path,
    log_end: Offset,
    bases: &[Offset],
) -> Result<Option<(ProducerState, Offset)>, LogError> {
    let mut newest = None;
    for offset in replay::snapshot_offsets(folder)?.into_iter().rev() {
        let is_needed = newest.is_none() || bases.binary_search(&offset).is_ok();
        if offset > log_end {
            // New records will reach this offset, and the snapshot would then look valid.
            removal::remove_snapshot(folder, offset)?;
            continue;
        }
        if !is_needed {
            sys::remove_if_exists(&SegmentFile::ProducerSnapshot.path(folder, offset))?;
            continue;
        }
        if newest.is_some() {
            continue;
        }
        match replay::read_snapshot(folder, offset)? {
            (_, Some(state)) => newest = Some((state, offset)),
            (path, None) => {
                tracing::warn!(
                    path = %path.display(),
                    "removing a corrupt producer snapshot; rebuilding the state from the log"
                );
                sys::remove_if_exists(&path)?;
            }
        }
    }
    Ok(newest)
}

/// Returns a file's modification time in ms since the Unix epoch, or 0 if unavailable.
pub(crate) fn modified_ms(path: &Path) -> i64 {
    let modified = fs::metadata(path).and_then(|m| m.modified()).ok();
    modified.and_then(unix_ms).unwrap_or(0)
}

/// Returns a file's creation time in ms since the Unix epoch, if the file system records it.
pub(crate) fn created_ms(path: &Path) -> Option<i64> {
    let created = fs::metadata(path).and_then(|m| m.created()).ok();
    created.and_then(unix_ms)
}

fn unix_ms(time: SystemTime) -> Option<i64> {
    let since = time.duration_since(UNIX_EPOCH).ok()?;
    i64::try_from(since.as_millis()).ok()
}
