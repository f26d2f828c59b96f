//! Limits how many idempotent and transactional producers each user starts. Every partition remembers
//! its producers for a day, so an application that starts one per request fills the memory.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_types::{Allowance, Rate};

/// A user may start this many seconds' producers at once, as after a deployment.
const BURST_MS: i64 = 10_000;

/// The users that have recently started producers, with the time of the last one.
#[derive(Debug, Default)]
pub(crate) struct NewProducers(Mutex<HashMap<String, (Allowance, i64)>>);

impl NewProducers {
    /// Counts a new producer, unless it exceeds `per_second`. A rate of 0 admits all.
    pub(crate) fn admit(&self, principal: &str, per_second: u64, now_ms: i64) -> bool {
        if per_second == 0 {
            return true;
        }
        let mut users = self.0.lock();
        if !users.contains_key(principal) {
            users.retain(|_, (_, at_ms)| now_ms - *at_ms <= BURST_MS);
        }
        let (allowance, at_ms) = users.entry(principal.to_owned()).or_default();
        *at_ms = now_ms;
        let rate = Rate {
            per_second: per_second as f64,
            burst_ms: BURST_MS as f64,
        };
        allowance.take_one(rate, now_ms).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_gets_a_burst_and_then_the_rate() {
        let limit = NewProducers::default();
        let admitted = |user, now_ms| (0..100).filter(|_| limit.admit(user, 2, now_ms)).count();
        assert_eq!(
            [
                admitted("a", 0),
                admitted("a", 0),
                admitted("b", 0),
                admitted("a", 3000)
            ],
            [20, 0, 20, 6]
        );
        assert!(limit.admit("a", 0, 3000));
    }
}
