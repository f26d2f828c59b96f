//! Reads whole batches from the chunks of one segment. Rules: F-4, F-64, F-66, S-15.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use strandline_records::{BATCH_HEAD_BYTES, BatchHeader};
use strandline_types::Offset;

use super::collector::{Choice, Collector};
use super::cutoff::Cutoff;
use super::fetcher::Fetcher;
use super::fill::Purpose;
use super::plan::Part;
use super::reader_chunks::ReaderChunks;
use super::response_slice::response_slice;
use super::segment::SegmentRef;
use crate::error::TieringError;

const HEAD_BYTES: u64 = BATCH_HEAD_BYTES as u64;

/// The chunk being read.
#[derive(Debug)]
struct Current {
    part: Part,
    start: u64,
    bytes: Bytes,
}

/// Iterates over the batches of one segment. Its methods fail with [`TieringError::Cancelled`] if
/// the cutoff ends one of their waits.
pub(crate) struct SegmentReader<'a> {
    fetcher: &'a Fetcher,
    segment: &'a SegmentRef,
    chunks: &'a mut ReaderChunks,
    cutoff: &'a Cutoff,
    pub(crate) position: u64,
    next_offset: Offset,
    first_position: u64,
    current: Option<Current>,
    /// The read needs no batch from this position on, and must download no more than it needs.
    pub(crate) end: Option<u64>,
}

impl<'a> SegmentReader<'a> {
    pub(crate) fn new(
        fetcher: &'a Fetcher,
        segment: &'a SegmentRef,
        chunks: &'a mut ReaderChunks,
        cutoff: &'a Cutoff,
        position: u64,
    ) -> Self {
        Self {
            fetcher,
            segment,
            chunks,
            cutoff,
            position,
            next_offset: segment.entry.base_offset,
            first_position: position,
            current: None,
            end: None,
        }
    }

    /// Returns `true` if a read can start without waiting.
    pub(crate) fn is_ready(&mut self) -> bool {
        self.segment
            .layout
            .parts(self.position, 1)
            .into_iter()
            .all(|part| {
                let handle = self.chunks.find(self.fetcher, self.segment, part);
                handle.is_some_and(|handle| handle.bytes().is_some())
            })
    }

    /// Reads until the collector is full or the segment ends. After an error, the collector keeps
    /// the complete batches that were read up to [`SegmentReader::position`].
    pub(crate) async fn collect(&mut self, into: &mut Collector) -> Result<(), TieringError> {
        self.request_read(into.wanted()).await?;
        while self.position < self.segment.layout.log_bytes && !into.full {
            if let Some(run) = self.run_in_chunk(into).await? {
                into.read.parts.push(run);
                continue;
            }
            if into.full || self.position >= self.segment.layout.log_bytes {
                return Ok(());
            }
            self.collect_spanning_batch(into).await?;
        }
        Ok(())
    }

    /// Returns the next batch that `wanted` accepts, or `None` at the end of the segment.
    pub(crate) async fn next_batch(
        &mut self,
        wanted: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<(BatchHeader, Bytes)>, TieringError> {
        while self.position < self.segment.layout.log_bytes {
            self.request_scan().await?;
            let head = self.copy(self.position, HEAD_BYTES).await?;
            let header = self.header(&head)?;
            let at = self.position;
            self.position += header.size_in_bytes() as u64;
            if wanted(&header) {
                self.request(at, header.size_in_bytes() as u64).await?;
                let bytes = self.copy(at, header.size_in_bytes() as u64).await?;
                return Ok(Some((header, bytes)));
            }
        }
        Ok(None)
    }

    /// Requests the chunks for a read of up to `bytes`, and no more than the reader can keep.
    pub(crate) async fn request_read(&mut self, bytes: u64) -> Result<(), TieringError> {
        let fetcher = self.fetcher;
        let segment = self.segment;
        let layout = self.segment.layout;
        let share = self.chunks.share(&fetcher.memory);
        let left = self.end.map(|end| end.saturating_sub(self.position));
        let bytes = left.map_or(bytes, |left| left.min(bytes));
        if left.is_none() && self.chunks.takes_whole(fetcher, segment, self.position) {
            let all = layout.parts(0, layout.log_bytes);
            self.chunks
                .try_request(fetcher, segment, &all, Purpose::Read);
        }
        let mut last_start = self.position.saturating_add(bytes);
        if last_start < layout.log_bytes
            && self
                .chunks
                .find(fetcher, segment, layout.part_at(last_start).0)
                .is_none()
        {
            // The batch that crosses the limit is not returned. A reader that may lack the memory
            // to keep it waits for the outline, which tells where that batch starts.
            let is_short = share.min(fetcher.memory.room()) < bytes;
            if is_short && !layout.is_whole() {
                last_start = fetcher
                    .outline(segment)
                    .await?
                    .last_start(self.position, last_start);
            }
        }
        // The read ends when it has seen the header of a batch that does not fit.
        self.request(
            self.position,
            (last_start - self.position).saturating_add(HEAD_BYTES),
        )
        .await
    }

    /// Releases the chunks that a search has passed. Its requests grow as it continues.
    async fn request_scan(&mut self) -> Result<(), TieringError> {
        self.chunks.release_before(self.segment, self.position);
        let (part, _) = self.segment.layout.part_at(self.position + HEAD_BYTES);
        if self.chunks.get(self.segment, part).is_some() {
            return Ok(());
        }
        let bytes = (self.position - self.first_position).min(self.fetcher.request_bytes);
        self.request(self.position, bytes.max(HEAD_BYTES)).await
    }

    async fn request(&mut self, from: u64, bytes: u64) -> Result<(), TieringError> {
        let parts = self.segment.layout.parts(from, bytes);
        let demand = self
            .chunks
            .demand(self.fetcher, self.segment, parts, self.cutoff);
        demand.await.then_some(()).ok_or(TieringError::Cancelled)
    }

    /// Returns the start position and the bytes of the chunk that contains `position`.
    async fn chunk_at(&mut self, position: u64) -> Result<(u64, Bytes), TieringError> {
        let layout = self.segment.layout;
        let (part, _) = layout.part_at(position);
        if let Some(current) = self.current.as_ref().filter(|current| current.part == part) {
            return Ok((current.start, current.bytes.clone()));
        }
        if self.chunks.get(self.segment, part).is_none() {
            self.request(position, 1).await?;
        }
        let handle = self.chunks.get(self.segment, part);
        let handle = handle.ok_or_else(|| self.corrupt("a position is outside the batches"))?;
        let mut bytes = if self.chunks.is_prefetched(self.segment, part) {
            let arrived = self.cutoff.wait(handle.get()).await;
            arrived.ok_or(TieringError::Cancelled)??
        } else {
            handle.get().await?
        };
        // The reader may hold only the end of the chunk.
        let start = layout.range(part).end.saturating_sub(bytes.len() as u64);
        if start > position {
            return Err(self.corrupt("a chunk is shorter than it should be"));
        }
        // A whole object has its indexes after the batches.
        bytes.truncate(usize::try_from(layout.log_bytes - start).unwrap_or(usize::MAX));
        self.current = Some(Current {
            part,
            start,
            bytes: bytes.clone(),
        });
        Ok((start, bytes))
    }

    /// Returns the next batches that are entirely within the current chunk, as one piece.
    async fn run_in_chunk(&mut self, into: &mut Collector) -> Result<Option<Bytes>, TieringError> {
        let (start, chunk) = self.chunk_at(self.position).await?;
        let at = |position: u64| usize::try_from(position - start).unwrap_or(usize::MAX);
        let mut run = at(self.position)..at(self.position);
        while let Some(rest) = chunk
            .get(run.end..)
            .filter(|rest| rest.len() >= BATCH_HEAD_BYTES)
        {
            let header = match self.header(rest) {
                Ok(header) => header,
                Err(error) if run.is_empty() => return Err(error),
                // Return the good batches first. The next call reports the error.
                Err(_) => break,
            };
            let size = header.size_in_bytes();
            if size > rest.len() {
                break;
            }
            match into.choose(&header) {
                Choice::Stop => break,
                Choice::Take => run.end += size,
                Choice::Skip => run = run.end + size..run.end + size,
            }
            self.position += size as u64;
            self.next_offset = header.next_offset();
        }
        Ok((!run.is_empty()).then(|| response_slice(&chunk, run, &self.fetcher.response_budget)))
    }

    /// Collects the next batch, which spans several chunks.
    async fn collect_spanning_batch(&mut self, into: &mut Collector) -> Result<(), TieringError> {
        let head = self.copy(self.position, HEAD_BYTES).await?;
        let header = self.header(&head)?;
        let size = header.size_in_bytes() as u64;
        let before = into.mark();
        match into.choose(&header) {
            Choice::Stop => return Ok(()),
            Choice::Take => {
                if let Err(error) = self.take(size, into).await {
                    into.rewind(before);
                    return Err(error);
                }
            }
            Choice::Skip => {}
        }
        self.position += size;
        self.next_offset = header.next_offset();
        Ok(())
    }

    /// Appends the next `size` bytes to the collector, one piece per chunk.
    async fn take(&mut self, size: u64, into: &mut Collector) -> Result<(), TieringError> {
        let mut at = self.position;
        let end = at.saturating_add(size);
        self.request(at, size).await?;
        while at < end {
            let (chunk, range) = self.within(at, end).await?;
            at += range.len() as u64;
            let piece = response_slice(&chunk, range, &self.fetcher.response_budget);
            into.read.parts.push(piece);
        }
        Ok(())
    }

    async fn copy(&mut self, from: u64, len: u64) -> Result<Bytes, TieringError> {
        let end = from.saturating_add(len);
        let (chunk, range) = self.within(from, end).await?;
        if range.len() as u64 == len {
            return Ok(chunk.slice(range));
        }
        let mut out = BytesMut::with_capacity(usize::try_from(len).unwrap_or(usize::MAX));
        out.extend_from_slice(&chunk[range]);
        while (out.len() as u64) < len {
            let (chunk, range) = self.within(from + out.len() as u64, end).await?;
            out.extend_from_slice(&chunk[range]);
        }
        Ok(out.freeze())
    }

    /// Returns the chunk that contains `from`, and the range within it that overlaps `from..end`.
    /// The range is never empty.
    async fn within(&mut self, from: u64, end: u64) -> Result<(Bytes, Range<usize>), TieringError> {
        if end > self.segment.layout.log_bytes {
            return Err(self.corrupt("a batch extends past the end of the segment"));
        }
        let (start, chunk) = self.chunk_at(from).await?;
        let at = usize::try_from(from - start).unwrap_or(usize::MAX);
        let rest = chunk.len().saturating_sub(at);
        let len = usize::try_from(end - from).unwrap_or(usize::MAX).min(rest);
        if len == 0 {
            return Err(self.corrupt("a chunk is shorter than it should be"));
        }
        Ok((chunk, at..at + len))
    }

    /// Parses and checks a batch header. The block checksums matched, so any error here already
    /// existed at upload.
    fn header(&self, bytes: &[u8]) -> Result<BatchHeader, TieringError> {
        let header = BatchHeader::parse(bytes).map_err(|error| self.corrupt(&error.to_string()))?;
        let entry = &self.segment.entry;
        if header.base_offset < self.next_offset || header.last_offset() > entry.last_offset {
            return Err(self.corrupt("its offsets are out of order"));
        }
        Ok(header)
    }

    fn corrupt(&self, why: &str) -> TieringError {
        TieringError::corrupt(
            &self.segment.key,
            format!("at byte {}: {why}", self.position),
        )
    }
}
