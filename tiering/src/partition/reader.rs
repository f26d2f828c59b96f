//! Reads batches from a partition's cold tier, and looks up timestamps and aborted transactions.
//! Rules: F-4, F-64, F-66, SE-17.

use std::ops::Range;
use std::sync::Arc;

use futures::FutureExt;
use strandline_log::TimestampedOffset;
use strandline_types::Offset;

use super::chain::PartitionChain;
use super::download::RangeDownload;
use crate::error::TieringError;
use crate::manifest::ManifestView;
use crate::read::cold_fetch::{ColdConnection, ColdFetch, Owner};
use crate::read::collector::{Collector, RemoteRead};
use crate::read::expected::ExpectedRead;
use crate::read::fetcher::Fetcher;
use crate::read::lookup;
use crate::read::read_ahead::{ActiveRead, PartitionReaders, ReadEnd, ReadPosition, Stream};
use crate::read::reader::SegmentReader;
use crate::read::seek::Target;
use crate::read::segment::SegmentRef;
use crate::segment_object::AbortedTransaction;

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

/// Serves fetches and offset lookups from a partition's cold tier.
#[derive(Debug)]
pub struct RemoteLogReader {
    chain: Arc<PartitionChain>,
    /// Fetches the chunks and indexes of segment objects, through the broker's caches.
    fetcher: Arc<Fetcher>,
    /// The position and the read-ahead of each sequential reader.
    readers: Arc<PartitionReaders>,
}

impl RemoteLogReader {
    pub(super) fn new(
        chain: Arc<PartitionChain>,
        fetcher: Arc<Fetcher>,
        readers: Arc<PartitionReaders>,
    ) -> Self {
        Self {
            chain,
            fetcher,
            readers,
        }
    }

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

    /// Like [`RemoteLogReader::read`], but returns no batch that starts after `offsets`.
    pub async fn read_range(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, TieringError> {
        let metrics = &self.fetcher.metrics;
        metrics.cold_reads.inc();
        let fetch = ColdFetch::default();
        let read = self.read_batches(offsets, max_bytes, min_one, &fetch).await;
        if read.is_err() {
            metrics.cold_read_errors.inc();
        }
        read.map(PreparedRead::take)
    }

    /// Like [`RemoteLogReader::read_range`], for a caller that may not be able to use the batches.
    /// Returns `None` if the fetch's cutoff comes before the read has a batch.
    pub async fn prepare_read(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
        fetch: &ColdFetch,
    ) -> Result<Option<PreparedRead>, TieringError> {
        let metrics = &self.fetcher.metrics;
        metrics.cold_reads.inc();
        match self.read_batches(offsets, max_bytes, min_one, fetch).await {
            Ok(read) => Ok(Some(read)),
            Err(TieringError::Cancelled) if fetch.cutoff.is_triggered() => Ok(None),
            Err(error) => {
                metrics.cold_read_errors.inc();
                Err(error)
            }
        }
    }

    /// Returns the batches of `offsets` for background work, which must not displace the consumers' chunks.
    pub fn download(&self, offsets: Range<Offset>) -> RangeDownload<'_> {
        RangeDownload::new(&self.chain, offsets)
    }

    /// Estimates what a read of `offsets` would return to this connection. It needs no I/O and no runtime.
    pub fn expected_read(
        &self,
        offsets: Range<Offset>,
        connection: Option<&ColdConnection>,
    ) -> ExpectedRead {
        let fetcher = &self.fetcher;
        let view = self.chain.view();
        let offset = offsets.start;
        let Some(sizes) = view.sizes_of(offsets) else {
            return ExpectedRead::UNKNOWN;
        };
        let first = sizes.first.as_ref();
        let known = self.readers.ahead(offset, first, &Owner::of(connection));
        let (mut ahead, position) = known.unwrap_or_default();
        let estimated = || fetcher.estimate_position(first?, offset);
        let position = position.or_else(estimated).unwrap_or(0);
        ahead.total = sizes.total_bytes.saturating_sub(position);
        ahead.in_segment = sizes.first_bytes.saturating_sub(position);
        ahead.expected(fetcher.chunk_bytes, fetcher.request_bytes)
    }

    /// Starts the downloads for a read of `bytes` at `offset`, which `fetch` has no room for. It takes
    /// only free read-ahead memory. The read reports any error.
    pub fn start_download(&self, offset: Offset, bytes: usize, fetch: &ColdFetch) {
        let view = self.chain.view();
        if !view.contains(offset) {
            return;
        }
        // A sealed list keeps loading, and a later call continues here.
        if let Some(Ok(Some(entry))) = view.segment_for_offset(offset).now_or_never()
            && !entry.is_gap()
        {
            let segment = self.fetcher.segment(self.chain.keys(), entry);
            let read = self.readers.begin(offset, fetch);
            read.leave_out(&segment, bytes as u64);
        }
    }

    /// Returns the first record at or after offset `from` with a timestamp at or above `timestamp`.
    /// On `None`, the caller must search the local log (O-5, S-16).
    pub async fn offset_for_timestamp(
        &self,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<TimestampedOffset>, TieringError> {
        let view = self.chain.view();
        let from = from.max(view.log_start_offset());
        lookup::offset_for_timestamp(&self.fetcher, self.chain.keys(), &view, timestamp, from).await
    }

    /// Returns the first record with the greatest timestamp, ignoring offsets below `from` (O-9).
    pub async fn max_timestamp(
        &self,
        from: Offset,
    ) -> Result<Option<TimestampedOffset>, TieringError> {
        let view = self.chain.view();
        let from = from.max(view.log_start_offset());
        lookup::max_timestamp(&self.fetcher, self.chain.keys(), &view, from).await
    }

    /// Returns the aborted transactions that overlap `from..upper`, sorted by first offset. The
    /// flag is `true` if the list is complete without searching the local log (F-31…F-34).
    pub async fn aborted_transactions(
        &self,
        from: Offset,
        upper: Offset,
    ) -> Result<(Vec<AbortedTransaction>, bool), TieringError> {
        let view = self.chain.view();
        // The aborted transactions of expired segments are unknown. A partial list would make their
        // records look committed.
        if from < view.log_start_offset() {
            return Err(TieringError::OutOfRange {
                offset: from,
                log_start_offset: view.log_start_offset(),
                end_offset: view.end_offset().unwrap_or(view.log_start_offset()),
            });
        }
        let mut found = Vec::new();
        let mut complete = false;
        let mut next = from;
        while !complete && let Some(entry) = view.segment_with_aborted(next).await? {
            next = entry.next_offset();
            let segment = self.fetcher.segment(self.chain.keys(), entry);
            let outline = self.fetcher.outline(&segment).await?;
            for transaction in &outline.aborted {
                if transaction.last_offset >= from && transaction.first_offset < upper {
                    found.push(*transaction);
                }
                complete |= transaction.last_stable_offset >= upper;
            }
        }
        found.sort_by_key(|transaction| transaction.first_offset);
        Ok((found, complete))
    }

    async fn read_batches(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
        fetch: &ColdFetch,
    ) -> Result<PreparedRead, TieringError> {
        let offset = offsets.start;
        let view = self.chain.view();
        let end_offset = check_range(&view, offset)?;
        let fetcher = &self.fetcher;
        let is_exact =
            fetch.is_search && view.manifest().estimate_bytes(&offsets) <= fetcher.request_bytes;
        let mut collector = Collector::new(offsets.clone(), max_bytes, min_one);
        let mut active = self.readers.begin(offset, fetch);
        let position_in = |segment, position| ReadPosition {
            view: view.clone(),
            end_offset: end_offset.min(offsets.end),
            segment,
            position,
        };
        let mut last = None;
        let mut next = view.segment_for_offset(offset).await?;
        while let Some(entry) = next {
            let after = entry.next_offset();
            let segment = fetcher.segment(self.chain.keys(), entry);
            let end = match is_exact {
                true => Some(self.end_position(&segment, &offsets).await?),
                false => None,
            };
            let start = self
                .start_position(&segment, offset, collector.wanted(), &mut active.stream)
                .await?;
            if let Some(window) = active
                .first_window(collector.wanted())
                .filter(|_| last.is_none() && !is_exact)
            {
                let chunks = &mut active.stream.chunks;
                let mut reader =
                    SegmentReader::new(fetcher, &segment, chunks, &fetch.cutoff, start);
                reader.request_read(collector.wanted()).await?;
                active.open_window(&position_in(segment.clone(), start), window);
            }
            let stream = &mut active.stream;
            let mut reader =
                SegmentReader::new(fetcher, &segment, &mut stream.chunks, &fetch.cutoff, start);
            reader.end = end;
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
                    stream.chunks.release_failed();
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
            may_read_ahead: !is_exact,
            at: position_in(segment, position),
            next_offset: read.end_offset,
            bytes: read.size_in_bytes as u64,
            max_bytes: max_bytes as u64,
            next_batch_bytes: collector.next_batch_bytes,
        });
        let active = Some(active);
        Ok(PreparedRead { read, active, end })
    }

    /// Returns a position in the segment after the batches of `offsets`. If they cover only a part of it, this
    /// fetches the offset index, so that no read guesses where they start.
    async fn end_position(
        &self,
        segment: &SegmentRef,
        offsets: &Range<Offset>,
    ) -> Result<u64, TieringError> {
        let entry = &segment.entry;
        let is_whole = offsets.start <= entry.base_offset && entry.last_offset < offsets.end;
        if is_whole || entry.is_gap() {
            return Ok(entry.log_bytes);
        }
        Ok(self
            .fetcher
            .tail(segment)
            .await?
            .end_for_offset(offsets.end))
    }

    /// Returns the position in the segment from which a read of `offset` scans. It fetches the
    /// offset index only if the reader does not know the position.
    async fn start_position(
        &self,
        segment: &SegmentRef,
        offset: Offset,
        bytes: u64,
        stream: &mut Stream,
    ) -> Result<u64, TieringError> {
        if let Some(position) = stream.position_in(&segment.entry) {
            return Ok(position);
        }
        let fetcher = &self.fetcher;
        fetcher
            .seek(segment, Target::Offset(offset), bytes, &mut stream.chunks)
            .await
    }
}

/// Returns the end offset, if `offset` is in the cold tier.
fn check_range(view: &ManifestView, offset: Offset) -> Result<Offset, TieringError> {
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
