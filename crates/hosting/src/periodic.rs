//! Decides when rare work, such as a daily sweep, is due.
//!
//! The times depend only on the wall clock and a fixed phase. Restarts and leader changes therefore
//! do not postpone the work, and partitions with different phases do not run it together.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use strandline_env::Clock;
use strandline_tiering::TieringError;

const UNKNOWN: i64 = i64::MIN;
/// After startup or a temporary failure, the work waits for the interval divided by this.
const DELAY_DIVISOR: i64 = 24;

/// Work that is due once per interval.
#[derive(Debug)]
pub(crate) struct Periodic {
    phase_ms: i64,
    /// The time of the last run, or else of the first check.
    last_ms: AtomicI64,
    must_retry: AtomicBool,
}

impl Periodic {
    pub(crate) fn new(phase_ms: u32) -> Self {
        Self {
            phase_ms: phase_ms.into(),
            last_ms: AtomicI64::new(UNKNOWN),
            must_retry: AtomicBool::new(false),
        }
    }

    /// Returns `true` if a new interval has begun. An interval of 0 is never due.
    pub(crate) fn is_due(&self, interval_ms: i64, now_ms: i64, clock: &Clock) -> bool {
        let last_ms = self.last_ms.load(Ordering::Relaxed);
        if last_ms == UNKNOWN {
            self.done(now_ms);
            return false;
        }
        if self.must_retry.load(Ordering::Relaxed) && interval_ms > 0 {
            return now_ms.saturating_sub(last_ms).saturating_abs() >= interval_ms / DELAY_DIVISOR;
        }
        let number = |at_ms: i64| at_ms.saturating_add(self.phase_ms).checked_div(interval_ms);
        number(last_ms) != number(now_ms) && clock.monotonic_ms() >= interval_ms / DELAY_DIVISOR
    }

    /// Records a run. After a temporary failure, the next run is due early.
    pub(crate) fn ended<T>(&self, now_ms: i64, result: &Result<T, TieringError>) {
        self.done(now_ms);
        let must_retry = result.as_ref().is_err_and(TieringError::is_retriable);
        self.must_retry.store(must_retry, Ordering::Relaxed);
    }

    fn done(&self, now_ms: i64) {
        self.last_ms.store(now_ms, Ordering::Relaxed);
    }

    /// Forgets the last run, because another broker does the work from now on.
    pub(crate) fn reset(&self) {
        self.last_ms.store(UNKNOWN, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn work_is_due_at_its_phase_but_not_at_startup() {
        let (clock, manual) = Clock::manual(0);
        let work = Periodic::new(300);
        let is_due = |now_ms| work.is_due(1000, now_ms, &clock);
        assert!(!is_due(650) && !is_due(700));
        manual.advance(Duration::from_millis(50));
        assert!(!is_due(699) && is_due(700));
        work.done(750);
        assert!(!is_due(1699) && is_due(1700));
        assert!(!work.is_due(0, 1700, &clock));
        work.ended::<()>(1700, &Err(TieringError::Locked));
        assert!(!is_due(1740) && is_due(1741));
        work.ended(1741, &Ok(()));
        assert!(!is_due(2699) && is_due(2700));
    }
}
