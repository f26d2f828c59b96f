//! The position and the prefetched chunks of one sequential reader.

use std::sync::Arc;
use std::time::Instant;

use futures::FutureExt;
use strandline_types::Offset;
use uuid::Uuid;

use super::budget::{ByteBudget, BytePermit};
use super::chunk_cache::ChunkHandle;
use super::fill::{Fetcher, SegmentRef};
use super::plan::Part;
use super::window::Window;
use crate::key::PartitionKeys;
use crate::manifest::{ManifestView, SegmentEntry};

/// A reader that is short of memory divides the chunk size by this.
const SMALL_CHUNK_DIVISOR: u64 = 4;

/// One sequential reader.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(super) next_offset: Offset,
    /// The segment and byte position of `next_offset`, if the last read ended inside a segment.
    at: Option<(Uuid, u64)>,
    pub(super) reads: u32,
    pub(super) window: Window,
    pub(super) used: Instant,
    /// Counts this reader among the readers that share the memory.
    pub(super) membership: Option<Arc<()>>,
    has_small_chunks: bool,
    held: Vec<Held>,
}

#[derive(Debug)]
struct Held {
    segment: SegmentRef,
    part: Part,
    handle: ChunkHandle,
    _permit: Arc<BytePermit>,
}

/// How a read ended.
#[derive(Debug)]
pub(crate) struct ReadEnd<'a> {
    pub(crate) fetcher: &'a Fetcher,
    pub(crate) keys: &'a PartitionKeys,
    pub(crate) view: &'a ManifestView,
    pub(crate) next_offset: Offset,
    pub(crate) segment: &'a SegmentRef,
    pub(crate) position: u64,
    /// Size of the returned batches.
    pub(crate) bytes: u64,
    /// The last chunk read, followed by the segment's later chunks that were already requested.
    pub(crate) handles: Vec<(Part, ChunkHandle)>,
}

impl Stream {
    pub(super) fn new(offset: Offset, now: Instant) -> Self {
        Self {
            next_offset: offset,
            at: None,
            reads: 0,
            window: Window::default(),
            used: now,
            membership: None,
            has_small_chunks: false,
            held: Vec::new(),
        }
    }

    /// Divides a segment into chunks of the size that this reader uses.
    pub(crate) fn segment(
        &self,
        fetcher: &Fetcher,
        keys: &PartitionKeys,
        entry: SegmentEntry,
    ) -> SegmentRef {
        if self.has_small_chunks {
            SegmentRef::new(keys, entry, fetcher.chunk_bytes / SMALL_CHUNK_DIVISOR)
        } else {
            fetcher.segment(keys, entry)
        }
    }

    /// Returns the position in `segment` of the reader's next batch, if known.
    pub(crate) fn position_in(&self, segment: &SegmentRef) -> Option<u64> {
        self.at
            .filter(|(uuid, _)| *uuid == segment.entry.uuid)
            .map(|(_, position)| position)
    }

    /// Returns the chunk if the reader holds it.
    pub(crate) fn held(&self, segment: &SegmentRef, part: Part) -> Option<ChunkHandle> {
        let held = self
            .held
            .iter()
            .find(|held| held.part == part && held.segment.layout == segment.layout)?;
        Some(held.handle.clone())
    }

    /// Uses small chunks if two parts do not fit into the reader's `share` of the memory. A chunk
    /// that the reader cannot hold may be downloaded again for every read.
    pub(super) fn choose_chunks(&mut self, share: u64, part_bytes: u64) {
        // A change discards the held chunks, so changing back requires a larger share.
        let parts = if self.has_small_chunks { 3 } else { 2 };
        let is_short = share < parts * part_bytes;
        if std::mem::replace(&mut self.has_small_chunks, is_short) != is_short {
            self.held.clear();
        }
    }

    /// Moves to the end of a read, and releases the chunks before it.
    pub(super) fn advance(&mut self, read: &ReadEnd<'_>, budget: &ByteBudget) {
        let segment = read.segment;
        let is_inside = read.position < segment.layout.log_bytes;
        self.next_offset = read.next_offset;
        self.reads = self.reads.saturating_add(1);
        self.at = is_inside.then_some((segment.entry.uuid, read.position));
        let used = read
            .handles
            .first()
            .and_then(|(part, _)| self.held(segment, *part));
        if used.is_some_and(|handle| handle.has_failed()) {
            // The store has recovered from an outage, in which the later prefetches failed too.
            self.held.clear();
        }
        let here = (segment.entry.last_offset, read.position);
        self.held
            .retain(|held| end_of(&held.segment, held.part) > here);
        // Hold the current chunk, or every small read would fetch it again. Also hold the chunks
        // that this read requested but did not need.
        for (part, handle) in &read.handles {
            if end_of(segment, *part) > here
                && self.held(segment, *part).is_none()
                && let Some(permit) = budget.try_acquire(segment.layout.size(*part))
            {
                self.hold(segment, *part, handle.clone(), Arc::new(permit));
            }
        }
    }

    /// Requests the chunks after the held ones, up to `window` bytes in `max_segments` segments.
    pub(super) fn prefetch(
        &mut self,
        read: &ReadEnd<'_>,
        budget: &ByteBudget,
        window: u64,
        max_segments: usize,
    ) {
        let last = self
            .held
            .iter()
            .max_by_key(|held| end_of(&held.segment, held.part));
        let (mut segment, mut position) = match last {
            Some(held) => (held.segment.clone(), end_of(&held.segment, held.part).1),
            None => (read.segment.clone(), read.position),
        };
        let mut bytes: u64 = self
            .held
            .iter()
            .map(|held| held.segment.layout.size(held.part))
            .sum();
        let mut segments = self
            .held
            .chunk_by(|a, b| a.segment.layout == b.segment.layout)
            .count();
        while bytes < window {
            let layout = segment.layout;
            if position >= layout.log_bytes {
                // Do not wait for a sealed list. It keeps loading, and a later read continues here.
                let next = read.view.segment_for_offset(segment.entry.next_offset());
                let next = next.now_or_never().filter(|_| segments < max_segments);
                let Some(Ok(Some(next))) = next else { return };
                (segment, position) = (self.segment(read.fetcher, read.keys, next), 0);
                segments += 1;
                continue;
            }
            // Limit a request to half the window, so that two can be in flight.
            let chunks = read.fetcher.run_bytes.min(window / 2) / layout.chunk_bytes;
            let parts = layout.parts(layout.part_at(position).1, chunks * layout.chunk_bytes);
            let sizes: Vec<u64> = parts.iter().map(|part| layout.size(*part)).collect();
            bytes += sizes.iter().sum::<u64>();
            if bytes > window {
                return;
            }
            let Some(permits) = budget.try_acquire_each(&sizes) else {
                return;
            };
            let handles = read.fetcher.prefetch(&segment, &parts);
            for ((part, handle), permit) in parts.into_iter().zip(handles).zip(permits) {
                position = layout.range(part).end;
                // The download uses its memory even if the reader leaves.
                let (download, permit) = (handle.clone(), Arc::new(permit));
                self.hold(&segment, part, handle, Arc::clone(&permit));
                read.fetcher
                    .cache
                    .background()
                    .spawn("reserve a prefetch", async move {
                        drop((download.get().await, permit));
                    });
            }
        }
    }

    fn hold(
        &mut self,
        segment: &SegmentRef,
        part: Part,
        handle: ChunkHandle,
        permit: Arc<BytePermit>,
    ) {
        self.held.push(Held {
            segment: segment.clone(),
            part,
            handle,
            _permit: permit,
        });
    }
}

/// Returns where the batches of a part end, as a key that sorts in log order.
fn end_of(segment: &SegmentRef, part: Part) -> (Offset, u64) {
    let end = segment.layout.range(part).end.min(segment.layout.log_bytes);
    (segment.entry.last_offset, end)
}
