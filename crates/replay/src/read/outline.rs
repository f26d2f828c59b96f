//! What readers need to know about a piece without its bytes. This module does no I/O.

use std::collections::HashMap;

use strandline_cut::Piece;
use strandline_records::{Batch, BatchHeader, EndTransactionMarker};
use strandline_types::{LeaderEpoch, Offset, ProducerId};

use crate::error::ReadError;

/// A slice ends with the batch that reaches this size.
const SLICE_BYTES: u64 = 1 << 20;

/// Whole batches of a piece, which are downloaded and cached together.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slice {
    pub(super) piece: Piece,
    pub(super) max_timestamp: i64,
}

/// The part of a transaction that is in one piece.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) producer_id: ProducerId,
    /// `None` if the piece has only the marker.
    pub(super) first_offset: Option<Offset>,
    /// The offset of the marker, or else of the last record.
    pub(super) last_offset: Offset,
    /// `None` if the piece has no marker.
    pub(super) is_aborted: Option<bool>,
}

#[derive(Debug, Default)]
pub(super) struct Outline {
    pub(super) slices: Vec<Slice>,
    pub(super) epochs: Vec<(LeaderEpoch, Offset)>,
    /// Sorted by last offset.
    pub(super) spans: Vec<Span>,
}

impl Outline {
    pub(super) fn of(piece: &Piece, batches: &[Batch]) -> Result<Self, ReadError> {
        let mut outline = Self::default();
        let mut open = HashMap::new();
        for batch in batches {
            let header = batch.header();
            outline.add(piece, &header);
            let producer_id = header.producer_id;
            let last_offset = header.last_offset();
            if header.attributes.is_control() {
                let marker = EndTransactionMarker::of_batch(batch)
                    .map_err(|_| ReadError::Transactions(last_offset))?;
                // Compaction empties a marker only after the records of its transaction.
                if let Some(marker) = marker {
                    let first_offset = open
                        .remove(&producer_id)
                        .and_then(|span: Span| span.first_offset);
                    outline.spans.push(Span {
                        producer_id,
                        first_offset,
                        last_offset,
                        is_aborted: Some(!marker.committed),
                    });
                }
            } else if header.attributes.is_transactional() && header.record_count > 0 {
                let new = Span {
                    producer_id,
                    first_offset: Some(header.base_offset),
                    last_offset,
                    is_aborted: None,
                };
                open.entry(producer_id).or_insert(new).last_offset = last_offset;
            }
        }
        outline.spans.extend(open.into_values());
        outline.spans.sort_by_key(|span| span.last_offset);
        Ok(outline)
    }

    fn add(&mut self, whole: &Piece, header: &BatchHeader) {
        let epoch = header.partition_leader_epoch;
        if self.epochs.last().is_none_or(|start| start.0 != epoch) {
            self.epochs.push((epoch, header.base_offset));
        }
        let bytes = header.size_in_bytes() as u64;
        let next_offset = header.next_offset();
        let (position, base_offset) = match self.slices.last_mut() {
            Some(last) if last.piece.bytes < SLICE_BYTES => {
                last.piece.bytes += bytes;
                last.piece.next_offset = next_offset;
                last.max_timestamp = last.max_timestamp.max(header.max_timestamp);
                return;
            }
            Some(Slice { piece, .. }) => (piece.position + piece.bytes, piece.next_offset),
            None => (whole.position, whole.base_offset),
        };
        self.slices.push(Slice {
            piece: Piece {
                object: whole.object,
                position,
                bytes,
                base_offset,
                next_offset,
            },
            max_timestamp: header.max_timestamp,
        });
    }
}
