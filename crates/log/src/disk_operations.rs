//! Tracks the disk operations in progress, to find a disk that hangs.
//!
//! The time here advances only when the observer says so. A pause of the whole process therefore
//! does not look like a hanging disk, and an operation needs no clock.

use parking_lot::Mutex;

/// A flush waits for all dirty pages of the file system, so it counts only after this time, in ms.
const FLUSH_GRACE_MS: i64 = 60_000;
/// A read is stuck after this time, in ms.
const STUCK_READ_MS: i64 = 5_000;
/// Further reads fail while this many are stuck, so that one disk cannot take all I/O threads.
const MAX_STUCK_READS: usize = 8;

/// The kind of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Read,
    Write,
    Flush,
}

/// The operations in progress in one log directory.
#[derive(Debug, Default)]
pub(crate) struct DiskOperations {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    now_ms: i64,
    /// There is at most one per thread.
    running: Vec<Entry>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Entry {
    operation: Operation,
    /// The time from which the operation counts.
    since_ms: i64,
}

/// An operation in progress. Dropping this ends it.
#[derive(Debug)]
pub(crate) struct Running<'o> {
    operations: &'o DiskOperations,
    entry: Entry,
}

impl DiskOperations {
    pub(crate) fn begin(&self, operation: Operation) -> Running<'_> {
        let mut state = self.state.lock();
        let grace_ms = i64::from(operation == Operation::Flush) * FLUSH_GRACE_MS;
        let entry = Entry {
            operation,
            since_ms: state.now_ms + grace_ms,
        };
        state.running.push(entry);
        Running {
            operations: self,
            entry,
        }
    }

    /// Advances the time, and returns how long the oldest operation has been running, in ms.
    pub(crate) fn advance(&self, elapsed_ms: i64) -> i64 {
        let mut state = self.state.lock();
        state.now_ms += elapsed_ms;
        let ages = state
            .running
            .iter()
            .map(|entry| state.now_ms - entry.since_ms);
        ages.max().unwrap_or(0).max(0)
    }

    pub(crate) fn are_reads_stuck(&self) -> bool {
        let state = self.state.lock();
        let reads = state
            .running
            .iter()
            .filter(|entry| entry.operation == Operation::Read);
        let stuck = reads.filter(|entry| state.now_ms - entry.since_ms >= STUCK_READ_MS);
        stuck.count() >= MAX_STUCK_READS
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let running = &mut self.operations.state.lock().running;
        if let Some(at) = running.iter().position(|entry| *entry == self.entry) {
            running.swap_remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_operation_counts_and_a_flush_only_after_its_grace() {
        let operations = DiskOperations::default();
        let _flush = operations.begin(Operation::Flush);
        let old = operations.begin(Operation::Write);
        assert_eq!(operations.advance(300), 300);
        let new = operations.begin(Operation::Read);
        assert_eq!(operations.advance(100), 400);
        drop(old);
        assert_eq!(operations.advance(0), 100);
        drop(new);
        assert_eq!(operations.advance(0), 0);
        assert_eq!(operations.advance(FLUSH_GRACE_MS), 400);
    }

    #[test]
    fn reads_are_stuck_only_if_many_have_waited_long() {
        let operations = DiskOperations::default();
        let begin = |_| operations.begin(Operation::Read);
        let mut reads: Vec<_> = (0..MAX_STUCK_READS).map(begin).collect();
        assert!(!operations.are_reads_stuck());
        operations.advance(STUCK_READ_MS);
        assert!(operations.are_reads_stuck());
        reads.pop();
        assert!(!operations.are_reads_stuck());
    }
}
