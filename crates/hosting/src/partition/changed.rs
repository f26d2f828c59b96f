//! The partitions that have changed since a periodic scan last visited them.
//!
//! **Consistency**: a scan [arms](Armed::arm) a partition before it reads it, and a writer reports a
//! change after it has made it. Both take the lock of the changed state in between. So the scan
//! sees the change, or the writer sees the flag.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use strandline_partition::work::Key;

/// A periodic scan that skips unchanged partitions.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Scanner {
    Tiering,
    Isr,
}

impl Scanner {
    pub(crate) const ALL: [Self; 2] = [Self::Tiering, Self::Isr];
}

/// For each scanner, whether it waits for a partition's next change.
#[derive(Debug, Default)]
pub(crate) struct Armed([AtomicBool; Scanner::ALL.len()]);

impl Armed {
    pub(crate) fn arm(&self, scanner: Scanner) {
        self.0[scanner as usize].store(true, Ordering::Relaxed);
    }

    /// Returns `true` for the first call after [`Armed::arm`]. Later calls write nothing.
    pub(crate) fn disarm(&self, scanner: Scanner) -> bool {
        let is_armed = &self.0[scanner as usize];
        is_armed.load(Ordering::Relaxed) && is_armed.swap(false, Ordering::Relaxed)
    }
}

/// The partitions that each scanner must visit next. Take no other lock while holding one of these.
#[derive(Debug, Default)]
pub(crate) struct Changed([Mutex<HashSet<Key>>; Scanner::ALL.len()]);

impl Changed {
    pub(crate) fn add(&self, scanner: Scanner, partition: Key) {
        self.0[scanner as usize].lock().insert(partition);
    }

    pub(crate) fn take(&self, scanner: Scanner) -> HashSet<Key> {
        std::mem::take(&mut *self.0[scanner as usize].lock())
    }
}
