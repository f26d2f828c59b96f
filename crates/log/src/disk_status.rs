//! The state of a log's disk, on which the admission of appends depends.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::Guard;

use crate::dir::DirShared;
use crate::reserve::Urgency;

/// The space and the write backlog of a log directory. Get it again for each decision, because a log
/// can move to another directory.
#[derive(Debug)]
pub struct DiskStatus {
    dir: Guard<Arc<DirShared>>,
}

impl DiskStatus {
    pub(crate) fn new(dir: Guard<Arc<DirShared>>) -> Self {
        Self { dir }
    }

    /// Returns true while the disk is full. New appends fail, and queued batches wait for space.
    pub fn is_full(&self) -> bool {
        self.dir.reserve.is_full()
    }

    /// Returns `true` if the rest of a full disk's reserve is kept for the ends of transactions.
    pub fn has_room_only_for_ends(&self) -> bool {
        let dir = &self.dir;
        dir.reserve.is_full() && !dir.reserve.has_room_for(Urgency::Progress)
    }

    /// Returns the unwritten bytes of all logs in the directory. Returns 0 while the disk is full,
    /// so that appends fail instead of waiting.
    pub fn backlog_bytes(&self) -> usize {
        if self.is_full() {
            return 0;
        }
        self.dir.backlog_bytes.load(Ordering::Relaxed)
    }

    /// Returns the number of logs in the directory that have pending writes.
    pub fn pending_logs(&self) -> usize {
        self.dir.queue.len()
    }

    /// Returns the size of the memory budget that all tails share.
    pub fn tail_capacity_bytes(&self) -> usize {
        self.dir.tail.capacity_bytes()
    }
}
