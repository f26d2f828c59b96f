//! Decides when a broker stops using parcels, and when it tests the store again. Rules: Z-6.

use std::time::{Duration, Instant};

use strandline_types::BackoffOptions;

const MAX_FAILURES: u32 = 3;
const SLOW_LATENCY: Duration = Duration::from_millis(400);
const SLOW_BYTES_PER_SECOND: f64 = 40e6;
const BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_secs(2), Duration::from_secs(60));
/// After this time without a fall-back, the next pause is short again.
const SETTLED: Duration = Duration::from_secs(300);

/// Returns `true` if a transfer counts as a failure although it has succeeded. With such times,
/// producers that limit their requests in flight would fall behind, and fail once their buffers are full.
pub(crate) fn is_slow(bytes: usize, time: Duration) -> bool {
    time > SLOW_LATENCY + Duration::from_secs_f64(bytes as f64 / SLOW_BYTES_PER_SECOND)
}

/// Counts the failures in a row of one series of transfers.
#[derive(Debug, Default)]
pub(crate) struct Failures(u32);

impl Failures {
    /// Returns `true` if the broker must stop using parcels.
    pub(crate) fn add(&mut self, has_failed: bool) -> bool {
        self.0 = if has_failed { self.0 + 1 } else { 0 };
        let is_enough = self.0 >= MAX_FAILURES;
        self.0 %= MAX_FAILURES;
        is_enough
    }
}

/// The pauses before the tests. They also grow if the store passes its tests but fails real parcels.
#[derive(Debug, Default)]
pub(crate) struct Pauses {
    count: u32,
    last_began: Option<Instant>,
}

impl Pauses {
    pub(crate) fn next(&mut self, now: Instant) -> Duration {
        self.count = match self.last_began.replace(now) {
            Some(began) if now - began < SETTLED => self.count.saturating_add(1),
            _ => 1,
        };
        BACKOFF.delay(self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Z-6
    #[test]
    fn only_three_failures_in_a_row_stop_the_parcels() {
        let mut failures = Failures::default();
        let stops = [1, 1, 0, 1, 1, 1, 1].map(|outcome| u8::from(failures.add(outcome == 1)));
        assert_eq!(stops, [0, 0, 0, 0, 0, 1, 0]);
    }

    #[test]
    fn pauses_grow_until_the_store_has_worked_for_a_while() {
        let mut pauses = Pauses::default();
        let now = Instant::now();
        let seconds = [(); 7].map(|()| pauses.next(now).as_secs());
        assert_eq!(seconds, [2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(pauses.next(now + SETTLED), BACKOFF.base);
    }
}
