//! Pure functions that decide which segments local retention deletes (L-30…L-33, L-5, S-20, S-23, H-16).

use strandline_types::{ArrivalGrace, Offset, SegmentTimes};

use crate::config::LogConfig;

/// The properties of a segment that retention uses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SegmentFacts {
    /// Offset after the segment: base of the next one, or the log's end for the active one.
    pub(crate) next_offset: Offset,
    pub(crate) size: u64,
    /// Maximum timestamp, or the modification time if there is none (L-30).
    pub(crate) largest_timestamp: i64,
    /// When its last batch arrived.
    pub(crate) modified_ms: i64,
    /// When its first batch arrived.
    pub(crate) first_append_ms: i64,
    pub(crate) is_active: bool,
}

/// The offsets of a log that retention uses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogFacts {
    pub(crate) log_start: Offset,
    /// Records at or above this offset are never deleted (L-31).
    pub(crate) high_watermark: Offset,
    /// Last offset in the remote tier, inclusive (S-20).
    pub(crate) highest_offset_in_remote_storage: Option<Offset>,
    /// The exceptions from the grace. Its window comes from the log's settings.
    pub(crate) grace: ArrivalGrace,
}

/// The actions of one retention pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct RetentionPlan {
    /// Number of oldest segments to delete. May include the active segment.
    pub(crate) delete: usize,
    /// The active segment is due for deletion, but must be rolled and uploaded first (L-5). Or it
    /// must be rolled so that its grace can end (H-16).
    pub(crate) roll_active: bool,
}

/// Selects segments to delete, from the oldest up to the first that must be kept.
pub(crate) fn plan(
    segments: impl Iterator<Item = SegmentFacts> + Clone,
    log: &LogFacts,
    config: &LogConfig,
    now_ms: i64,
) -> RetentionPlan {
    let total: u64 = segments.clone().map(|s| s.size).sum();
    let (retention_ms, retention_bytes) = config.effective_local_retention();
    let mut excess = match u64::try_from(retention_bytes) {
        Ok(limit) => total.checked_sub(limit),
        Err(_) => None,
    };
    // The deletion of a tiered copy removes no record, so it does not depend on the cleanup policy.
    let is_copy = config.tiers_before_deletion();
    let deletes = config.delete || is_copy;
    let is_older = |at_ms: i64, limit_ms| limit_ms >= 0 && now_ms.saturating_sub(at_ms) > limit_ms;
    let grace = ArrivalGrace {
        // The bucket keeps the records of a copy for their grace.
        window_ms: if is_copy { 0 } else { config.arrival_window_ms },
        ..log.grace
    };
    let mut plan = RetentionPlan::default();
    for segment in segments {
        if segment.is_active && segment.size == 0 {
            break;
        }
        let below_start = segment.next_offset <= log.log_start; // L-30 (c)
        let times = SegmentTimes {
            timestamp: segment.largest_timestamp,
            arrival_ms: segment.modified_ms,
            next_offset: segment.next_offset,
        };
        let start_ms = grace.retention_start_ms(times, retention_ms, now_ms);
        let too_old = deletes && is_older(start_ms, retention_ms)
            || is_copy && is_older(segment.modified_ms, retention_ms);
        let too_much = deletes && excess.is_some_and(|excess| excess >= segment.size);
        let uploaded = !is_copy
            || log
                .highest_offset_in_remote_storage
                .is_some_and(|h| segment.next_offset - 1 <= h);
        let due = below_start || too_old || too_much;
        if due && segment.is_active && config.remote && segment.next_offset <= log.high_watermark {
            let has_expired = config.delete && is_older(start_ms, config.retention_ms);
            let is_worth_upload = segment.size >= config.min_expired_roll_bytes;
            plan.roll_active =
                below_start || too_much || has_expired || uploaded || is_worth_upload;
            break;
        }
        // Each further write would renew the arrival of all its records.
        plan.roll_active = segment.is_active
            && !due
            && deletes
            && is_older(segment.largest_timestamp, retention_ms)
            && is_older(segment.first_append_ms, grace.length_ms(retention_ms));
        let free = below_start || uploaded;
        if !due || !free || segment.next_offset > log.high_watermark {
            break;
        }
        plan.delete += 1;
        excess = excess.map(|e| e.saturating_sub(segment.size));
    }
    plan
}

#[cfg(test)]
mod tests {
    use strandline_types::Exempt;

    use super::*;

    fn facts(sizes: &[u64]) -> Vec<SegmentFacts> {
        let count = sizes.len();
        let segment = |(i, size): (usize, &u64)| SegmentFacts {
            next_offset: (i as i64 + 1) * 10,
            size: *size,
            largest_timestamp: (i as i64 + 1) * 100,
            modified_ms: 500,
            first_append_ms: 490,
            is_active: i + 1 == count,
        };
        sizes.iter().enumerate().map(segment).collect()
    }

    fn log() -> LogFacts {
        LogFacts {
            log_start: 0,
            high_watermark: 1000,
            highest_offset_in_remote_storage: None,
            grace: ArrivalGrace::NONE,
        }
    }

    fn none() -> LogConfig {
        LogConfig {
            retention_ms: -1,
            retention_bytes: -1,
            ..LogConfig::default()
        }
    }

    fn deleted(sizes: &[u64], log: LogFacts, config: &LogConfig, now: i64) -> usize {
        plan(facts(sizes).into_iter(), &log, config, now).delete
    }

    // L-30 (a), L-33
    #[test]
    fn expired_segments_are_deleted() {
        let config = LogConfig {
            retention_ms: 50,
            ..none()
        };
        assert_eq!(deleted(&[5, 5, 5], log(), &config, 150), 0);
        assert_eq!(deleted(&[5, 5, 5], log(), &config, 151), 1);
        assert_eq!(deleted(&[5, 5, 5], log(), &config, 1000), 3);
        assert_eq!(deleted(&[5, 5, 0], log(), &config, 1000), 2); // the empty active one stays
        assert_eq!(deleted(&[5, 5, 5], log(), &none(), 1 << 50), 0);
        let zero = LogConfig {
            retention_ms: 0,
            ..none()
        };
        assert_eq!(deleted(&[5, 5, 5], log(), &zero, 101), 1);
    }

    // H-16
    #[test]
    fn old_records_stay_after_their_arrival_unless_something_else_removes_them() {
        let config = LogConfig {
            retention_ms: 50,
            arrival_window_ms: 20,
            ..none()
        };
        assert_eq!(deleted(&[5, 5, 5], log(), &config, 520), 0);
        assert_eq!(deleted(&[5, 5, 5], log(), &config, 521), 3);
        let small = LogConfig {
            retention_bytes: 10,
            ..config
        };
        assert_eq!(deleted(&[5, 5, 5], log(), &small, 500), 1);
        let trimmed = LogFacts {
            log_start: 20,
            ..log()
        };
        assert_eq!(deleted(&[5, 5, 5], trimmed, &config, 500), 2);
        let settled = LogFacts {
            grace: ArrivalGrace {
                settled_end: 10,
                ..ArrivalGrace::NONE
            },
            ..log()
        };
        assert_eq!(deleted(&[5, 5, 5], settled, &config, 400), 1);
        let exempt = Some(Exempt {
            until_ms: 500,
            end_offset: 0,
        });
        let purged = LogFacts {
            grace: ArrivalGrace {
                exempt,
                ..ArrivalGrace::NONE
            },
            ..log()
        };
        assert_eq!(deleted(&[5, 5, 5], purged, &config, 500), 3);
    }

    // H-16
    #[test]
    fn an_active_segment_of_old_records_rolls_once_its_first_ones_have_had_their_grace() {
        let rolls = |retention_ms, now_ms| {
            let config = LogConfig {
                retention_ms,
                arrival_window_ms: 20,
                ..none()
            };
            plan(facts(&[5]).into_iter(), &log(), &config, now_ms).roll_active
        };
        assert!(!rolls(50, 510) && rolls(50, 511));
        assert!(!rolls(1000, 511));
    }

    // H-16
    #[test]
    fn tiered_copies_do_not_wait_for_the_grace_of_their_records() {
        let (mut config, log) = tiered(50);
        config.retention_ms = 50;
        config.arrival_window_ms = 20;
        assert_eq!(deleted(&[5, 5, 5], log, &config, 500), 2);
        config.remote_copy_disabled = true;
        assert_eq!(deleted(&[5, 5, 5], log, &config, 500), 0);
    }

    // L-30 (b)
    #[test]
    fn size_retention_deletes_only_segments_fully_over_the_limit() {
        let config = |bytes| LogConfig {
            retention_bytes: bytes,
            ..none()
        };
        assert_eq!(deleted(&[5, 5, 5], log(), &config(11), 0), 0);
        assert_eq!(deleted(&[5, 5, 5], log(), &config(10), 0), 1);
        assert_eq!(deleted(&[5, 5, 5], log(), &config(6), 0), 1);
        assert_eq!(deleted(&[5, 5, 5], log(), &config(5), 0), 2);
        assert_eq!(deleted(&[5, 5, 5], log(), &config(0), 0), 3);
    }

    // L-30 (c), L-31
    #[test]
    fn deletes_below_the_log_start_but_never_above_the_high_watermark() {
        let at = |start, hw| LogFacts {
            log_start: start,
            high_watermark: hw,
            ..log()
        };
        assert_eq!(deleted(&[5, 5, 5], at(19, 1000), &none(), 0), 1);
        assert_eq!(deleted(&[5, 5, 5], at(20, 1000), &none(), 0), 2);
        let all = LogConfig {
            retention_bytes: 0,
            ..none()
        };
        assert_eq!(deleted(&[5, 5, 5], at(0, 19), &all, 0), 1);
        let compacted = LogConfig {
            delete: false,
            compact: true,
            ..all
        };
        assert_eq!(deleted(&[5, 5, 5], at(0, 1000), &compacted, 0), 0);
        assert_eq!(deleted(&[5, 5, 5], at(10, 1000), &compacted, 0), 1);
    }

    // S-20, S-23, L-5
    #[test]
    fn tiered_logs_wait_for_the_upload() {
        let config = LogConfig {
            remote: true,
            local_retention_ms: 0,
            local_retention_bytes: -1,
            ..none()
        };
        let up_to = |h| LogFacts {
            highest_offset_in_remote_storage: h,
            ..log()
        };
        assert_eq!(deleted(&[5, 5, 5], up_to(None), &config, 1000), 0);
        assert_eq!(deleted(&[5, 5, 5], up_to(Some(18)), &config, 1000), 1);
        assert_eq!(deleted(&[5, 5, 5], up_to(Some(19)), &config, 1000), 2);
        let all = plan(
            facts(&[5, 5, 5]).into_iter(),
            &up_to(Some(29)),
            &config,
            1000,
        );
        assert_eq!(
            all,
            RetentionPlan {
                delete: 2,
                roll_active: true
            }
        );
        let below = LogFacts {
            log_start: 10,
            ..up_to(None)
        };
        assert_eq!(deleted(&[5, 5, 5], below, &config, 0), 1);
        let no_copy = LogConfig {
            remote_copy_disabled: true,
            retention_ms: 0,
            ..config
        };
        assert_eq!(deleted(&[5, 5, 5], up_to(None), &no_copy, 1000), 2);
    }

    fn tiered(local_retention_ms: i64) -> (LogConfig, LogFacts) {
        let config = LogConfig {
            remote: true,
            local_retention_ms,
            ..none()
        };
        (
            config,
            LogFacts {
                highest_offset_in_remote_storage: Some(19),
                ..log()
            },
        )
    }

    // S-20
    #[test]
    fn tiered_copies_leave_whatever_their_policy_and_timestamps() {
        let (mut config, log) = tiered(50);
        config.delete = false;
        let future = facts(&[5, 5, 5, 5])
            .into_iter()
            .map(|segment| SegmentFacts {
                largest_timestamp: i64::MAX,
                ..segment
            });
        assert_eq!(plan(future.clone(), &log, &config, 550).delete, 0);
        assert_eq!(plan(future.clone(), &log, &config, 551).delete, 2);
        config.local_retention_bytes = 15;
        assert_eq!(plan(future.clone(), &log, &config, 0).delete, 1);
        let only_copy = LogConfig {
            retention_ms: 50,
            ..none()
        };
        assert_eq!(plan(future, &log, &only_copy, 551).delete, 0);
    }

    // L-5
    #[test]
    fn small_segment_is_not_rolled_only_to_leave_the_disk() {
        let (mut config, log) = tiered(50);
        config.min_expired_roll_bytes = 6;
        let rolls =
            |sizes, config: &_| plan(facts(sizes).into_iter(), &log, config, 1000).roll_active;
        assert!(!rolls(&[5, 5, 5], &config));
        assert!(rolls(&[5, 5, 6], &config));
        assert!(rolls(&[5, 5], &config), "it needs no upload");
        config.retention_ms = 600;
        assert!(rolls(&[5, 5, 5], &config), "its records have expired");
    }
}
