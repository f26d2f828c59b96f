//! What the cold reads of one fetch have in common: their connection, their number and their cutoff.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use super::cutoff::Cutoff;

/// A consumer's connection. Once the last clone is dropped, the read-ahead of its readers is free for others.
#[derive(Debug, Clone, Default)]
pub struct ColdConnection {
    consumed_bytes: Arc<AtomicU64>,
}

impl ColdConnection {
    /// Returns the size of all cold batches that the connection has received.
    pub fn consumed_bytes(&self) -> u64 {
        self.consumed_bytes.load(Ordering::Relaxed)
    }
}

/// The cold reads of one fetch. The default is a single read that belongs to no connection.
#[derive(Debug, Default)]
pub struct ColdFetch {
    /// Ends the waits of the reads.
    pub cutoff: Cutoff,
    pub(crate) owner: Owner,
    pub(crate) partitions: usize,
    pub(crate) is_search: bool,
}

impl ColdFetch {
    /// Describes a fetch with this many cold `partitions`, including those that it has no room for.
    pub fn new(connection: Option<&ColdConnection>, partitions: usize) -> Self {
        Self {
            cutoff: Cutoff::default(),
            owner: Owner::of(connection),
            partitions,
            is_search: false,
        }
    }

    /// Like [`ColdFetch::new`], for reads that continue elsewhere after their offsets. If those fit into one
    /// request, a read downloads only their chunks and the indexes of their segments (SE-17).
    pub fn for_search(connection: Option<&ColdConnection>, partitions: usize) -> Self {
        Self {
            is_search: true,
            ..Self::new(connection, partitions)
        }
    }
}

/// The connection of a reader, if it has one. The broker's own readers have none.
#[derive(Debug, Clone, Default)]
pub(crate) struct Owner(Option<Weak<AtomicU64>>);

impl Owner {
    pub(crate) fn of(connection: Option<&ColdConnection>) -> Self {
        Self(connection.map(|connection| Arc::downgrade(&connection.consumed_bytes)))
    }

    /// Returns a number that no other connection has while this value exists.
    pub(crate) fn id(&self) -> Option<usize> {
        self.0.as_ref().map(|counter| counter.as_ptr().addr())
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|counter| counter.strong_count() == 0)
    }

    pub(crate) fn consumed_bytes(&self) -> u64 {
        let counter = self.0.as_ref().and_then(Weak::upgrade);
        counter.map_or(0, |counter| counter.load(Ordering::Relaxed))
    }

    pub(crate) fn count_consumed(&self, bytes: u64) {
        if let Some(counter) = self.0.as_ref().and_then(Weak::upgrade) {
            counter.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}
