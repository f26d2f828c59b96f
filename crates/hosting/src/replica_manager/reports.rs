//! Collects the broker's reports to the controller: failed replicas and the log ends of leaderless
//! partitions.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use strandline_metadata::{PartitionImage, ReplicaEnd};
use strandline_types::{BrokerId, TopicId, TopicPartition};

use crate::partition::{Partition, PartitionError};
use crate::replica_manager::ReplicaManager;
use crate::replication::damage;
use crate::replication::follower::Follower;
use crate::restore_state::waiting::Obstacle;

impl ReplicaManager {
    /// Returns the log ends of partitions that have no live leader. The controller uses them if it
    /// must elect a replica that may lack committed records.
    ///
    /// Offline logs are omitted, because they may hold more records than can be read now.
    pub(crate) fn leaderless_log_ends(&self) -> Vec<ReplicaEnd> {
        let mut ends = Vec::new();
        self.visit_leaderless(|partition, image| {
            if !partition.log.is_offline() {
                ends.push(Follower::of(partition).end(image.partition_epoch));
            }
        });
        ends
    }

    /// Visits the followed partitions without a live leader. If there are none, only new metadata
    /// causes another search.
    fn visit_leaderless(&self, mut visit: impl FnMut(&Partition, &PartitionImage)) {
        let version = self.version();
        if *self.fully_led.lock() == version {
            return;
        }
        let mut is_fully_led = true;
        for topic in self.index.load().by_name.values() {
            for (index, partition) in &topic.followed {
                if let Some(image) = topic.image.partition(*index)
                    && !image
                        .leader
                        .is_some_and(|id| self.broker_context.is_alive(id))
                {
                    is_fully_led = false;
                    visit(partition, image);
                }
            }
        }
        if is_fully_led && self.version() == version {
            *self.fully_led.lock() = version;
        }
    }

    /// Returns the partitions that are offline because logs were lost, each with what it waits for.
    pub fn waiting_for_restore(&self) -> Vec<(TopicPartition, Obstacle)> {
        let queued = self.to_restore().into_iter();
        let mut waiting: Vec<_> = queued
            .map(|id| (id.clone(), self.obstacles.of(&id)))
            .collect();
        if !self.broker_context.unsettled_replicas.has_any() {
            return waiting;
        }
        let topics = self.index.load();
        for end in self.leaderless_log_ends() {
            let topic = topics
                .names
                .get(&end.topic_id)
                .and_then(|name| topics.by_name.get(name));
            let Some((topic, image)) =
                topic.and_then(|topic| Some((topic, topic.image.partition(end.partition)?)))
            else {
                continue;
            };
            if !image.state().awaits_log_ends() {
                continue;
            }
            let absent = image
                .replicas
                .iter()
                .filter(|id| !self.broker_context.is_alive(**id));
            let absent: Vec<_> = absent.map(ToString::to_string).collect();
            let obstacle = match (end.is_emptied, absent.is_empty()) {
                (true, _) => Obstacle::Consent,
                (false, true) => Obstacle::Other("waiting for the election of a leader".to_owned()),
                (false, false) => Obstacle::Other(format!(
                    "waiting for the brokers {}, which may have its records",
                    absent.join(", ")
                )),
            };
            waiting.push((
                TopicPartition::new(topic.image.name().clone(), end.partition),
                obstacle,
            ));
        }
        waiting
    }

    /// Returns `true` if this broker follows the partition, but cannot open or create its log.
    pub fn is_unopened(&self, topic: &str, index: i32) -> bool {
        let topics = self.index.load();
        let topic = topics.by_name.get(topic);
        topic.is_some_and(|topic| topic.unopened.contains(&index))
    }

    /// Returns the number of local partitions whose electable replicas are all offline, and the
    /// brokers of those replicas.
    pub(crate) fn leaderless_partitions(&self) -> (usize, BTreeSet<BrokerId>) {
        let mut partitions = 0;
        let mut awaited = BTreeSet::new();
        self.visit_leaderless(|_, image| {
            let members = image.isr.iter().chain(image.eligible());
            if members.clone().next().is_some() {
                partitions += 1;
                awaited.extend(members);
            }
        });
        (partitions, awaited)
    }

    /// Returns the replicated partitions that this broker leads, but cannot serve until it restarts.
    pub(crate) fn offline_leaders(&self) -> Vec<(TopicId, i32)> {
        let mut offline = Vec::new();
        for topic in self
            .index
            .load()
            .by_name
            .values()
            .filter(|topic| topic.is_replicated)
        {
            for index in topic.partitions.keys() {
                let id = TopicPartition::new(topic.image.name().clone(), *index);
                let is_offline = match topic.find(*index) {
                    Ok(partition) => partition.log.is_offline(),
                    Err(_) => self
                        .log_dirs
                        .log(&id, topic.image.id())
                        .is_some_and(|log| log.is_offline()),
                };
                if is_offline || self.broken.lock().contains(&id) {
                    offline.push((topic.image.id(), *index));
                }
            }
        }
        offline
    }

    /// Returns the partitions whose local log has failed or cannot be opened, if another replica
    /// can take over.
    pub(crate) fn failed_replicas(&self) -> Vec<(TopicId, i32)> {
        // Clear the flag first, so that damage reported during the scan stays flagged.
        let flag = &self.broker_context.isr.has_damage;
        flag.swap(false, Ordering::AcqRel);
        let topics = self.index.load();
        let mut failed = Vec::new();
        let mut has_damage = false;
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
                has_damage |= partition.replica().damage.exists();
                if damage::must_report_failure(partition) {
                    failed.push((topic.image.id(), *index));
                }
            }
        }
        flag.fetch_or(has_damage, Ordering::Relaxed);
        failed
    }
}
