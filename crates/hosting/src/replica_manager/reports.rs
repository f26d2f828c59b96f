//! What this broker reports to the controller: its failed replicas, and where logs of partitions without a leader end.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use strandline_metadata::ReplicaEnd;
use strandline_types::{BrokerId, TopicId};

use crate::partition::PartitionError;
use crate::replica_manager::ReplicaManager;

impl ReplicaManager {
    /// Where local logs end whose partitions have no leader, because every member of the ISR may have lost records. The controller
    /// compares them. A log that has failed is left out: it may have more than can be read now.
    pub(crate) fn ends_without_leader(&self) -> Vec<ReplicaEnd> {
        let topics = self.index.load();
        let mut ends = Vec::new();
        for topic in topics.by_name.values() {
            for (index, partition) in &topic.followed {
                let Some(image) = topic.image.partition(*index) else {
                    continue;
                };
                if image.leader.is_none()
                    && image.state().awaits_longest()
                    && !partition.log.is_offline()
                {
                    ends.push(partition.end(image.partition_epoch));
                }
            }
        }
        ends
    }

    /// The number of partitions here that only absent brokers may lead, and those brokers.
    pub(crate) fn waiting_for_brokers(&self) -> (usize, BTreeSet<BrokerId>) {
        let (mut partitions, mut awaited) = (0, BTreeSet::new());
        for topic in self.index.load().by_name.values() {
            for image in topic
                .followed
                .keys()
                .filter_map(|index| topic.image.partition(*index))
            {
                let members = image.isr.iter().chain(image.eligible());
                let has_leader = image.leader.is_some_and(|id| self.neighbours.is_alive(id));
                if !has_leader && members.clone().next().is_some() {
                    partitions += 1;
                    awaited.extend(members);
                }
            }
        }
        (partitions, awaited)
    }

    /// Partitions whose logs here have failed or cannot be opened, and that another replica could lead or keep.
    pub(crate) fn failed_replicas(&self) -> Vec<(TopicId, i32)> {
        let topics = self.index.load();
        let (mut failed, mut has_damage) = (Vec::new(), false);
        for topic in topics.by_name.values() {
            let has_others = |index: &i32| {
                let image = topic.image.partition(*index);
                image.is_some_and(|image| {
                    let mut members = image.isr.iter().chain(image.eligible());
                    members.any(|id| *id == self.node_id)
                        && image.isr.len() + image.eligible().len() > 1
                })
            };
            let unopened = topic.partitions.iter();
            let unopened = unopened.filter(|(_, led)| matches!(led, Err(PartitionError::Storage)));
            let unopened = unopened.map(|(index, _)| index).chain(&topic.unopened);
            let unopened = unopened.filter(|index| has_others(index));
            failed.extend(unopened.map(|index| (topic.image.id(), *index)));
            let led = topic.partitions.iter();
            let led = led.filter_map(|(index, partition)| Some((index, partition.as_ref().ok()?)));
            for (index, partition) in led.chain(&topic.followed) {
                has_damage |= partition.is_damaged();
                let image = topic.image.partition(*index);
                if image.is_some_and(|image| partition.has_failed_and_counts(image)) {
                    failed.push((topic.image.id(), *index));
                }
            }
        }
        let known = &self.neighbours.has_damage;
        known.store(has_damage, Ordering::Relaxed);
        failed
    }
}
