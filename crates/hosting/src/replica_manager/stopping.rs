//! Removes the partitions of deleted topics and the replicas that moved to other brokers. Rules:
//! H-5, R-18, S-24, X-58.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_log::{Log, LogError};
use strandline_metadata::{Image, PartitionImage, TopicImage};
use strandline_partition::ChainHandle;
use strandline_types::{LeaderEpoch, TopicPartition};

use crate::partition::{Partition, PartitionError};
use crate::replica_manager::{Applied, HostedTopic, Index, ReplicaManager, Stopped};

impl ReplicaManager {
    /// Ends the terms that are over in `image`, while [`ReplicaManager::apply`] waits for a disk with
    /// an older image. Producers then move to the new leaders. Never waits for a disk itself.
    pub fn resign_superseded(&self, image: &Image) -> Applied {
        let delays = &self.broker_context.health.delayed_images;
        delays.fetch_add(1, Ordering::Relaxed);
        let mut resigned = self.led_and_replicated();
        resigned.retain(|partition| {
            let (topic_id, index) = partition.identity();
            let topic = image.topics().by_id(topic_id);
            let now = topic.and_then(|topic| topic.partition(index));
            let moved = now.filter(|state| state.leader != Some(self.node_id));
            moved.is_some_and(|state| partition.resign_before(state.leader_epoch))
        });
        Applied {
            resigned,
            ..Applied::default()
        }
    }

    /// Removes topics that were deleted or recreated with a new id. Call this before creating
    /// partitions, because a new topic may reuse the name.
    pub(super) fn remove_gone(&self, image: &Image, old: &Index, applied: &mut Applied) {
        for (name, topic) in &old.by_name {
            let is_same = |t: &Arc<TopicImage>| t.id() == topic.image.id();
            if !image.topics().by_name(name).is_some_and(is_same) {
                applied.stopped.extend(self.remove(topic, image));
                applied.deleted.push(name.clone());
            }
        }
        if !applied.deleted.is_empty() {
            self.log_dirs.checkpoint();
        }
    }

    /// Deletes or keeps the loaded logs of deleted topics. They would block new topics with the same name.
    pub(super) fn remove_deleted(&self, image: &Image) {
        let logs = self.log_dirs.all().iter().flat_map(|dir| dir.logs());
        let is_deleted = |id| image.topics().was_removed(id) || image.undo().topic(id).is_some();
        for log in logs.filter(|log| is_deleted(log.topic_id())) {
            let partition = log.partition();
            tracing::info!(%partition, "the topic was deleted before this broker started: removing its log");
            if let Err(error) = self.discard(&log, Some(image)) {
                tracing::error!(%partition, %error, "failed to delete the log of a deleted topic");
            }
        }
    }

    /// Removes the local log of a partition that has no replica here. The objects in the bucket stay for the other replicas.
    pub(super) fn remove_moved(
        &self,
        topic: &TopicImage,
        index: i32,
        old: Option<&PartitionImage>,
        image: &PartitionImage,
    ) {
        let id = TopicPartition::new(topic.name().clone(), index);
        let log = self.log_dirs.log(&id, topic.id());
        // Removing a replica raises the leader epoch. If the metadata's epoch is not above the
        // log's epoch, the metadata may be outdated, so the log must not be deleted.
        let is_newer =
            log.as_ref().and_then(|log| log.epochs().latest()) < Some(image.leader_epoch);
        if is_newer && image.former_replicas().contains(&self.node_id) {
            if let Some(log) = log {
                if self.may_have_lost_records(&log, old, image) {
                    tracing::error!(
                        partition = %id, folder = ?log.lifecycle().set_aside(), is_certain = false,
                        "the new leader lacks committed records: they are set aside"
                    );
                    self.broker_context
                        .isr
                        .has_new_strays
                        .store(true, Ordering::Relaxed);
                    return;
                }
                tracing::info!(partition = %id, replicas = ?image.replicas, "the replica moved to other brokers: deleting its local log");
            }
            self.delete_unserved(topic, index, None);
        } else if let Some(log) = log {
            tracing::warn!(
                partition = %id, folder = ?log.lifecycle().set_aside(),
                "the metadata does not list this broker as a current or former replica (a restored backup?): the log is set aside"
            );
            let isr = &self.broker_context.isr;
            isr.has_new_strays.store(true, Ordering::Relaxed);
        }
    }

    /// Returns `true` if the partition has continued without this log's records, and the replica has
    /// not matched a leader since. `old` is the last state that listed the replica.
    fn may_have_lost_records(
        &self,
        log: &Log,
        old: Option<&PartitionImage>,
        image: &PartitionImage,
    ) -> bool {
        let end = log.log_end_offset();
        let matched = old.filter(|old| {
            old.isr.contains(&self.node_id)
                || !old.state().original_replicas().contains(&self.node_id)
        });
        let matched_in = matched
            .map(|matched| matched.leader_epoch)
            .max(log.epochs().history().latest_before(end));
        let rewound_in = self
            .broker_context
            .rewind_history
            .lock()
            .last_rewind(log.topic_id(), log.partition().partition)
            .map(|rewind| rewind.leader_epoch);
        log.local_log_start_offset() < end && matched_in < rewound_in.max(image.unclean_epoch())
    }

    /// Deletes a log, unless the image `deleted_in` asks this broker to keep it.
    fn discard(&self, log: &Log, deleted_in: Option<&Image>) -> Result<(), LogError> {
        match deleted_in {
            Some(image) => {
                let key = (log.topic_id(), log.partition().partition);
                // The unsettled replicas leave out the topics that were deleted before the start.
                let unsettled_replicas = &self.broker_context.unsettled_replicas;
                let is_unsettled = unsettled_replicas.contains(key)
                    || self.restoring.lock().is_first_time
                        && unsettled_replicas.was_incomplete(log);
                self.tails
                    .keep_or_delete(log, !is_unsettled, image, &self.config.get())
            }
            None => log.lifecycle().delete(),
        }
    }

    fn remove(&self, topic: &HostedTopic, now: &Image) -> Vec<Stopped> {
        let partitions = topic.partitions.iter();
        let stop = |(index, hosted): (&i32, &Result<Arc<Partition>, PartitionError>)| match hosted {
            Ok(partition) => self.stop_served(partition, partition.leader_epoch(), now),
            Err(_) => self.stop_unserved(&topic.image, *index, now),
        };
        let mut stopped: Vec<_> = partitions.map(stop).collect();
        for (index, partition) in &topic.followed {
            let image = topic.image.partition(*index);
            if let Some(image) = image.filter(|image| image.leader.is_none()) {
                stopped.push(self.stop_served(partition, image.leader_epoch, now));
            } else {
                // Only the local log is deleted here. The leader deletes the objects in the bucket.
                self.delete_served(partition, now);
            }
        }
        for index in &topic.unopened {
            self.delete_unserved(&topic.image, *index, Some(now));
        }
        stopped
    }

    fn delete_served(&self, partition: &Partition, now: &Image) {
        partition.stop_deleted();
        if let Err(e) = self.discard(&partition.log, Some(now)) {
            tracing::error!(partition = %partition.id, error = %e, "failed to delete log");
        }
    }

    fn stop_served(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        now: &Image,
    ) -> Stopped {
        // The deletion inherits the term's handle, so that it waits for the uploads in progress.
        let chain = partition.chain();
        self.delete_served(partition, now);
        chain.set_write_epoch(Some(leader_epoch));
        Stopped {
            id: partition.id.clone(),
            topic_id: partition.log.topic_id(),
            leader_epoch,
            chain,
        }
    }

    fn stop_unserved(&self, topic: &TopicImage, index: i32, now: &Image) -> Stopped {
        let id = self.delete_unserved(topic, index, Some(now));
        let leader_epoch = topic.partition(index).map_or(0, |p| p.leader_epoch);
        let chain = self.chain(topic, index);
        chain.set_write_epoch(Some(leader_epoch));
        Stopped {
            topic_id: topic.id(),
            leader_epoch,
            chain,
            id,
        }
    }

    /// Deletes a partition that could not be opened or is waiting to be restored. Its log may still
    /// be loaded and would block a new topic with the same name.
    fn delete_unserved(
        &self,
        topic: &TopicImage,
        index: i32,
        deleted_in: Option<&Image>,
    ) -> TopicPartition {
        let id = TopicPartition::new(topic.name().clone(), index);
        self.restoring.lock().waiting.remove(&id);
        let is_broken = self.broken.lock().remove(&id);
        let deleted = match self.log_dirs.log(&id, topic.id()) {
            Some(log) => self.discard(&log, deleted_in),
            None if is_broken => self.log_dirs.delete_unloaded(&id),
            None => Ok(()),
        };
        if let Err(e) = deleted {
            tracing::error!(partition = %id, error = %e, "failed to delete the log of a partition that is not served");
        }
        id
    }
}
