//! Decides which offsets come from the chain, and which from the cut. This module does no I/O.
//!
//! The chain serves every offset that it has. A piece could have a value whose tombstone compaction
//! has already removed from the chain.

use strandline_cut::{ChainRange, Content, CutLog, Layout, Piece};
use strandline_types::Offset;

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
pub(super) fn needs_chain(log: &CutLog) -> bool {
    log.content != Content::Compacted || log.tiered_end > 0
}

impl Extent {
    pub(super) fn of(log: &CutLog, chain: ChainRange) -> Self {
        let layout = Layout::of(log, chain, |_| false);
        // Unlike a restore, a replay does not skip missing records.
        let log_start_offset = log.log_start_offset.max(chain.log_start_offset);
        let tail_start = chain.end_offset.unwrap_or(0).max(log_start_offset);
        let pieces = match layout.missing_in_chain {
            Some(_) => Vec::new(),
            None => layout.pieces,
        };
        Self {
            log_start_offset,
            tail_start,
            end_offset: pieces.last().map_or(tail_start, |piece| piece.next_offset),
            pieces,
            has_hole: layout.is_damaged,
        }
    }
}
