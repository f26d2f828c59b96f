//! Starts partitions that must first be compared with the bucket, and recreates follower logs.

use std::sync::Arc;

use strandline_log::{Log, LogError, RemoteStart};
use strandline_metadata::PartitionImage;
use strandline_types::{LeaderEpoch, TopicId, TopicName, TopicPartition};

use crate::partition::Partition;
use crate::partition::chain::Chain;
use crate::partition::settings::TopicSettings;
use crate::replica_manager::{HostedTopic, Index, ReplicaManager};
use crate::replication::divergence;
use crate::replication::follower::{Follower, FollowerPosition};

/// A partition that this broker leads once its log is compared with the bucket.
#[derive(Debug, Clone)]
pub(crate) struct Queued {
    pub(crate) id: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) image: PartitionImage,
    pub(crate) settings: Arc<TopicSettings>,
    pub(crate) chain: Chain,
    /// Whether the leader is not known to have all committed records, and has a rewind to record (H-10).
    pub(crate) must_rewind: bool,
}

impl ReplicaManager {
    /// Queues partitions for the restore task.
    pub(super) fn queue_restores(&self, partitions: Vec<TopicPartition>) {
        if !partitions.is_empty() {
            self.restoring.lock().waiting.extend(partitions);
            self.restore_queued.notify_one();
        }
    }

    /// Removes a partition from the queue because this broker no longer leads it.
    pub(super) fn stop_restoring(&self, topic: &TopicName, index: i32) {
        let mut restoring = self.restoring.lock();
        if !restoring.waiting.is_empty() {
            let id = TopicPartition::new(topic.clone(), index);
            restoring.waiting.remove(&id);
        }
    }

    /// Waits until more partitions are queued.
    pub(crate) async fn restore_queued(&self) {
        self.restore_queued.notified().await;
    }

    /// Lets the waiting partitions continue from the bucket, although a disk may still return (H-3).
    /// Blocks on the disk.
    pub fn consent_to_restore(&self, accepts_loss: bool) {
        self.broker_context
            .unsettled_replicas
            .consent(&self.log_dirs, accepts_loss);
        self.obstacles.clear();
        self.restore_queued.notify_one();
    }

    /// Waits until a restored partition needs [`ReplicaManager::apply`] to report its start.
    pub async fn restored(&self) {
        self.restored.notified().await;
    }

    /// Returns the partitions queued for the restore task.
    pub fn to_restore(&self) -> Vec<TopicPartition> {
        self.restoring.lock().waiting.iter().cloned().collect()
    }

    /// Returns a queued partition. Removes it from the queue if this broker no longer leads it.
    pub(crate) fn queued(&self, id: &TopicPartition) -> Option<Queued> {
        let Some((topic, image)) = self.hosted(id) else {
            self.restoring.lock().waiting.remove(id);
            return None;
        };
        Some(Queued {
            id: id.clone(),
            topic_id: topic.image.id(),
            must_rewind: self.must_rewind((topic.image.id(), id.partition), &image),
            image,
            settings: self.settings_of(&topic),
            chain: self.chain(&topic.image, id.partition),
        })
    }

    /// Changes a queued partition's log. Returns `None` if its leader epoch is over. Blocks.
    pub(crate) fn while_queued<T>(&self, queued: &Queued, work: impl FnOnce() -> T) -> Option<T> {
        let _changing = self.changing.lock();
        self.still_queued(&queued.id, queued.topic_id, queued.image.leader_epoch)?;
        Some(work())
    }

    fn still_queued(
        &self,
        id: &TopicPartition,
        topic_id: TopicId,
        epoch: LeaderEpoch,
    ) -> Option<(Arc<HostedTopic>, PartitionImage)> {
        let is_waiting = self.restoring.lock().waiting.contains(id);
        let hosted = self.hosted(id).filter(|_| is_waiting);
        hosted.filter(|(topic, image)| topic.image.id() == topic_id && image.leader_epoch == epoch)
    }

    /// Returns a follower's chain without the state that it has cached.
    pub fn fresh_chain(&self, partition: &Partition) -> Option<Chain> {
        let topic = self
            .index
            .load()
            .by_name
            .get(&partition.id.topic)
            .cloned()?;
        let is_same = topic.image.id() == partition.log.topic_id();
        is_same.then(|| self.chain(&topic.image, partition.id.partition))
    }

    /// Recreates a follower's log at another offset. Returns `None` if the partition was replaced
    /// or is no longer followed. Blocks on the disk.
    pub fn restart_follower(
        &self,
        old: &Arc<Partition>,
        position: &FollowerPosition,
        start: &RemoteStart,
    ) -> Result<Option<Arc<Partition>>, LogError> {
        let _changing = self.changing.lock();
        let mut index = Index::clone(&self.index.load());
        let id = &old.id;
        let number = old.id.partition;
        let topic = index.by_name.get(&id.topic);
        let is_here = |topic: &&Arc<HostedTopic>| {
            let here = topic.followed.get(&number);
            here.is_some_and(|here| Arc::ptr_eq(here, old))
        };
        // If the partition is gone, a newer metadata image has replaced it.
        let Some(topic) = topic.filter(is_here) else {
            return Ok(None);
        };
        let Some(image) = topic.image.partition(number) else {
            return Ok(None);
        };
        let from = old.log.log_end_offset();
        let to = start.next_offset;
        let succession = old
            .log
            .lifecycle()
            .expect_successor(start.log_start_offset, to);
        if !Follower::of(old).delete_for_restart(position, start)? {
            return Ok(None);
        }
        tracing::info!(partition = %id, from, to, "recreating the follower's log at a new offset");
        let settings = self.settings_of(topic);
        let topic_id = old.log.topic_id();
        let config = settings.log(&settings.topic, id);
        let dir = self.log_dirs.dir_for(id, topic_id);
        let log = dir.and_then(|dir| dir.create_log_at(id.clone(), topic_id, config, start));
        let new = log.map(|log| {
            succession.complete(log.lifecycle());
            // Without this checkpoint, the replica needs the bucket before it can lead after a crash.
            if let Err(error) = log.start().persist_soon() {
                tracing::debug!(partition = %id, %error, "cannot checkpoint the log start offset yet");
            }
            let remote = self.chain(&topic.image, number);
            Partition::new(
                log,
                id.clone(),
                image,
                settings,
                remote,
                &self.broker_context,
                &self.clock,
            )
        });
        let mut next = HostedTopic::clone(topic);
        if let Ok(new) = &new {
            divergence::note_match(new, position.leader, position.leader_epoch);
            next.followed.insert(number, Arc::clone(new));
        } else {
            // The disk may be full. A later `apply` creates an empty log.
            next.followed.remove(&number);
            next.unopened.insert(number);
        }
        index.by_name.insert(id.topic.clone(), Arc::new(next));
        self.index.store(Arc::new(index));
        new.map(Some)
    }

    /// Returns the hosted topic and the partition's metadata, if this broker is the leader.
    fn hosted(&self, id: &TopicPartition) -> Option<(Arc<HostedTopic>, PartitionImage)> {
        let topic = self.index.load().by_name.get(&id.topic).cloned()?;
        let image = topic.image.partition(id.partition)?.clone();
        (image.leader == Some(self.node_id)).then_some((topic, image))
    }

    /// Starts a queued partition with its compared log, unless its leader epoch is over. Blocks.
    pub(crate) fn start_restored(&self, queued: Queued, log: Arc<Log>) -> Option<Arc<Partition>> {
        let _changing = self.changing.lock();
        let Queued {
            id,
            topic_id,
            chain,
            ..
        } = queued;
        let (topic, image) = self.still_queued(&id, topic_id, queued.image.leader_epoch)?;
        let settings = self.settings_of(&topic);
        let partition = Partition::new(
            log,
            id.clone(),
            &image,
            settings,
            chain,
            &self.broker_context,
            &self.clock,
        );
        self.broker_context
            .unsettled_replicas
            .remove(partition.identity());
        {
            let mut restoring = self.restoring.lock();
            restoring.waiting.remove(&id);
            if id.topic.is_internal() {
                restoring.started.push(Arc::clone(&partition));
                self.restored.notify_one();
            }
        }
        let mut index = Index::clone(&self.index.load());
        let mut next = HostedTopic::clone(&topic);
        next.partitions
            .insert(id.partition, Ok(Arc::clone(&partition)));
        index.by_name.insert(id.topic, Arc::new(next));
        self.index.store(Arc::new(index));
        Some(partition)
    }

    /// Returns `true` if the bucket may have records that the log of a starting leader lacks (H-3).
    pub(super) fn needs_restore(
        &self,
        id: &TopicPartition,
        topic_id: TopicId,
        local: Option<&Log>,
        image: &PartitionImage,
        settings: &TopicSettings,
    ) -> bool {
        let unsettled_replicas = &self.broker_context.unsettled_replicas;
        let key = (topic_id, id.partition);
        let may_lack_records =
            unsettled_replicas.contains(key) || self.is_unproven(key, local, image);
        may_lack_records && self.may_be_in_bucket(local, settings)
            || self.must_rewind(key, image)
            || local.is_none()
                && (unsettled_replicas.may_be_unmounted(key)
                    || unsettled_replicas.may_be_saved(key))
            || self.may_lack_tiered(local, image, settings)
            || self.restoring.lock().waiting.contains(id)
    }

    /// Like [`Self::needs_restore`], for a partition that is open already.
    pub(super) fn must_compare(
        &self,
        partition: &Partition,
        is_led: bool,
        image: &PartitionImage,
        settings: &TopicSettings,
    ) -> bool {
        let unsettled_replicas = &self.broker_context.unsettled_replicas;
        let key = partition.identity();
        let has_no_proof = image.unclean_epoch().is_some() && unsettled_replicas.contains(key);
        let may_lack_records = !is_led && (has_no_proof || unsettled_replicas.distrusts_isr(key))
            || self.is_unproven(key, Some(&partition.log), image);
        may_lack_records && self.may_be_in_bucket(Some(&partition.log), settings)
            || !is_led && self.must_rewind(key, image)
            || is_led
                && Some(partition.leader_epoch()) < image.unclean_epoch()
                && self.must_rewind(key, image)
            || self.may_lack_tiered(Some(&partition.log), image, settings)
    }

    /// Returns `true` if no leader has served since the unclean election or the undelete (H-9).
    pub(crate) fn is_unproven(
        &self,
        key: (TopicId, i32),
        local: Option<&Log>,
        image: &PartitionImage,
    ) -> bool {
        let (id, index) = key;
        let unclean = image.unclean_epoch();
        let has_rewound = || {
            let rewind_history = self.broker_context.rewind_history.lock();
            let last = rewind_history.last_rewind(id, index);
            last.is_some_and(|rewind| {
                rewind.report.is_some() && Some(rewind.leader_epoch) >= unclean
            })
        };
        local.and_then(|log| log.epochs().latest()) < unclean && (local.is_none() || !has_rewound())
    }

    /// Returns `true` if a starting leader may lack committed records, so that it must record a rewind (H-10).
    fn must_rewind(&self, key: (TopicId, i32), image: &PartitionImage) -> bool {
        let last = self
            .broker_context
            .rewind_history
            .lock()
            .last_rewind(key.0, key.1)
            .map(|rewind| (rewind.leader_epoch, rewind.report.is_some()));
        let unsettled_replicas = &self.broker_context.unsettled_replicas;
        // With other replicas, an unsettled one leads only after an unclean election. Those that are being added may have come later.
        let is_unsettled = image.replication_factor() < 2 && unsettled_replicas.contains(key)
            || unsettled_replicas.distrusts_isr(key);
        last.is_some_and(|rewind| !rewind.1)
            || last.map(|rewind| rewind.0) < image.unclean_epoch()
            || is_unsettled && last.is_none_or(|rewind| rewind.0 < image.leader_epoch)
    }

    pub(crate) fn may_be_in_bucket(&self, local: Option<&Log>, settings: &TopicSettings) -> bool {
        let is_saved = self.config.get().strandline.recovery_interval_ms > 0;
        let topic = &settings.topic;
        self.tier.is_some()
            && (settings.may_have_chain()
                || topic.cleanup_policy.compact && is_saved
                || local
                    .is_none_or(|log| log.log_end_offset() == 0 || log.start().depends_on_bucket()))
    }

    /// Returns `true` if the bucket may have records that the log does not know about. This happens
    /// if the log has lost its log start offset, or if it ends before an unclean election.
    fn may_lack_tiered(
        &self,
        local: Option<&Log>,
        image: &PartitionImage,
        settings: &TopicSettings,
    ) -> bool {
        let lacks_start = local.is_some_and(|log| !log.start().is_known());
        let lacks_end = local.and_then(|log| log.epochs().latest()) < image.unclean_epoch();
        let is_tiered = settings.topic.remote_storage_enable
            || local.is_some_and(|log| log.start().depends_on_bucket());
        (lacks_start || lacks_end) && is_tiered && self.tier.is_some()
    }

    /// Returns `true` if this broker has no replica of the partition, or one that serves.
    pub(crate) fn is_settled(&self, key: (TopicId, i32)) -> bool {
        let (topic_id, index) = key;
        let topics = self.index.load();
        let topic = topics
            .names
            .get(&topic_id)
            .and_then(|name| topics.by_name.get(name));
        let Some(topic) = topic else { return true };
        if let Some(led) = topic.partitions.get(&index) {
            return led.is_ok();
        }
        match topic.followed.get(&index) {
            Some(partition) => Follower::of(partition).has_caught_up(),
            None => !topic.unopened.contains(&index),
        }
    }
}
