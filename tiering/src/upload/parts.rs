//! Reads a range, validates its batches, and turns it into the bodies of an upload's requests.

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::{BodyHasher, FileRange, PutBody};
use strandline_env::yield_processor;

use crate::error::TieringError;
use crate::read::budget::{ByteBudget, BytePermit};
use crate::segment_object::{SegmentMetadata, SegmentObjectWriter, SegmentSummary, crc};
use crate::upload::arrivals::Arrivals;
use crate::upload::feed::Feed;
use crate::upload::sizes::UploadPlan;

/// Produces the object's bytes as upload parts. No part is larger than the first.
pub(super) struct PartReader {
    pub(super) writer: SegmentObjectWriter,
    pub(super) feed: Feed,
    pub(super) memory: ByteBudget,
    /// Each streamed part starts with a copy of it.
    pub(super) hasher: BodyHasher,
    pub(super) plan: UploadPlan,
    /// Set if the range is sent while it grows.
    pub(super) arrivals: Option<Arrivals>,
    pub(super) position: u64,
}

/// The state after a part.
pub(super) enum Remainder {
    More(Box<PartReader>),
    /// The bytes of the tail that did not fit into the part.
    Tail(Bytes, Box<SegmentSummary>),
}

/// What a part keeps of the batches that it has read.
enum Kept {
    Pieces(Vec<Bytes>, BytePermit),
    /// The request reads the batches again.
    Checksums(Box<BodyHasher>),
}

pub(super) fn take(from: &mut Bytes, max_bytes: u64) -> Bytes {
    from.split_to(max_bytes.min(from.len() as u64) as usize)
}

impl PartReader {
    /// Waits for records and memory, and reads the next part.
    pub(super) async fn next(mut self: Box<Self>) -> Result<(PutBody, Remainder), TieringError> {
        let part_bytes = self.plan.part_bytes.unwrap_or(u64::MAX);
        if let Some(arrivals) = &mut self.arrivals {
            self.feed.source = arrivals.next_part(self.position, part_bytes).await?;
        }
        // Recompression never adds bytes.
        let left = self.feed.source.size_in_bytes() - self.position;
        let kept = match self.plan.reserved_bytes {
            Some(most) => Kept::Pieces(Vec::new(), self.memory.acquire(left.min(most)).await),
            None => Kept::Checksums(Box::new(self.hasher.clone())),
        };
        let read = strandline_env::spawn_blocking(move || self.read(part_bytes, kept));
        read.await.map_err(|_| TieringError::Cancelled)?
    }

    fn read(
        mut self: Box<Self>,
        part_bytes: u64,
        mut kept: Kept,
    ) -> Result<(PutBody, Remainder), TieringError> {
        let source = Arc::clone(&self.feed.source);
        let base_offset = source.base_offset();
        let start = self.position;
        let limit = start.saturating_add(part_bytes);
        let mut batches_crc = 0;
        self.writer.set_max_lateness(source.max_lateness_ms());
        while self.position < limit && !self.feed.is_done() {
            let bytes = self.feed.next(limit - self.position)?;
            let pushed = self.writer.push(&bytes);
            let crc = pushed.map_err(|why| TieringError::DamagedSource { base_offset, why })?;
            batches_crc = crc::join(batches_crc, crc, bytes.len());
            self.position += bytes.len() as u64;
            kept.push(bytes);
            yield_processor();
        }
        let end = self.position;
        let (tail, rest) = if self.feed.is_done() {
            let (mut tail, summary) = self.finish()?;
            let first = take(&mut tail, limit - end);
            (first, Remainder::Tail(tail, Box::new(summary)))
        } else {
            (Bytes::new(), Remainder::More(self))
        };
        let crc = crc32c::crc32c_append(batches_crc, &tail);
        kept.push(tail.clone());
        let body = match kept {
            Kept::Pieces(pieces, reservation) => PutBody::reserved(pieces, crc, reservation),
            Kept::Checksums(hasher) => {
                let batches = FileRange {
                    read_at: Arc::new(move |position, into| source.read_at(position, into)),
                    positions: start..end,
                    crc32c: batches_crc,
                };
                PutBody::of_file(batches, tail, crc, *hasher)
            }
        };
        Ok((body, rest))
    }

    /// Returns the object's tail.
    fn finish(self: Box<Self>) -> Result<(Bytes, SegmentSummary), TieringError> {
        let source = &self.feed.source;
        let base_offset = source.base_offset();
        let damaged = |why| TieringError::DamagedSource { base_offset, why };
        let epochs = source.leader_epochs();
        if source.is_local_log() {
            self.writer.check_epochs(&epochs).map_err(damaged)?;
        }
        // The check of a local index reads its whole segment, and only an abort marker has an entry.
        let aborted = match source.is_local_log() && !self.writer.may_have_aborts() {
            true => Vec::new(),
            false => source.aborted_transactions()?,
        };
        let metadata = SegmentMetadata {
            aborted,
            epochs,
            producer_snapshot: source.producer_snapshot()?,
        };
        let finished = self.writer.finish(source.next_offset(), metadata);
        finished.map_err(damaged)
    }
}

impl Kept {
    fn push(&mut self, bytes: Bytes) {
        match self {
            _ if bytes.is_empty() => {}
            Self::Pieces(pieces, _) => pieces.push(bytes),
            Self::Checksums(hasher) => hasher.update(&bytes),
        }
    }
}
