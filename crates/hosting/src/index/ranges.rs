//! Arithmetic on lists of offset ranges. Each list is ascending, and its ranges are disjoint.

use std::ops::Range;

use strandline_types::Offset;

pub(super) type Ranges = Vec<Range<Offset>>;

/// Returns the non-empty parts of `ranges` that are outside `removed`.
pub(super) fn subtract(
    ranges: impl IntoIterator<Item = Range<Offset>>,
    removed: &[Range<Offset>],
) -> Ranges {
    let mut rest = Ranges::new();
    for Range { mut start, end } in ranges {
        let first = removed.partition_point(|gap| gap.end <= start);
        for gap in removed[first..].iter().take_while(|gap| gap.start < end) {
            push(&mut rest, start..gap.start);
            start = start.max(gap.end);
        }
        push(&mut rest, start..end);
    }
    rest
}

/// Adds a range that starts no earlier than the last one. Joins the two if they touch.
pub(super) fn push(ranges: &mut Ranges, range: Range<Offset>) {
    match ranges.last_mut() {
        _ if range.is_empty() => {}
        Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
        _ => ranges.push(range),
    }
}

/// Returns the offsets that are in any of these ranges, which may be in any order.
pub(super) fn union(mut unordered: Ranges) -> Ranges {
    unordered.sort_by_key(|range| range.start);
    let mut all = Ranges::new();
    for range in unordered {
        push(&mut all, range);
    }
    all
}

pub(super) fn count(ranges: &[Range<Offset>]) -> i64 {
    ranges.iter().map(|range| range.end - range.start).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_bits(bits: u32) -> Ranges {
        let offsets = (0..7).rev().filter(|bit| bits & 1 << bit != 0);
        union(offsets.map(|offset| offset..offset + 1).collect())
    }

    #[test]
    fn subtraction_equals_that_of_sets() {
        for kept in 0..128 {
            for removed in 0..128 {
                let rest = subtract(of_bits(kept), &of_bits(removed));
                assert_eq!(rest, of_bits(kept & !removed));
                assert_eq!(count(&rest), i64::from((kept & !removed).count_ones()));
            }
        }
    }
}
