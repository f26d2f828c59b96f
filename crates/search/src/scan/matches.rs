//! What a scan has found in one range of offsets. Rules: SE-1.

use std::ops::Range;

use strandline_records::Batch;
use strandline_types::{NO_TIMESTAMP, Offset};

/// Batches with every record of some offsets that a selector does not exclude.
#[derive(Debug)]
pub struct Matches {
    offsets: Range<Offset>,
    batches: Vec<Batch>,
    bytes: usize,
    /// The maximum timestamp of the last tested batch.
    last_timestamp: i64,
}

impl Matches {
    pub(crate) fn starting_at(offset: Offset) -> Self {
        Self {
            offsets: offset..offset,
            batches: Vec::new(),
            bytes: 0,
            last_timestamp: NO_TIMESTAMP,
        }
    }

    /// Returns the offsets that need no further scan.
    pub fn offsets(&self) -> Range<Offset> {
        self.offsets.clone()
    }

    /// Returns the size of the batches.
    pub fn size_in_bytes(&self) -> usize {
        self.bytes
    }

    /// Gives up the batches beyond `max_bytes`, with their offsets. With `min_one`, the first batch stays in any case.
    pub fn truncate(&mut self, max_bytes: usize, min_one: bool) {
        while self.bytes > max_bytes
            && self.batches.len() > usize::from(min_one)
            && let Some(batch) = self.batches.pop()
        {
            self.bytes -= batch.size_in_bytes();
            self.offsets.end = batch.header().base_offset.max(self.offsets.start);
            self.last_timestamp = NO_TIMESTAMP;
        }
    }

    /// Returns the batches for a response. An empty one covers the offsets after the last match.
    pub fn into_batches(mut self) -> Vec<Batch> {
        let last = self.batches.last();
        let covered = last.map_or(self.offsets.start, |last| last.header().next_offset());
        if covered < self.offsets.end {
            let gap = Batch::empty_before(self.offsets.end, self.last_timestamp);
            self.batches.push(gap);
        }
        self.batches
    }

    /// Adds the result for the next batch of the log.
    pub(crate) fn add(&mut self, tested: &Batch, kept: Option<Batch>) {
        if let Some(kept) = kept {
            self.push(kept);
        }
        self.skip_to(tested.header().next_offset());
        self.last_timestamp = tested.max_timestamp();
    }

    /// Notes that no further record below `offset` is wanted.
    pub(crate) fn skip_to(&mut self, offset: Offset) {
        self.offsets.end = self.offsets.end.max(offset);
    }

    /// Adds matches that start at or before the end of these. Two reads can have the same batch, because
    /// an upload or compaction may have joined batches that the index has seen apart.
    pub(crate) fn append(&mut self, later: Self) {
        for batch in later.batches {
            if batch.header().next_offset() > self.offsets.end {
                self.push(batch);
            }
        }
        if later.offsets.end > self.offsets.end && later.last_timestamp != NO_TIMESTAMP {
            self.last_timestamp = later.last_timestamp;
        }
        self.skip_to(later.offsets.end);
    }

    fn push(&mut self, batch: Batch) {
        self.bytes += batch.size_in_bytes();
        self.batches.push(batch);
    }
}
