//! The local copies of compacted chains, and the rule that says when one may serve a read. Rules: K-7.
//!
//! An outdated copy has values whose tombstones the chain will drop. Tombstones outlast their retention
//! by the *slack* of K-3, so a copy may serve for that long after it was last known to be the newest.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_partition::work::Key;
use strandline_tiering::{ChainCopy, ChainFacts};
use strandline_types::LeaderEpoch;

/// A copy and what is known of its age.
#[derive(Debug, Clone)]
pub(crate) struct Held {
    pub(crate) copy: Arc<ChainCopy>,
    /// When it was last known to be the newest, in ms since the Unix epoch.
    pub(crate) confirmed_ms: i64,
    /// The value of `confirmed_ms` on the disk.
    pub(crate) saved_ms: i64,
    /// Since this monotonic time, nothing has compared it with the chain, or it is outdated.
    pub(crate) unconfirmed_since_ms: Option<i64>,
    pub(crate) is_outdated: bool,
    /// The epoch since which this broker has led with the copy alone. No other broker can have compacted since.
    pub(crate) led_since: Option<LeaderEpoch>,
}

/// All copies of this broker. Take no other lock within its methods.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    held: Mutex<HashMap<Key, Held>>,
    /// The monotonic times before which no round may start.
    pauses: Mutex<HashMap<Key, i64>>,
}

impl Copies {
    pub(crate) fn get(&self, key: Key) -> Option<Held> {
        self.held.lock().get(&key).cloned()
    }

    /// Returns the copy, whatever its age.
    pub(crate) fn any(&self, key: Key) -> Option<Arc<ChainCopy>> {
        self.get(key).map(|held| held.copy)
    }

    pub(crate) fn set(&self, key: Key, held: Held) {
        self.held.lock().insert(key, held);
    }

    pub(crate) fn change<T>(&self, key: Key, change: impl FnOnce(&mut Held) -> T) -> Option<T> {
        self.held.lock().get_mut(&key).map(change)
    }

    /// Forgets a copy that cannot be read, unless a newer one has replaced it.
    pub(crate) fn discard(&self, key: Key, copy: &Arc<ChainCopy>) {
        let mut held = self.held.lock();
        if held
            .get(&key)
            .is_some_and(|held| Arc::ptr_eq(&held.copy, copy))
        {
            held.remove(&key);
        }
    }

    /// Returns `true` while readers may have values from a copy that has turned out to be outdated.
    /// Their tombstones must stay for the slack.
    pub(crate) fn delays_round(
        &self,
        key: Key,
        chain: ChainFacts,
        slack_ms: i64,
        now_ms: i64,
    ) -> bool {
        let was_wrong = self.change(key, |held| {
            held.led_since.take().is_some() && held.copy.facts != chain
        });
        let mut pauses = self.pauses.lock();
        if was_wrong == Some(true) {
            pauses.insert(key, now_ms.saturating_add(slack_ms));
        }
        pauses.retain(|_, until_ms| now_ms < *until_ms);
        pauses.contains_key(&key)
    }
}
