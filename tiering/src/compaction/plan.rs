//! Decides whether a chain needs a round of compaction, without any I/O. Rules: L-40.

use strandline_types::Offset;

use crate::manifest::SegmentEntry;
use crate::manifest::cleaning::Cleaning;

/// When a chain is compacted.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CompactionPolicy {
    /// `min.cleanable.dirty.ratio`.
    pub min_dirty_ratio: f64,
    /// `min.compaction.lag.ms`.
    pub min_lag_ms: i64,
    /// The longest time from a segment's upload to its first round, in ms.
    pub max_wait_ms: i64,
    /// No round passes this offset, because the topic's table lacks it.
    pub limit: Offset,
}

/// How much a chain needs compaction.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CompactionPlan {
    /// Where the round ends, if one is due.
    pub due_end: Option<Offset>,
    /// Size of the segments that are old enough, and that no round has read.
    pub dirty_bytes: u64,
    /// Their share of what a round would read, 0 to 1.
    pub dirty_ratio: f64,
    /// By how much one of them has waited too long, or 0.
    pub overdue_ms: i64,
    /// Whether only the limit keeps a round from being due.
    pub is_held: bool,
}

impl CompactionPlan {
    /// Orders the rounds: the most overdue one goes first, and then the dirtiest.
    pub fn urgency(&self) -> i64 {
        let dirt = (self.dirty_ratio * 999.0) as i64;
        self.overdue_ms.saturating_mul(1000).saturating_add(dirt)
    }
}

/// `dirty` has the segments after the last round, and `all_bytes` is the size of the whole chain.
pub(crate) fn plan(
    cleaning: Cleaning,
    dirty: &[SegmentEntry],
    all_bytes: u64,
    policy: CompactionPolicy,
    now_ms: i64,
) -> CompactionPlan {
    let clean_bytes = all_bytes.saturating_sub(dirty.iter().map(|entry| entry.log_bytes).sum());
    let allowed = &dirty[..dirty.partition_point(|entry| entry.last_offset < policy.limit)];
    let [all, limited] =
        [dirty, allowed].map(|entries| unlimited(cleaning, entries, clean_bytes, policy, now_ms));
    let due_end = limited.due_end.filter(|end| *end <= policy.limit);
    CompactionPlan {
        due_end,
        is_held: all.due_end.is_some() && due_end.is_none(),
        ..all
    }
}

fn unlimited(
    cleaning: Cleaning,
    dirty: &[SegmentEntry],
    clean_bytes: u64,
    policy: CompactionPolicy,
    now_ms: i64,
) -> CompactionPlan {
    // A timestamp in the future must not stop compaction.
    let age_ms = |entry: &SegmentEntry| {
        now_ms.saturating_sub(entry.retention_timestamp().min(entry.created_ms))
    };
    let ripe = dirty
        .iter()
        .take_while(|entry| policy.min_lag_ms == 0 || age_ms(entry) >= policy.min_lag_ms);
    let dirty_bytes: u64 = ripe.clone().map(|entry| entry.log_bytes).sum();
    let dirty_ratio = dirty_bytes as f64 / (clean_bytes + dirty_bytes).max(1) as f64;
    let waited_ms = ripe
        .clone()
        .map(|entry| now_ms.saturating_sub(entry.created_ms))
        .max();
    let overdue_ms = waited_ms.map_or(0, |ms| ms.saturating_sub(policy.max_wait_ms).max(0));
    let due_end = if overdue_ms > 0 || dirty_ratio > policy.min_dirty_ratio {
        ripe.last().map(SegmentEntry::next_offset)
    } else {
        // This round leaves out the dirty segments. Their tombstones would force the next one.
        let has_expired = cleaning.horizon_ms.is_some_and(|ms| ms <= now_ms);
        (has_expired && clean_bytes > 0).then_some(cleaning.round_end)
    };
    CompactionPlan {
        is_held: false,
        due_end,
        dirty_bytes,
        dirty_ratio,
        overdue_ms,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_is_due_for_the_ratio_the_lag_or_expired_tombstones() {
        let dirty = [(10, 100), (20, 200)].map(|(base, at_ms)| SegmentEntry {
            log_bytes: 50,
            max_timestamp: i64::MAX,
            ..SegmentEntry::gap(base, base + 9, 0, at_ms)
        });
        let end = |clean: u64, min_lag_ms, max_wait_ms, horizon_ms| {
            let cleaning = Cleaning {
                round_end: 10,
                horizon_ms,
                ..Cleaning::default()
            };
            let policy = CompactionPolicy {
                min_dirty_ratio: 0.5,
                min_lag_ms,
                max_wait_ms,
                limit: Offset::MAX,
            };
            plan(cleaning, &dirty, clean + 100, policy, 300).due_end
        };
        assert_eq!(end(100, 0, 200, Some(301)), None);
        assert_eq!(end(99, 0, 200, None), Some(30));
        assert_eq!(end(100, 0, 199, None), Some(30));
        assert_eq!(end(100, 101, 199, None), Some(20));
        assert_eq!(end(0, 201, 0, Some(0)), None);
        assert_eq!(end(100, 0, 200, Some(300)), Some(10));
        for (limit, due_end) in [(5, None), (19, None), (29, Some(20)), (30, Some(30))] {
            let policy = CompactionPolicy {
                min_dirty_ratio: 0.5,
                min_lag_ms: 0,
                max_wait_ms: 200,
                limit,
            };
            let found = plan(Cleaning::default(), &dirty, 100, policy, 300);
            assert_eq!((found.due_end, found.is_held), (due_end, due_end.is_none()));
        }
    }
}
