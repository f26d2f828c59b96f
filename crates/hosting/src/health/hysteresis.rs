//! Keeps a fault on for a while after its end, so that leaderships do not move back and forth.

use std::time::Duration;

use strandline_types::BackoffOptions;

/// How long a fault stays on after its end. Each relapse doubles this.
const HOLD: BackoffOptions =
    BackoffOptions::doubling(Duration::from_secs(5), Duration::from_secs(60));
/// A fault is a relapse if it begins this soon after the last one was released, in ms.
const RELAPSE_MS: i64 = 60_000;

/// One kind of fault. All times are monotonic.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Hysteresis {
    /// When the fault is released.
    until_ms: Option<i64>,
    /// The first fault and its relapses.
    faults: u32,
}

impl Hysteresis {
    /// Records whether the fault is present now. Returns whether it is on.
    pub(super) fn observe(&mut self, is_present: bool, now_ms: i64) -> bool {
        if is_present {
            self.faults = match self.until_ms {
                Some(until_ms) if now_ms < until_ms => self.faults,
                Some(until_ms) if now_ms < until_ms + RELAPSE_MS => self.faults.saturating_add(1),
                _ => 1,
            };
            self.until_ms = Some(now_ms + HOLD.delay_ms(self.faults));
        }
        self.until_ms.is_some_and(|until_ms| now_ms < until_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relapses_lengthen_the_hold_and_a_quiet_time_resets_it() {
        let mut hysteresis = Hysteresis::default();
        let mut now_ms = 0;
        assert!(!hysteresis.observe(false, now_ms));
        let mut hold_after = |pause_ms| {
            now_ms += pause_ms;
            assert!(hysteresis.observe(true, now_ms) && hysteresis.observe(true, now_ms));
            let began_ms = now_ms;
            while hysteresis.observe(false, now_ms) {
                now_ms += 1000;
            }
            (now_ms - began_ms) / 1000
        };
        let holds = [0, 0, 0, 0, 0, 0, RELAPSE_MS].map(&mut hold_after);
        assert_eq!(holds, [5, 10, 20, 40, 60, 60, 5]);
    }
}
