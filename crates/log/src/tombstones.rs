//! Tracks the tombstones and transaction markers that compaction has removed from a log. Rules: H-7.
//!
//! A follower that resumes below one of them would keep the records that it cancelled.
//!
//! **Crash safety**: the offset is durable before the cleaned segment replaces the old ones.

use std::path::Path;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use strandline_types::Offset;

use crate::error::LogError;
use crate::sys;

/// The file in the partition's directory. It holds the offset in decimal.
const FILE_NAME: &str = "removed-offset-checkpoint";

/// What compaction has removed from one log, and what it must keep.
#[derive(Debug)]
pub struct Tombstones {
    removed_end: AtomicI64,
    kept_from: AtomicI64,
    /// The offset in the file. The lock serializes the writes.
    saved: Mutex<Option<Offset>>,
}

impl Tombstones {
    /// Without a readable file, anything below `cleaned_to` may have been removed.
    pub(crate) fn load(folder: &Path, cleaned_to: Option<Offset>) -> Self {
        let text = std::fs::read_to_string(folder.join(FILE_NAME)).ok();
        let saved = text.and_then(|text| text.trim().parse().ok());
        Self {
            removed_end: AtomicI64::new(saved.or(cleaned_to).unwrap_or(0)),
            kept_from: AtomicI64::new(Offset::MAX),
            saved: Mutex::new(saved),
        }
    }

    /// Returns the offset after the last tombstone or marker that the log lacks, or 0.
    pub fn removed_end(&self) -> Offset {
        self.removed_end.load(Ordering::Acquire)
    }

    /// Lowers that offset for a leader whose log ends before it, until the log is loaded again.
    pub fn limit_to(&self, log_end: Offset) {
        self.removed_end.fetch_min(log_end, Ordering::AcqRel);
    }

    /// Makes compaction keep the tombstones and markers from this offset on.
    pub fn keep_from(&self, offset: Offset) {
        self.kept_from.store(offset, Ordering::Release);
    }

    pub(crate) fn kept_from(&self) -> Offset {
        self.kept_from.load(Ordering::Acquire)
    }

    /// Raises the offset and saves it. Blocks.
    pub(crate) fn raise(&self, folder: &Path, end: Offset) -> Result<(), LogError> {
        let mut saved = self.saved.lock();
        let end = self.removed_end.fetch_max(end, Ordering::AcqRel).max(end);
        if *saved < Some(end) {
            sys::replace_file(&folder.join(FILE_NAME), end.to_string().as_bytes(), true)?;
            *saved = Some(end);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // H-7
    #[test]
    fn the_removed_end_survives_a_restart_and_never_decreases() {
        let folder = tempfile::tempdir().unwrap();
        let load = |cleaned_to| Tombstones::load(folder.path(), cleaned_to);
        let tombstones = load(None);
        tombstones.raise(folder.path(), 0).unwrap();
        assert_eq!(load(Some(90)).removed_end(), 0);
        for end in [40, 30] {
            tombstones.raise(folder.path(), end).unwrap();
        }
        assert_eq!(tombstones.removed_end(), 40);
        tombstones.limit_to(20);
        assert_eq!(tombstones.removed_end(), 20);
        assert_eq!(load(Some(90)).removed_end(), 40);
    }

    // H-7
    #[test]
    fn without_a_readable_checkpoint_all_cleaned_offsets_count_as_removed() {
        let folder = tempfile::tempdir().unwrap();
        let removed_end = |cleaned_to| Tombstones::load(folder.path(), cleaned_to).removed_end();
        assert_eq!((removed_end(None), removed_end(Some(90))), (0, 90));
        std::fs::write(folder.path().join(FILE_NAME), "4\0").unwrap();
        assert_eq!(removed_end(Some(90)), 90);
    }
}
