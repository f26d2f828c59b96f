//! Replaces a log by one that starts further on, without writing the checkpoints in between. Rules: X-58.
//!
//! **Crash safety**: until the next checkpoint, a crash gives the new log the offsets of the old one.
//! They are lower than its own, so the log is only recovered more thoroughly.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_types::Offset;

use super::Log;

/// While this exists, the deletion of the log does not delay the next new log.
#[derive(Debug)]
pub struct Succession<'a>(Option<&'a Log>);

impl Log {
    /// Announces a log of the same topic that has these offsets in the bucket, and none on the disk.
    pub fn expect_successor(&self, start: Offset, end: Offset) -> Succession<'_> {
        let is_harmless = match self.config().remote {
            // Only tiered records can correct an inherited start.
            true => self.stored_start_offset() <= start && start < end,
            false => !self.dir().may_list_log_start(self),
        };
        let is_harmless = is_harmless && self.log_end_offset() <= end;
        self.has_successor.store(is_harmless, Ordering::Release);
        Succession(Some(self).filter(|_| is_harmless))
    }

    /// Records that the log has left its directory.
    pub(super) fn note_removal(&self) {
        match self.has_successor.load(Ordering::Acquire) {
            true => self.dir().note_change(),
            false => self.dir().mark_checkpoints_stale(),
        }
    }
}

impl Succession<'_> {
    /// Confirms that `new` has taken the log's place.
    pub fn complete(mut self, new: &Log) {
        self.0.take_if(|old| Arc::ptr_eq(&old.dir(), &new.dir()));
    }
}

impl Drop for Succession<'_> {
    fn drop(&mut self) {
        if let Some(old) = self.0 {
            old.has_successor.store(false, Ordering::Release);
            if old.is_deleted() {
                old.dir().mark_checkpoints_stale();
            }
        }
    }
}
