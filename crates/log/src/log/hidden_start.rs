//! Remembers the start of a tiered log that serves fewer records than the bucket has.
//!
//! That happens on a broker without a cold tier, and while a lowered retention can still be undone.
//! The log start offset is then higher. That must not look like DeleteRecords, or a leader would
//! delete the records in the bucket.

use std::sync::atomic::{AtomicI64, Ordering};

use strandline_types::Offset;

/// The start of the stored records, if it is below the log start offset. Changes need the log's lock.
#[derive(Debug)]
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
