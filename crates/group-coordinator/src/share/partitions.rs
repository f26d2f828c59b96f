//! The partitions of a share group: those that may have delivery state, and those that surely do.
//!
//! Rules: SG-6, SG-7, SG-11.

use std::collections::{BTreeMap, BTreeSet};

use strandline_types::TopicId;

use super::messages::StateChange;
use crate::cluster::Cluster;
use crate::records::{MAX_VALUE_BYTES, PartitionId, ShareTopic, ShareTopics};

#[derive(Debug, Default)]
pub(crate) struct Partitions {
    /// Every topic that may have state. The log has a topic before its state is created, and until
    /// its state is deleted.
    pub(super) topics: ShareTopics,
    /// Whether the record of `topics` must be written.
    pub(super) is_changed: bool,
    /// The subscribed partitions that have state. Only these are assigned.
    pub(super) ready: BTreeSet<PartitionId>,
    /// The subscribed partitions for which an `Ensure` must still succeed.
    unverified: BTreeSet<PartitionId>,
}

impl Partitions {
    /// Returns the partitions that may have state, except those that are being deleted.
    pub(crate) fn recorded(&self) -> impl Iterator<Item = PartitionId> {
        self.select(false)
    }

    pub(crate) fn is_deleting(&self) -> bool {
        self.topics.values().any(|topic| topic.is_deleting)
    }

    /// Returns true if a subscribed partition cannot be assigned yet.
    pub(super) fn is_waiting(&self) -> bool {
        !self.unverified.is_subset(&self.ready)
    }

    /// Records all partitions of the topics that exist. Returns the partition counts of those topics,
    /// and whether all of them fit into the record.
    pub(super) fn record<'a>(
        &mut self,
        names: impl IntoIterator<Item = &'a str>,
        cluster: &dyn Cluster,
    ) -> (BTreeMap<TopicId, i32>, bool) {
        self.drop_purged(cluster);
        let mut bytes: usize = self.topics.values().map(ShareTopic::max_bytes).sum();
        let mut counts = BTreeMap::new();
        let mut is_complete = true;
        for name in names {
            let Some((id, count)) = cluster.topic(name) else {
                continue;
            };
            let old = self.topics.get(&id);
            let is_renamed = old.is_some_and(|old| old.name != name);
            if is_renamed {
                // It was undeleted under this name, so other members may subscribe to it now.
                self.ready.retain(|partition| partition.0 != id);
            }
            if is_renamed || old.is_none_or(|old| old.count < count) {
                let topic = ShareTopic {
                    name: name.to_owned(),
                    count: old.map_or(count, |old| old.count.max(count)),
                    first_count: old.map_or(count, |old| old.first_count),
                    is_deleting: false,
                };
                let grown = bytes + topic.max_bytes() - old.map_or(0, ShareTopic::max_bytes);
                if grown <= MAX_VALUE_BYTES {
                    self.topics.insert(id, topic);
                    bytes = grown;
                    self.is_changed = true;
                } else {
                    is_complete = false;
                }
            }
            counts.extend(
                self.topics
                    .get(&id)
                    .map(|topic| (id, topic.count.min(count))),
            );
        }
        (counts, is_complete)
    }

    /// Drops the topics that cannot be undeleted. The share coordinator removes their state itself.
    pub(crate) fn drop_purged(&mut self, cluster: &dyn Cluster) {
        let count = self.topics.len();
        self.topics
            .retain(|id, topic| topic.is_deleting || !cluster.is_purged(*id));
        self.is_changed |= self.topics.len() < count;
    }

    /// Replaces the subscribed topics, which are recorded. Returns true if `ready` has changed.
    pub(super) fn subscribe(&mut self, counts: &BTreeMap<TopicId, i32>) -> bool {
        let is_subscribed =
            |(id, index): &PartitionId| counts.get(id).is_some_and(|count| index < count);
        let ready = self.ready.len();
        self.ready.retain(is_subscribed);
        self.unverified.retain(is_subscribed);
        let all = counts
            .iter()
            .flat_map(|(id, count)| partitions_of(*id, *count));
        self.unverified
            .extend(all.filter(|partition| !self.ready.contains(partition)));
        self.ready.len() < ready
    }

    /// Repeats `Ensure` for all subscribed partitions. They stay assigned in the meantime.
    pub(super) fn verify_again(&mut self) {
        self.unverified.extend(&self.ready);
    }

    /// Returns false if the group has no state of the topic.
    pub(super) fn begin_deletion(&mut self, id: TopicId) -> bool {
        self.topics
            .get_mut(&id)
            .map(|topic| topic.is_deleting = true)
            .is_some()
    }

    /// Returns the changes that the share coordinator must still make.
    pub(super) fn due_changes(&self) -> Vec<(PartitionId, StateChange)> {
        let ensure = |&(id, index): &PartitionId| {
            let is_added = self
                .topics
                .get(&id)
                .is_some_and(|topic| index >= topic.first_count);
            ((id, index), StateChange::Ensure(is_added.then_some(0)))
        };
        let deletions = self
            .select(true)
            .map(|partition| (partition, StateChange::Delete));
        deletions
            .chain(self.unverified.iter().map(ensure))
            .collect()
    }

    /// Notes the result of an action. Returns true if `ready` has changed.
    pub(super) fn on_result(
        &mut self,
        changes: &[(PartitionId, StateChange)],
        failed: &BTreeSet<PartitionId>,
    ) -> bool {
        let ready = self.ready.len();
        for (partition, change) in changes.iter().filter(|change| !failed.contains(&change.0)) {
            match change {
                StateChange::Ensure(_) => self.ready.extend(self.unverified.take(partition)),
                StateChange::Delete if failed.is_empty() => {
                    self.is_changed |= self.topics.remove(&partition.0).is_some();
                }
                StateChange::Delete | StateChange::Reset(_) => {}
            }
        }
        self.ready.len() > ready
    }

    fn select(&self, is_deleting: bool) -> impl Iterator<Item = PartitionId> {
        let topics = self
            .topics
            .iter()
            .filter(move |(_, topic)| topic.is_deleting == is_deleting);
        topics.flat_map(|(id, topic)| partitions_of(*id, topic.count))
    }
}

fn partitions_of(id: TopicId, count: i32) -> impl Iterator<Item = PartitionId> {
    (0..count).map(move |index| (id, index))
}
