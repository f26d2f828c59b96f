//! The set of this broker's coordinators for one internal topic, one for each partition that the
//! broker leads.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use strandline_coordinator::{Machine, partition_for_key};
use strandline_hosting::Partition;
use strandline_metadata::Image;
use strandline_types::BrokerId;

use super::runtime::Runtime;

/// Returns the broker that coordinates a group id or a transactional id in an internal topic.
pub(crate) fn coordinator_of(image: &Image, topic: &str, key: &str) -> Option<BrokerId> {
    let topic = image.topics().by_name(topic)?;
    let count = i32::try_from(topic.partitions().len()).ok()?;
    topic.partition(partition_for_key(key, count))?.leader
}

pub(crate) struct Shards<M: Machine>(RwLock<Inner<M>>);

struct Inner<M: Machine> {
    by_partition: HashMap<i32, Arc<Runtime<M>>>,
    /// Number of partitions of the topic. It is 0 until this broker first leads one of them, and
    /// after the topic is deleted.
    partition_count: i32,
}

impl<M: Machine> Default for Shards<M> {
    fn default() -> Self {
        Self(RwLock::new(Inner {
            by_partition: HashMap::new(),
            partition_count: 0,
        }))
    }
}

impl<M: Machine> fmt::Debug for Shards<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shards").finish_non_exhaustive()
    }
}

impl<M: Machine> Shards<M> {
    /// Starts a coordinator for partition `index` unless one exists, and updates the partition
    /// count.
    pub(super) fn elected(
        &self,
        index: i32,
        partition_count: i32,
        start: impl FnOnce() -> Arc<Runtime<M>>,
    ) {
        let mut inner = self.0.write();
        inner.partition_count = partition_count;
        inner.by_partition.entry(index).or_insert_with(start);
    }

    /// Unloads the coordinator of a partition that this broker no longer leads.
    pub(crate) fn on_resigned(&self, partition: &Partition) {
        let shard = self.0.write().by_partition.remove(&partition.id.partition);
        if let Some(shard) = shard {
            shard.unload();
        }
    }

    /// Unloads all coordinators after the topic was deleted.
    pub(crate) fn on_deleted(&self) {
        let shards = {
            let mut inner = self.0.write();
            inner.partition_count = 0;
            std::mem::take(&mut inner.by_partition)
        };
        for shard in shards.into_values() {
            shard.unload();
        }
    }

    /// Returns the partition for `key`, or `None` if the partition count is unknown.
    pub(super) fn partition_of(&self, key: &str) -> Option<i32> {
        let count = self.0.read().partition_count;
        (count > 0).then(|| partition_for_key(key, count))
    }

    pub(super) fn at(&self, index: i32) -> Option<Arc<Runtime<M>>> {
        self.0.read().by_partition.get(&index).cloned()
    }

    /// Waits until each current coordinator has finished its first attempt to load.
    pub(crate) async fn wait_for_load(&self) {
        for shard in self.all() {
            shard.wait_for_load().await;
        }
    }

    pub(super) fn all(&self) -> Vec<Arc<Runtime<M>>> {
        self.0.read().by_partition.values().cloned().collect()
    }
}
