//! Remembers that a partition has received records which were already past its retention. Rules: H-16.

use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use strandline_env::Clock;

/// A producer's ordinary delay does not make its records late, however short the retention is.
const MIN_AGE_MS: i64 = 5000;
/// A late batch is reported for at least this long, also if its records get no grace.
const MIN_REPORT_MS: i64 = 3_600_000;

/// The late batches of one partition.
#[derive(Debug)]
pub(crate) struct LateRecords {
    /// A batch whose newest record is older is late.
    max_age_ms: AtomicI64,
    report_ms: AtomicI64,
    seen: Mutex<Option<Seen>>,
}

#[derive(Debug, Clone, Copy)]
struct Seen {
    /// The greatest age of a batch at its arrival.
    age_ms: i64,
    /// When the last late batch arrived.
    monotonic_ms: i64,
}

impl LateRecords {
    pub(crate) fn new() -> Self {
        Self {
            max_age_ms: AtomicI64::new(i64::MAX),
            report_ms: AtomicI64::new(MIN_REPORT_MS),
            seen: Mutex::default(),
        }
    }

    /// Applies `retention.ms`, or -1 for none, and the undo window of new records.
    pub(crate) fn configure(&self, retention_ms: i64, window_ms: i64) {
        let max_age_ms = match retention_ms {
            ..0 => i64::MAX,
            _ => retention_ms.max(MIN_AGE_MS),
        };
        self.max_age_ms.store(max_age_ms, Ordering::Relaxed);
        let report_ms = window_ms.min(max_age_ms).max(MIN_REPORT_MS);
        self.report_ms.store(report_ms, Ordering::Relaxed);
    }

    /// Notes an appended batch. This is on the path of every Produce request.
    #[inline]
    pub(crate) fn note(&self, max_timestamp: i64, now_ms: i64, clock: &Clock) {
        let age_ms = now_ms.wrapping_sub(max_timestamp);
        if age_ms > self.max_age_ms.load(Ordering::Relaxed) && max_timestamp >= 0 {
            self.note_late(age_ms, clock.monotonic_ms());
        }
    }

    #[cold]
    fn note_late(&self, age_ms: i64, monotonic_ms: i64) {
        let mut seen = self.seen.lock();
        let earlier_ms = self.current(*seen, monotonic_ms);
        *seen = Some(Seen {
            age_ms: age_ms.max(earlier_ms.unwrap_or(0)),
            monotonic_ms,
        });
    }

    /// Returns the greatest age of the recent late batches, unless the retention covers it by now.
    pub(crate) fn age_ms(&self, monotonic_ms: i64) -> Option<i64> {
        self.current(*self.seen.lock(), monotonic_ms)
    }

    fn current(&self, seen: Option<Seen>, monotonic_ms: i64) -> Option<i64> {
        let seen = seen?;
        let is_recent = monotonic_ms - seen.monotonic_ms <= self.report_ms.load(Ordering::Relaxed);
        let is_late = seen.age_ms > self.max_age_ms.load(Ordering::Relaxed);
        (is_recent && is_late).then_some(seen.age_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 86_400_000;

    // H-16
    #[test]
    fn a_late_batch_is_reported_until_its_grace_ends_or_the_retention_covers_it() {
        let late = LateRecords::new();
        late.configure(7 * DAY_MS, DAY_MS);
        late.note_late(30 * DAY_MS, 0);
        late.note_late(8 * DAY_MS, 10);
        assert_eq!(late.age_ms(DAY_MS + 10), Some(30 * DAY_MS));
        assert_eq!(late.age_ms(DAY_MS + 11), None);
        late.configure(7 * DAY_MS, 0);
        assert_eq!(late.age_ms(MIN_REPORT_MS), Some(30 * DAY_MS));
        late.configure(30 * DAY_MS, DAY_MS);
        assert_eq!(late.age_ms(10), None);
    }
}
