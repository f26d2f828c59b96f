//! Decides which partitions upload more slowly than their producers write.

use std::collections::HashMap;
use std::hash::Hash;

/// When each backlog was first seen, and its size at that time.
#[derive(Debug)]
pub(super) struct Backlogs<K>(HashMap<K, (i64, u64)>);

impl<K> Default for Backlogs<K> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<K: Eq + Hash> Backlogs<K> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records a backlog's size. Returns `true` if it has outlasted `grace_ms` without shrinking.
    /// `earlier` is the result of the previous check.
    pub(super) fn is_lasting(
        &mut self,
        earlier: &Self,
        key: K,
        bytes: u64,
        now_ms: i64,
        grace_ms: i64,
    ) -> bool {
        if bytes == 0 {
            return false;
        }
        let (since_ms, first_bytes) = earlier.0.get(&key).copied().unwrap_or((now_ms, bytes));
        self.0.insert(key, (since_ms, first_bytes));
        now_ms - since_ms > grace_ms && bytes >= first_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn x1_only_a_lasting_backlog_that_has_not_shrunk_counts() {
        let mut backlogs = Backlogs::default();
        for (now_s, bytes, expected) in [
            (100, 10, false),
            (130, 20, false),
            (131, 10, true),
            (132, 9, false),
            (133, 11, true),
            (134, 0, false),
            (135, 50, false),
        ] {
            let earlier = std::mem::take(&mut backlogs);
            let is_lasting =
                backlogs.is_lasting(&earlier, "partition", bytes, now_s * 1000, 30_000);
            assert_eq!(is_lasting, expected, "at {now_s} s");
        }
    }
}
