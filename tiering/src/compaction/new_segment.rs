//! The content of one new segment object, in memory. Rules: K-2.

use std::io;

use bytes::Bytes;
use strandline_records::{Attributes, Batch, BatchHeader};
use strandline_types::Offset;

use crate::manifest::SegmentEntry;
use crate::segment_object::{AbortedTransaction, EpochStart, SegmentTail};
use crate::upload::source::SegmentSource;

#[derive(Debug, Default)]
pub(crate) struct NewSegment {
    base_offset: Offset,
    next_offset: Offset,
    bytes: Vec<u8>,
    max_timestamp: Option<i64>,
    aborted: Vec<AbortedTransaction>,
    epochs: Vec<EpochStart>,
    pub(crate) producer_snapshot: Bytes,
}

impl NewSegment {
    pub(crate) fn at(base_offset: Offset) -> Self {
        Self {
            base_offset,
            next_offset: base_offset,
            ..Self::default()
        }
    }

    /// Adds a batch. The entry of an aborted transaction stays with its marker.
    pub(crate) fn push(&mut self, batch: &Batch, aborted: Option<AbortedTransaction>) {
        let header = batch.header();
        self.bytes.extend_from_slice(batch.head());
        self.bytes.extend_from_slice(batch.body());
        self.next_offset = header.next_offset();
        self.max_timestamp = self.max_timestamp.max(Some(header.max_timestamp));
        self.aborted
            .extend(aborted.filter(|transaction| transaction.last_offset == header.base_offset));
    }

    /// Adds the batches of a whole segment object, which must begin where the piece ends.
    pub(crate) fn push_segment(&mut self, batches: &[u8], tail: SegmentTail) {
        self.bytes.extend_from_slice(batches);
        self.next_offset = tail.footer.last_offset + 1;
        self.max_timestamp = self.max_timestamp.max(Some(tail.footer.max_timestamp));
        self.aborted.extend(tail.aborted);
        self.epochs.extend(tail.epochs);
        self.epochs
            .dedup_by(|later, earlier| later.epoch <= earlier.epoch);
        self.producer_snapshot = tail.producer_snapshot;
    }

    /// Adds an empty batch in place of `last` if that was removed, so that consumers reach the end.
    /// It has no producer, because it outlives the marker of its transaction.
    pub(crate) fn reach(&mut self, last: &BatchHeader) {
        if self.next_offset < last.next_offset() {
            let timestamp = self.max_timestamp.unwrap_or(last.max_timestamp);
            let empty = BatchHeader {
                attributes: Attributes::default(),
                base_timestamp: timestamp,
                max_timestamp: timestamp,
                producer_id: -1,
                producer_epoch: -1,
                base_sequence: -1,
                record_count: 0,
                ..*last
            };
            self.push(&Batch::build(&empty, Bytes::new()), None);
        }
    }

    /// Returns the piece up to `next_offset` with the leader epochs of `old`, and begins the next one.
    pub(crate) fn split_off(&mut self, next_offset: Offset, old: &[SegmentEntry]) -> Self {
        let all = old.iter().flat_map(|entry| &entry.epochs).copied();
        let mut epochs: Vec<_> = all
            .filter(|start| start.start_offset < next_offset)
            .collect();
        epochs.dedup_by(|later, earlier| later.epoch <= earlier.epoch);
        let begun = epochs.partition_point(|start| start.start_offset <= self.base_offset);
        epochs.drain(..begun.saturating_sub(1));
        if let Some(first) = epochs.first_mut() {
            first.start_offset = first.start_offset.max(self.base_offset);
        }
        Self {
            next_offset,
            epochs,
            ..std::mem::replace(self, Self::at(next_offset))
        }
    }
}

impl SegmentSource for NewSegment {
    fn base_offset(&self) -> Offset {
        self.base_offset
    }

    fn next_offset(&self) -> Offset {
        self.next_offset
    }

    fn size_in_bytes(&self) -> u64 {
        self.bytes.len() as u64
    }

    fn leader_epochs(&self) -> Vec<EpochStart> {
        self.epochs.clone()
    }

    fn aborted_transactions(&self) -> io::Result<Vec<AbortedTransaction>> {
        Ok(self.aborted.clone())
    }

    fn producer_snapshot(&self) -> io::Result<Bytes> {
        Ok(self.producer_snapshot.clone())
    }

    fn read_at(&self, position: u64, into: &mut [u8]) -> io::Result<()> {
        let at = usize::try_from(position).map_err(io::Error::other)?;
        io::Read::read_exact(&mut self.bytes.get(at..).unwrap_or_default(), into)
    }
}
