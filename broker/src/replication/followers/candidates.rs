//! Chooses the partitions whose position a follower checks before its next fetch.
//!
//! A position changes mainly through the leader's responses. The follower therefore checks the
//! partitions of the last response, and takes turns at the idle ones.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use strandline_fetch_session::Rotation;
use strandline_hosting::Partition;

use crate::replication::followed::Key;

/// The longest time between two checks of an idle partition.
const MAX_IDLE_MS: i64 = 15_000;

/// The partitions of one fetcher.
#[derive(Debug, Default)]
pub(super) struct Candidates {
    partitions: HashMap<Key, Arc<Partition>>,
    marked: HashSet<Key>,
    idle: Rotation<Key>,
}

impl Candidates {
    /// Adds, replaces or removes a partition, and marks it.
    pub(super) fn set(&mut self, key: Key, partition: Option<Arc<Partition>>) {
        match partition {
            Some(partition) => self.partitions.insert(key, partition),
            None => self.partitions.remove(&key),
        };
        self.mark(key);
    }

    /// Has the partition checked before the next fetch.
    pub(super) fn mark(&mut self, key: Key) {
        self.marked.insert(key);
    }

    pub(super) fn mark_all(&mut self) {
        self.marked.extend(self.partitions.keys());
    }

    /// Returns the partitions to check now, and removes their marks.
    pub(super) fn take_due(&mut self, now_ms: i64) -> Vec<Arc<Partition>> {
        let all = || self.partitions.keys().copied().collect();
        let mut due = std::mem::take(&mut self.marked);
        due.extend(self.idle.take_due(now_ms, MAX_IDLE_MS, all));
        due.iter().filter_map(|key| self.get(key)).collect()
    }

    pub(super) fn get(&self, key: &Key) -> Option<Arc<Partition>> {
        self.partitions.get(key).cloned()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.partitions.values()
    }
}
