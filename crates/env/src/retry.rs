//! The back-off of a retry loop. Code that must be deterministic uses [`BackoffOptions`] directly.

use std::time::Duration;

pub use strandline_types::BackoffOptions;

use crate::random::random;

/// Generates the delays for one sequence of attempts.
#[derive(Debug)]
pub struct Backoff {
    options: BackoffOptions,
    attempts: u32,
}

impl Backoff {
    /// Starts at the first delay.
    pub fn new(options: BackoffOptions) -> Self {
        Self {
            options,
            attempts: 0,
        }
    }

    /// Returns the next delay.
    pub fn next_delay(&mut self) -> Duration {
        self.attempts = self.attempts.saturating_add(1);
        self.options.jittered_delay(self.attempts, random())
    }

    /// Returns the number of delays generated since creation or the last reset.
    pub fn attempts(&self) -> u32 {
        self.attempts
    }

    /// Restarts from the first delay. Call this after a success.
    pub fn reset(&mut self) {
        self.attempts = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: BackoffOptions =
        BackoffOptions::doubling(Duration::from_millis(100), Duration::from_millis(300));

    #[test]
    fn delays_without_jitter_are_exact_and_a_reset_restarts_them() {
        let mut backoff = Backoff::new(OPTIONS);
        let delays = [(); 4].map(|()| backoff.next_delay());
        assert_eq!(delays, [100, 200, 300, 300].map(Duration::from_millis));
        assert_eq!(backoff.attempts(), 4);
        backoff.reset();
        assert_eq!(backoff.next_delay(), OPTIONS.base);
    }

    #[test]
    fn delays_vary_within_the_jitter() {
        let options = BackoffOptions {
            jitter: 0.2,
            ..OPTIONS
        };
        let delays = [(); 100].map(|()| Backoff::new(options).next_delay());
        assert!(
            delays
                .iter()
                .all(|delay| (80..=120).contains(&delay.as_millis()))
        );
        assert!(delays.iter().any(|delay| *delay != delays[0]));
    }
}
