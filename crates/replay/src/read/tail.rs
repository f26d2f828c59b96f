//! Indexes the records after the tiered end, and their transactions. This module does no I/O.
//!
//! Rules: F-30, F-31.

use std::collections::HashMap;
use std::ops::Range;

use strandline_hosting::Aborted;
use strandline_types::{LeaderEpoch, Offset, ProducerId};

use crate::read::outline::{Outline, Slice};

#[derive(Debug, Default)]
pub(super) struct Tail {
    slices: Vec<Slice>,
    pub(super) epochs: Vec<(LeaderEpoch, Offset)>,
    /// Sorted by the offset of the marker, which comes first.
    aborted: Vec<(Offset, Aborted)>,
    /// The first offset of the oldest transaction without a marker.
    pub(super) first_unstable: Option<Offset>,
}

impl Tail {
    /// `open` has the transactions that are open at `start`. The first outline may begin earlier.
    pub(super) fn new<'a>(
        start: Offset,
        open: &[(ProducerId, Offset)],
        outlines: impl Iterator<Item = &'a Outline>,
    ) -> Self {
        let mut open: HashMap<_, _> = open.iter().copied().collect();
        let mut tail = Self::default();
        for outline in outlines {
            tail.slices.extend(
                outline
                    .slices
                    .iter()
                    .filter(|slice| slice.piece.next_offset > start),
            );
            tail.epochs.extend(&outline.epochs);
            for span in outline
                .spans
                .iter()
                .filter(|span| span.last_offset >= start)
            {
                let producer_id = span.producer_id;
                match (
                    open.remove(&producer_id).or(span.first_offset),
                    span.is_aborted,
                ) {
                    (Some(first_offset), None) => drop(open.insert(producer_id, first_offset)),
                    (Some(first_offset), Some(true)) => tail.aborted.push((
                        span.last_offset,
                        Aborted {
                            first_offset,
                            producer_id,
                        },
                    )),
                    (None, _) | (_, Some(false)) => {}
                }
            }
        }
        tail.epochs.dedup_by_key(|start| start.0);
        tail.first_unstable = open.into_values().min();
        tail
    }

    /// Returns the slices that end after `offset`.
    pub(super) fn slices_from(&self, offset: Offset) -> &[Slice] {
        self.slices
            .split_at(
                self.slices
                    .partition_point(|slice| slice.piece.next_offset <= offset),
            )
            .1
    }

    /// Returns the transactions that overlap `offsets`, and have their abort marker in the tail.
    pub(super) fn aborted(&self, offsets: Range<Offset>) -> impl Iterator<Item = Aborted> {
        let earlier = self
            .aborted
            .partition_point(|abort| abort.0 < offsets.start);
        let later = self.aborted.iter().skip(earlier).map(|abort| abort.1);
        later.filter(move |transaction| transaction.first_offset < offsets.end)
    }
}
