//! Keeps the sweep away from the objects that compaction has uploaded and not committed yet.

use std::ops::Range;

use parking_lot::Mutex;
use strandline_types::Offset;

/// The offsets of those objects. A round uploads and commits them oldest first, so they are one range.
#[derive(Debug, Default)]
pub(super) struct UncommittedOffsets {
    offsets: Mutex<Range<Offset>>,
}

impl UncommittedOffsets {
    pub(super) fn contains(&self, offset: Offset) -> bool {
        self.offsets.lock().contains(&offset)
    }

    /// Adds the offsets of the next object. Call this before its upload starts.
    pub(super) fn extend(&self, object: Range<Offset>) {
        let mut offsets = self.offsets.lock();
        if offsets.is_empty() {
            offsets.start = object.start;
        }
        offsets.end = object.end;
    }

    /// Removes the offsets that a commit has covered.
    pub(super) fn remove_before(&self, end: Offset) {
        self.offsets.lock().start = end;
    }

    /// Returns a guard that leaves all objects to the sweep when the round ends or is cancelled.
    pub(super) fn clear_on_drop(&self) -> ClearOnDrop<'_> {
        ClearOnDrop(self)
    }
}

pub(super) struct ClearOnDrop<'a>(&'a UncommittedOffsets);

impl Drop for ClearOnDrop<'_> {
    fn drop(&mut self) {
        *self.0.offsets.lock() = 0..0;
    }
}
