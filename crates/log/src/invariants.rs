//! What must hold when a log's segments or offsets change. No input can break these rules, but a bug can.
//!
//! The checks share no code with the decisions. This module does no I/O.

use strandline_types::Offset;

use crate::segment::SegmentId;
use crate::segments::Segments;

/// A broken invariant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Violation {
    #[error(
        "the segment at offset {0} would overlap the records before it, or start after the log's end"
    )]
    Misplaced(Offset),
    #[error("the writer would skip to offset {0}, or go back")]
    WriterMisplaced(Offset),
    #[error(
        "the segments below offset {0} would be removed while the writer or the cleaner uses them"
    )]
    RemovedInUse(Offset),
    #[error("the uncommitted records from offset {0} would be removed")]
    RemovedUncommitted(Offset),
    #[error("the records from offset {0} would leave the disk before they are tiered")]
    RemovedUntiered(Offset),
    #[error(
        "the segment at offset {0} would replace other segments than those that it was made from"
    )]
    WrongSwap(Offset),
    #[error(
        "the last stable offset would move to {0}, which is backwards or above the high watermark"
    )]
    LastStableMisplaced(Offset),
    #[error("the writer has reached offset {0}, which is beyond the log's end")]
    WrittenBeyondEnd(Offset),
}

/// The offsets from which the records must stay on the disk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Removal {
    pub(crate) high_watermark: Offset,
    /// The first offset that is neither tiered nor deleted. `None` if the log's retention removes records for good.
    pub(crate) first_untiered: Option<Offset>,
}

fn require(holds: bool, violation: Violation) -> Result<(), Violation> {
    holds.then_some(()).ok_or(violation)
}

pub(crate) fn check_order(segments: &Segments, log_end: Offset) -> Result<(), Violation> {
    let active = segments.active().base_offset;
    segments.with_ends(log_end).try_for_each(|(segment, end)| {
        let base = segment.base_offset;
        require(
            base < end || base == end && base == active,
            Violation::Misplaced(base),
        )
    })
}

pub(crate) fn check_roll(
    segments: &Segments,
    base: Offset,
    log_end: Offset,
) -> Result<(), Violation> {
    require(
        base > segments.active().base_offset && base >= log_end,
        Violation::Misplaced(base),
    )
}

pub(crate) fn check_writer(segments: &Segments, from: Offset, to: Offset) -> Result<(), Violation> {
    let next = segments.floor(from).and_then(|(_, next)| next);
    require(next == Some(to), Violation::WriterMisplaced(to))
}

pub(crate) fn check_removal(
    end: Offset,
    writer_base: Offset,
    is_swapping: bool,
    limits: &Removal,
) -> Result<(), Violation> {
    require(
        end <= writer_base && !is_swapping,
        Violation::RemovedInUse(end),
    )?;
    require(
        end <= limits.high_watermark,
        Violation::RemovedUncommitted(limits.high_watermark),
    )?;
    limits.first_untiered.map_or(Ok(()), |first| {
        require(end <= first, Violation::RemovedUntiered(first))
    })
}

pub(crate) fn check_swap(
    segments: &Segments,
    old: &[SegmentId],
    base: Offset,
) -> Result<(), Violation> {
    let has_same_base = old.first().is_some_and(|first| first.base_offset == base);
    require(
        has_same_base && segments.has(old),
        Violation::WrongSwap(base),
    )
}

/// A consumer may have read all records below the former last stable offset (F-30).
pub(crate) fn check_last_stable(
    from: Offset,
    to: Offset,
    high_watermark: Offset,
) -> Result<(), Violation> {
    require(
        from <= to && to <= high_watermark,
        Violation::LastStableMisplaced(to),
    )
}

pub(crate) fn check_written(end: Offset, log_end: Offset) -> Result<(), Violation> {
    require(end <= log_end, Violation::WrittenBeyondEnd(end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::Segment;

    fn segments(bases: &[Offset]) -> Segments {
        let mut all = std::collections::VecDeque::from_iter(
            bases.iter().map(|base| Segment::new(*base, 0, 0)),
        );
        let active = all.pop_back().unwrap();
        Segments::new(all, active)
    }

    #[test]
    fn segments_ascend_and_only_the_active_one_may_have_no_offsets() {
        assert_eq!(check_order(&segments(&[0, 10]), 10), Ok(()));
        assert_eq!(
            check_order(&segments(&[0, 10]), 9),
            Err(Violation::Misplaced(10))
        );
        assert_eq!(
            check_order(&segments(&[0, 0, 10]), 10),
            Err(Violation::Misplaced(0))
        );
        assert_eq!(check_roll(&segments(&[0, 10]), 15, 15), Ok(()));
        assert_eq!(
            check_roll(&segments(&[0, 10]), 14, 15),
            Err(Violation::Misplaced(14))
        );
        assert_eq!(
            check_roll(&segments(&[0, 10]), 10, 10),
            Err(Violation::Misplaced(10))
        );
    }

    #[test]
    fn the_writer_visits_each_segment_in_order() {
        let all = segments(&[0, 10, 20]);
        assert_eq!(check_writer(&all, 0, 10), Ok(()));
        for (from, to) in [(0, 20), (10, 0), (20, 30)] {
            assert_eq!(
                check_writer(&all, from, to),
                Err(Violation::WriterMisplaced(to))
            );
        }
    }

    // L-31, S-20
    #[test]
    fn only_written_committed_and_tiered_records_leave_the_disk() {
        let limits = |high_watermark, first_untiered| Removal {
            high_watermark,
            first_untiered,
        };
        assert_eq!(check_removal(10, 10, false, &limits(10, Some(10))), Ok(()));
        assert_eq!(check_removal(10, 10, false, &limits(10, None)), Ok(()));
        assert_eq!(
            check_removal(10, 5, false, &limits(10, None)),
            Err(Violation::RemovedInUse(10))
        );
        assert_eq!(
            check_removal(10, 10, true, &limits(10, None)),
            Err(Violation::RemovedInUse(10))
        );
        assert_eq!(
            check_removal(10, 10, false, &limits(9, None)),
            Err(Violation::RemovedUncommitted(9))
        );
        assert_eq!(
            check_removal(10, 10, false, &limits(10, Some(9))),
            Err(Violation::RemovedUntiered(9))
        );
    }

    #[test]
    fn a_swap_replaces_exactly_its_sealed_sources() {
        let all = segments(&[0, 10, 20]);
        let ids = Vec::from_iter(all.iter().map(Segment::id));
        assert_eq!(check_swap(&all, &ids[..2], 0), Ok(()));
        assert_eq!(
            check_swap(&all, &ids[..2], 10),
            Err(Violation::WrongSwap(10))
        );
        assert_eq!(
            check_swap(&all, &ids[1..], 10),
            Err(Violation::WrongSwap(10))
        );
    }

    #[test]
    fn the_offsets_keep_their_order() {
        assert_eq!(check_last_stable(5, 5, 5), Ok(()));
        assert_eq!(
            check_last_stable(5, 4, 9),
            Err(Violation::LastStableMisplaced(4))
        );
        assert_eq!(
            check_last_stable(5, 10, 9),
            Err(Violation::LastStableMisplaced(10))
        );
        assert_eq!(check_written(10, 9), Err(Violation::WrittenBeyondEnd(10)));
    }
}
