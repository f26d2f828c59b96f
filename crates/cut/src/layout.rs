//! Joins a partition's chain and its pieces, for a rebuild, a restore, an undelete, a replay and
//! `strandline verify`. This module does no I/O. Rules: H-8.

use std::ops::Range;

use strandline_tiering::ManifestView;
use strandline_types::{LeaderEpoch, Offset};

use crate::cut::{Content, CutLog, ObjectId, Piece};

/// The offsets of a partition's manifest chain. The default describes a partition without a chain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ChainRange {
    /// The log start offset in the newest manifest.
    pub log_start_offset: Offset,
    /// The offset after the last segment, if there is one.
    pub end_offset: Option<Offset>,
    /// The leader epoch of the last record whose offset the cut has too, if it is known.
    pub shared_epoch: Option<LeaderEpoch>,
}

impl ChainRange {
    /// Describes a chain for the partition's state in a cut.
    pub fn of(view: &ManifestView, log: &CutLog) -> Self {
        let shared_end = view
            .end_offset()
            .zip(log.pieces.last())
            .map(|(end, piece)| end.min(piece.next_offset));
        Self {
            log_start_offset: view.log_start_offset(),
            end_offset: view.end_offset(),
            shared_epoch: shared_end.and_then(|end| view.epoch_for_offset(end - 1)),
        }
    }

    /// Returns `true` if a later leader has used the offsets of the pieces again.
    pub fn has_other_records(self, log: &CutLog) -> bool {
        !log.pieces.is_empty() && self.shared_epoch > Some(log.last_epoch)
    }

    /// Returns where the chain must end for a kept cut to return its own records, unless the chain has them.
    pub fn end_for_kept(self, log: &CutLog) -> Option<Offset> {
        let first = log.pieces.first()?.base_offset;
        let has_expired = self.log_start_offset > first.max(log.first_needed());
        (self.has_other_records(log) || has_expired).then_some(first)
    }
}

/// The offsets of a rebuilt partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// The first readable offset.
    pub log_start_offset: Offset,
    /// Where the local log starts.
    pub local_start_offset: Offset,
    /// The offset after the last record.
    pub end_offset: Offset,
    /// The pieces of the local log. The first one may begin before it.
    pub pieces: Vec<Piece>,
    /// Records that the chain should have, but lacks.
    pub missing_in_chain: Option<Range<Offset>>,
    /// Records that existed at the cut, and come after all records that remain.
    pub missing_at_end: Option<Range<Offset>>,
    /// Whether records are missing because an object or a chain is lost. Otherwise they were never
    /// saved.
    pub is_damaged: bool,
}

/// The end of a local log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogEnd {
    /// The offset of the next record.
    pub offset: Offset,
    /// The epoch of the last record, if it is known.
    pub epoch: Option<LeaderEpoch>,
    /// Whether the disk has no record.
    pub is_empty: bool,
}

impl LogEnd {
    /// Returns `true` if all records of this log were deleted at the cut. Those of a later leader may have reused the offsets.
    pub fn is_deleted_in(self, saved: &CutLog) -> bool {
        self.offset <= saved.log_start_offset && self.epoch <= saved.leader_epoch
    }

    /// Returns `true` if the cut has records or offsets that come after this log's, or replace them.
    /// `epoch_at` returns the epoch of the log's record at an offset.
    pub fn is_before(
        self,
        saved: &CutLog,
        tiered_end: Offset,
        epoch_at: impl Fn(Offset) -> Option<LeaderEpoch>,
    ) -> bool {
        let last = saved.pieces.last();
        let Some(last) = last.filter(|piece| piece.next_offset > tiered_end) else {
            return (self.is_empty || self.is_deleted_in(saved)) && self.offset < saved.end_offset;
        };
        // Records of a later epoch than the cut's are not always newer. A still later leader may have
        // truncated them elsewhere, and committed the cut's.
        let is_other = self.offset < last.next_offset
            || epoch_at(last.next_offset - 1).is_some_and(|epoch| epoch != saved.last_epoch);
        (self.epoch, self.offset) < (Some(saved.last_epoch), last.next_offset)
            || is_other && self.epoch <= saved.leader_epoch
    }
}

impl Layout {
    /// Combines a partition's state in the cut with its chain. If they have different records, the chain's are newer.
    pub fn of(log: &CutLog, chain: ChainRange, is_lost: impl Fn(ObjectId) -> bool) -> Self {
        let mut log_start_offset = log.log_start_offset.max(chain.log_start_offset);
        // K-4: a log that was compacted on its disk may lack the tombstones of the chain's records.
        let is_whole = log.content == Content::Compacted
            && log.tiered_end == 0
            && log
                .pieces
                .first()
                .is_some_and(|piece| piece.base_offset <= log_start_offset)
            && log.pieces.last().map(|piece| piece.next_offset) > chain.end_offset
            && !log.pieces.iter().any(|piece| is_lost(piece.object));
        let tiered_end = chain.end_offset.filter(|_| !is_whole).unwrap_or(0);
        let covered = tiered_end.max(log_start_offset);
        let is_same_log = is_whole || !chain.has_other_records(log);
        let needed = log
            .pieces
            .iter()
            .filter(|piece| is_same_log && piece.next_offset > covered);
        let resume = needed
            .clone()
            .next()
            .map_or(log.tiered_end, |piece| piece.base_offset);
        let missing_in_chain = non_empty(covered..resume);
        let mut pieces = Vec::new();
        let mut next = resume;
        for piece in needed.clone() {
            // A log that is not tiered may be compacted, or have been.
            let has_hole = log.content == Content::Untiered && piece.base_offset > next;
            if has_hole || is_lost(piece.object) {
                break;
            }
            next = piece.next_offset;
            pieces.push(*piece);
        }
        if missing_in_chain.is_some() && tiered_end <= log_start_offset {
            log_start_offset = resume;
        }
        let mut end_offset = next.max(covered);
        let missing_at_end = non_empty(end_offset..log.end_offset);
        if end_offset == log_start_offset {
            // No record remains, so the log can skip the lost offsets instead of reusing them.
            end_offset = end_offset.max(log.end_offset);
            log_start_offset = end_offset;
        }
        Self {
            log_start_offset,
            local_start_offset: pieces
                .first()
                .map_or(end_offset, |piece| piece.base_offset.max(tiered_end)),
            end_offset,
            is_damaged: missing_in_chain.is_some() || pieces.len() < needed.count(),
            pieces,
            missing_in_chain,
            missing_at_end,
        }
    }

    /// Returns the ranges of lost offsets.
    pub fn missing(&self) -> impl Iterator<Item = &Range<Offset>> {
        self.missing_in_chain.iter().chain(&self.missing_at_end)
    }
}

fn non_empty(range: Range<Offset>) -> Option<Range<Offset>> {
    (!range.is_empty()).then_some(range)
}

#[cfg(test)]
mod tests {
    use super::*;

    // H-3
    // H-8
    #[test]
    fn a_chain_with_other_records_wins_except_against_a_kept_cut() {
        let piece = Piece {
            object: ObjectId::default(),
            position: 0,
            bytes: 1,
            base_offset: 20,
            next_offset: 50,
        };
        let log = CutLog {
            content: Content::Untiered,
            tiered_end: 25,
            end_offset: 50,
            pieces: vec![piece],
            ..CutLog::default()
        };
        let mut chain = ChainRange {
            log_start_offset: 0,
            end_offset: Some(40),
            shared_epoch: Some(1),
        };
        let layout = Layout::of(&log, chain, |_| false);
        assert_eq!(
            (layout.pieces.len(), layout.missing_at_end),
            (0, Some(40..50))
        );
        assert_eq!(chain.end_for_kept(&log), Some(20));
        chain.shared_epoch = Some(0);
        assert_eq!(chain.end_for_kept(&log), None);
    }

    #[test]
    fn the_leader_epoch_decides_whether_the_cut_is_ahead() {
        let piece = Piece {
            object: ObjectId::default(),
            position: 0,
            bytes: 1,
            base_offset: 10,
            next_offset: 20,
        };
        let cut = CutLog {
            end_offset: 20,
            last_epoch: 5,
            pieces: vec![piece],
            ..CutLog::default()
        };
        // The log has the epoch `before` up to offset 20.
        let is_before = |cut: &CutLog, (before, epoch), offset, tiered_end| {
            let end = LogEnd {
                offset,
                epoch: Some(epoch),
                is_empty: false,
            };
            end.is_before(cut, tiered_end, |_| Some(before))
        };
        assert!(is_before(&cut, (5, 5), 19, 10) && is_before(&cut, (4, 4), 99, 10));
        assert!(!is_before(&cut, (5, 5), 20, 10) && !is_before(&cut, (6, 6), 12, 10));
        assert!(!is_before(&cut, (4, 4), 25, 20));
        let cut = CutLog {
            leader_epoch: Some(7),
            ..cut
        };
        assert!(is_before(&cut, (6, 6), 12, 10) && is_before(&cut, (6, 6), 25, 10));
        assert!(!is_before(&cut, (5, 6), 25, 10) && !is_before(&cut, (8, 8), 12, 10));
        let trimmed = CutLog {
            log_start_offset: 20,
            pieces: Vec::new(),
            ..cut
        };
        assert!(is_before(&trimmed, (7, 7), 19, 10));
        assert!(!is_before(&trimmed, (7, 7), 20, 10) && !is_before(&trimmed, (8, 8), 19, 10));
    }
}
