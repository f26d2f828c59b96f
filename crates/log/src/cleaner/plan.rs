//! Pure functions that compute a log's cleanable range, dirty ratio and segment groups (L-40, L-45,
//! L-49).

use strandline_types::{ArrivalGrace, Offset};

use crate::config::LogConfig;
use crate::segment::SegmentId;

/// The cleaner's view of a segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SegmentFacts {
    pub(crate) base_offset: Offset,
    pub(crate) size: u64,
    /// Maximum timestamp in ms, or the modification time if there is none.
    pub(crate) largest_timestamp: i64,
    /// Maximum timestamp of its first batch in ms, -1 for none.
    pub(crate) first_timestamp: i64,
}

/// The cleaner's view of a log.
#[derive(Debug, Clone)]
pub(crate) struct LogFacts {
    /// All segments except the active one, oldest first.
    pub(crate) sealed: Vec<SegmentFacts>,
    pub(crate) active_base: Offset,
    /// End of the last cleaning, `None` before the first.
    pub(crate) cleaned_to: Option<Offset>,
    pub(crate) log_start: Offset,
    pub(crate) log_end: Offset,
    pub(crate) last_stable: Offset,
}

/// The plan for one cleaning round.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct CleanPlan {
    /// First offset that was never cleaned.
    pub(crate) first_dirty: Offset,
    /// First uncleanable offset. Always the base offset of a segment.
    pub(crate) end: Offset,
    /// Bytes before the dirty part.
    pub(crate) clean_bytes: u64,
    pub(crate) dirty_bytes: u64,
    /// Time in ms by which the oldest dirty record exceeds `max.compaction.lag.ms`, or 0.
    pub(crate) overdue_ms: i64,
}

impl CleanPlan {
    /// Returns the dirty fraction of the cleanable part, 0 to 1.
    pub(crate) fn dirty_ratio(&self) -> f64 {
        match self.clean_bytes + self.dirty_bytes {
            0 => 0.0,
            all => self.dirty_bytes as f64 / all as f64,
        }
    }

    /// Returns true if the log needs cleaning (L-40).
    pub(crate) fn is_due(&self, min_cleanable_dirty_ratio: f64) -> bool {
        self.dirty_bytes > 0
            && (self.overdue_ms > 0 || self.dirty_ratio() > min_cleanable_dirty_ratio)
    }
}

/// Computes the cleanable range of a log.
pub(crate) fn plan(log: &LogFacts, config: &LogConfig, now_ms: i64) -> CleanPlan {
    // L-49: ignore a checkpoint outside the log.
    let in_log = |offset: &Offset| (log.log_start..=log.log_end).contains(offset);
    let first_dirty = log.cleaned_to.filter(in_log).unwrap_or(log.log_start);
    let end = uncleanable_from(log, config, first_dirty, now_ms);
    let ends = log.sealed.iter().skip(1).map(|s| s.base_offset);
    let ends = ends.chain(std::iter::once(log.active_base));
    let mut plan = CleanPlan {
        first_dirty,
        end,
        clean_bytes: 0,
        dirty_bytes: 0,
        overdue_ms: 0,
    };
    let mut oldest = i64::MAX;
    for (segment, next) in log.sealed.iter().zip(ends) {
        if next <= first_dirty {
            plan.clean_bytes += segment.size;
        } else if segment.base_offset < end {
            plan.dirty_bytes += segment.size;
            if segment.first_timestamp > 0 {
                oldest = oldest.min(segment.first_timestamp);
            }
        }
    }
    if oldest < i64::MAX {
        let age = now_ms.saturating_sub(oldest);
        plan.overdue_ms = age.saturating_sub(config.max_compaction_lag_ms).max(0);
    }
    plan
}

/// Returns the base offset of the first uncleanable segment.
///
/// A segment is uncleanable if it is active, extends past the last stable offset, or is too young.
/// The age limit does not apply to segments that were already cleaned.
fn uncleanable_from(
    log: &LogFacts,
    config: &LogConfig,
    first_dirty: Offset,
    now_ms: i64,
) -> Offset {
    let stable = log.last_stable.min(log.active_base);
    let young = now_ms.saturating_sub(config.min_compaction_lag_ms);
    let mut bases = log.sealed.iter().map(|s| s.base_offset).skip(1);
    for segment in &log.sealed {
        let next = bases.next().unwrap_or(log.active_base);
        let is_dirty = next > first_dirty;
        let is_young = config.min_compaction_lag_ms > 0 && segment.largest_timestamp > young;
        if next > stable || (is_dirty && is_young) {
            return segment.base_offset;
        }
    }
    log.active_base
}

/// Returns the index of the dirtiest plan that is due. Each plan is paired with its minimum dirty
/// ratio.
pub(crate) fn dirtiest(plans: &[(CleanPlan, f64)]) -> Option<usize> {
    let due = plans
        .iter()
        .enumerate()
        .filter(|(_, (p, min))| p.is_due(*min));
    due.max_by(|(_, (a, _)), (_, (b, _))| a.dirty_ratio().total_cmp(&b.dirty_ratio()))
        .map(|(at, _)| at)
}

/// The current size of the cleaned segment being written.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GroupFacts {
    pub(crate) base_offset: Offset,
    pub(crate) size: u64,
    /// Number of offset index entries.
    pub(crate) offset_entries: u32,
    pub(crate) time_entries: u32,
    /// One of its segments [expires by its arrival](expires_by_arrival).
    pub(crate) has_late_segment: bool,
}

/// A sealed segment that the cleaner reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SealedView {
    pub(crate) id: SegmentId,
    pub(crate) next_offset: Offset,
    pub(crate) size: u64,
    pub(crate) offset_entries: u32,
    pub(crate) time_entries: u32,
    pub(crate) modified_ms: i64,
    pub(crate) largest_timestamp: i64,
}

/// Returns true if `next` can be merged into the segment being written (`group`), assuming that all
/// records of `next` are kept (L-45).
///
/// The size limits do not apply while `group` is empty. The result is then no larger than `next`.
/// Merging also avoids an empty segment, which could not be uploaded.
pub(crate) fn can_merge(group: &GroupFacts, next: &SealedView, config: &LogConfig) -> bool {
    let index_bytes = u64::from(config.segment_index_bytes);
    let fits =
        |a: u32, b: u32, entry: u64| (u64::from(a) + u64::from(b) + 1) * entry <= index_bytes;
    let has_room = group.size + next.size <= config.segment_bytes
        && fits(group.offset_entries, next.offset_entries, 8)
        && fits(group.time_entries, next.time_entries, 12);
    // H-16: the group's records would get the later arrival or timestamp of `next`.
    let renews_arrival = group.has_late_segment || expires_by_arrival(next, config);
    (has_room && !renews_arrival || group.size == 0)
        && next.next_offset - 1 - group.base_offset <= i64::from(i32::MAX)
}

/// Returns true if the segment's records were so old at their arrival that only their grace keeps them (H-16).
pub(crate) fn expires_by_arrival(segment: &SealedView, config: &LogConfig) -> bool {
    let grace = ArrivalGrace::of(config.arrival_window_ms);
    let age_ms = segment
        .modified_ms
        .saturating_sub(segment.largest_timestamp);
    config.delete && age_ms > grace.max_joined_age_ms(config.retention_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> LogConfig {
        LogConfig {
            compact: true,
            delete: false,
            ..LogConfig::default()
        }
    }

    /// Builds segments of 10 offsets with the given sizes. Their first timestamps are 100, 200, …
    fn log(sizes: &[u64]) -> LogFacts {
        let sealed = sizes.iter().zip(0_i64..).map(|(size, i)| SegmentFacts {
            base_offset: i * 10,
            size: *size,
            largest_timestamp: i * 100 + 150,
            first_timestamp: i * 100 + 100,
        });
        let end = sizes.len() as i64 * 10;
        LogFacts {
            sealed: sealed.collect(),
            active_base: end,
            cleaned_to: None,
            log_start: 0,
            log_end: end + 5,
            last_stable: end + 5,
        }
    }

    fn range(log: &LogFacts, config: &LogConfig, now_ms: i64) -> (Offset, Offset, u64, u64) {
        let p = plan(log, config, now_ms);
        (p.first_dirty, p.end, p.clean_bytes, p.dirty_bytes)
    }

    // L-40
    #[test]
    fn active_segment_and_unstable_offsets_are_uncleanable() {
        let mut facts = log(&[1, 2, 4]);
        assert_eq!(range(&facts, &config(), 0), (0, 30, 0, 7));
        facts.last_stable = 30;
        assert_eq!(range(&facts, &config(), 0), (0, 30, 0, 7));
        facts.last_stable = 29; // inside the third segment
        assert_eq!(range(&facts, &config(), 0), (0, 20, 0, 3));
        facts.last_stable = 3;
        assert_eq!(range(&facts, &config(), 0), (0, 0, 0, 0));
        facts.cleaned_to = Some(20);
        facts.last_stable = 35;
        assert_eq!(range(&facts, &config(), 0), (20, 30, 3, 4));
        assert_eq!(range(&log(&[]), &config(), 0), (0, 0, 0, 0));
    }

    // L-40: min.compaction.lag.ms
    #[test]
    fn young_segment_and_all_later_ones_are_uncleanable() {
        let young = LogConfig {
            min_compaction_lag_ms: 100,
            ..config()
        };
        let mut facts = log(&[1, 2, 4]); // largest timestamps: 150, 250, 350
        assert_eq!(range(&facts, &young, 450), (0, 30, 0, 7));
        assert_eq!(range(&facts, &young, 449), (0, 20, 0, 3));
        assert_eq!(range(&facts, &young, 349), (0, 10, 0, 1));
        facts.cleaned_to = Some(20); // cleaned before the lag was configured
        assert_eq!(range(&facts, &young, 0), (20, 20, 3, 0));
    }

    // L-40
    #[test]
    fn log_is_due_by_dirty_ratio_or_max_lag() {
        let mut facts = log(&[6, 4]);
        facts.cleaned_to = Some(10);
        let p = plan(&facts, &config(), 1 << 40);
        assert_eq!((p.dirty_ratio(), p.overdue_ms), (0.4, 0));
        assert!(p.is_due(0.3) && !p.is_due(0.4));
        let strict = LogConfig {
            max_compaction_lag_ms: 50,
            ..config()
        };
        assert!(!plan(&facts, &strict, 250).is_due(1.0)); // oldest dirty timestamp: 200
        let late = plan(&facts, &strict, 253);
        assert!(late.overdue_ms == 3 && late.is_due(1.0));
        facts.cleaned_to = Some(20);
        assert!(!plan(&facts, &strict, 1 << 40).is_due(0.0)); // nothing is dirty
    }

    // L-49
    #[test]
    fn a_checkpoint_outside_the_log_is_ignored() {
        let mut facts = log(&[1, 1]);
        facts.log_start = 5;
        for (checkpoint, first_dirty) in [(4, 5), (5, 5), (25, 25), (26, 5)] {
            facts.cleaned_to = Some(checkpoint);
            assert_eq!(plan(&facts, &config(), 0).first_dirty, first_dirty);
        }
    }

    // L-40
    #[test]
    fn dirtiest_log_is_cleaned_first() {
        let with = |clean_bytes, dirty_bytes, overdue_ms| CleanPlan {
            first_dirty: 0,
            end: 1,
            clean_bytes,
            dirty_bytes,
            overdue_ms,
        };
        let all = [
            (with(1, 4, 0), 0.5),
            (with(0, 9, 0), 1.0),
            (with(1, 9, 0), 0.5),
            (with(9, 1, 0), 0.5),
        ];
        assert_eq!(dirtiest(&all), Some(2)); // plan 1 does not exceed its minimum ratio
        assert_eq!(dirtiest(&all[3..]), None);
        assert_eq!(dirtiest(&[(with(9, 1, 7), 0.5)]), Some(0));
        assert_eq!(dirtiest(&[(with(9, 0, 7), 0.5)]), None);
    }

    // L-45
    #[test]
    fn segments_merge_only_within_segment_limits() {
        let config = LogConfig {
            segment_bytes: 100,
            segment_index_bytes: 240,
            ..config()
        };
        let group = GroupFacts {
            base_offset: 10,
            size: 60,
            offset_entries: 19,
            time_entries: 9,
            has_late_segment: false,
        };
        let next = SealedView {
            id: SegmentId {
                base_offset: 900,
                incarnation: 0,
            },
            modified_ms: 0,
            largest_timestamp: 0,
            next_offset: 1000,
            size: 40,
            offset_entries: 10,
            time_entries: 10,
        };
        assert!(can_merge(&group, &next, &config));
        // H-16
        let deleting = LogConfig {
            delete: true,
            retention_ms: 700,
            arrival_window_ms: 100,
            ..config
        };
        let joins = |modified_ms| {
            can_merge(
                &group,
                &SealedView {
                    modified_ms,
                    ..next
                },
                &deleting,
            )
        };
        assert!(joins(600) && !joins(601));
        let late = GroupFacts {
            has_late_segment: true,
            ..group
        };
        assert!(!can_merge(&late, &next, &deleting));
        assert!(!can_merge(
            &group,
            &SealedView { size: 41, ..next },
            &config
        ));
        assert!(!can_merge(
            &group,
            &SealedView {
                offset_entries: 11,
                ..next
            },
            &config
        ));
        assert!(!can_merge(
            &group,
            &SealedView {
                time_entries: 11,
                ..next
            },
            &config
        ));
        let at = |next_offset| SealedView {
            next_offset,
            ..next
        };
        assert!(can_merge(&group, &at(11 + i64::from(i32::MAX)), &config));
        assert!(!can_merge(&group, &at(12 + i64::from(i32::MAX)), &config));
    }
}
