//! The offsets that a share group has skipped while an undo window hid them. Rules: H-13.

use std::ops::Range;

use strandline_types::Offset;

/// Beyond this, the two oldest ranges become one. The records between them would be delivered again.
const MAX_RANGES: usize = 256;

/// Adds the ranges `open`, and forgets what is below `hidden`. Removes and returns what is above it.
pub(crate) fn update(
    skipped: &mut Vec<Range<Offset>>,
    open: Vec<Range<Offset>>,
    hidden: &Range<Offset>,
) -> Vec<Range<Offset>> {
    for range in open.into_iter().filter(|range| !range.is_empty()) {
        match skipped.last_mut() {
            Some(last) if last.end >= range.start => last.end = range.end,
            _ => skipped.push(range),
        }
    }
    let back = skipped
        .iter()
        .map(|range| range.start.max(hidden.end)..range.end);
    let back = back.filter(|range| !range.is_empty()).collect();
    skipped.retain_mut(|range| {
        *range = range.start.max(hidden.start)..range.end.min(hidden.end);
        range.start < range.end
    });
    limit(skipped);
    back
}

/// Removes offsets that a member has accepted after they were hidden.
pub(crate) fn complete(skipped: &mut Vec<Range<Offset>>, accepted: &Range<Offset>) {
    let first = skipped.partition_point(|range| range.end <= accepted.start);
    let overlapping = first..skipped.partition_point(|range| range.start < accepted.end);
    let rest = skipped[overlapping.clone()]
        .iter()
        .flat_map(|range| [range.start..accepted.start, accepted.end..range.end]);
    let rest = Vec::from_iter(rest.filter(|range| !range.is_empty()));
    skipped.splice(overlapping, rest);
    limit(skipped);
}

fn limit(skipped: &mut Vec<Range<Offset>>) {
    if let Some(excess @ 1..) = skipped.len().checked_sub(MAX_RANGES) {
        skipped[excess].start = skipped[0].start;
        skipped.drain(..excess);
    }
}
