//! The pure function that decides when to roll the active segment (L-1…L-4, S-8).

use strandline_records::BatchHeader;

use crate::config::LogConfig;
use crate::segment::Segment;

const SEGMENTS_PER_DISK: u64 = 16;
/// Half of what one upload can join.
const MANY_SEGMENTS: usize = 32;
/// A larger segment is worth its own upload.
const SMALL_BYTES: u64 = 4 << 20;

/// Why a new segment begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RollReason {
    /// The batch would exceed the segment size (L-1).
    Size,
    /// The segment spans too much time (L-2).
    Time,
    /// An index is full (L-3).
    IndexFull,
    /// The relative offset would overflow (L-4).
    OffsetSpan,
}

/// Returns true if a tiered segment takes too much of its disk. It frees space only as a whole, after
/// its upload, and producers need room until then.
pub(crate) fn outgrows_disk(active: &Segment, config: &LogConfig, disk_bytes: u64) -> bool {
    config.tiers_before_deletion() && active.size > disk_bytes / SEGMENTS_PER_DISK
}

/// Returns true if the active segment has outlasted `segment.ms`, because the log has many segments.
pub(crate) fn is_deferred(active: &Segment, segments: usize, config: &LogConfig) -> bool {
    let span_ms = active
        .largest_timestamp()
        .saturating_sub(active.oldest_timestamp());
    active.size > 0 && is_crowded(active, segments, config) && span_ms > config.segment_ms
}

/// No cleaner joins the local segments of a tiered log. With a short `segment.ms`, they would pile up
/// as files, and force an upload whenever one can join no more of them.
fn is_crowded(active: &Segment, segments: usize, config: &LogConfig) -> bool {
    config.tiers_before_deletion() && segments >= MANY_SEGMENTS && active.size < SMALL_BYTES
}

/// Decides whether `incoming` (with its offsets set) needs a new segment. The log has `segments`.
pub(crate) fn should_roll(
    active: &Segment,
    segments: usize,
    incoming: &BatchHeader,
    config: &LogConfig,
    now_ms: i64,
) -> Option<RollReason> {
    if active.size == 0 {
        return None; // an empty segment accepts any batch that passed the size check
    }
    if active.size.saturating_add(incoming.size_in_bytes() as u64)
        > config.effective_segment_bytes()
    {
        return Some(RollReason::Size);
    }
    let waited = if active.first_timestamp >= 0 {
        incoming
            .max_timestamp
            .saturating_sub(active.first_timestamp)
    } else {
        now_ms.saturating_sub(active.created_ms)
    };
    // Timestamps from the future must not keep a tiered log's records on the disk.
    let waited = match config.remote && active.first_timestamp > active.first_append_ms {
        true => waited.max(now_ms.saturating_sub(active.first_append_ms)),
        false => waited,
    };
    let limit_ms = config
        .effective_segment_ms()
        .saturating_sub(active.jitter_ms);
    let may_grow = is_crowded(active, segments, config) && waited <= config.crowded_segment_ms;
    if waited > limit_ms && !may_grow {
        return Some(RollReason::Time);
    }
    if active.is_index_full(config) {
        return Some(RollReason::IndexFull);
    }
    let span = incoming.last_offset().saturating_sub(active.base_offset);
    (span > i64::from(i32::MAX)).then_some(RollReason::OffsetSpan)
}

/// Returns a random number in `[0, bound)`.
pub(crate) fn jitter(bound_ms: i64) -> i64 {
    if bound_ms <= 0 {
        return 0;
    }
    (strandline_env::random::<u64>() >> 1) as i64 % bound_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::batches::BatchSpec;

    fn config() -> LogConfig {
        LogConfig {
            segment_bytes: 1000,
            segment_ms: 500,
            ..LogConfig::default()
        }
    }

    fn header(base: i64, timestamp: i64) -> BatchHeader {
        let mut batch = BatchSpec {
            timestamp,
            size: 100,
            ..BatchSpec::default()
        }
        .build();
        batch.set_offset_and_epoch(base, 0);
        batch.header()
    }

    fn active(timestamp: i64) -> Segment {
        let mut segment = Segment::new(10, 7_000, 0);
        segment.append(&header(10, timestamp), 4096, 7_000);
        segment
    }

    // L-1
    #[test]
    fn rolls_by_size() {
        let mut segment = active(0);
        let h = header(11, 0);
        segment.size = 1000 - h.size_in_bytes() as u64;
        assert_eq!(should_roll(&segment, 1, &h, &config(), 0), None);
        segment.size += 1;
        assert_eq!(
            should_roll(&segment, 1, &h, &config(), 0),
            Some(RollReason::Size)
        );
    }

    // L-2
    #[test]
    fn rolls_by_record_time_minus_jitter() {
        let mut segment = active(2_000);
        let at = |s: &Segment, t| should_roll(s, 1, &header(11, t), &config(), 0);
        assert_eq!(at(&segment, 2_500), None);
        assert_eq!(at(&segment, 2_501), Some(RollReason::Time));
        segment.jitter_ms = 100;
        assert_eq!(at(&segment, 2_401), Some(RollReason::Time));
    }

    // L-2
    #[test]
    fn rolls_by_wall_clock_without_timestamps() {
        let segment = active(-1);
        let at = |now| should_roll(&segment, 1, &header(11, -1), &config(), now);
        assert_eq!(at(7_500), None);
        assert_eq!(at(7_501), Some(RollReason::Time));
        let empty = Segment::new(0, 0, 0);
        assert_eq!(
            should_roll(&empty, 1, &header(0, -1), &config(), 1 << 40),
            None
        );
    }

    // S-8
    #[test]
    fn a_tiered_log_with_many_segments_lets_a_small_one_grow() {
        let tiered = LogConfig {
            remote: true,
            segment_bytes: 1 << 30,
            crowded_segment_ms: 9_000,
            ..config()
        };
        let mut segment = active(0);
        let rolls = |segment: &Segment, segments, config: &LogConfig, at_ms| {
            should_roll(segment, segments, &header(11, at_ms), config, 0).is_some()
        };
        assert!(rolls(&segment, MANY_SEGMENTS - 1, &tiered, 501));
        assert!(!rolls(&segment, MANY_SEGMENTS, &tiered, 9_000));
        assert!(rolls(&segment, MANY_SEGMENTS, &tiered, 9_001));
        let local = LogConfig {
            remote: false,
            ..tiered
        };
        assert!(rolls(&segment, MANY_SEGMENTS, &local, 501));
        assert!(!is_deferred(&segment, MANY_SEGMENTS, &tiered));
        segment.append(&header(11, 501), 4096, 7_000);
        assert!(is_deferred(&segment, MANY_SEGMENTS, &tiered));
        segment.size = SMALL_BYTES;
        assert!(rolls(&segment, MANY_SEGMENTS, &tiered, 502));
    }

    // L-3, L-4
    #[test]
    fn rolls_on_full_index_or_offset_overflow() {
        let mut config = config();
        config.segment_index_bytes = 24;
        let mut segment = active(0);
        assert_eq!(should_roll(&segment, 1, &header(11, 0), &config, 0), None);
        segment.index_max_timestamp(); // fills 1 of 2 entries; the other is kept for the roll
        assert_eq!(
            should_roll(&segment, 1, &header(11, 0), &config, 0),
            Some(RollReason::IndexFull)
        );
        let far = 10 + i64::from(i32::MAX);
        assert_eq!(
            should_roll(&active(0), 1, &header(far, 0), &LogConfig::default(), 0),
            None
        );
        let farther = should_roll(&active(0), 1, &header(far + 1, 0), &LogConfig::default(), 0);
        assert_eq!(farther, Some(RollReason::OffsetSpan));
    }

    #[test]
    fn rolls_early_overrides_segment_bytes() {
        let early = LogConfig {
            rolls_early: true,
            ..LogConfig::default()
        };
        let mut segment = active(0);
        segment.size = early.effective_segment_bytes();
        let h = header(11, 0);
        assert_eq!(
            should_roll(&segment, 1, &h, &early, 0),
            Some(RollReason::Size)
        );
        assert_eq!(should_roll(&segment, 1, &h, &LogConfig::default(), 0), None);
    }

    #[test]
    fn tiered_segment_rolls_despite_future_timestamps_and_on_a_small_disk() {
        let segment = active(90_000);
        let tiered = LogConfig {
            remote: true,
            ..config()
        };
        let at = |config, now| should_roll(&segment, 1, &header(11, 90_000), config, now);
        assert_eq!(at(&tiered, 7_500), None);
        assert_eq!(at(&tiered, 7_501), Some(RollReason::Time));
        assert!(outgrows_disk(&segment, &tiered, 15 * segment.size));
        assert!(!outgrows_disk(&segment, &tiered, 16 * segment.size));
        assert!(!outgrows_disk(&segment, &config(), 0));
    }
}
