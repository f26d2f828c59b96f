//! A rate limit for log lines.

use parking_lot::Mutex;
use strandline_env::Clock;

/// Minimum time between two log lines of the same kind, in ms.
const LINE_INTERVAL_MS: i64 = 10_000;

/// Limits log lines about events that other machines can trigger at any rate.
#[derive(Debug)]
pub(crate) struct Throttle {
    clock: Clock,
    lines: Mutex<Lines>,
}

#[derive(Debug, Default)]
struct Lines {
    next_ms: i64,
    suppressed: u64,
}

impl Throttle {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            lines: Mutex::default(),
        }
    }

    /// Returns `None` if the caller must not log now. Otherwise returns the number of lines that
    /// were suppressed since the last logged line.
    pub(crate) fn pass(&self) -> Option<u64> {
        let now_ms = self.clock.monotonic_ms();
        let mut lines = self.lines.lock();
        if now_ms < lines.next_ms {
            lines.suppressed += 1;
            return None;
        }
        lines.next_ms = now_ms.saturating_add(LINE_INTERVAL_MS);
        Some(std::mem::take(&mut lines.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn one_line_per_interval_passes() {
        let (clock, control) = Clock::manual(0);
        let throttle = Throttle::new(clock);
        assert_eq!([throttle.pass(), throttle.pass()], [Some(0), None]);
        control.advance(Duration::from_millis(9_999));
        assert_eq!(throttle.pass(), None);
        control.advance(Duration::from_millis(1));
        assert_eq!([throttle.pass(), throttle.pass()], [Some(2), None]);
    }
}
