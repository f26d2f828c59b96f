//! Spreads the visits to many idle partitions evenly over an interval, so that no single fetch pays
//! for all of them.

/// The interval for few items.
const MIN_INTERVAL_MS: i64 = 1_000;
/// With more items, the interval grows by this much for each, up to the caller's limit.
const MS_PER_ITEM: i64 = 100;

/// Returns each item once per interval.
#[derive(Debug)]
pub struct Rotation<T> {
    /// The items that the current round has not returned yet.
    waiting: Vec<T>,
    /// The number of items in the current round.
    total: usize,
    round_start_ms: Option<i64>,
}

impl<T> Default for Rotation<T> {
    fn default() -> Self {
        Self {
            waiting: Vec::new(),
            total: 0,
            round_start_ms: None,
        }
    }
}

impl<T> Rotation<T> {
    /// Returns the items that have become due since the last call, some possibly twice. Calls `all`
    /// for the items of a new round.
    pub fn take_due(
        &mut self,
        now_ms: i64,
        max_interval_ms: i64,
        all: impl FnOnce() -> Vec<T>,
    ) -> Vec<T> {
        let mut interval_ms = self.interval_ms(max_interval_ms);
        let mut start_ms = self.round_start_ms.unwrap_or(now_ms - interval_ms);
        let mut due = Vec::new();
        if now_ms - start_ms >= interval_ms {
            due = std::mem::replace(&mut self.waiting, all());
            self.total = self.waiting.len();
            let end_ms = start_ms + interval_ms;
            interval_ms = self.interval_ms(max_interval_ms);
            start_ms = end_ms.max(now_ms - interval_ms);
        }
        self.round_start_ms = Some(start_ms);
        let left_ms = (start_ms + interval_ms - now_ms).clamp(0, interval_ms);
        let not_due = (self.total as i64 * left_ms / interval_ms) as usize;
        due.extend(self.waiting.drain(not_due.min(self.waiting.len())..));
        due
    }

    fn interval_ms(&self, max_interval_ms: i64) -> i64 {
        let wanted_ms = (self.total as i64 * MS_PER_ITEM).max(MIN_INTERVAL_MS);
        wanted_ms.min(max_interval_ms).max(1)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn frequent_calls_share_the_items() {
        let mut rotation = Rotation::default();
        rotation.take_due(0, 1_000, || vec![(); 5_000]);
        for now_ms in 1..3_000 {
            let due = rotation.take_due(now_ms, 1_000, || vec![(); 5_000]);
            assert_eq!(due.len(), 5, "at {now_ms} ms");
        }
    }

    #[test]
    fn many_items_get_a_longer_interval() {
        let mut rotation = Rotation::default();
        rotation.take_due(0, 9_000, || vec![(); 60]);
        assert_eq!(rotation.take_due(1_000, 9_000, Vec::new).len(), 10);
    }

    proptest! {
        #[test]
        fn no_item_is_overdue_after_a_call(
            steps_ms in prop::collection::vec(prop_oneof![0..50i64, 0..3_000i64], 1..100),
            items in 1..40usize,
        ) {
            let mut rotation = Rotation::default();
            let mut now_ms = 0;
            let mut returned_ms = vec![0; items];
            for step_ms in [0].into_iter().chain(steps_ms) {
                now_ms += step_ms;
                for item in rotation.take_due(now_ms, 1_000, || (0..items).collect()) {
                    returned_ms[item] = now_ms;
                }
                prop_assert!(returned_ms.iter().all(|at_ms| now_ms - at_ms <= 1_000));
            }
        }
    }
}
