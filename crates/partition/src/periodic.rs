//! Decides when rare work, such as a daily sweep, is due.
//!
//! The times depend only on the wall clock and a fixed phase. Restarts and leader changes therefore
//! do not postpone the work, and partitions with different phases do not run it together.

/// After startup or a temporary failure, the work waits for the interval divided by this.
const DELAY_DIVISOR: i64 = 24;

/// The current time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Since the Unix epoch. It can jump.
    pub wall_ms: i64,
    /// Since the broker's start.
    pub monotonic_ms: i64,
}

/// Work that is due once per interval.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Periodic {
    /// The time of the last run, or else of the start.
    last_ms: Option<i64>,
    must_retry: bool,
}

impl Periodic {
    /// Starts the schedule, unless it has started already.
    pub fn start(&mut self, now_ms: i64) {
        self.last_ms.get_or_insert(now_ms);
    }

    /// Returns `true` if a new interval has begun. An interval of 0 is never due.
    pub fn is_due(&self, interval_ms: i64, phase_ms: u32, now: Now) -> bool {
        let Some(last_ms) = self.last_ms else {
            return false;
        };
        let delay_ms = interval_ms / DELAY_DIVISOR;
        if self.must_retry && interval_ms > 0 {
            return now.wall_ms.saturating_sub(last_ms).saturating_abs() >= delay_ms;
        }
        let number = |at_ms: i64| {
            at_ms
                .saturating_add(phase_ms.into())
                .checked_div(interval_ms)
        };
        number(last_ms) != number(now.wall_ms) && now.monotonic_ms >= delay_ms
    }

    /// Records a run. With `must_retry`, the next run is due early.
    pub fn ended(&mut self, now_ms: i64, must_retry: bool) {
        self.last_ms = Some(now_ms);
        self.must_retry = must_retry;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_is_due_at_its_phase_but_not_at_startup() {
        let at = |wall_ms, monotonic_ms| Now {
            wall_ms,
            monotonic_ms,
        };
        let due_at =
            |work: Periodic, from| (from..9999).find(|ms| work.is_due(1000, 300, at(*ms, 50)));
        let mut work = Periodic::default();
        assert_eq!(due_at(work, 0), None);
        work.start(650);
        work.start(800);
        assert!(!work.is_due(1000, 300, at(700, 0)));
        assert_eq!(due_at(work, 650), Some(700));
        work.ended(750, false);
        assert_eq!(due_at(work, 750), Some(1700));
        assert!(!work.is_due(0, 300, at(1700, 50)));
        work.ended(1700, true);
        assert_eq!(due_at(work, 1700), Some(1741));
        work.ended(1741, false);
        assert_eq!(due_at(work, 1741), Some(2700));
    }
}
