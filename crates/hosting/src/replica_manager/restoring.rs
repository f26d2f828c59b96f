//! Starts partitions that must first be compared with the bucket, and recreates follower logs.

use std::sync::Arc;

use strandline_config::{OutagePolicy, TopicConfig};
use strandline_env::{Pool, PoolError};
use strandline_log::{Log, LogError, RemoteStart};
use strandline_metadata::PartitionImage;
use strandline_types::{TopicId, TopicName, TopicPartition};

use crate::disks::log_settings::log_config;
use crate::partition::Partition;
use crate::partition::chain::Chain;
use crate::replica_manager::restored_log::{self, RestoreError};
use crate::replica_manager::{HostedTopic, Index, ReplicaManager};
use crate::replication::follower::{Follower, FollowerPosition};

impl ReplicaManager {
    /// Queues partitions for [`ReplicaManager::restore`].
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

    /// Returns the partitions queued for [`ReplicaManager::restore`].
    pub fn to_restore(&self) -> Vec<TopicPartition> {
        self.restoring.lock().waiting.iter().cloned().collect()
    }

    /// Reads a partition's state from the bucket and starts the partition.
    ///
    /// If the bucket or the disk fails, the partition stays queued. Starting it anyway could assign
    /// offsets that tiered records already have.
    pub async fn restore(
        self: &Arc<Self>,
        id: &TopicPartition,
        io: &Pool,
    ) -> Result<Option<Arc<Partition>>, RestoreError> {
        let Some((topic, image)) = self.hosted(id) else {
            self.restoring.lock().waiting.remove(id);
            return Ok(None);
        };
        let remote = self.chain(&topic.image, id.partition);
        restored_log::take_over(&remote, &image, self.clock.now_ms()).await?;
        let start = restored_log::remote_start(&remote).await?;
        let (this, id, topic_id) = (Arc::clone(self), id.clone(), topic.image.id());
        let started = io
            .run(move || this.start_restored(&id, topic_id, remote, start))
            .await;
        match started {
            Ok(started) => Ok(started?),
            // The broker is stopping.
            Err(PoolError::Stopped(_)) => Ok(None),
            Err(panicked) => Err(panicked.into()),
        }
    }

    /// Returns where a follower partition's tiered records end, or `None` if it has none.
    pub async fn end_in_bucket(
        &self,
        partition: &Partition,
    ) -> Result<Option<RemoteStart>, RestoreError> {
        let topic = self.index.load().by_name.get(&partition.id.topic).cloned();
        let topic = topic.filter(|topic| topic.image.id() == partition.log.topic_id());
        let Some(topic) = topic.filter(|_| self.is_tiered(&partition.config())) else {
            return Ok(None);
        };
        let remote = self.chain(&topic.image, partition.id.partition);
        restored_log::remote_start(&remote).await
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
        let (id, number) = (&old.id, old.id.partition);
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
        let (from, to) = (old.log.log_end_offset(), start.next_offset);
        if !Follower::of(old).delete_for_restart(position, start)? {
            return Ok(None);
        }
        tracing::info!(partition = %id, from, to, "recreating the follower's log at a new offset");
        let (config, topic_id) = (old.config(), old.log.topic_id());
        let settings = log_config(&config, self.config.producer_id_expiration_ms());
        let dir = self.log_dirs.dir_for(id, topic_id);
        let log = dir.and_then(|dir| dir.create_log_at(id.clone(), topic_id, settings, start));
        let new = log.map(|log| {
            // Without this checkpoint, the replica needs the bucket before it can lead after a crash.
            if let Err(error) = log.persist_log_start() {
                tracing::debug!(partition = %id, %error, "cannot checkpoint the log start offset yet");
            }
            let remote = self.chain(&topic.image, number);
            let shared = (&self.neighbours, &self.clock);
            Partition::new(log, id.clone(), image, Arc::clone(&config), remote, shared)
        });
        let mut next = HostedTopic::clone(topic);
        if let Ok(new) = &new {
            self.configure(new, &config);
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

    fn start_restored(
        &self,
        id: &TopicPartition,
        topic_id: TopicId,
        remote: Chain,
        start: Option<RemoteStart>,
    ) -> Result<Option<Arc<Partition>>, LogError> {
        let _changing = self.changing.lock();
        // If the topic was recreated in the meantime, `start` describes the old topic.
        let hosted = self.hosted(id);
        let Some((topic, image)) = hosted.filter(|(topic, _)| topic.image.id() == topic_id) else {
            return Ok(None);
        };
        // This broker may have lost and regained leadership in the meantime.
        if !self.restoring.lock().waiting.contains(id) {
            return Ok(None);
        }
        let config = self.topic_config(&id.topic, &topic.overrides);
        // If the topic drops records, the tiered ones are part of the log even if a gap follows.
        if config.strandline_tier_outage_policy == OutagePolicy::Drop
            && let (Some(log), Some(start)) = (self.log_dirs.log(id, topic_id), &start)
            && !log.is_log_start_known()
        {
            log.restore_log_start_offset(start.log_start_offset)?;
        }
        let log = restored_log::open_log(
            &self.log_dirs,
            id,
            topic.image.id(),
            log_config(&config, self.config.producer_id_expiration_ms()),
            start,
        )?;
        let partition = Partition::new(
            log,
            id.clone(),
            &image,
            Arc::clone(&config),
            remote,
            (&self.neighbours, &self.clock),
        );
        // An existing log still has the settings it was loaded with.
        self.configure(&partition, &config);
        self.restoring.lock().waiting.remove(id);
        let mut index = Index::clone(&self.index.load());
        let mut next = HostedTopic::clone(&topic);
        next.partitions
            .insert(id.partition, Ok(Arc::clone(&partition)));
        index.by_name.insert(id.topic.clone(), Arc::new(next));
        self.index.store(Arc::new(index));
        Ok(Some(partition))
    }

    /// Returns `true` if the bucket may have records that the log of a starting leader lacks.
    pub(super) fn needs_restore(
        &self,
        id: &TopicPartition,
        local: Option<&Log>,
        image: &PartitionImage,
        config: &TopicConfig,
    ) -> bool {
        let restoring = self.restoring.lock();
        // The log is incomplete if it is missing or may have lost unflushed records.
        let is_complete = local.is_some_and(|log| {
            restoring
                .doubtful_dirs
                .iter()
                .all(|dir| dir != log.log_dir())
        });
        let is_doubtful = restoring.is_first_time && !is_complete;
        is_doubtful && self.is_tiered(config)
            || self.may_lack_tiered(local, image, config)
            || restoring.waiting.contains(id)
    }

    /// Returns `true` if the bucket may have records that the log does not know about. This happens
    /// if the log has lost its log start offset, or if it ends before an unclean election.
    pub(super) fn may_lack_tiered(
        &self,
        local: Option<&Log>,
        image: &PartitionImage,
        config: &TopicConfig,
    ) -> bool {
        let lacks_start = local.is_some_and(|log| !log.is_log_start_known());
        let lacks_end = local.and_then(Log::latest_epoch) < image.unclean_epoch();
        (lacks_start || lacks_end) && self.is_tiered(config)
    }

    fn is_tiered(&self, config: &TopicConfig) -> bool {
        self.tier.is_some() && config.remote_storage_enable
    }
}
