//! The position of one sequential reader, and the requests that fill its window.

use futures::FutureExt;
use strandline_records::BATCH_HEAD_BYTES;
use strandline_types::Offset;
use uuid::Uuid;

use super::window::{Window, WindowSize};
use crate::key::PartitionKeys;
use crate::manifest::{ManifestView, SegmentEntry};
use crate::read::cold_fetch::Owner;
use crate::read::expected::Ahead;
use crate::read::fetcher::Fetcher;
use crate::read::fill::Purpose;
use crate::read::memory::{ActiveReader, ReadMemory};
use crate::read::plan::Part;
use crate::read::reader_chunks::ReaderChunks;
use crate::read::seek::Target;
use crate::read::segment::SegmentRef;

/// Maximum number of segments in a window. Many small segments would cause too many requests.
const MAX_SEGMENTS: usize = 64;
/// The readers share this number of segments, but each gets at least two.
const SHARED_SEGMENTS: usize = 512;
/// With a share below this many chunks, a reader keeps only the unread part of its current chunk.
const SCARCE_CHUNKS: u64 = 4;
/// A partition that was left out gets a whole object once its connection has consumed this many times as much.
const CONSUMED_PER_WHOLE_BYTE: u64 = 4;

/// One sequential reader.
#[derive(Debug, Default)]
pub(crate) struct Stream {
    pub(super) next_offset: Offset,
    /// The segment and byte position of `next_offset`, if the last read ended inside a segment.
    at: Option<(Uuid, u64)>,
    /// The size of the batch at `next_offset`, or 0 if the last read has not seen its header.
    next_batch_bytes: u64,
    pub(super) reads: u32,
    /// A fetch has had no room for this reader since its last read.
    pub(super) was_left_out: bool,
    pub(super) owner: Owner,
    pub(super) window: Window,
    /// `None` while the reader is idle.
    pub(super) membership: Option<ActiveReader>,
    pub(crate) chunks: ReaderChunks,
}

/// The place from which read-ahead continues.
#[derive(Debug)]
pub(crate) struct ReadPosition {
    pub(crate) view: ManifestView,
    /// The reader needs no records from this offset on, usually because they are in the local log.
    pub(crate) end_offset: Offset,
    pub(crate) segment: SegmentRef,
    pub(crate) position: u64,
}

/// How a read ended.
#[derive(Debug)]
pub(crate) struct ReadEnd {
    pub(crate) at: ReadPosition,
    pub(crate) next_offset: Offset,
    /// Size of the returned batches.
    pub(crate) bytes: u64,
    /// The size limit of the read.
    pub(crate) max_bytes: u64,
    /// The size of the batch that did not fit, or 0.
    pub(crate) next_batch_bytes: u64,
    pub(crate) may_read_ahead: bool,
}

impl Stream {
    /// Returns the position in a segment of the reader's next batch, if known.
    pub(crate) fn position_in(&self, entry: &SegmentEntry) -> Option<u64> {
        if self.next_offset <= entry.base_offset || entry.is_gap() {
            return Some(0);
        }
        self.at
            .filter(|(uuid, _)| *uuid == entry.uuid)
            .map(|(_, position)| position)
    }

    /// Returns `true` if the next read would gain from this reader's state.
    pub(super) fn is_worth_keeping(&self) -> bool {
        self.reads > 0 || self.next_batch_bytes > 0 || !self.chunks.is_empty()
    }

    /// Returns what the reader knows of its next read. The manifest has the other sizes.
    pub(super) fn ahead(&self) -> Ahead {
        Ahead {
            requested: self.chunks.kept_bytes(),
            arrived: self.chunks.arrived_bytes(),
            first_batch: self.next_batch_bytes,
            ..Ahead::default()
        }
    }

    /// Requests the chunks for a read of `bytes`, if they fit into the free read-ahead memory.
    /// Otherwise, or if their place is unknown, it requests only the indexes.
    pub(super) fn request_next_read(
        &mut self,
        fetcher: &Fetcher,
        segment: &SegmentRef,
        bytes: u64,
    ) {
        let layout = segment.layout;
        let is_requested = self
            .parts_of_next_read(fetcher, segment, bytes)
            .is_some_and(|mut parts| {
                parts.retain(|part| self.chunks.get(segment, *part).is_none());
                parts.is_empty()
                    || self
                        .chunks
                        .try_request(fetcher, segment, &parts, Purpose::NextRead)
            });
        if !is_requested && !layout.is_whole() && !fetcher.has_outline(segment) {
            fetcher.request(segment, &[(Part::Tail, None)], Purpose::NextRead);
        }
    }

    fn parts_of_next_read(
        &self,
        fetcher: &Fetcher,
        segment: &SegmentRef,
        bytes: u64,
    ) -> Option<Vec<Part>> {
        let layout = segment.layout;
        let indexed = || fetcher.indexed_position(&segment.entry, self.next_offset);
        let Some(position) = self.position_in(&segment.entry).or_else(indexed) else {
            let target = Target::Offset(self.next_offset);
            return fetcher.likely_parts(segment, target, bytes, &self.chunks);
        };
        let earned_bytes = bytes.max(self.owner.consumed_bytes() / CONSUMED_PER_WHOLE_BYTE);
        if layout.log_bytes <= earned_bytes && self.chunks.takes_whole(fetcher, segment, position) {
            return Some(layout.parts(0, layout.log_bytes));
        }
        let mut last_start = position.saturating_add(bytes);
        let is_short = self.chunks.share(&fetcher.memory) < bytes;
        if is_short && last_start < layout.log_bytes && !layout.is_whole() {
            // The reader may lack the memory to keep the batch that crosses the limit.
            last_start = fetcher
                .cached_outline(segment)?
                .last_start(position, last_start);
        }
        Some(layout.parts(position, last_start - position + BATCH_HEAD_BYTES as u64))
    }

    /// Moves to the end of a read. Releases the chunks before it, and keeps the later ones.
    pub(super) fn advance(&mut self, read: &ReadEnd, memory: &ReadMemory) {
        let segment = &read.at.segment;
        let position = read.at.position;
        let is_inside = position < segment.layout.log_bytes;
        self.next_offset = read.next_offset;
        self.next_batch_bytes = read.next_batch_bytes;
        self.at = is_inside.then_some((segment.entry.uuid, position));
        self.chunks.release_before(segment, position);
        if self.chunks.share(memory) < SCARCE_CHUNKS * segment.layout.chunk_bytes
            || memory.room() == 0
        {
            self.chunks.trim(segment, position);
        }
        self.chunks.keep_borrowed(memory);
        self.chunks.release_borrowed();
    }

    /// Requests the chunks after the held ones, until the window is full.
    pub(super) fn prefetch(
        &mut self,
        fetcher: &Fetcher,
        keys: &PartitionKeys,
        read: &ReadPosition,
        window: WindowSize,
    ) {
        let max_segments = (SHARED_SEGMENTS / fetcher.memory.readers()).clamp(2, MAX_SEGMENTS);
        let here = || (read.segment.clone(), read.position);
        let (mut segment, mut position) = self.chunks.end().unwrap_or_else(here);
        while self.chunks.kept_bytes() < window.bytes {
            let layout = segment.layout;
            let end = fetcher.estimate_position(&segment.entry, read.end_offset);
            let end = end.unwrap_or(layout.log_bytes);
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
