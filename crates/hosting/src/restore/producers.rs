//! Decides whether a log may start at the tiered end without the state of its producers. Rules: S-31.
//!
//! Only that state knows the transactions that are open at the tiered end. Without it, their abort
//! markers abort nothing, and consumers get their tiered records as committed.

use strandline_cut::{CutError, CutLog, CutStore};

use crate::restore::chain_log::TieredEnd;

/// Returns why a log must not start at `end`. It may if it has that state, or if the cut shows that no
/// marker follows the tiered records.
pub async fn need_of_producers(
    cut_store: &CutStore,
    saved: Option<&CutLog>,
    end: &TieredEnd,
) -> Result<Option<String>, CutError> {
    let Some(lost) = &end.lost_producers else {
        return Ok(None);
    };
    let pieces = saved.map_or(&[][..], |saved| &saved.pieces);
    let known_end = pieces
        .last()
        .map_or(0, |piece| piece.next_offset)
        .max(end.start.next_offset);
    // A cut shows nothing if it lacks un-tiered records, or is older than the last upload.
    let mut may_have_marker = saved.is_none_or(|saved| saved.end_offset != known_end);
    let mut pieces = pieces.iter();
    while !may_have_marker && let Some(piece) = pieces.next() {
        let batches = cut_store.get_piece(piece).await?;
        may_have_marker = batches
            .iter()
            .any(|batch| batch.header().attributes.is_transactional());
    }
    Ok(may_have_marker.then(|| format!(
        "{lost}; without the open transactions that it lists, aborted records may be served as committed"
    )))
}
