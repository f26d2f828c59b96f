//! Tells a waiting fetch which of its partitions have changed.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Collects the changes of the partitions that a fetch watches.
#[derive(Debug, Default)]
pub struct Watch {
    tokens: Mutex<Vec<u64>>,
    notify: Notify,
}

impl Watch {
    /// Reports a change of the partition that was registered with `token`.
    pub fn wake(&self, token: u64) {
        self.tokens.lock().push(token);
        self.notify.notify_one();
    }

    /// Waits for a change. Returns at once if there was one since the last wait.
    pub async fn changed(&self) {
        self.notify.notified().await;
    }

    /// Removes and returns the tokens of the changed partitions. Call this before watching them
    /// again, or the list keeps growing.
    pub fn take_changed(&self) -> Vec<u64> {
        std::mem::take(&mut self.tokens.lock())
    }
}

/// The fetches that wait for a partition to change, each with its token.
#[derive(Debug, Default)]
pub struct Watchers(Mutex<Vec<(Weak<Watch>, u64)>>);

impl Watchers {
    /// Wakes `watch` once with `token`, at the next change.
    pub fn add(&self, watch: &Arc<Watch>, token: u64) {
        let fetches = &mut *self.0.lock();
        if fetches.len() >= 16 && fetches.len().is_power_of_two() {
            fetches.retain(|(known, _)| known.strong_count() > 0);
        }
        // A fetch registers again after every wake-up. If another partition woke the fetch, it is
        // still on this list.
        let is_same = |known: &Weak<Watch>| std::ptr::eq(known.as_ptr(), Arc::as_ptr(watch));
        match fetches.iter_mut().find(|(known, _)| is_same(known)) {
            Some((_, known_token)) => *known_token = token,
            None => fetches.push((Arc::downgrade(watch), token)),
        }
    }

    /// Wakes all waiting fetches.
    pub fn wake(&self) {
        let fetches = std::mem::take(&mut *self.0.lock());
        for (watch, token) in fetches {
            if let Some(watch) = watch.upgrade() {
                watch.wake(token);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_watcher_is_woken_by_a_change_that_comes_before_it_waits() {
        let watchers = Watchers::default();
        let watch = Arc::default();
        watchers.add(&watch, 0);
        watchers.wake();
        watch.changed().await;
    }

    #[test]
    fn a_watcher_is_woken_once_with_its_latest_token() {
        let watchers = Watchers::default();
        let watch = Arc::default();
        watchers.add(&watch, 1);
        watchers.add(&watch, 2);
        watchers.wake();
        watchers.wake();
        assert_eq!(watch.take_changed(), [2]);
    }
}
