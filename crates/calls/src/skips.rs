//! The offsets that a read by time may skip, and the tagged field of ListOffsets that asks for them.
//! Rules: S-9. `docs/formats/broker-requests.md` has the format.

use std::cmp::Reverse;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;
use strandline_types::Offset;

/// The tag of a partition's [`SkipQuery`] in the request, and of its [`Skips`] in the response.
pub const SKIPS_TAG: i32 = 21_342;
/// A response has at most this many ranges per partition.
const MAX_RANGES: usize = 256;

/// Asks which of some offsets have no record with one of the times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkipQuery {
    /// The offsets of the read.
    pub offsets: Range<Offset>,
    /// The wanted timestamps, in ms.
    pub times: RangeInclusive<i64>,
}

impl SkipQuery {
    /// Returns the request's field.
    pub fn encode(&self) -> Bytes {
        let Self { offsets, times } = self;
        encode([offsets.start, offsets.end, *times.start(), *times.end()])
    }

    /// Returns `None` if the field is malformed.
    pub fn decode(field: &[u8]) -> Option<Self> {
        let (&[start, end, first_ms, last_ms], []) = field.as_chunks() else {
            return None;
        };
        Some(Self {
            offsets: Offset::from_be_bytes(start)..Offset::from_be_bytes(end),
            times: i64::from_be_bytes(first_ms)..=i64::from_be_bytes(last_ms),
        })
    }
}

/// Ranges of offsets that are proven to have no wanted record. They ascend, and do not touch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Skips(Arc<[Range<Offset>]>);

impl Skips {
    /// Returns the response's field, with the longest of the ascending `ranges`.
    pub fn encode(mut ranges: Vec<Range<Offset>>) -> Bytes {
        ranges.sort_by_key(|range| Reverse(range.end.saturating_sub(range.start)));
        ranges.truncate(MAX_RANGES);
        ranges.sort_by_key(|range| range.start);
        encode(ranges.iter().flat_map(|range| [range.start, range.end]))
    }

    /// A malformed field proves nothing.
    pub fn decode(field: &[u8]) -> Self {
        let (numbers, rest) = field.as_chunks();
        let numbers = Vec::from_iter(numbers.iter().copied().map(Offset::from_be_bytes));
        let is_valid = rest.is_empty() && numbers.is_sorted_by(|a, b| 0 <= *a && a < b);
        match numbers.as_chunks() {
            (pairs, []) if is_valid => Self(pairs.iter().map(|&[start, end]| start..end).collect()),
            _ => Self::default(),
        }
    }

    /// Returns the first offset from `start` on that must be read.
    pub fn start_from(&self, start: Offset) -> Offset {
        self.around(start).map_or(start, |range| range.end)
    }

    /// Returns the end of the offsets below `end` that must be read.
    pub fn end_below(&self, end: Offset) -> Offset {
        let range = self.around(end.saturating_sub(1));
        range.map_or(end, |range| range.start)
    }

    /// Returns the first skipped offset above `start`.
    pub fn next_skipped(&self, start: Offset) -> Option<Offset> {
        let at = self.0.partition_point(|range| range.start <= start);
        self.0.get(at).map(|range| range.start)
    }

    /// Returns how many of the offsets must be read.
    pub fn count_needed(&self, offsets: Range<Offset>) -> u64 {
        let count = |start: Offset, end: Offset| end.saturating_sub(start).max(0) as u64;
        let each = self.0.iter();
        let skipped =
            each.map(|range| count(range.start.max(offsets.start), range.end.min(offsets.end)));
        count(offsets.start, offsets.end).saturating_sub(skipped.sum())
    }

    fn around(&self, offset: Offset) -> Option<&Range<Offset>> {
        let at = self.0.partition_point(|range| range.end <= offset);
        self.0.get(at).filter(|range| range.start <= offset)
    }
}

fn encode(numbers: impl IntoIterator<Item = i64>) -> Bytes {
    numbers.into_iter().flat_map(i64::to_be_bytes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_offsets_in_a_range_are_skipped() {
        let skips = Skips::decode(&Skips::encode(vec![10..20, 21..30]));
        let offsets = [9, 10, 19, 20, 21, 30, 31];
        assert_eq!(
            offsets.map(|at| skips.start_from(at)),
            [9, 20, 20, 20, 30, 30, 31]
        );
        assert_eq!(
            offsets.map(|at| skips.end_below(at)),
            [9, 10, 10, 10, 21, 21, 31]
        );
        assert_eq!(
            offsets.map(|at| skips.count_needed(5..at)),
            [4, 5, 5, 5, 6, 6, 7]
        );
    }

    #[test]
    fn a_response_keeps_the_longest_ranges() {
        let ranges = (0..1000).map(|at| 10_000 * at..10_001 * at + 1);
        let skips = Skips::decode(&Skips::encode(ranges.collect()));
        assert_eq!(skips.0.len(), MAX_RANGES);
        assert_eq!(skips.start_from(9_990_000), 9_991_000);
    }

    #[test]
    fn a_malformed_field_skips_nothing() {
        for numbers in [&[1, 5, 7][..], &[5, 1], &[1, 5, 5, 9], &[-1, 5]] {
            assert_eq!(Skips::decode(&encode(numbers.to_vec())), Skips::default());
        }
        assert_eq!(Skips::decode(&encode([1, 5])[..15]), Skips::default());
        assert_eq!(SkipQuery::decode(&encode([1, 5, 7])), None);
    }
}
