//! Checks the invariants of a manifest before each write and after each read. Rules: T-1, T-3, T-5
//! … T-8 (see the crate's docs).

use std::collections::HashSet;

use strandline_types::Offset;

use crate::manifest::{Manifest, SegmentEntry};
use crate::violation::Violation;

/// Checks that segments have no gaps or overlaps (T-1).
pub(crate) fn check_entries(entries: &[SegmentEntry]) -> Result<(), Violation> {
    let mut expected = None;
    for entry in entries {
        check_contiguous(&mut expected, entry.base_offset, entry.last_offset)?;
    }
    Ok(())
}

fn check_contiguous(
    expected: &mut Option<Offset>,
    base: Offset,
    last: Offset,
) -> Result<(), Violation> {
    if base < 0 || last < base || last == Offset::MAX {
        return Err(Violation::Range { base, last });
    }
    if let Some(expected) = *expected
        && expected != base
    {
        return Err(Violation::Order {
            expected,
            found: base,
        });
    }
    *expected = Some(last + 1);
    Ok(())
}

/// Checks the invariants of a single manifest.
pub(crate) fn check(manifest: &Manifest) -> Result<(), Violation> {
    let mut expected = None;
    for list in &manifest.sealed {
        check_contiguous(&mut expected, list.base_offset, list.last_offset)?;
        if list.removed >= list.count {
            return Err(Violation::NoLiveSegments(list.base_offset));
        }
    }
    for entry in &manifest.inline {
        check_contiguous(&mut expected, entry.base_offset, entry.last_offset)?;
    }
    if let Some(base) = manifest.base_offset()
        && let Some(end) = manifest.end_offset()
    {
        let log_start_offset = manifest.log_start_offset;
        if log_start_offset < base || log_start_offset >= end {
            return Err(Violation::LogStart {
                log_start_offset,
                base,
                end,
            });
        }
    }
    // Epochs must increase. Start offsets may repeat (an epoch without records), but must not
    // decrease.
    for (a, b) in manifest.epochs.iter().zip(manifest.epochs.iter().skip(1)) {
        if a.epoch >= b.epoch || a.start_offset > b.start_offset {
            return Err(Violation::Epochs(b.epoch));
        }
    }
    let to_delete: HashSet<&str> = manifest
        .pending_deletes
        .iter()
        .map(|pending| pending.relative.as_str())
        .collect();
    if !to_delete.is_empty() {
        let lists = manifest.sealed.iter().map(|list| list.relative.clone());
        let live = lists.chain(manifest.inline.iter().map(|entry| entry.name().relative()));
        if let Some(alive) = live
            .into_iter()
            .find(|name| to_delete.contains(name.as_str()))
        {
            return Err(Violation::LiveObjectDeleted(alive));
        }
    }
    Ok(())
}

/// Checks that `after` is a valid successor of `before` (T-3, T-5).
pub(crate) fn check_successor(before: &Manifest, after: &Manifest) -> Result<(), Violation> {
    if after.number != before.number + 1 || after.leader_epoch < before.leader_epoch {
        return Err(Violation::Successor {
            number: after.number,
            epoch: after.leader_epoch,
            before: before.number,
            before_epoch: before.leader_epoch,
        });
    }
    if after.log_start_offset < before.log_start_offset {
        let before = before.log_start_offset;
        let after = after.log_start_offset;
        return Err(Violation::LogStartDecreased { before, after });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::PendingDelete;
    use crate::manifest::tests_support::{entry, manifest};

    #[test]
    fn each_violation_is_detected() {
        assert_eq!(check(&manifest()), Ok(()));
        let mut gap = manifest(); // T-1
        gap.inline.push(entry(31, 40));
        assert_eq!(
            check(&gap),
            Err(Violation::Order {
                expected: 30,
                found: 31
            })
        );
        let mut overlap = manifest(); // T-1
        overlap.inline.push(entry(29, 40));
        assert!(matches!(check(&overlap), Err(Violation::Order { .. })));
        let mut start = manifest(); // T-5
        start.log_start_offset = 30;
        assert!(matches!(check(&start), Err(Violation::LogStart { .. })));
        let mut alive = manifest(); // T-6
        let relative = alive.inline[0].name().relative();
        alive.pending_deletes.push(PendingDelete {
            relative,
            due_ms: 0,
        });
        assert!(matches!(
            check(&alive),
            Err(Violation::LiveObjectDeleted(_))
        ));
        let mut count = manifest(); // T-7
        count.sealed[0].removed = 3;
        assert_eq!(check(&count), Err(Violation::NoLiveSegments(0)));
        let mut next = manifest(); // T-3
        assert!(check_successor(&manifest(), &next).is_err());
        next.number += 1;
        assert_eq!(check_successor(&manifest(), &next), Ok(()));
        next.leader_epoch -= 1;
        assert!(check_successor(&manifest(), &next).is_err());
        next.leader_epoch += 1;
        next.log_start_offset -= 1; // T-5
        assert!(matches!(
            check_successor(&manifest(), &next),
            Err(Violation::LogStartDecreased { .. })
        ));
    }
}
