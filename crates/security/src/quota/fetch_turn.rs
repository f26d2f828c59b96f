//! Decides when each of the consumers that share an allowance may fetch (W-9).
//!
//! A consumer may fetch while the debt is within its tolerance. The tolerance grows with the time
//! that the consumer has waited, so the longest wait ends first. It stays below half a burst, so more
//! connections do not get more bytes.
//!
//! As in Kafka, a batch that is larger than the burst is withheld. Kafka withholds it forever. Here
//! the first attempt pays for it, and a later one gets it, also on a new connection.

use strandline_types::{Allowance, Rate};

/// A consumer that has waited this long has half of the highest tolerance, in ms.
const HALF_TOLERANCE_MS: f64 = 30_000.0;

/// One connection's wait for a byte quota.
#[derive(Debug, Clone, Copy, Default)]
pub struct FetchTurn {
    waiting_since_ms: Option<i64>,
}

impl FetchTurn {
    /// Returns the throttle time of a fetch in ms, or 0 if it may read.
    pub fn throttle_ms(&mut self, allowance: &mut Allowance, rate: Rate, now_ms: i64) -> i64 {
        let waited_ms = (now_ms - self.waiting_since_ms.unwrap_or(now_ms)).max(0) as f64;
        let tolerance_ms = rate.burst_ms / 2.0 * waited_ms / (waited_ms + HALF_TOLERANCE_MS);
        let excess_ms = allowance.wait_ms(rate, now_ms) - tolerance_ms as i64;
        if excess_ms <= 0 {
            return 0;
        }
        self.waiting_since_ms.get_or_insert(now_ms);
        excess_ms
    }

    /// Returns the most bytes of a fetch (F-3). A consumer that had to wait gets one second of the
    /// quota, so that the next consumer's turn comes soon.
    pub fn max_bytes(&self, rate: Rate) -> usize {
        let ms = self.waiting_since_ms.map_or(rate.burst_ms, |_| 1000.0);
        (rate.per_second * ms / 1000.0) as usize
    }

    /// Charges the bytes that a fetch has read, and returns 0. If other fetches have used up the
    /// allowance in the meantime, or if the bytes exceed the burst and are not paid for yet, returns a
    /// throttle time instead. The caller then discards the bytes.
    pub fn finish(
        &mut self,
        bytes: usize,
        allowance: &mut Allowance,
        rate: Rate,
        now_ms: i64,
    ) -> i64 {
        let mut throttle_ms = match bytes {
            0 => 0,
            _ => self.throttle_ms(allowance, rate, now_ms),
        };
        if throttle_ms == 0 && bytes as f64 > rate.per_second * rate.burst_ms / 1000.0 {
            throttle_ms = allowance.prepay(bytes as f64, rate, now_ms);
        } else if throttle_ms == 0 {
            allowance.charge(bytes as f64, rate, now_ms);
        }
        self.waiting_since_ms = (throttle_ms > 0).then(|| self.waiting_since_ms.unwrap_or(now_ms));
        throttle_ms
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    use super::*;

    /// One byte per ms.
    const RATE: Rate = Rate {
        per_second: 1000.0,
        burst_ms: 10_000.0,
    };

    /// Runs consumers that always have data, and returns the bytes of each. Consumer 0 is the slowest.
    fn simulate(consumers: usize, batch_bytes: usize, end_ms: i64) -> Vec<usize> {
        let mut allowance = Allowance::default();
        let mut total = 0;
        let mut turns = vec![FetchTurn::default(); consumers];
        let mut read = vec![0; consumers];
        // The time, the consumer, and the size of its fetch in progress.
        let mut events: BinaryHeap<_> = (0..consumers).map(|n| Reverse((0, n, 0))).collect();
        while let Some(Reverse((now_ms, n, bytes))) = events.pop().filter(|e| e.0.0 < end_ms) {
            let turn = &mut turns[n];
            let mut next_bytes = 0;
            let throttle_ms = match bytes {
                0 => turn.throttle_ms(&mut allowance, RATE, now_ms),
                _ => turn.finish(bytes, &mut allowance, RATE, now_ms),
            };
            if throttle_ms == 0 && bytes == 0 {
                next_bytes = turn.max_bytes(RATE).max(batch_bytes);
            } else if throttle_ms == 0 {
                read[n] += bytes;
                total += bytes;
            }
            assert!(throttle_ms <= 5000 + batch_bytes.max(10_000) as i64);
            // The client starts with a saved burst, and may owe another one or a large batch.
            assert!(total <= now_ms as usize + 10_000 + 10_000.max(5000 + batch_bytes));
            let delay_ms = if n == 0 { 50 } else { 1 };
            events.push(Reverse((now_ms + throttle_ms + delay_ms, n, next_bytes)));
        }
        // The last large batch may be paid for, but not read yet.
        assert!(
            total + batch_bytes > end_ms as usize,
            "the quota was not used"
        );
        read
    }

    // W-9
    #[test]
    fn consumers_share_the_rate_with_short_throttle_times_and_none_starves() {
        for (consumers, batch_bytes) in [(1, 1), (2, 1), (7, 1), (7, 30_000), (100, 1)] {
            let share = 10 * batch_bytes.max(1000);
            let end_ms = (consumers * share) as i64;
            let read = simulate(consumers, batch_bytes, end_ms);
            assert!(read.iter().all(|bytes| *bytes >= share / 3), "{read:?}");
        }
    }

    #[test]
    fn a_batch_above_the_burst_is_withheld_until_it_is_paid_for_even_across_connections() {
        let mut allowance = Allowance::default();
        let mut fetch =
            |bytes, now_ms| FetchTurn::default().finish(bytes, &mut allowance, RATE, now_ms);
        assert_eq!([fetch(100_000, 0), fetch(100_000, 1000)], [90_000, 89_000]);
        // A small fetch does not use the payment, and the large one is not charged twice.
        assert_eq!([fetch(1000, 91_000), fetch(100_000, 91_000)], [0, 0]);
        assert_eq!(fetch(100_000, 91_000), 100_000);
    }

    #[test]
    fn many_connections_get_no_more_than_one() {
        assert!(simulate(1000, 1, 30_000).iter().sum::<usize>() <= 50_000);
    }
}
