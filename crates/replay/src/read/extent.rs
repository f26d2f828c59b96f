//! Decides which offsets come from the chain, and which from the cut. This module does no I/O.
//!
//! The chain serves every offset that it has. A piece could have a value whose tombstone compaction
//! has already removed from the chain.

use strandline_recovery::{ChainRange, Content, ExportedLog, Piece};
use strandline_types::{LeaderEpoch, Offset};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) log_start_offset: Offset,
    /// The chain serves the offsets below this one, and the pieces the others.
    pub(super) tail_start: Offset,
    pub(super) pieces: Vec<Piece>,
    /// The offset after the readable records.
    pub(super) end_offset: Offset,
    /// Whether the bucket should have records at that offset.
    pub(super) has_hole: bool,
}

/// Returns `false` if the pieces hold the whole log.
pub(super) fn needs_chain(log: &ExportedLog) -> bool {
    log.content != Content::Compacted || log.tiered_end > 0
}

impl Extent {
    /// `tiered_epoch` is the leader epoch of the chain's last record.
    pub(super) fn of(
        log: &ExportedLog,
        chain: ChainRange,
        tiered_epoch: Option<LeaderEpoch>,
    ) -> Self {
        let log_start_offset = log.log_start_offset.max(chain.log_start_offset);
        let tail_start = chain.end_offset.unwrap_or(0).max(log_start_offset);
        // After an unclean election, the chain can have other records than an older cut.
        let is_same_log = tiered_epoch <= Some(log.last_epoch);
        let (mut pieces, mut end_offset, mut has_hole) = (Vec::new(), tail_start, false);
        for piece in log
            .pieces
            .iter()
            .filter(|it| is_same_log && it.next_offset > tail_start)
        {
            has_hole = piece.base_offset > end_offset
                && (log.content == Content::Untiered || end_offset < log.tiered_end);
            if has_hole {
                break;
            }
            end_offset = piece.next_offset;
            pieces.push(*piece);
        }
        Self {
            log_start_offset,
            tail_start,
            pieces,
            end_offset,
            has_hole: has_hole || end_offset < log.tiered_end,
        }
    }
}
