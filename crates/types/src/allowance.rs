//! A token bucket that may run into debt. It limits the rates of clients and of background work.

/// A debt never takes longer than this to repay, so one huge request cannot lock a client out.
const MAX_WAIT_MS: f64 = 600_000.0;

/// A limit on the use of a resource.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Rate {
    /// Units per second.
    pub per_second: f64,
    /// The longest idle time whose units a client may save, in ms.
    pub burst_ms: f64,
}

impl Rate {
    /// Returns a limit in bytes per second.
    pub fn of_bytes(per_second: u64, burst_ms: u32) -> Self {
        Self {
            per_second: per_second as f64,
            burst_ms: burst_ms.into(),
        }
    }
}

/// The recent use of a resource. The default has its whole burst available. The rate is a parameter,
/// so a changed quota applies at once.
#[derive(Debug, Clone, Copy, Default)]
pub struct Allowance {
    /// The used units that time has not repaid yet.
    used: f64,
    updated_ms: i64,
    /// The units of a large use that was charged, but has not happened yet.
    prepaid: f64,
}

impl Allowance {
    /// Adds `units` to a client's use. Returns the time until the use is within the limit again, in ms.
    pub fn charge(&mut self, units: f64, rate: Rate, now_ms: i64) -> i64 {
        let most = rate.per_second / 1000.0 * (rate.burst_ms + MAX_WAIT_MS);
        self.add(units, most, rate, now_ms)
    }

    /// Like [`Allowance::charge`] for the broker's own work, whose debt has no limit.
    pub fn pace(&mut self, bytes: u64, rate: Rate, now_ms: i64) -> i64 {
        self.add(bytes as f64, f64::MAX, rate, now_ms)
    }

    fn add(&mut self, units: f64, most: f64, rate: Rate, now_ms: i64) -> i64 {
        let per_ms = rate.per_second / 1000.0;
        let elapsed_ms = (now_ms - self.updated_ms).max(0);
        self.updated_ms += elapsed_ms;
        let unpaid = (self.used - per_ms * elapsed_ms as f64).max(0.0);
        self.used = (unpaid + units).min(most);
        // A rate of 0 gives NaN, which `max` turns into 0.
        (self.used / per_ms - rate.burst_ms).max(0.0).round() as i64
    }

    /// Returns the time until the use is within the limit again, in ms.
    pub fn wait_ms(&mut self, rate: Rate, now_ms: i64) -> i64 {
        self.charge(0.0, rate, now_ms)
    }

    /// Charges a use that is larger than the burst. The first attempt only pays for it, and returns the
    /// time until the debt is repaid, in ms. The next attempt pays any difference, and returns 0.
    pub fn prepay(&mut self, units: f64, rate: Rate, now_ms: i64) -> i64 {
        let prepaid = std::mem::take(&mut self.prepaid);
        let wait_ms = self.charge((units - prepaid).max(0.0), rate, now_ms);
        if prepaid > 0.0 || wait_ms == 0 {
            return 0;
        }
        self.prepaid = units;
        wait_ms
    }

    /// Charges one unit if that stays within the limit. Otherwise returns the time until it would.
    pub fn take_one(&mut self, rate: Rate, now_ms: i64) -> Result<(), i64> {
        let mut next = *self;
        match next.charge(1.0, rate, now_ms) {
            0 => *self = next,
            wait_ms => return Err(wait_ms),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Rate = Rate {
        per_second: 100.0,
        burst_ms: 10_000.0,
    };

    // W-9
    #[test]
    fn a_client_that_waits_gets_the_burst_and_then_the_rate() {
        let mut allowance = Allowance::default();
        let mut now_ms = 1_000_000;
        assert_eq!(allowance.charge(1000.0, RATE, now_ms), 0);
        for _ in 0..100 {
            now_ms += allowance.charge(30.0, RATE, now_ms);
        }
        assert_eq!(now_ms, 1_030_000);
        assert_eq!(allowance.charge(1100.0, RATE, now_ms + 3_600_000), 1000);
    }

    #[test]
    fn a_debt_is_bounded_and_a_higher_rate_repays_it_sooner() {
        let mut allowance = Allowance::default();
        assert_eq!(allowance.charge(1e18, RATE, 0), 600_000);
        let per_second = 1000.0;
        assert_eq!(allowance.wait_ms(Rate { per_second, ..RATE }, 0), 51_000);
    }

    #[test]
    fn paced_work_repays_its_whole_debt_at_the_current_rate() {
        let mut allowance = Allowance::default();
        let rate = Rate::of_bytes(50_000, 100);
        let mut copied = 0;
        for now_ms in (0..=9990).step_by(30) {
            while allowance.pace(0, rate, now_ms) == 0 {
                allowance.pace(1000, rate, now_ms);
                copied += 1000;
            }
        }
        assert_eq!(copied, 505_000);
        assert!(allowance.pace(1 << 30, rate, 20_000) > 21_000_000);
        assert_eq!(allowance.pace(0, Rate::of_bytes(u64::MAX, 100), 20_001), 0);
    }

    #[test]
    fn rejected_attempts_cost_nothing() {
        let mut allowance = Allowance::default();
        allowance.charge(1000.0, RATE, 0);
        assert!((0..50).all(|_| allowance.take_one(RATE, 0) == Err(10)));
        assert_eq!(allowance.take_one(RATE, 10), Ok(()));
        assert_eq!(allowance.take_one(RATE, 10), Err(10));
    }
}
