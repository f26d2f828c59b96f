//! Lists the partitions that this broker leads or follows.

use std::sync::Arc;

use strandline_config::TopicConfig;
use strandline_partition::work::Key;

use super::ReplicaManager;
use crate::partition::Partition;

impl ReplicaManager {
    /// Finds a partition that this broker leads or follows.
    pub(crate) fn hosted_by_id(&self, key: Key) -> Option<Arc<Partition>> {
        let (id, index) = key;
        self.by_id(id, index)
            .ok()
            .or_else(|| self.follower("", id, index))
    }

    /// Returns `true` if this broker has a replica of the partition, even if that does not serve.
    pub(crate) fn is_assigned(&self, key: Key) -> bool {
        let (id, index) = key;
        let topics = self.index.load();
        let topic = topics
            .names
            .get(&id)
            .and_then(|name| topics.by_name.get(name));
        let image = topic.and_then(|topic| topic.image.partition(index));
        image.is_some_and(|image| image.replicas.contains(&self.node_id))
    }

    /// Returns the partitions that this broker leads and serves.
    pub fn led(&self) -> Vec<Arc<Partition>> {
        self.led_matching(|_| true)
    }

    /// Like [`ReplicaManager::led`], but skips the topics that have no followers.
    pub(crate) fn led_and_replicated(&self) -> Vec<Arc<Partition>> {
        let topics = self.index.load();
        let topics = topics.by_name.values().filter(|topic| topic.is_replicated);
        topics
            .flat_map(|topic| topic.partitions.values().flatten().cloned())
            .collect()
    }

    /// Returns all partitions that have an open log on this broker.
    pub fn led_and_followed(&self) -> Vec<Arc<Partition>> {
        [self.led(), self.followed()].concat()
    }

    /// Returns the partitions that this broker follows.
    pub fn followed(&self) -> Vec<Arc<Partition>> {
        let topics = self.index.load();
        let topics = topics.by_name.values();
        topics
            .flat_map(|topic| topic.followed.values().cloned())
            .collect()
    }

    /// Returns the led and followed partitions of the topics that may compact in the bucket.
    pub(crate) fn compacted_in_bucket(&self) -> Vec<Arc<Partition>> {
        let topics = self.index.load();
        let mut found = Vec::new();
        for topic in topics.by_name.values() {
            if TopicConfig::compacts_in_bucket(&topic.overrides) {
                let led = topic.partitions.values().flatten();
                found.extend(led.chain(topic.followed.values()).cloned());
            }
        }
        found
    }

    /// Returns the leader partitions of topics whose settings match `wanted`. Checks only one
    /// partition per topic, to avoid touching the memory of thousands of idle partitions.
    pub fn led_matching(&self, wanted: impl Fn(&TopicConfig) -> bool) -> Vec<Arc<Partition>> {
        let topics = self.index.load();
        let mut found = Vec::new();
        for topic in topics.by_name.values() {
            let served = topic.partitions.values().filter_map(|p| p.as_ref().ok());
            if served.clone().next().is_some_and(|p| wanted(&p.config())) {
                found.extend(served.cloned());
            }
        }
        found
    }
}
