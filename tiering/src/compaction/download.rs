//! Reads a segment object from start to end, and verifies it (T-9). It bypasses the readers' caches.

use std::ops::Range;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_records::Batch;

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
    position: u64,
    splitter: BatchSplitter,
}

impl<'a> Download<'a> {
    /// Reads the tail of the object.
    pub(crate) async fn open(
        bucket: &'a Bucket,
        keys: &PartitionKeys,
        entry: &SegmentEntry,
    ) -> Result<Self, TieringError> {
        let segment = SegmentRef::new(keys, entry.clone(), u64::from(entry.block_bytes));
        let range = entry.log_bytes..entry.object_bytes;
        let tail = read(bucket, &segment, range, |it| segment.parse_tail(&it)).await?;
        Ok(Self {
            bucket,
            segment,
            tail,
            position: 0,
            splitter: BatchSplitter::default(),
        })
    }

    /// Returns the next batches, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Batch>>, TieringError> {
        let (entry, start) = (&self.segment.entry, self.position);
        let end = entry
            .log_bytes
            .min(start + REQUEST_BLOCKS * u64::from(entry.block_bytes));
        if start >= end {
            return Ok(None);
        }
        let verify = |bytes: Bytes| self.tail.verify(start, &bytes).map(|()| bytes);
        let bytes = read(self.bucket, &self.segment, start..end, verify).await?;
        self.position = end;
        let batches = self.splitter.push(&bytes, entry.log_bytes - end);
        batches
            .map(Some)
            .map_err(|error| TieringError::corrupt(&self.segment.key, error.to_string()))
    }
}

/// Tries twice, in case the data was corrupted in transit.
async fn read<T>(
    bucket: &Bucket,
    segment: &SegmentRef,
    range: Range<u64>,
    check: impl Fn(Bytes) -> Result<T, DecodeError>,
) -> Result<T, TieringError> {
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
