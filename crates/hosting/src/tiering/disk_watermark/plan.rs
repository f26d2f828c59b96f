//! Chooses the local segments to delete when a disk is above its watermark.

use std::collections::BTreeMap;

use strandline_log::SegmentStatus;
use strandline_types::Offset;

/// Chooses the oldest segments of all logs until they add up to `bytes`. Returns the position of
/// each affected log, and the offset below which it must delete.
pub(super) fn oldest_first(logs: &[Vec<SegmentStatus>], mut bytes: u64) -> BTreeMap<usize, Offset> {
    let mut all = Vec::new();
    for (log, segments) in logs.iter().enumerate() {
        // A log deletes in offset order, even if the clock was set back.
        let mut time_ms = i64::MIN;
        for segment in segments {
            time_ms = time_ms.max(segment.first_append_ms);
            all.push((time_ms, log, segment.next_offset, segment.bytes));
        }
    }
    all.sort_unstable();
    let mut ends = BTreeMap::new();
    for (_, log, end, size) in all {
        if bytes == 0 {
            break;
        }
        ends.insert(log, end);
        bytes = bytes.saturating_sub(size);
    }
    ends
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deletes_the_oldest_segments_and_no_more_than_needed() {
        let logs = [[10, 40, 5], [20, 30, 50]].map(|times| {
            let segment = |(next_offset, first_append_ms)| SegmentStatus {
                has_timestamps: true,
                first_timestamp: 0,
                smallest_timestamp: 0,
                largest_timestamp: 0,
                next_offset,
                bytes: 100,
                first_append_ms,
                has_aborts: false,
            };
            (1..).zip(times).map(segment).collect()
        });
        let plan = |bytes| Vec::from_iter(oldest_first(&logs, bytes));
        assert_eq!(plan(0), []);
        assert_eq!(plan(100), [(0, 1)]);
        assert_eq!(plan(201), [(0, 1), (1, 2)]);
        assert_eq!(plan(9000), [(0, 3), (1, 3)]);
    }
}
