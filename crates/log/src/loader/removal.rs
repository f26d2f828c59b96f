//! Durably removes records from the end of a log, so that new records can reuse their offsets (L-20).
//!
//! **Crash safety**: after a kill between a removal and its flush, the files look complete. But a
//! later power loss could undo the removal, and mix old records with new ones. So a marker file
//! exists during each removal, and a startup that finds it flushes the file system. The marker needs
//! no flush, because only durable changes are left after a power loss.

use std::fs::File;
use std::path::Path;

use strandline_types::Offset;

use crate::error::LogError;
use crate::segment::SegmentFile;
use crate::sys;

/// The loader of every version removes files with this suffix.
const MARKER: &str = "removal.tmp";

/// Flushes a removal that a kill has interrupted. Call this before removing temporary files.
pub(super) fn flush_interrupted(folder: &Path) -> Result<(), LogError> {
    let marker = folder.join(MARKER);
    match marker.try_exists() {
        Ok(true) => sys::sync_file_system(folder),
        Ok(false) => Ok(()),
        Err(e) => Err(LogError::io("stat", marker, e)),
    }
}

/// Removes all files of the segments in `bases`, which must be ascending. Starts with the newest
/// segment, so that a crash leaves no gap.
pub(crate) fn remove_segments(folder: &Path, bases: &[Offset]) -> Result<(), LogError> {
    if bases.is_empty() {
        return Ok(());
    }
    with_marker(folder, || {
        for base in bases.iter().rev() {
            for kind in SegmentFile::ALL {
                sys::remove_if_exists(&kind.path(folder, *base))?;
            }
        }
        sys::sync_folder(folder)
    })
}

/// Shortens the segment at `base` to `size` bytes.
pub(crate) fn truncate_segment(folder: &Path, base: Offset, size: u64) -> Result<(), LogError> {
    let path = SegmentFile::Log.path(folder, base);
    let truncate = |file: File| {
        sys::keeping_arrival(&file, || sys::set_len(&file, size))?;
        sys::sync_data(&file)
    };
    with_marker(folder, || {
        let truncated = sys::open(&path, true).and_then(truncate);
        truncated.map_err(|e| LogError::io("truncate", path, e))
    })
}

/// Removes the producer snapshot at `offset`.
pub(super) fn remove_snapshot(folder: &Path, offset: Offset) -> Result<(), LogError> {
    with_marker(folder, || {
        sys::remove_if_exists(&SegmentFile::ProducerSnapshot.path(folder, offset))?;
        sys::sync_folder(folder)
    })
}

fn with_marker(
    folder: &Path,
    remove: impl FnOnce() -> Result<(), LogError>,
) -> Result<(), LogError> {
    let marker = folder.join(MARKER);
    match sys::open(&marker, true).map_err(|e| LogError::io("create", &marker, e)) {
        Err(error) if !error.is_disk_full() => return Err(error),
        // The removal frees space, so it must run even if the marker does not fit.
        _ => remove()?,
    }
    sys::remove_if_exists(&marker)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::tests::full_disk::FullDisk;

    #[test]
    fn a_removal_needs_no_free_space() {
        let folder = tempfile::tempdir().unwrap();
        let segment = SegmentFile::Log.path(folder.path(), 0);
        std::fs::write(&segment, "records").unwrap();
        let _full = FullDisk::below(folder.path(), 0);
        remove_segments(folder.path(), &[0]).unwrap();
        assert!(!segment.exists());
    }
}
