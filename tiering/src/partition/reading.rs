//! Reads batches from a partition's cold tier. Rules: F-4, F-64, F-66.

use std::ops::Range;

use strandline_types::Offset;

use super::RemotePartition;
use crate::error::TieringError;
use crate::manifest::ManifestView;
use crate::read::collector::{Collector, RemoteRead};
use crate::read::cutoff::Cutoff;
use crate::read::read_ahead::{ActiveRead, ReadEnd, Stream};
use crate::read::reader::SegmentReader;
use crate::read::seek::Target;
use crate::read::segment::SegmentRef;

/// Batches that are ready for a response. If they are dropped instead of taken, their reader keeps
/// the downloads for the next read at the same offset.
#[derive(Debug)]
pub struct PreparedRead {
    read: RemoteRead,
    active: Option<ActiveRead>,
    end: Option<ReadEnd>,
}

impl From<RemoteRead> for PreparedRead {
    fn from(read: RemoteRead) -> Self {
        let active = None;
        let end = None;
        Self { read, active, end }
    }
}

impl PreparedRead {
    /// Returns the size of the batches.
    pub fn size_in_bytes(&self) -> usize {
        self.read.size_in_bytes
    }

    /// Returns the batches, and moves their reader on. The caller now accounts for their memory.
    pub fn take(self) -> RemoteRead {
        if let Some(active) = self.active
            && let Some(end) = &self.end
        {
            active.end(end);
        }
        self.read
    }
}

impl RemotePartition {
    /// Reads up to `max_bytes` of whole batches, starting with the batch that contains `offset`.
    /// With `min_one`, the first batch is returned even if it is larger. The result is empty if the
    /// first batch does not fit or no batch follows `offset`.
    ///
    /// Returns [`TieringError::OutOfRange`] if `offset` is outside the tier. If a download fails
    /// after some batches were read, returns those batches instead of the error.
    pub async fn read(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, TieringError> {
        self.read_range(offset..Offset::MAX, max_bytes, min_one)
            .await
    }

    /// Like [`RemotePartition::read`], but returns no batch that starts after `offsets`.
    pub async fn read_range(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, TieringError> {
        let cutoff = Cutoff::default();
        let read = self
            .prepare_read(offsets, max_bytes, min_one, &cutoff)
            .await?;
        read.map(PreparedRead::take).ok_or(TieringError::Cancelled)
    }

    /// Like [`RemotePartition::read_range`], for a caller that may not be able to use the batches.
    /// Returns `None` if the `cutoff` comes before the read has a batch.
    pub async fn prepare_read(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
        cutoff: &Cutoff,
    ) -> Result<Option<PreparedRead>, TieringError> {
        let metrics = &self.shared.fetcher.metrics;
        metrics.cold_reads.inc();
        match self.read_batches(offsets, max_bytes, min_one, cutoff).await {
            Ok(read) => Ok(Some(read)),
            Err(TieringError::Cancelled) if cutoff.is_triggered() => Ok(None),
            Err(error) => {
                metrics.cold_read_errors.inc();
                Err(error)
            }
        }
    }

    async fn read_batches(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
        cutoff: &Cutoff,
    ) -> Result<PreparedRead, TieringError> {
        let offset = offsets.start;
        let view = self.view();
        let end_offset = self.check_range(&view, offset)?;
        let fetcher = &self.shared.fetcher;
        let mut collector = Collector::new(offsets.clone(), max_bytes, min_one);
        let mut active = self.readers.begin(offset);
        let stream = &mut active.stream;
        let mut last = None;
        let mut next = view.segment_for_offset(offset).await?;
        while let Some(entry) = next {
            let after = entry.next_offset();
            let segment = fetcher.segment(&self.keys, entry);
            let start = self
                .start(&segment, offset, collector.wanted(), stream)
                .await?;
            let mut reader = SegmentReader::new(fetcher, &segment, &mut stream.held, cutoff, start);
            // Return the batches read so far instead of waiting for the next segment. With many
            // small segments the waits would add up, and a fetch that times out would get nothing
            // (F-60). The read still waits for a sealed list.
            if collector.read.size_in_bytes > 0 && !reader.is_ready() {
                break;
            }
            let failed = reader.collect(&mut collector).await.err();
            last = Some((reader.position, segment));
            // Return the good batches before a failure. The next read starts there and reports the
            // error.
            match failed {
                Some(error) if collector.read.size_in_bytes == 0 => {
                    stream.held.release_failed();
                    return Err(error);
                }
                Some(_) => break,
                None if collector.full => break,
                None => {}
            }
            // F-66: the segment has no more batches, so skip the rest of its offset range.
            collector.read.end_offset = after;
            if collector.read.size_in_bytes >= max_bytes || after >= offsets.end {
                break;
            }
            next = match view.segment_for_offset(after).await {
                Err(error) if collector.read.size_in_bytes == 0 => return Err(error),
                found => found.ok().flatten(),
            };
        }
        let read = collector.read;
        debug_assert!(read.end_offset <= end_offset);
        let end = last.map(|(position, segment)| ReadEnd {
            view,
            next_offset: read.end_offset,
            end_offset: end_offset.min(offsets.end),
            segment,
            position,
            bytes: read.size_in_bytes as u64,
            max_bytes: max_bytes as u64,
        });
        let active = Some(active);
        Ok(PreparedRead { read, active, end })
    }

    fn check_range(&self, view: &ManifestView, offset: Offset) -> Result<Offset, TieringError> {
        let log_start_offset = view.log_start_offset();
        let end_offset = view.end_offset().unwrap_or(log_start_offset);
        if offset < log_start_offset || offset >= end_offset {
            return Err(TieringError::OutOfRange {
                offset,
                log_start_offset,
                end_offset,
            });
        }
        Ok(end_offset)
    }

    async fn start(
        &self,
        segment: &SegmentRef,
        offset: Offset,
        bytes: u64,
        stream: &mut Stream,
    ) -> Result<u64, TieringError> {
        if offset <= segment.entry.base_offset || segment.entry.is_gap() {
            return Ok(0);
        }
        if let Some(position) = stream.position_in(segment) {
            return Ok(position);
        }
        let fetcher = &self.shared.fetcher;
        fetcher
            .seek(segment, Target::Offset(offset), bytes, &mut stream.held)
            .await
    }
}
