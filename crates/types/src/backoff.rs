//! The delays of an exponential back-off, as a function of the number of failures.

use std::time::Duration;

/// Settings of a back-off, whose delay doubles with each failure.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct BackoffOptions {
    /// The first delay, unless `max` is shorter.
    pub base: Duration,
    /// The maximum delay before jitter is applied.
    pub max: Duration,
    /// A value from 0 to 1. Each delay is multiplied by a random factor in `1 - jitter ..= 1 +
    /// jitter`.
    pub jitter: f64,
}

impl BackoffOptions {
    /// Creates the settings of a back-off without jitter.
    pub const fn doubling(base: Duration, max: Duration) -> Self {
        Self {
            base,
            max,
            jitter: 0.0,
        }
    }

    /// Returns the delay after this many failures in a row, without jitter. Zero counts as one.
    pub fn delay(&self, failures: u32) -> Duration {
        let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
        self.base.saturating_mul(factor).min(self.max)
    }

    /// Like [`Self::delay`], in ms.
    pub fn delay_ms(&self, failures: u32) -> i64 {
        i64::try_from(self.delay(failures).as_millis()).unwrap_or(i64::MAX)
    }

    /// Like [`Self::delay`], with jitter. `random` is a number from 0 to 1.
    pub fn jittered_delay(&self, failures: u32, random: f64) -> Duration {
        let delay = self.delay(failures);
        let factor = 1.0 + self.jitter * (2.0 * random - 1.0);
        Duration::try_from_secs_f64(delay.as_secs_f64() * factor).unwrap_or(delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: BackoffOptions = BackoffOptions {
        base: Duration::from_millis(100),
        max: Duration::from_secs(1),
        jitter: 0.2,
    };

    #[test]
    fn the_delay_doubles_up_to_the_maximum() {
        let delays = [0, 1, 2, 3, 4, 5, u32::MAX].map(|failures| OPTIONS.delay_ms(failures));
        assert_eq!(delays, [100, 100, 200, 400, 800, 1000, 1000]);
        let capped = BackoffOptions::doubling(OPTIONS.max, OPTIONS.base);
        assert_eq!(capped.delay_ms(1), 100);
    }

    #[test]
    fn the_random_number_decides_the_jitter() {
        let delays = [0.0, 0.5, 1.0].map(|random| OPTIONS.jittered_delay(9, random).as_millis());
        assert_eq!(delays, [800, 1000, 1200]);
    }
}
