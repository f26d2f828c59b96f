//! Describes where a partition's records are, from memory alone.

use std::ops::Range;

use strandline_hosting::Partition;
use strandline_types::Offset;

use crate::model::history::Bin;
use crate::model::storage::Span;

const BINS: usize = 60;

/// A segment, or a sealed list of segments. Its offsets are never empty.
pub(crate) struct Extent {
    pub(crate) offsets: Range<Offset>,
    pub(crate) span: Span,
    pub(crate) bytes: u64,
}

/// The extents that consumers can read, oldest first.
pub(crate) struct Extents {
    pub(crate) bucket: Vec<Extent>,
    pub(crate) disk: Vec<Extent>,
}

impl Extent {
    pub(crate) fn new(offsets: Range<Offset>, first_ms: i64, last_ms: i64, bytes: u64) -> Self {
        let to_ms = last_ms.max(0);
        let from_ms = if first_ms < 0 {
            to_ms
        } else {
            first_ms.min(to_ms)
        };
        Self {
            offsets,
            span: Span { from_ms, to_ms },
            bytes,
        }
    }

    /// Estimates the part that is within `range`.
    pub(crate) fn within(&self, range: Range<Offset>) -> Option<Self> {
        let Range { start, end } = self.offsets;
        let offsets = range.start.max(start)..range.end.min(end);
        if offsets.is_empty() {
            return None;
        }
        let share = |of: i128, at: Offset| of * i128::from(at - start) / i128::from(end - start);
        let Span { from_ms, to_ms } = self.span;
        let [first_ms, last_ms] = [offsets.start, offsets.end]
            .map(|at| from_ms + share((to_ms - from_ms).into(), at) as i64);
        let bytes = share(self.bytes.into(), offsets.end) - share(self.bytes.into(), offsets.start);
        Some(Self::new(offsets, first_ms, last_ms, bytes as u64))
    }
}

impl Extents {
    /// Returns `None` if the partition needs a manifest that its leader has not loaded yet.
    pub(crate) fn of(partition: &Partition) -> Option<Self> {
        let offsets = partition.log.offsets();
        let mut bucket = Vec::new();
        let mut disk = Vec::new();
        let readable = |extent: Extent| {
            extent
                .within(offsets.log_start..Offset::MAX)
                .filter(|_| extent.bytes > 0)
        };
        match partition
            .chain()
            .get()
            .filter(|_| partition.config().remote_storage_enable)
        {
            Some(remote) => {
                let view = remote.view();
                for list in view.manifest().sealed.iter() {
                    bucket.extend(readable(Extent::new(
                        list.base_offset..list.last_offset + 1,
                        list.min_timestamp,
                        list.max_timestamp,
                        list.log_bytes,
                    )));
                }
                for segment in view.manifest().inline.iter() {
                    bucket.extend(readable(Extent::new(
                        segment.base_offset..segment.last_offset + 1,
                        segment.min_timestamp,
                        segment.retention_timestamp(),
                        segment.log_bytes,
                    )));
                }
            }
            None if offsets.log_start < offsets.local_log_start => return None,
            None => {}
        }
        let mut start = offsets.local_log_start;
        for segment in partition.log.segments().statuses() {
            // After a restart, the log knows only the newest timestamp of a segment's first batch.
            let copy = bucket.binary_search_by_key(&start, |extent| extent.offsets.start);
            let first_ms = copy.map_or(segment.first_timestamp, |at| bucket[at].span.from_ms);
            disk.extend(readable(Extent::new(
                start..segment.next_offset,
                first_ms,
                segment.largest_timestamp,
                segment.bytes,
            )));
            start = start.max(segment.next_offset);
        }
        Some(Self { bucket, disk })
    }

    pub(crate) fn bucket_end(&self) -> Option<Offset> {
        self.bucket.last().map(|extent| extent.offsets.end)
    }

    pub(crate) fn only_in_bucket(&self) -> impl Iterator<Item = Extent> {
        self.bucket
            .iter()
            .filter_map(|extent| extent.within(0..self.disk_start()))
    }

    pub(crate) fn only_on_disk(&self) -> impl Iterator<Item = Extent> {
        self.disk
            .iter()
            .filter_map(|extent| extent.within(self.bucket_end().unwrap_or(0)..Offset::MAX))
    }

    pub(crate) fn add_to(&self, bins: &mut [Bin]) {
        let both = self
            .bucket
            .iter()
            .filter_map(|extent| extent.within(self.disk_start()..Offset::MAX));
        both.for_each(|extent| spread(&extent, bins, |bin| &mut bin.both_bytes));
        self.only_in_bucket()
            .for_each(|extent| spread(&extent, bins, |bin| &mut bin.only_bucket_bytes));
        self.only_on_disk()
            .for_each(|extent| spread(&extent, bins, |bin| &mut bin.only_disk_bytes));
    }

    fn disk_start(&self) -> Offset {
        self.disk
            .first()
            .map_or(Offset::MAX, |extent| extent.offsets.start)
    }
}

pub(crate) fn span_of(extents: &[Extent]) -> Option<Span> {
    extents
        .iter()
        .fold(None, |all, extent| Span::union(all, Some(extent.span)))
}

/// Returns empty bins that cover the span.
pub(crate) fn bins(span: Span) -> Vec<Bin> {
    let step_ms = span.to_ms.saturating_sub(span.from_ms) / BINS as i64 + 1;
    let edge = |index: usize| {
        span.from_ms
            .saturating_add(step_ms.saturating_mul(index as i64))
    };
    (0..BINS)
        .map(|index| Bin {
            from_ms: edge(index),
            to_ms: edge(index + 1),
            ..Bin::default()
        })
        .collect()
}

/// The outer bins also take the bytes beyond them.
fn spread(extent: &Extent, bins: &mut [Bin], field: fn(&mut Bin) -> &mut u64) {
    let from_ms = i128::from(extent.span.from_ms);
    let mut given = 0;
    let length_ms = i128::from(extent.span.to_ms) - from_ms + 1;
    for bin in bins.iter_mut() {
        let passed_ms = (i128::from(bin.to_ms) - from_ms).clamp(0, length_ms);
        let due = (i128::from(extent.bytes) * passed_ms / length_ms) as u64;
        *field(bin) += due.saturating_sub(given);
        given = due;
    }
    if let Some(last) = bins.last_mut() {
        *field(last) += extent.bytes - given;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sums(bins: &[Bin]) -> [u64; 3] {
        bins.iter().fold([0; 3], |[a, b, c], bin| {
            [
                a + bin.only_bucket_bytes,
                b + bin.both_bytes,
                c + bin.only_disk_bytes,
            ]
        })
    }

    #[test]
    fn each_byte_counts_once_in_its_tier_and_at_its_time() {
        let extents = Extents {
            bucket: vec![Extent::new(0..40, 0, 3999, 4000)],
            disk: vec![Extent::new(30..60, 3000, 5999, 3000)],
        };
        let filled = |from_ms, to_ms| {
            let mut all = bins(Span { from_ms, to_ms });
            extents.add_to(&mut all);
            all
        };
        assert_eq!(sums(&filled(0, 5999)[..20]), [2000, 0, 0]);
        for (from_ms, to_ms) in [(0, 5999), (3500, 3500), (0, i64::MAX)] {
            assert_eq!(sums(&filled(from_ms, to_ms)), [3000, 1000, 2000]);
        }
    }
}
