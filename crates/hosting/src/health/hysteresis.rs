//! Keeps a fault on for a while after its end, so that leaderships do not move back and forth.

/// How long the first fault stays on after its end, in ms. Each relapse doubles this.
const FIRST_HOLD_MS: i64 = 5_000;
const MAX_HOLD_MS: i64 = 60_000;
/// A fault is a relapse if it begins this soon after the last one was released, in ms.
const RELAPSE_MS: i64 = 60_000;

/// One kind of fault. All times are monotonic.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Hysteresis {
    /// When the fault is released, and the hold that this includes.
    until: Option<(i64, i64)>,
}

impl Hysteresis {
    /// Records whether the fault is present now. Returns whether it is on.
    pub(super) fn observe(&mut self, is_present: bool, now_ms: i64) -> bool {
        if is_present {
            let hold_ms = match self.until {
                Some((until_ms, hold_ms)) if now_ms < until_ms => hold_ms,
                Some((until_ms, hold_ms)) if now_ms < until_ms + RELAPSE_MS => {
                    MAX_HOLD_MS.min(2 * hold_ms)
                }
                _ => FIRST_HOLD_MS,
            };
            self.until = Some((now_ms + hold_ms, hold_ms));
        }
        self.until.is_some_and(|(until_ms, _)| now_ms < until_ms)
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
