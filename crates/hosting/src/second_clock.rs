//! A second opinion on the time, so that one broker's clock cannot expire history. Rules: H-2.

use parking_lot::Mutex;
use strandline_partition::Now;

/// The own clock may be this far ahead. Stores report whole seconds, and a reading takes time.
const SLACK_MS: i64 = 5000;
/// A reading is carried forward for at most this long, because the monotonic clock can jump too.
const MAX_AGE_MS: i64 = 3_600_000;
/// A clock that stays ahead causes a reading this often.
const MIN_AGE_MS: i64 = 60_000;

/// The last reading of the store's or the voters' clock.
#[derive(Debug, Default)]
pub(crate) struct SecondClock(Mutex<State>);

#[derive(Debug, Clone, Copy, Default)]
enum State {
    /// The node has no other clock.
    #[default]
    Absent,
    Unread,
    Read {
        time_ms: i64,
        monotonic_ms: i64,
    },
}

impl SecondClock {
    /// Stops expiry in the bucket until the first reading.
    pub(crate) fn expect(&self) {
        *self.0.lock() = State::Unread;
    }

    /// Stores a reading. Returns how far the own clock is ahead of it, if that matters.
    pub(crate) fn set(&self, time_ms: i64, now: Now) -> Option<i64> {
        let monotonic_ms = now.monotonic_ms;
        *self.0.lock() = State::Read {
            time_ms,
            monotonic_ms,
        };
        Some(now.wall_ms.saturating_sub(time_ms)).filter(|ms| *ms > MIN_AGE_MS)
    }

    /// Returns a time that both clocks have reached, or `None` before the first reading.
    pub(crate) fn confirmed_ms(&self, now: Now) -> Option<i64> {
        self.earlier_ms(now, MAX_AGE_MS)
    }

    /// Like [`Self::confirmed_ms`], for logs that must expire while the store is down.
    pub(crate) fn likely_ms(&self, now: Now) -> i64 {
        self.earlier_ms(now, i64::MAX).unwrap_or(now.wall_ms)
    }

    fn earlier_ms(&self, now: Now, max_age_ms: i64) -> Option<i64> {
        match *self.0.lock() {
            State::Absent => Some(now.wall_ms),
            State::Unread => None,
            State::Read {
                time_ms,
                monotonic_ms,
            } => {
                let age_ms = (now.monotonic_ms - monotonic_ms).min(max_age_ms);
                Some(now.wall_ms.min(time_ms.saturating_add(age_ms + SLACK_MS)))
            }
        }
    }

    /// Returns `true` if the other clock should be read now.
    pub(crate) fn is_due(&self, now: Now) -> bool {
        let State::Read { monotonic_ms, .. } = *self.0.lock() else {
            return true;
        };
        let age_ms = now.monotonic_ms - monotonic_ms;
        age_ms > MAX_AGE_MS / 2 || age_ms > MIN_AGE_MS && self.likely_ms(now) < now.wall_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR_MS: i64 = 365 * 86_400_000;

    fn at(wall_ms: i64, monotonic_ms: i64) -> Now {
        Now {
            wall_ms,
            monotonic_ms,
        }
    }

    // H-2
    #[test]
    fn a_jump_of_the_own_clocks_expires_at_most_an_hour_early() {
        let clock = SecondClock::default();
        clock.expect();
        assert_eq!(clock.confirmed_ms(at(YEAR_MS, 0)), None);
        assert_eq!(clock.set(1000, at(1500, 0)), None);
        assert_eq!(clock.confirmed_ms(at(3500, 2000)), Some(3500));
        assert_eq!(clock.confirmed_ms(at(YEAR_MS, 2000)), Some(3000 + SLACK_MS));
        let both_jump = at(YEAR_MS, YEAR_MS);
        assert_eq!(
            clock.confirmed_ms(both_jump),
            Some(1000 + MAX_AGE_MS + SLACK_MS)
        );
        assert!(clock.is_due(both_jump) && !clock.is_due(at(100_000, 99_000)));
    }

    #[test]
    fn a_second_clock_that_is_ahead_has_no_effect() {
        let clock = SecondClock::default();
        clock.set(YEAR_MS, at(1000, 0));
        assert_eq!(clock.confirmed_ms(at(2000, 1000)), Some(2000));
    }
}
