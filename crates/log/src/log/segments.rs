//! The number, sizes and ages of a log's segments, on which tiering decides.

use std::sync::Arc;

use strandline_types::Offset;

use crate::local_log::LocalLog;
use crate::roll;

/// Size and age of the part of a log that starts at a given offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogSuffix {
    /// Bytes of the segments that reach beyond the offset.
    pub bytes: u64,
    /// Base offset of the first such segment, or the log end offset if there is none.
    pub first_base: Offset,
    /// Time of the first append to that segment, in ms since the Unix epoch. `None` if there is no
    /// such segment.
    pub first_append_ms: Option<i64>,
    /// Size of that segment.
    pub first_bytes: u64,
    /// The timestamp from which local retention measures the age of that segment.
    pub first_largest_timestamp: i64,
    /// The number of the segments that reach beyond the offset.
    pub segments: usize,
    /// The time that their timestamps cover, in ms.
    pub span_ms: i64,
}

/// Describes a local segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentStatus {
    /// Offset after the segment.
    pub next_offset: Offset,
    /// Size of its batches.
    pub bytes: u64,
    /// When its first batch arrived.
    pub first_append_ms: i64,
    /// Whether it contains the marker of an aborted transaction.
    pub has_aborts: bool,
    /// Whether one of its records has a timestamp.
    pub has_timestamps: bool,
    /// The oldest known timestamp of its first batch, or -1. Without timestamps, its first append.
    pub first_timestamp: i64,
    /// The same for all its batches. It omits late records from before the last start.
    pub smallest_timestamp: i64,
    /// The timestamp from which retention measures its age.
    pub largest_timestamp: i64,
}

/// Describes the local segments of a log.
#[derive(Debug)]
pub struct LogSegments {
    local: Arc<LocalLog>,
}

impl LogSegments {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self { local }
    }

    /// Returns the size of all local segments, including unwritten batches.
    pub fn size_in_bytes(&self) -> u64 {
        self.local.lock_state().segments().size()
    }

    /// Returns the number of local segments, including the active one.
    pub fn count(&self) -> usize {
        self.local.lock_state().segments().len()
    }

    /// Returns `true` if the active segment has outlasted `segment.ms`, because the log has many segments.
    pub fn is_roll_deferred(&self) -> bool {
        let state = self.local.lock_state();
        roll::is_deferred(
            state.segments().active(),
            state.segments().len(),
            state.config(),
        )
    }

    /// Returns the base offset of the active segment. All earlier segments are sealed.
    pub fn active_base_offset(&self) -> Offset {
        self.local.lock_state().segments().active().base_offset
    }

    /// Returns true if the files of all segments but the active one are complete.
    pub fn is_sealed_to_active(&self) -> bool {
        let state = self.local.lock_state();
        state.writer_base() == state.segments().active().base_offset
    }

    /// Describes all segments, oldest first. The last one is the active segment.
    pub fn statuses(&self) -> Vec<SegmentStatus> {
        let state = self.local.lock_state();
        let segments = state.segments().with_ends(self.local.offsets.log_end());
        segments
            .map(|(segment, next_offset)| SegmentStatus {
                next_offset,
                bytes: segment.size,
                first_append_ms: segment.first_append_ms,
                has_aborts: segment.has_aborts,
                has_timestamps: segment.max_timestamp >= 0,
                first_timestamp: segment.oldest_timestamp(),
                smallest_timestamp: segment.smallest_timestamp(),
                largest_timestamp: segment.largest_timestamp(),
            })
            .collect()
    }

    /// Returns the size and age of the segments with data at or after `offset`.
    pub fn suffix_from(&self, offset: Offset) -> LogSuffix {
        let state = self.local.lock_state();
        let mut suffix = LogSuffix {
            first_base: self.local.offsets.log_end(),
            ..LogSuffix::default()
        };
        let has_records = offset < self.local.offsets.log_end();
        let mut oldest_ms = i64::MAX;
        let mut newest_ms = i64::MIN;
        for segment in state.segments().from(offset) {
            if has_records && segment.size > 0 {
                suffix.bytes += segment.size;
                suffix.segments += 1;
                oldest_ms = oldest_ms.min(segment.oldest_timestamp());
                newest_ms = newest_ms.max(segment.largest_timestamp());
                suffix.span_ms = newest_ms.saturating_sub(oldest_ms);
                if suffix.first_append_ms.is_none() {
                    suffix.first_append_ms = Some(segment.first_append_ms);
                    suffix.first_base = segment.base_offset;
                    suffix.first_bytes = segment.size;
                    suffix.first_largest_timestamp =
                        segment.largest_timestamp().min(segment.modified_ms);
                }
            }
        }
        suffix
    }
}
