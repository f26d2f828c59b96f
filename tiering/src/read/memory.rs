//! The memory of a broker's cold readers.
//!
//! | budget | holds | if it is used up |
//! |---|---|---|
//! | read-ahead, three quarters | any chunk of a reader | read-ahead stops, and reads use the fill budget |
//! | read-ahead, last quarter | only bytes that a read has downloaded but not returned | the next read downloads them again |
//! | fill | the chunks of reads in progress | reads wait in FIFO order |

use std::sync::Arc;

use super::budget::{ByteBudget, BytePermit};

/// The budgets that all readers share.
#[derive(Debug)]
pub(crate) struct ReadMemory {
    ahead: ByteBudget,
    ahead_bytes: u64,
    store_fills: ByteBudget,
    /// Reads from the disk cache must not wait for a store that is down.
    disk_fills: ByteBudget,
    /// Each active reader holds a clone.
    readers: ActiveReader,
}

/// Counts a reader among those that share the read-ahead memory.
#[derive(Debug, Default)]
pub(crate) struct ActiveReader(Arc<()>);

impl ReadMemory {
    pub(crate) fn new(ahead_bytes: u64, fill_bytes: u64) -> Self {
        Self {
            ahead: ByteBudget::new(ahead_bytes),
            ahead_bytes,
            store_fills: ByteBudget::new(fill_bytes),
            disk_fills: ByteBudget::new(fill_bytes / 4),
            readers: ActiveReader::default(),
        }
    }

    pub(crate) fn join(&self) -> ActiveReader {
        ActiveReader(Arc::clone(&self.readers.0))
    }

    /// Returns the number of active readers, but at least 1.
    pub(crate) fn readers(&self) -> usize {
        (Arc::strong_count(&self.readers.0) - 1).max(1)
    }

    /// Returns the bytes for one reader, if there are at least `min_readers`. Half a share stays free for a new reader.
    pub(crate) fn share(&self, min_readers: usize) -> u64 {
        let readers = self.readers().max(min_readers) as u64;
        self.ahead_bytes / 2 * 3 / (2 * readers + 1)
    }

    /// Returns the read-ahead memory that is free for new downloads.
    pub(crate) fn room(&self) -> u64 {
        let reserve = self.ahead.total_bytes() / 4;
        self.ahead.free_bytes().saturating_sub(reserve)
    }

    /// Reserves read-ahead memory for all of these new downloads, or for none.
    pub(crate) fn try_download(&self, sizes: &[u64]) -> Option<Vec<BytePermit>> {
        let fits = sizes.iter().sum::<u64>() <= self.room();
        fits.then(|| self.ahead.try_acquire_each(sizes)).flatten()
    }

    /// Reserves read-ahead memory for bytes that were already requested.
    pub(crate) fn try_keep(&self, bytes: u64) -> Option<BytePermit> {
        self.ahead.try_acquire(bytes)
    }

    /// Returns the fill budget for chunks from the disk cache or from the store.
    pub(crate) fn fills(&self, is_on_disk: bool) -> &ByteBudget {
        if is_on_disk {
            &self.disk_fills
        } else {
            &self.store_fills
        }
    }

    /// Returns `true` if a fill budget is used up, so that reads wait.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.store_fills.is_exhausted() || self.disk_fills.is_exhausted()
    }
}
