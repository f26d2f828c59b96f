//! Checks a partition's update before its cut is committed, and a restore before it deletes or serves a log. Rules: H-3, H-4.
//!
//! The checks share no code with the decisions. This module does no I/O.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_types::Offset;

use crate::cut::{CutLog, ObjectId, Piece, StoredObject};
use crate::layout::LogEnd;
use crate::update::{Resume, Update};

/// A broken invariant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// Pieces must ascend, and hold only committed records.
    #[error(
        "a piece with the offsets {0:?} is empty, overlaps an earlier one, or is not committed"
    )]
    Misplaced(Range<Offset>),
    /// A partition that is not marked as stale must have all records that its leader has.
    #[error("the cut would claim the offsets {0:?}, but lack their records")]
    Incomplete(Range<Offset>),
    /// Only a complete update may replace pieces.
    #[error("an unfinished update would replace the pieces with the offsets {0:?}")]
    Shortened(Range<Offset>),
    /// A sweep is safe only because a cut adds no objects but its own.
    #[error("the piece with the offsets {0:?} is not within a new object of this cut")]
    Foreign(Range<Offset>),
    /// Repacking only moves records to other objects.
    #[error("repacking would change the pieces of a partition at the offsets {0:?}")]
    Repacked(Range<Offset>),
    /// A restore may delete only records that it gets back from the bucket.
    #[error("the restore would delete the local offsets {0:?}, which the bucket lacks")]
    Discarded(Range<Offset>),
    /// A restored log must not assign offsets that have records in the bucket.
    #[error("the restored log lacks the offsets {0:?}, which have records in the bucket")]
    Unrestored(Range<Offset>),
}

/// Checks a leader's update. The leader's disk has no records below `local_start`.
pub(crate) fn check_update(
    resume: &Resume,
    update: &Update,
    local_start: Offset,
) -> Result<(), Violation> {
    let log = &update.log;
    let old = &resume.offsets;
    let kept = match update.is_continued {
        true => old.start..update.joined_from.unwrap_or(old.end),
        false => 0..0,
    };
    check_order(kept.end, log)?;
    if log.stale_since_ms.is_some() && !update.is_continued && !old.is_empty() {
        return Err(Violation::Shortened(old.clone()));
    }
    if log.stale_since_ms.is_some() || !log.content.has_records() {
        return Ok(());
    }
    let mut covered = log.log_start_offset.max(log.tiered_end).max(local_start);
    let new = log.pieces.iter().map(Piece::offsets);
    let end = log.end_offset;
    for offsets in std::iter::once(kept)
        .chain(new)
        .chain(std::iter::once(end..end))
    {
        if offsets.start > covered {
            return Err(Violation::Incomplete(covered..offsets.start));
        }
        covered = covered.max(offsets.end);
    }
    Ok(())
}

/// Checks an update on the cut coordinator, which may have got it from any release. `number` is that of the new cut.
pub fn check_received(
    old: &CutLog,
    update: &Update,
    objects: &BTreeMap<ObjectId, StoredObject>,
    number: u64,
) -> Result<(), Violation> {
    let is_kept = |piece: &&Piece| {
        update.is_continued
            && update
                .joined_from
                .is_none_or(|from| piece.base_offset < from)
    };
    let kept = old.pieces.iter().rfind(is_kept);
    check_order(kept.map_or(0, |piece| piece.next_offset), &update.log)?;
    let is_own = |piece: &&Piece| {
        let end = piece.position.saturating_add(piece.bytes);
        piece.object.cut == number
            && objects
                .get(&piece.object)
                .is_some_and(|object| end <= object.bytes)
    };
    let foreign = update.log.pieces.iter().find(|piece| !is_own(piece));
    foreign.map_or(Ok(()), |piece| Err(Violation::Foreign(piece.offsets())))
}

/// Checks that the pieces after a repacking have the same offsets and as many bytes as those before it.
pub(crate) fn check_repacked(before: &[Piece], after: &[Piece]) -> Result<(), Violation> {
    let extent = |pieces: &[Piece]| {
        let start = pieces.first().map_or(0, |piece| piece.base_offset);
        start..pieces.last().map_or(0, |piece| piece.next_offset)
    };
    let bytes = |pieces: &[Piece]| pieces.iter().map(|piece| piece.bytes).sum::<u64>();
    let is_same = extent(before) == extent(after) && bytes(before) == bytes(after);
    is_same
        .then_some(())
        .ok_or_else(|| Violation::Repacked(extent(before)))
}

fn check_order(mut from: Offset, log: &CutLog) -> Result<(), Violation> {
    for offsets in log.pieces.iter().map(Piece::offsets) {
        if offsets.is_empty() || offsets.start < from || offsets.end > log.end_offset {
            return Err(Violation::Misplaced(offsets));
        }
        from = offsets.end;
    }
    Ok(())
}

/// Checks that a log with the `local` offsets may be deleted in favour of one that ends at `end`.
pub fn check_discard(local: Range<Offset>, end: Offset) -> Result<(), Violation> {
    let lost = local.start.max(end)..local.end;
    lost.is_empty()
        .then_some(())
        .ok_or(Violation::Discarded(lost))
}

/// Checks that a restored log may serve. `tiered_end` is the end of its chain, or 0.
pub fn check_restored(
    log: LogEnd,
    cut: Option<&CutLog>,
    tiered_end: Offset,
) -> Result<(), Violation> {
    // Only a leader that came after the cut can have replaced the cut's records.
    let cut = cut.filter(|saved| log.epoch <= saved.leader_epoch.max(Some(saved.last_epoch)));
    let saved_end = cut
        .and_then(|saved| saved.pieces.last())
        .map_or(0, |piece| piece.next_offset);
    let lost = log.offset..tiered_end.max(saved_end);
    lost.is_empty()
        .then_some(())
        .ok_or(Violation::Unrestored(lost))
}
