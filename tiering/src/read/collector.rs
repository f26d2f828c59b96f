//! Collects the batches of a cold read up to its size limit. Rules: F-4, F-64.

use std::ops::Range;

use bytes::Bytes;
use strandline_records::BatchHeader;
use strandline_types::Offset;

/// The result of a cold read.
#[derive(Debug, Clone, Default)]
pub struct RemoteRead {
    /// Whole batches in offset order. A batch may span several parts.
    pub parts: Vec<Bytes>,
    /// Total size of the parts.
    pub size_in_bytes: usize,
    /// Offset after the last batch. The next read starts there, in the cold tier or in the local
    /// log.
    pub end_offset: Offset,
}

/// Collects batches until `max_bytes` or the end of `offsets` is reached.
#[derive(Debug)]
pub(crate) struct Collector {
    pub(crate) read: RemoteRead,
    offsets: Range<Offset>,
    max_bytes: usize,
    min_one: bool,
    pub(crate) full: bool,
    /// The size of the batch that did not fit, or 0.
    pub(crate) next_batch_bytes: u64,
}

/// A saved state, created by [`Collector::mark`].
#[derive(Debug)]
pub(super) struct Mark {
    parts: usize,
    size_in_bytes: usize,
    end_offset: Offset,
}

/// What to do with a batch.
pub(super) enum Choice {
    /// Include the batch.
    Take,
    /// Skip the batch, because it ends before the requested offset.
    Skip,
    /// End the read before the batch.
    Stop,
}

impl Collector {
    pub(crate) fn new(offsets: Range<Offset>, max_bytes: usize, min_one: bool) -> Self {
        let read = RemoteRead {
            end_offset: offsets.start,
            ..RemoteRead::default()
        };
        Self {
            read,
            offsets,
            max_bytes,
            min_one,
            full: false,
            next_batch_bytes: 0,
        }
    }

    pub(super) fn choose(&mut self, header: &BatchHeader) -> Choice {
        if header.last_offset() < self.offsets.start {
            return Choice::Skip;
        }
        if header.base_offset >= self.offsets.end {
            // The range may end in a gap between batches.
            self.read.end_offset = self.read.end_offset.max(self.offsets.end);
            self.full = true;
            return Choice::Stop;
        }
        let size = header.size_in_bytes();
        let fits = self.read.size_in_bytes.saturating_add(size) <= self.max_bytes;
        // F-64: an oversized first batch is returned only with `min_one`.
        if !fits && (!self.min_one || self.read.size_in_bytes > 0) {
            self.next_batch_bytes = size as u64;
            self.full = true;
            return Choice::Stop;
        }
        self.read.size_in_bytes += size;
        self.read.end_offset = header.next_offset();
        Choice::Take
    }

    /// Saves the current state for [`Collector::rewind`].
    pub(super) fn mark(&self) -> Mark {
        Mark {
            parts: self.read.parts.len(),
            size_in_bytes: self.read.size_in_bytes,
            end_offset: self.read.end_offset,
        }
    }

    /// Discards the batches collected since `mark`.
    pub(super) fn rewind(&mut self, mark: Mark) {
        self.read.parts.truncate(mark.parts);
        self.read.size_in_bytes = mark.size_in_bytes;
        self.read.end_offset = mark.end_offset;
    }

    pub(crate) fn wanted(&self) -> u64 {
        let left = self.max_bytes.saturating_sub(self.read.size_in_bytes) as u64;
        left.max(u64::from(self.min_one))
    }
}
