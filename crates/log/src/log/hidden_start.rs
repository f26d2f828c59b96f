//! Remembers the start of a tiered log while a broker runs with tiering turned off.
//!
//! Such a broker serves only its local records, so its log start offset is higher. That must not
//! look like DeleteRecords, or the next leader that tiers would delete the records in the bucket.

use std::sync::atomic::{AtomicI64, Ordering};

use strandline_types::Offset;

/// The checkpointed start of a log that is not tiered, if it is below the first segment. Changes
/// need the log's lock.
pub(super) struct HiddenStart(AtomicI64);

const NONE: Offset = -1;

impl HiddenStart {
    pub(super) fn new(start: Option<Offset>) -> Self {
        Self(AtomicI64::new(start.unwrap_or(NONE)))
    }

    pub(super) fn get(&self) -> Option<Offset> {
        Some(self.0.load(Ordering::Acquire)).filter(|start| *start >= 0)
    }

    pub(super) fn set(&self, start: Option<Offset>) {
        self.0.store(start.unwrap_or(NONE), Ordering::Release);
    }

    /// Records that the records below `offset` were deleted. Returns `true` if the start changed.
    pub(super) fn raise(&self, offset: Offset, log_start: Offset) -> bool {
        let is_raised = self.get().is_some_and(|start| start < offset);
        if is_raised {
            self.set((offset < log_start).then_some(offset));
        }
        is_raised
    }
}
