//! Reads a segment object from start to end, and verifies it (T-9). It bypasses the readers' caches.

use std::iter::successors;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_records::Batch;
use strandline_types::Offset;

use crate::compaction::prefetch::Prefetch;
use crate::error::{TieringError, retry_corrupt};
use crate::key::PartitionKeys;
use crate::manifest::SegmentEntry;
use crate::read::segment::SegmentRef;
use crate::segment_object::SegmentTail;
use crate::segment_object::splitter::BatchSplitter;
use crate::wire::DecodeError;

/// The checksum blocks in one request, which makes 8 MiB.
pub(crate) const REQUEST_BLOCKS: u64 = 32;

pub(crate) struct Download<'a> {
    bucket: &'a Bucket,
    segment: SegmentRef,
    pub(crate) tail: SegmentTail,
    /// The positions of the batches that are left. Both are between batches at first.
    left: Range<u64>,
    splitter: BatchSplitter,
}

impl<'a> Download<'a> {
    /// Returns the requests of a download in their order: the tail, and then the batches.
    pub(crate) fn requests(
        keys: &PartitionKeys,
        entry: &SegmentEntry,
    ) -> impl Iterator<Item = (SegmentRef, Range<u64>)> + use<> {
        let segment = SegmentRef::new(keys, entry.clone(), u64::from(entry.block_bytes));
        let tail = entry.log_bytes..entry.object_bytes;
        let of = Arc::clone(&segment.entry);
        let batches = successors(Some(run_from(entry, 0)), move |previous| {
            Some(run_from(&of, previous.end))
        });
        let ranges = [tail]
            .into_iter()
            .chain(batches.take_while(|range| !range.is_empty()));
        ranges.map(move |range| (segment.clone(), range))
    }

    /// Reads the tail of the object.
    pub(crate) async fn open(
        bucket: &'a Bucket,
        keys: &PartitionKeys,
        entry: &SegmentEntry,
    ) -> Result<Self, TieringError> {
        Self::open_with(bucket, keys, entry, &mut Prefetch::default()).await
    }

    pub(crate) async fn open_with(
        bucket: &'a Bucket,
        keys: &PartitionKeys,
        entry: &SegmentEntry,
        prefetch: &mut Prefetch,
    ) -> Result<Self, TieringError> {
        let segment = SegmentRef::new(keys, entry.clone(), u64::from(entry.block_bytes));
        let range = entry.log_bytes..entry.object_bytes;
        let tail = read(bucket, prefetch, &segment, range, |bytes| {
            segment.parse_tail(&bytes)
        })
        .await?;
        Ok(Self {
            bucket,
            segment,
            tail,
            left: 0..entry.log_bytes,
            splitter: BatchSplitter::default(),
        })
    }

    /// Skips most of the batches outside `offsets`. Call it before the first read.
    pub(crate) fn within(mut self, offsets: &Range<Offset>) -> Self {
        let start = self.tail.position_for_offset(offsets.start);
        self.left = start..self.tail.end_for_offset(offsets.end);
        self
    }

    /// Returns the next batches, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Batch>>, TieringError> {
        self.next_with(&mut Prefetch::default()).await
    }

    pub(crate) async fn next_with(
        &mut self,
        prefetch: &mut Prefetch,
    ) -> Result<Option<Vec<Batch>>, TieringError> {
        let entry = &self.segment.entry;
        if self.left.is_empty() {
            return Ok(None);
        }
        // Only whole blocks have checksums.
        let block_bytes = u64::from(entry.block_bytes.max(1));
        let Range { start, end } = run_from(entry, self.left.start / block_bytes * block_bytes);
        let end = end.min(self.left.end.next_multiple_of(block_bytes));
        let verify = |bytes: Bytes| self.tail.verify(start, &bytes).map(|()| bytes);
        let bytes = read(self.bucket, prefetch, &self.segment, start..end, verify).await?;
        let end = end.min(self.left.end);
        let wanted = &bytes[(self.left.start - start) as usize..(end - start) as usize];
        self.left.start = end;
        let batches = self.splitter.push(wanted, self.left.end - end);
        batches
            .map(Some)
            .map_err(|error| TieringError::corrupt(&self.segment.key, error.to_string()))
    }
}

fn run_from(entry: &SegmentEntry, start: u64) -> Range<u64> {
    start
        ..entry
            .log_bytes
            .min(start + REQUEST_BLOCKS * u64::from(entry.block_bytes))
}

/// Tries twice, in case the data was corrupted in transit.
async fn read<T>(
    bucket: &Bucket,
    prefetch: &mut Prefetch,
    segment: &SegmentRef,
    range: Range<u64>,
    check: impl Fn(Bytes) -> Result<T, DecodeError>,
) -> Result<T, TieringError> {
    let early = prefetch.take(segment, &range).await;
    let early = early.filter(|bytes| range.start + bytes.len() as u64 == range.end);
    if let Some(Ok(checked)) = early.map(&check) {
        return Ok(checked);
    }
    retry_corrupt(|| async {
        let checked = segment.read(bucket, range.clone()).await?.and_then(|read| {
            match range.start + read.bytes.len() as u64 == range.end {
                true => check(read.bytes),
                false => Err(segment.wrong_size(read.object_size)),
            }
        });
        checked.map_err(|error| TieringError::undecodable(&segment.key, error))
    })
    .await
}
