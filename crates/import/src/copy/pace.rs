//! This broker's share of the rate limit, and its measured rate. It does no I/O.

use std::time::Duration;

use strandline_types::{Allowance, Rate, millis_or_zero};

const WINDOW: Duration = Duration::from_secs(2);
/// Unused time counts for this long, so that the duration of a fetch does not lower the rate.
const CREDIT: Duration = Duration::from_millis(200);

/// Times are on the monotonic clock.
#[derive(Default)]
pub(super) struct Pace {
    /// In bytes per second. 0 means no limit.
    limit: u64,
    allowance: Allowance,
    window: (Duration, u64),
    rate: u64,
}

impl Pace {
    /// The remaining debt is paid at the new rate.
    pub(super) fn set_limit(&mut self, limit: u64, now: Duration) {
        self.wait(0, CREDIT, now);
        self.limit = limit;
    }

    pub(super) fn fetch_bytes(&self, max_bytes: u64) -> u64 {
        if self.limit == 0 {
            max_bytes
        } else {
            (self.limit / 8).clamp(1, max_bytes)
        }
    }

    pub(super) fn pause(&mut self, now: Duration) -> Duration {
        self.wait(0, CREDIT, now)
    }

    /// Returns how long these bytes take at the limit.
    pub(super) fn cost(&self, bytes: u64) -> Duration {
        Duration::from_micros((bytes * 1_000_000).checked_div(self.limit).unwrap_or(0))
    }

    pub(super) fn charge(&mut self, bytes: u64, now: Duration) {
        self.rate(now);
        self.window.1 += bytes;
        self.wait(bytes, CREDIT, now);
    }

    pub(super) fn rate(&mut self, now: Duration) -> u64 {
        let passed = now.saturating_sub(self.window.0);
        if passed >= WINDOW && self.pause(now) < CREDIT {
            self.rate = (self.window.1 as f64 / passed.as_secs_f64()) as u64;
            self.window = (now, 0);
        }
        self.rate
    }

    pub(super) fn is_limited(&mut self, now: Duration) -> bool {
        !self.wait(0, CREDIT / 2, now).is_zero()
    }

    fn wait(&mut self, bytes: u64, credit: Duration, now: Duration) -> Duration {
        if self.limit == 0 {
            self.allowance = Allowance::default();
            return Duration::ZERO;
        }
        let rate = Rate::of_bytes(self.limit, credit.as_millis() as u32);
        millis_or_zero(self.allowance.pace(bytes, rate, now.as_millis() as i64))
    }
}
