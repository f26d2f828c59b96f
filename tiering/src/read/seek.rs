//! Finds a position in a segment, and requests the chunks there in the same round trip.

use std::ops::Range;

use strandline_records::BATCH_HEAD_BYTES;
use strandline_types::Offset;

use super::cutoff::Cutoff;
use super::fetcher::Fetcher;
use super::plan::Part;
use super::reader_chunks::ReaderChunks;
use super::segment::SegmentRef;
use crate::error::TieringError;
use crate::manifest::SegmentEntry;
use crate::segment_object::SegmentTail;
use crate::segment_object::seek_hints::{SEEK_HINTS_TAG, SeekHints};

/// Hints are too vague if their range would take more requests than this.
const MAX_REQUESTS: u64 = 8;

/// The record to find.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    Offset(Offset),
    /// The first record that has at least this timestamp and this offset.
    Timestamp(i64, Offset),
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
        chunks: &mut ReaderChunks,
    ) -> Result<u64, TieringError> {
        if let Some(tail) = self.tails.get(segment.entry.uuid) {
            return Ok(target.position(&tail));
        }
        if let Some(parts) = self.likely_parts(segment, target, bytes, chunks) {
            // The guess only saves a round trip, so it does not wait for memory.
            let cutoff = Cutoff::default();
            cutoff.trigger();
            chunks.demand(self, segment, parts, &cutoff).await;
        }
        Ok(target.position(&*self.tail(segment).await?))
    }

    /// Returns a batch position at or before `offset`, if the segment's indexes are cached.
    pub(crate) fn indexed_position(&self, entry: &SegmentEntry, offset: Offset) -> Option<u64> {
        let tail = self.tails.get(entry.uuid)?;
        Some(tail.position_for_offset(offset))
    }

    /// Returns a position at or before the batch with `offset`, if one is known without I/O.
    pub(crate) fn estimate_position(&self, entry: &SegmentEntry, offset: Offset) -> Option<u64> {
        if offset > entry.last_offset {
            return Some(entry.log_bytes);
        }
        let target = Target::Offset(offset);
        let hinted = || Some(target.bounds(&hints(entry)?, entry.base_offset).start);
        let position = self.indexed_position(entry, offset).or_else(hinted)?;
        Some(position.min(entry.log_bytes))
    }

    /// Returns the parts that the read may need. Returns `None` if the hints are missing or too
    /// vague, or if the reader could not keep the chunks that the read leaves.
    pub(crate) fn likely_parts(
        &self,
        segment: &SegmentRef,
        target: Target,
        bytes: u64,
        chunks: &ReaderChunks,
    ) -> Option<Vec<Part>> {
        let entry = &segment.entry;
        let layout = segment.layout;
        if layout.is_whole() {
            return Some(vec![Part::Whole]);
        }
        let (start, width) = match hints(entry) {
            Some(hints) => {
                let bounds = target.bounds(&hints, entry.base_offset);
                let step = u64::from(hints.step_bytes) + BATCH_HEAD_BYTES as u64;
                (bounds.start, bounds.end - bounds.start + step)
            }
            None if self.is_small(segment) => (0, layout.log_bytes),
            None => return None,
        };
        let is_lookup = matches!(target, Target::Timestamp(..));
        let is_useful = width <= MAX_REQUESTS * self.request_bytes
            && (is_lookup || 2 * width <= chunks.share(&self.memory));
        is_useful.then(|| layout.parts(start, width.saturating_add(bytes)))
    }
}

fn hints(entry: &SegmentEntry) -> Option<SeekHints> {
    SeekHints::decode(entry.tagged.get(SEEK_HINTS_TAG)?).ok()
}
