//! Simulated time for the tests of a shard.

use crate::timers::Now;

/// The two clocks differ, so that a test fails if the shard reads the wrong one.
pub const START: Now = Now {
    wall_ms: 1_000_000,
    monotonic_ms: 77,
};

/// A period of simulated time that stops at each of a shard's deadlines.
#[derive(Debug)]
pub struct Period {
    end_ms: i64,
    stops_left: u32,
}

impl Period {
    /// Creates a period that starts at `now`. A shard with `max_stops` deadlines in the period is
    /// in a busy loop.
    pub fn new(now: Now, length_ms: i64, max_stops: u32) -> Self {
        Self {
            end_ms: now.monotonic_ms + length_ms,
            stops_left: max_stops,
        }
    }

    /// Advances `now` to the deadline and returns `true` if the deadline is within the period.
    /// Otherwise, advances `now` to the end of the period.
    ///
    /// # Panics
    ///
    /// Panics if the shard has missed the deadline, or is in a busy loop.
    pub fn advance(&mut self, now: &mut Now, deadline_ms: Option<i64>) -> bool {
        let due_ms = deadline_ms.filter(|deadline_ms| *deadline_ms <= self.end_ms);
        if let Some(due_ms) = due_ms {
            assert!(due_ms > now.monotonic_ms, "a deadline was not handled");
            self.stops_left -= 1;
            assert!(self.stops_left > 0, "the shard is in a busy loop");
        }
        let step_ms = due_ms.unwrap_or(self.end_ms) - now.monotonic_ms;
        now.wall_ms += step_ms;
        now.monotonic_ms += step_ms;
        due_ms.is_some()
    }
}
