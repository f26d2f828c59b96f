//! Counts how much clients write to this broker and its partitions, and how long they wait for acknowledgements.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use strandline_partition::work::LoadTotals;

/// Longer waits count as this, so that one stall does not decide the average.
const MAX_WAIT: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct ClientLoad {
    appended_bytes: AtomicU64,
    waits: AtomicU64,
    waited_us: AtomicU64,
}

impl ClientLoad {
    pub(crate) fn record_append(&self, bytes: usize) {
        self.appended_bytes
            .fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn record_wait(&self, waited: Duration) {
        let us = waited.min(MAX_WAIT).as_micros() as u64;
        self.waits.fetch_add(1, Ordering::Relaxed);
        self.waited_us.fetch_add(us, Ordering::Relaxed);
    }

    pub(crate) fn totals(&self) -> LoadTotals {
        LoadTotals {
            appended_bytes: self.appended_bytes.load(Ordering::Relaxed),
            waits: self.waits.load(Ordering::Relaxed),
            waited_us: self.waited_us.load(Ordering::Relaxed),
        }
    }
}

/// The bytes that clients have written to and read from one partition.
#[derive(Debug, Default)]
pub struct Traffic {
    written: AtomicU64,
    read: AtomicU64,
}

impl Traffic {
    pub(crate) fn record_append(&self, bytes: usize) {
        self.written.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Counts records that a consumer has received.
    pub fn record_read(&self, bytes: usize) {
        self.read.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Returns the written and the read bytes since the last call.
    pub fn take(&self) -> (u64, u64) {
        (
            self.written.swap(0, Ordering::Relaxed),
            self.read.swap(0, Ordering::Relaxed),
        )
    }
}
