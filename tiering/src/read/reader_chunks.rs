//! The chunks that one reader holds, each with its share of the memory.
//!
//! A reader holds a chunk from its request until the reader has passed it. A replay therefore does
//! not depend on the cache, and a read that times out loses no download.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use strandline_types::Offset;

use super::chunk_cache::ChunkHandle;
use super::cutoff::Cutoff;
use super::fetcher::Fetcher;
use super::fill::{Purpose, Reserved};
use super::memory::ReadMemory;
use super::plan::Part;
use super::segment::SegmentRef;

/// A segment's last offset and a position in it. They sort in log order.
type ChunkPosition = (Offset, u64);

/// The chunks of one reader, by the place at which their batches end.
#[derive(Debug, Default)]
pub(crate) struct ReaderChunks {
    /// The chunks that have read-ahead memory, and can stay between reads.
    kept: BTreeMap<ChunkPosition, ReaderChunk>,
    kept_bytes: u64,
    /// The other chunks of the current read. They use the fill budget, or were already in memory.
    borrowed: BTreeMap<ChunkPosition, ReaderChunk>,
    /// The cold partitions of the reader's fetch. Each needs memory soon, even if it has no reader yet.
    pub(crate) fetched_partitions: usize,
}

#[derive(Debug)]
struct ReaderChunk {
    segment: SegmentRef,
    part: Part,
    /// May lack the start of the chunk, if the reader has passed it.
    handle: ChunkHandle,
    bytes: u64,
    memory: Reserved,
    purpose: Purpose,
}

impl ReaderChunks {
    /// Returns the size of the chunks that use read-ahead memory.
    pub(crate) fn kept_bytes(&self) -> u64 {
        self.kept_bytes
    }

    /// Returns the size of the kept chunks before the first one that has not arrived.
    pub(crate) fn arrived_bytes(&self) -> u64 {
        let chunks = self.kept.values();
        let arrived = chunks.take_while(|chunk| chunk.handle.bytes().is_some());
        arrived.map(|chunk| chunk.bytes).sum()
    }

    /// Returns the reader's share of the read-ahead memory.
    pub(crate) fn share(&self, memory: &ReadMemory) -> u64 {
        memory.share(self.fetched_partitions)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.kept.is_empty() && self.borrowed.is_empty()
    }

    /// Returns the number of segments that have kept chunks.
    pub(crate) fn segments(&self) -> usize {
        let next = |place: &&ChunkPosition| {
            self.kept
                .range((place.0, u64::MAX)..)
                .next()
                .map(|chunk| chunk.0)
        };
        std::iter::successors(self.kept.keys().next(), next).count()
    }

    /// Returns the segment and the position after the last kept chunk.
    pub(crate) fn end(&self) -> Option<(SegmentRef, u64)> {
        let (place, chunk) = self.kept.last_key_value()?;
        Some((chunk.segment.clone(), place.1))
    }

    /// Returns `true` if a read at `position` should download the whole object with one request.
    pub(crate) fn takes_whole(
        &self,
        fetcher: &Fetcher,
        segment: &SegmentRef,
        position: u64,
    ) -> bool {
        let is_new = position == 0 && self.is_empty();
        let fits = 2 * segment.layout.object_bytes <= self.share(&fetcher.memory);
        is_new && fetcher.is_small(segment) && fits
    }

    /// Returns the chunk if the reader holds it.
    pub(crate) fn get(&self, segment: &SegmentRef, part: Part) -> Option<&ChunkHandle> {
        let place = end_of(segment, part);
        let mut both = [&self.kept, &self.borrowed]
            .into_iter()
            .filter_map(|chunk| chunk.get(&place));
        both.find(|chunk| chunk.segment.layout == segment.layout)
            .map(|chunk| &chunk.handle)
    }

    /// Returns `true` if read-ahead has requested the chunk.
    pub(crate) fn is_prefetched(&self, segment: &SegmentRef, part: Part) -> bool {
        let chunk = self.kept.get(&end_of(segment, part));
        chunk.is_some_and(|chunk| chunk.purpose == Purpose::Prefetch)
    }

    /// Returns the chunk if the reader holds it, or can take it from the cache or another reader.
    pub(crate) fn find(
        &mut self,
        fetcher: &Fetcher,
        segment: &SegmentRef,
        part: Part,
    ) -> Option<&ChunkHandle> {
        if self.get(segment, part).is_none() {
            let handle = fetcher.cache.find(&segment.layout.key(part))?;
            self.borrow(ReaderChunk::new(segment, part, handle, None));
        }
        self.get(segment, part)
    }

    /// Requests the parts that a read needs. Returns `false` if it has stopped waiting for memory.
    pub(crate) async fn demand(
        &mut self,
        fetcher: &Fetcher,
        segment: &SegmentRef,
        mut parts: Vec<Part>,
        cutoff: &Cutoff,
    ) -> bool {
        let has_failed = |part: &Part| {
            self.get(segment, *part)
                .is_some_and(ChunkHandle::has_failed)
        };
        if parts.iter().any(has_failed) {
            // The store may have recovered since then.
            self.release_failed();
        }
        parts.retain(|part| self.find(fetcher, segment, *part).is_none());
        if parts.is_empty() || self.try_request(fetcher, segment, &parts, Purpose::Read) {
            return true;
        }
        let layout = segment.layout;
        let bytes = parts.iter().map(|part| layout.size(*part)).sum();
        let is_on_disk = parts
            .iter()
            .all(|part| fetcher.cache.contains(&layout.key(*part)));
        let budget = fetcher.memory.fills(is_on_disk);
        let memory = if self.borrowed.values().any(|chunk| chunk.memory.is_some()) {
            // Reads that have a part of the budget could block each other, so they may exceed it.
            budget.acquire_or_overdraw(bytes)
        } else if let Some(memory) = cutoff.wait(budget.acquire(bytes)).await {
            memory
        } else {
            return false;
        };
        let memory = std::iter::repeat(Some(Arc::new(memory)));
        for chunk in request(fetcher, segment, &parts, memory, Purpose::Read) {
            self.borrow(chunk);
        }
        true
    }

    /// Requests parts with read-ahead memory. Returns `false` if there is not enough for all.
    pub(crate) fn try_request(
        &mut self,
        fetcher: &Fetcher,
        segment: &SegmentRef,
        parts: &[Part],
        purpose: Purpose,
    ) -> bool {
        let sizes: Vec<_> = parts
            .iter()
            .map(|part| segment.layout.size(*part))
            .collect();
        let Some(permits) = fetcher.memory.try_download(&sizes) else {
            return false;
        };
        let memory = permits.into_iter().map(|permit| Some(Arc::new(permit)));
        for chunk in request(fetcher, segment, parts, memory, purpose) {
            self.keep(chunk);
        }
        true
    }

    /// Takes over the kept chunks of a reader that this one has reached.
    pub(crate) fn adopt(&mut self, other: Self) {
        for (place, chunk) in other.kept {
            // The other reader may hold only the end of a chunk, which is all that this one still needs.
            self.borrowed.remove(&place);
            self.keep(chunk);
        }
    }

    /// Releases the chunks that end at or before `position`.
    pub(crate) fn release_before(&mut self, segment: &SegmentRef, position: u64) {
        let here = (segment.entry.last_offset, position);
        while let Some(first) = self.borrowed.first_entry()
            && *first.key() <= here
        {
            first.remove();
        }
        while let Some(first) = self.kept.first_entry().filter(|first| *first.key() <= here) {
            self.kept_bytes -= first.remove().bytes;
        }
    }

    /// Replaces the chunk at `position` with a copy of its rest, which halves it on average.
    pub(crate) fn trim(&mut self, segment: &SegmentRef, position: u64) {
        let (part @ Part::Chunk(_), _) = segment.layout.part_at(position) else {
            return;
        };
        let place = end_of(segment, part);
        let rest = place.1.saturating_sub(position) as usize;
        let chunk = self.get(segment, part).and_then(ChunkHandle::bytes);
        // A copy must save enough, or small reads would copy the chunk again and again.
        let Some(chunk) = chunk.filter(|chunk| rest < chunk.len() / 4 * 3) else {
            return;
        };
        let handle = ChunkHandle::Ready(Bytes::copy_from_slice(&chunk[chunk.len() - rest..]));
        self.kept_bytes -= self.kept.remove(&place).map_or(0, |chunk| chunk.bytes);
        self.borrow(ReaderChunk {
            bytes: rest as u64,
            ..ReaderChunk::new(segment, part, handle, None)
        });
    }

    /// Gives the borrowed chunks read-ahead memory, in order, as long as there is some.
    pub(crate) fn keep_borrowed(&mut self, memory: &ReadMemory) {
        while let Some(first) = self.borrowed.first_entry()
            && let Some(permit) = memory.try_keep(first.get().bytes)
        {
            let chunk = first.remove();
            let memory = Some(Arc::new(permit));
            self.keep(ReaderChunk { memory, ..chunk });
        }
    }

    pub(crate) fn release_borrowed(&mut self) {
        self.borrowed.clear();
    }

    /// Releases the chunks that no budget counts.
    pub(crate) fn release_uncounted(&mut self) {
        self.borrowed.retain(|_, chunk| chunk.memory.is_some());
    }

    pub(crate) fn release_failed(&mut self) {
        self.borrowed.retain(|_, chunk| !chunk.handle.has_failed());
        self.kept.retain(|_, chunk| !chunk.handle.has_failed());
        self.kept_bytes = self.kept.values().map(|chunk| chunk.bytes).sum();
    }

    /// Releases the last kept chunk, and returns its size.
    pub(crate) fn release_last(&mut self) -> Option<u64> {
        let (_, chunk) = self.kept.pop_last()?;
        self.kept_bytes -= chunk.bytes;
        Some(chunk.bytes)
    }

    fn keep(&mut self, chunk: ReaderChunk) {
        self.kept_bytes += chunk.bytes;
        let replaced = self.kept.insert(end_of(&chunk.segment, chunk.part), chunk);
        self.kept_bytes -= replaced.map_or(0, |chunk| chunk.bytes);
    }

    fn borrow(&mut self, chunk: ReaderChunk) {
        self.borrowed
            .insert(end_of(&chunk.segment, chunk.part), chunk);
    }
}

impl ReaderChunk {
    fn new(segment: &SegmentRef, part: Part, handle: ChunkHandle, memory: Reserved) -> Self {
        Self {
            segment: segment.clone(),
            part,
            handle,
            bytes: segment.layout.size(part),
            memory,
            purpose: Purpose::Read,
        }
    }
}

fn request(
    fetcher: &Fetcher,
    segment: &SegmentRef,
    parts: &[Part],
    memory: impl Iterator<Item = Reserved>,
    purpose: Purpose,
) -> Vec<ReaderChunk> {
    let parts: Vec<_> = parts.iter().copied().zip(memory).collect();
    let handles = fetcher.request(segment, &parts, purpose);
    let chunk = |((part, memory), handle)| ReaderChunk {
        purpose,
        ..ReaderChunk::new(segment, part, handle, memory)
    };
    parts.into_iter().zip(handles).map(chunk).collect()
}

fn end_of(segment: &SegmentRef, part: Part) -> ChunkPosition {
    let end = segment.layout.range(part).end.min(segment.layout.log_bytes);
    (segment.entry.last_offset, end)
}
