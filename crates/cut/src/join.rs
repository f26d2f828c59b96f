//! Decides when a leader replaces a partition's small pieces with one piece from its log. This keeps a
//! cut small, however long records wait for tiering. This module does no I/O.
//!
//! A piece of generation g has the records of 16^g cuts. The cut's number says whose turn it is, and the
//! objects' names say how old a piece is, so the format needs no field for this.

use serde::{Deserialize, Serialize};
use strandline_types::{Offset, TopicId};

use crate::cut::{Cut, CutLog};

const FAN_IN: u64 = 16;
const GENERATIONS: u32 = 4;
/// A larger piece is not worth another upload.
const SMALL_BYTES: u64 = 1 << 20;
/// A cut with fewer pieces is small enough: they take about 200 KB.
const MIN_PIECES: usize = 16_384;

/// A request to save a partition's newest pieces again, as one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Join {
    /// The first offset of the first piece.
    pub from: Offset,
    /// Pieces of one generation share objects, which therefore empty together.
    pub generation: u32,
}

/// The joins of the cut after a given one.
#[derive(Debug, Clone, Copy)]
pub struct Joins {
    number: u64,
    are_needed: bool,
}

impl Joins {
    /// Plans the successor of `cut`.
    pub fn after(cut: &Cut) -> Self {
        let pieces: usize = cut.logs().map(|log| log.pieces.len()).sum();
        Self {
            number: cut.number + 1,
            are_needed: pieces >= MIN_PIECES,
        }
    }

    /// Returns the join of a partition, if it is its turn.
    pub fn of(self, topic_id: TopicId, index: i32, log: &CutLog) -> Option<Join> {
        let turn =
            self.number + u64::from(topic_id.0.as_fields().0) + u64::from(index.cast_unsigned());
        let generation = (turn.trailing_zeros() / FAN_IN.ilog2()).min(GENERATIONS);
        if !self.are_needed || generation == 0 {
            return None;
        }
        let since = self.number.saturating_sub(FAN_IN.pow(generation));
        let newest = log.pieces.iter().rev();
        let small =
            newest.take_while(|piece| piece.object.cut > since && piece.bytes < SMALL_BYTES);
        let from = small.skip(1).last()?.base_offset;
        Some(Join { from, generation })
    }
}

impl Join {
    /// Returns `true` if the pieces of `new` have all records that the cut needs of the replaced ones,
    /// which end at `end`.
    pub fn is_covered_by(self, new: &CutLog, end: Offset) -> bool {
        let needed = self.from.max(new.first_needed());
        let covered = new.pieces.iter().try_fold(needed, |at, piece| {
            (self.from..=at)
                .contains(&piece.base_offset)
                .then_some(piece.next_offset.max(at))
        });
        covered >= Some(end)
    }
}
