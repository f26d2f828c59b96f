//! The offsets that a search must read, and operations on ascending, disjoint ranges. Rules: SE-10.

use std::ops::Range;

use strandline_types::Offset;

/// The offsets that no index has excluded. Both lists are ascending and disjoint, and have no empty range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidates {
    /// The offsets to read.
    pub ranges: Vec<Range<Offset>>,
    /// Those of them that no index has covered.
    pub unindexed: Vec<Range<Offset>>,
}

impl Candidates {
    /// Returns the candidates of a search without an index.
    pub fn all(offsets: Range<Offset>) -> Self {
        let mut ranges = Vec::new();
        push_range(&mut ranges, offsets);
        Self {
            unindexed: ranges.clone(),
            ranges,
        }
    }

    /// Removes the `covered` offsets that are outside `hits`.
    pub(crate) fn narrow(&mut self, covered: Range<Offset>, hits: &[Range<Offset>]) {
        let covered = std::slice::from_ref(&covered);
        self.ranges = subtract(&self.ranges, &subtract(covered, hits));
        self.unindexed = subtract(&self.unindexed, covered);
    }
}

/// Appends a range that does not start before the last one, and joins the two if they touch.
pub(crate) fn push_range<T: Ord + Copy>(ranges: &mut Vec<Range<T>>, range: Range<T>) {
    match ranges.last_mut() {
        _ if range.is_empty() => {}
        Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
        _ => ranges.push(range),
    }
}

/// Returns the offsets of `ranges` that are not `removed`.
pub(crate) fn subtract(ranges: &[Range<Offset>], removed: &[Range<Offset>]) -> Vec<Range<Offset>> {
    let mut rest = Vec::new();
    for range in ranges {
        let first = removed.partition_point(|hole| hole.end <= range.start);
        let mut start = range.start;
        for hole in removed[first..].iter() {
            if hole.start >= range.end {
                break;
            }
            push_range(&mut rest, start..hole.start);
            start = hole.end;
        }
        push_range(&mut rest, start..range.end);
    }
    rest
}

/// Joins the closest ranges, until at most `limit` remain.
pub(crate) fn coarsen(ranges: Vec<Range<Offset>>, limit: usize) -> Vec<Range<Offset>> {
    let Some(last_joined) = ranges.len().checked_sub(limit.max(1) + 1) else {
        return ranges;
    };
    let pairs = ranges.array_windows().enumerate();
    let mut gaps = Vec::from_iter(pairs.map(|(at, [first, next])| (next.start - first.end, at)));
    let widest = *gaps.select_nth_unstable(last_joined).1;
    let mut joined = Vec::<Range<Offset>>::new();
    for (at, range) in ranges.into_iter().enumerate() {
        match joined.last_mut() {
            Some(last) if (range.start - last.end, at - 1) <= widest => last.end = range.end,
            _ => joined.push(range),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ranges_of(bits: u32) -> Vec<Range<Offset>> {
        let mut ranges = Vec::new();
        let set = (0..32).filter(|at| bits >> at & 1 == 1);
        set.for_each(|at| push_range(&mut ranges, at..at + 1));
        ranges
    }

    proptest! {
        #[test]
        fn subtraction_equals_that_of_sets(all: u32, removed: u32) {
            prop_assert_eq!(subtract(&ranges_of(all), &ranges_of(removed)), ranges_of(all & !removed));
        }

        #[test]
        fn coarse_ranges_keep_every_offset(bits: u32, limit in 1_usize..12) {
            let fine = ranges_of(bits);
            let coarse = coarsen(fine.clone(), limit);
            prop_assert_eq!(coarse.len(), fine.len().min(limit));
            prop_assert!(subtract(&fine, &coarse).is_empty());
        }
    }
}
