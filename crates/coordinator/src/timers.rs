//! The timers of a shard, with one deadline per key, and the current time that each call receives.
//!
//! Rules: G-3, G-5, G-32, G-41, G-60, T-50, T-51.

use std::collections::BTreeMap;

/// The current time for one call into a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Wall-clock time in ms since the Unix epoch. Used for stored timestamps and for comparisons
    /// with them. It may jump forwards or backwards.
    pub wall_ms: i64,
    /// Monotonic time in ms, used for deadlines. Changes to the system clock do not affect it.
    pub monotonic_ms: i64,
}

/// All deadlines of a shard, in monotonic time.
#[derive(Debug)]
pub struct Timers<K> {
    now_ms: i64,
    by_time: BTreeMap<DueKey, K>,
    by_key: BTreeMap<K, DueKey>,
    next_number: u64,
}

/// A deadline, and a number that orders equal deadlines. Comparing the keys would be slower.
type DueKey = (i64, u64);

impl<K> Default for Timers<K> {
    fn default() -> Self {
        Self {
            now_ms: 0,
            by_time: BTreeMap::new(),
            by_key: BTreeMap::new(),
            next_number: 0,
        }
    }
}

impl<K: Ord + Clone> Timers<K> {
    /// Advances the time at the start of a call. Earlier times are ignored, because concurrent
    /// callers may reach the shard out of order.
    pub fn advance_to(&mut self, monotonic_ms: i64) {
        self.now_ms = self.now_ms.max(monotonic_ms);
    }

    /// Returns the monotonic time of the current call.
    pub fn now_ms(&self) -> i64 {
        self.now_ms
    }

    /// Sets or replaces the key's deadline, `delay_ms` from now. The delay is at least 1 ms, so a
    /// new timer is never due immediately. Otherwise a loop over due timers might never end.
    pub fn set(&mut self, key: K, delay_ms: i64) {
        let deadline = self.now_ms.saturating_add(delay_ms.max(1));
        let place = (deadline, self.next_number);
        self.next_number += 1;
        match self.by_key.get_mut(&key) {
            Some(old) => drop(self.by_time.remove(&std::mem::replace(old, place))),
            None => drop(self.by_key.insert(key.clone(), place)),
        }
        self.by_time.insert(place, key);
    }

    /// Cancels the key's deadline.
    pub fn cancel(&mut self, key: &K) {
        if let Some(old) = self.by_key.remove(key) {
            self.by_time.remove(&old);
        }
    }

    /// Removes the earliest deadline that is due and returns its key.
    pub fn pop_due(&mut self) -> Option<K> {
        if self.next_deadline_ms()? > self.now_ms {
            return None;
        }
        let (_, key) = self.by_time.pop_first()?;
        self.by_key.remove(&key);
        Some(key)
    }

    /// Returns the earliest deadline.
    pub fn next_deadline_ms(&self) -> Option<i64> {
        self.by_time.keys().next().map(|(deadline, _)| *deadline)
    }

    /// Returns true if the key has a deadline.
    pub fn is_set(&self, key: &K) -> bool {
        self.by_key.contains_key(key)
    }

    /// Returns all keys that have a deadline.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.by_key.keys()
    }

    /// Cancels all deadlines.
    pub fn clear(&mut self) {
        self.by_time.clear();
        self.by_key.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn join(group: &str) -> String {
        group.to_owned()
    }

    #[test]
    fn each_key_has_one_deadline() {
        let mut timers = Timers::default();
        timers.set(join("a"), 100);
        timers.set(join("a"), 50);
        timers.set(join("b"), 70);
        assert_eq!(timers.next_deadline_ms(), Some(50));
        timers.advance_to(49);
        assert_eq!(timers.pop_due(), None);
        timers.advance_to(100);
        timers.advance_to(49);
        assert_eq!(timers.pop_due(), Some(join("a")));
        assert_eq!(timers.pop_due(), Some(join("b")));
        assert_eq!(timers.pop_due(), None);
        assert_eq!(timers.next_deadline_ms(), None);
    }

    #[test]
    fn a_timer_set_while_ticking_waits_for_the_next_tick() {
        let mut timers = Timers::default();
        timers.advance_to(10);
        timers.set(join("a"), 0);
        assert_eq!(timers.pop_due(), None);
        timers.advance_to(11);
        assert_eq!(timers.pop_due(), Some(join("a")));
    }

    #[test]
    fn cancel_removes_the_deadline() {
        let mut timers = Timers::default();
        timers.set(join("a"), 100);
        timers.cancel(&join("a"));
        assert!(!timers.is_set(&join("a")));
        assert_eq!(timers.next_deadline_ms(), None);
    }
}
