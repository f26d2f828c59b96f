//! The position of one sequential reader, and the requests that fill its window.

use futures::FutureExt;
use strandline_types::Offset;
use uuid::Uuid;

use super::window::{Window, WindowSize};
use crate::key::PartitionKeys;
use crate::manifest::ManifestView;
use crate::read::fetcher::Fetcher;
use crate::read::fill::Purpose;
use crate::read::memory::{ActiveReader, ReadMemory};
use crate::read::reader_chunks::ReaderChunks;
use crate::read::segment::SegmentRef;

/// Maximum number of segments in a window. Many small segments would cause too many requests.
const MAX_SEGMENTS: usize = 64;
/// The readers share this number of segments, but each gets at least two.
const SHARED_SEGMENTS: usize = 512;
/// With a share below this many chunks, a reader keeps only the unread part of its current chunk.
const SCARCE_CHUNKS: u64 = 4;

/// One sequential reader.
#[derive(Debug, Default)]
pub(crate) struct Stream {
    pub(super) next_offset: Offset,
    /// The segment and byte position of `next_offset`, if the last read ended inside a segment.
    at: Option<(Uuid, u64)>,
    pub(super) reads: u32,
    pub(super) window: Window,
    /// `None` while the reader is idle.
    pub(super) membership: Option<ActiveReader>,
    pub(crate) chunks: ReaderChunks,
}

/// How a read ended.
#[derive(Debug)]
pub(crate) struct ReadEnd {
    pub(crate) view: ManifestView,
    pub(crate) next_offset: Offset,
    /// The reader needs no records from this offset on, usually because they are in the local log.
    pub(crate) end_offset: Offset,
    pub(crate) segment: SegmentRef,
    pub(crate) position: u64,
    /// Size of the returned batches.
    pub(crate) bytes: u64,
    /// The size limit of the read.
    pub(crate) max_bytes: u64,
}

impl Stream {
    /// Returns the position in `segment` of the reader's next batch, if known.
    pub(crate) fn position_in(&self, segment: &SegmentRef) -> Option<u64> {
        self.at
            .filter(|(uuid, _)| *uuid == segment.entry.uuid)
            .map(|(_, position)| position)
    }

    /// Moves to the end of a read. Releases the chunks before it, and keeps the later ones.
    pub(super) fn advance(&mut self, read: &ReadEnd, memory: &ReadMemory) {
        let segment = &read.segment;
        let is_inside = read.position < segment.layout.log_bytes;
        self.next_offset = read.next_offset;
        self.reads = self.reads.saturating_add(1);
        self.at = is_inside.then_some((segment.entry.uuid, read.position));
        self.chunks.release_before(segment, read.position);
        if memory.share() < SCARCE_CHUNKS * segment.layout.chunk_bytes || memory.room() == 0 {
            self.chunks.trim(segment, read.position);
        }
        self.chunks.keep_borrowed(memory);
        self.chunks.release_borrowed();
    }

    /// Requests the chunks after the held ones, until the window is full.
    pub(super) fn prefetch(
        &mut self,
        fetcher: &Fetcher,
        keys: &PartitionKeys,
        read: &ReadEnd,
        window: WindowSize,
    ) {
        let max_segments = (SHARED_SEGMENTS / fetcher.memory.readers()).clamp(2, MAX_SEGMENTS);
        let here = || (read.segment.clone(), read.position);
        let (mut segment, mut position) = self.chunks.end().unwrap_or_else(here);
        while self.chunks.kept_bytes() < window.bytes {
            let layout = segment.layout;
            let end = fetcher.estimate_position(&segment, read.end_offset);
            if position >= end {
                let offset = segment.entry.next_offset();
                if offset >= read.end_offset || self.chunks.segments() >= max_segments {
                    return;
                }
                // Do not wait for a sealed list. It keeps loading, and a later read continues here.
                let next = read.view.segment_for_offset(offset).now_or_never();
                let Some(Ok(Some(next))) = next else { return };
                segment = fetcher.segment(keys, next);
                position = 0;
                continue;
            }
            let start = layout.part_at(position).1;
            let bytes = window.next_request(
                self.chunks.kept_bytes(),
                end - start,
                fetcher.is_small(&segment),
            );
            let parts = layout.parts(start, bytes);
            let Some(last) = parts.last().filter(|_| bytes > 0) else {
                return;
            };
            position = layout.range(*last).end;
            if !self
                .chunks
                .try_request(fetcher, &segment, &parts, Purpose::Prefetch)
            {
                return;
            }
        }
    }
}
