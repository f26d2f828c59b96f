//! Reads batches from a partition's cold tier. Rules: F-4, F-64, F-66.

use std::ops::Range;

use strandline_types::Offset;

use super::RemotePartition;
use crate::error::TieringError;
use crate::manifest::ManifestView;
use crate::read::collector::{Collector, RemoteRead};
use crate::read::fill::SegmentRef;
use crate::read::reader::SegmentReader;
use crate::read::seek::{Start, Target};
use crate::read::stream::{ReadEnd, Stream};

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
        let metrics = &self.shared.fetcher.metrics;
        metrics.cold_reads.inc();
        let view = self.view();
        let read = self.read_in(&view, offsets, max_bytes, min_one).await;
        if read.is_err() {
            metrics.cold_read_errors.inc();
        }
        read
    }

    async fn read_in(
        &self,
        view: &ManifestView,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, TieringError> {
        let offset = offsets.start;
        let end_offset = self.check_range(view, offset)?;
        let fetcher = &self.shared.fetcher;
        let mut collector = Collector::new(offsets.clone(), max_bytes, min_one);
        let mut stream = self.read_ahead.begin(offset);
        let mut last = None;
        let mut next = view.segment_for_offset(offset).await?;
        if let Some(entry) = &next {
            stream.choose_chunks(fetcher.part_bytes(entry));
        }
        while let Some(entry) = next {
            let after = entry.next_offset();
            let segment = stream.segment(fetcher, &self.keys, entry);
            let start = self
                .start(&segment, offset, collector.wanted(), &stream)
                .await?;
            let mut reader = SegmentReader::new(fetcher, &segment, Some(&*stream), start);
            // Return the batches read so far instead of waiting for the next segment. With many
            // small segments the waits would add up, and a fetch that times out would get nothing
            // (F-60). The read still waits for a sealed list.
            if !reader.begin(&collector) && collector.read.size_in_bytes > 0 {
                break;
            }
            let failed = reader.collect(&mut collector).await.err();
            let (position, handles) = (reader.position, reader.into_handles());
            last = Some((segment, position, handles));
            // Return the good batches before a failure. The next read starts there and reports the
            // error.
            match failed {
                Some(error) if collector.read.size_in_bytes == 0 => return Err(error),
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
        if let Some((segment, position, handles)) = last {
            let ended = ReadEnd {
                next_offset: read.end_offset,
                segment: &segment,
                position,
                bytes: read.size_in_bytes as u64,
                handles,
                fetcher,
                keys: &self.keys,
                view,
            };
            self.read_ahead.end(stream, &ended);
        }
        Ok(read)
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
        stream: &Stream,
    ) -> Result<Start, TieringError> {
        if offset <= segment.entry.base_offset || segment.entry.is_gap() {
            return Ok(Start::at(0));
        }
        if let Some(position) = stream.position_in(segment) {
            return Ok(Start::at(position));
        }
        let fetcher = &self.shared.fetcher;
        fetcher.seek(segment, Target::Offset(offset), bytes).await
    }
}
