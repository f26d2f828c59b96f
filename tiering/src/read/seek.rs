//! Finds a position in a segment, and requests the chunks there in the same round trip.

use std::ops::Range;

use strandline_records::BATCH_HEAD_BYTES;
use strandline_types::Offset;

use super::chunk_cache::ChunkHandle;
use super::fill::{Fetcher, SegmentRef};
use super::plan::Part;
use crate::error::TieringError;
use crate::segment_object::SegmentTail;
use crate::segment_object::seek_hints::{SEEK_HINTS_TAG, SeekHints};

/// Maximum number of chunks that a seek requests.
const MAX_CHUNKS: usize = 8;

/// The record to find.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    Offset(Offset),
    /// The first record that has at least this timestamp and this offset.
    Timestamp(i64, Offset),
}

/// Where a reader starts.
#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) position: u64,
    /// Chunks that were already requested.
    pub(crate) handles: Vec<(Part, ChunkHandle)>,
}

impl Start {
    pub(crate) fn at(position: u64) -> Self {
        Self {
            position,
            handles: Vec::new(),
        }
    }
}

impl Target {
    fn position(self, tail: &SegmentTail) -> u64 {
        match self {
            Self::Offset(offset) => tail.position_for_offset(offset),
            Self::Timestamp(timestamp, from) => tail
                .position_for_timestamp(timestamp)
                .max(tail.position_for_offset(from)),
        }
    }

    /// Estimates [`Target::position`] without the tail.
    fn bounds(self, hints: &SeekHints, base_offset: Offset) -> Range<u64> {
        match self {
            Self::Offset(offset) => hints.offsets.bounds(offset - base_offset),
            Self::Timestamp(timestamp, from) => {
                let by_time = hints.times.bounds(timestamp.saturating_sub(1));
                if from <= base_offset {
                    return by_time;
                }
                let by_offset = Self::Offset(from).bounds(hints, base_offset);
                by_time.start.max(by_offset.start)..by_time.end.max(by_offset.end)
            }
        }
    }
}

impl Fetcher {
    /// Returns a batch position at or before `target`, for a read of about `bytes`.
    pub(crate) async fn seek(
        &self,
        segment: &SegmentRef,
        target: Target,
        bytes: u64,
    ) -> Result<Start, TieringError> {
        let parts = self
            .likely_parts(segment, target, bytes)
            .unwrap_or_default();
        let handles: Vec<_> = parts
            .into_iter()
            .take(MAX_CHUNKS)
            .map(|part| (part, self.part(segment, part)))
            .collect();
        let whole = handles.first().filter(|(part, _)| *part == Part::Whole);
        let tail = self
            .tail_from(segment, whole.map(|(_, handle)| handle.clone()))
            .await?;
        Ok(Start {
            position: target.position(&tail),
            handles,
        })
    }

    /// Returns the parts that the read may need, or `None` if the hints are missing or too vague.
    fn likely_parts(&self, segment: &SegmentRef, target: Target, bytes: u64) -> Option<Vec<Part>> {
        let (entry, layout) = (&segment.entry, segment.layout);
        if layout.is_whole() {
            return Some(vec![Part::Whole]);
        }
        let hints = SeekHints::decode(entry.tagged.get(SEEK_HINTS_TAG)?).ok()?;
        let known = self
            .tails
            .get(entry.uuid)
            .map(|tail| target.position(&tail));
        let bounds = match known {
            Some(position) => position..position,
            None => target.bounds(&hints, entry.base_offset),
        };
        let width =
            bounds.end - bounds.start + u64::from(hints.step_bytes) + BATCH_HEAD_BYTES as u64;
        let is_useful = width <= MAX_CHUNKS as u64 * layout.chunk_bytes;
        is_useful.then(|| layout.parts(bounds.start, width.saturating_add(bytes)))
    }
}
