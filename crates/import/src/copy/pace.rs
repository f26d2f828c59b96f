//! This broker's share of the rate limit, and its measured rate. It does no I/O.

use std::time::Duration;

const WINDOW: Duration = Duration::from_secs(2);
/// Unused time counts for this long, so that the duration of a fetch does not lower the rate.
const CREDIT: Duration = Duration::from_millis(200);

/// Times are on the monotonic clock.
#[derive(Default)]
pub(super) struct Pace {
    /// In bytes per second. 0 means no limit.
    limit: u64,
    free_at: Duration,
    window: (Duration, u64),
    rate: u64,
}

impl Pace {
    /// The remaining debt is paid at the new rate.
    pub(super) fn set_limit(&mut self, limit: u64, now: Duration) {
        if limit != self.limit {
            let debt = self.pause(now).as_secs_f64() * self.limit as f64;
            self.limit = limit;
            self.free_at = now + self.time_of(debt);
        }
    }

    pub(super) fn fetch_bytes(&self, max_bytes: u64) -> u64 {
        if self.limit == 0 {
            max_bytes
        } else {
            (self.limit / 8).clamp(1, max_bytes)
        }
    }

    pub(super) fn pause(&self, now: Duration) -> Duration {
        self.free_at.saturating_sub(now)
    }

    pub(super) fn charge(&mut self, bytes: u64, now: Duration) {
        self.rate(now);
        self.window.1 += bytes;
        self.free_at = self.free_at.max(now.saturating_sub(CREDIT)) + self.time_of(bytes as f64);
    }

    pub(super) fn rate(&mut self, now: Duration) -> u64 {
        let passed = now.saturating_sub(self.window.0);
        if passed >= WINDOW && self.pause(now) < CREDIT {
            (self.rate, self.window) = (
                (self.window.1 as f64 / passed.as_secs_f64()) as u64,
                (now, 0),
            );
        }
        self.rate
    }

    pub(super) fn is_limited(&self, now: Duration) -> bool {
        self.limit > 0 && self.free_at + CREDIT / 2 > now
    }

    fn time_of(&self, bytes: f64) -> Duration {
        Duration::try_from_secs_f64(bytes / self.limit as f64).unwrap_or_default()
    }
}
