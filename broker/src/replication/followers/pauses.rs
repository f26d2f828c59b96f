//! The partitions that a follower leaves out of its fetches for a while.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_hosting::Partition;

use crate::replication::followed::{Key, key};

/// Minimum interval between a partition's attempts to skip to the end of the tiered records.
const SKIP_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Pauses {
    paused: HashMap<Key, (Arc<Partition>, Instant)>,
    next_skips: HashMap<Key, Instant>,
}

impl Pauses {
    pub(super) fn add(&mut self, partition: &Arc<Partition>, until: Instant) {
        self.paused
            .insert(key(partition), (Arc::clone(partition), until));
    }

    /// Returns whether the partition is paused. Replacing its log ends the pause.
    pub(super) fn has(&self, partition: &Arc<Partition>) -> bool {
        let paused = self.paused.get(&key(partition));
        paused.is_some_and(|(paused, _)| Arc::ptr_eq(paused, partition))
    }

    /// Returns whether the follower may try to skip the tiered records. Allows one attempt per
    /// `SKIP_INTERVAL`, or the follower of a busy leader would keep recreating its log.
    pub(super) fn may_try_skip(&mut self, partition: &Partition, now: Instant) -> bool {
        let is_due = !self.next_skips.contains_key(&key(partition));
        if is_due {
            self.next_skips.insert(key(partition), now + SKIP_INTERVAL);
        }
        is_due
    }

    /// Ends the pauses that are over, and returns their partitions.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<Key> {
        self.next_skips.retain(|_, at| *at > now);
        let over = self.paused.extract_if(|_, (_, until)| *until <= now);
        over.map(|(key, _)| key).collect()
    }

    pub(super) fn next_end(&self) -> Option<Instant> {
        self.paused.values().map(|(_, until)| *until).min()
    }
}
