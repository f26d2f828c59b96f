//! Values that the tests share.

use std::ops::Range;

use strandline_coordinator::Now;
use strandline_share::{Acknowledgements, Demand, Extent, Limits, ShareKey, Verdict};
use strandline_types::TopicId;

pub(crate) const LIMITS: Limits = Limits {
    lock_ms: 100,
    max_deliveries: 5,
    max_locks: 40,
    may_renew: true,
    has_dead_letters: false,
};

pub(crate) fn key() -> ShareKey {
    ShareKey {
        group_id: "g".into(),
        topic_id: TopicId::ZERO,
        partition: 0,
    }
}

pub(crate) fn at(ms: i64) -> Now {
    Now {
        wall_ms: ms,
        monotonic_ms: ms,
    }
}

pub(crate) fn demand(records: i64, is_exact: bool) -> Demand {
    Demand {
        records,
        bytes: usize::MAX,
        is_exact,
        range_length: 500,
        has_records: false,
    }
}

/// Returns batches of `length` records and 100 bytes, from offset 0.
pub(crate) fn batches(count: i64, length: i64) -> Vec<Extent> {
    (0..count)
        .map(|n| Extent {
            offsets: n * length..(n + 1) * length,
            bytes: Some(100),
            is_joined: false,
        })
        .collect()
}

pub(crate) fn verdict(offsets: &Range<i64>, verdict: Verdict) -> Acknowledgements {
    Acknowledgements::parse(
        [(offsets.start, offsets.end - 1, &[verdict as i8][..])],
        true,
    )
    .unwrap()
}
