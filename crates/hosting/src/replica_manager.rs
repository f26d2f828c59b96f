//! Keeps this broker's partitions in line with the metadata. Rules: A-23, G-61, R-9, X-58.

mod lists;
mod reports;
mod restoring;
mod stopping;

pub(crate) use restoring::Queued;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use strandline_config::LiveConfig;
use strandline_env::Clock;
use strandline_log::Log;
use strandline_metadata::{Image, PartitionImage, RetentionHold, TopicImage, UndoImage};
use strandline_tiering::{RemotePartitionId, RemoteTier};
use strandline_types::{BrokerId, LeaderEpoch, TopicId, TopicName, TopicPartition};
use tokio::sync::Notify;

use crate::disks::log_dirs::LogDirs;
use crate::disks::tails::Tails;
use crate::disks::unsettled_replicas::UnsettledReplicas;
use crate::partition::broker_context::BrokerContext;
use crate::partition::chain::Chain;
use crate::partition::settings::TopicSettings;
use crate::partition::{Partition, PartitionError};
use crate::replication::throttles::Throttles;
use crate::restore_state::unanswered::UnansweredRewinds;
use crate::restore_state::waiting::Obstacles;

/// A topic's partitions on this broker.
#[derive(Debug, Clone)]
struct HostedTopic {
    image: Arc<TopicImage>,
    overrides: Arc<BTreeMap<String, String>>,
    hold: Option<Arc<RetentionHold>>,
    /// Partitions that this broker leads, by index. `Err` if the partition cannot be served.
    partitions: HashMap<i32, Result<Arc<Partition>, PartitionError>>,
    /// Partitions that have another leader or no leader.
    followed: HashMap<i32, Arc<Partition>>,
    /// Follower partitions whose logs cannot be opened or created.
    unopened: HashSet<i32>,
    /// Whether any partition has more than one replica.
    is_replicated: bool,
}

#[derive(Debug, Default, Clone)]
struct Index {
    by_name: HashMap<TopicName, Arc<HostedTopic>>,
    names: HashMap<TopicId, TopicName>,
}

/// Identifies the hosted partitions with their roles, settings and metadata. The default is no real version.
#[derive(Debug, Default)]
pub(crate) struct Version(Weak<Index>);

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }
}

/// The local effects of a metadata change.
#[derive(Debug, Default)]
pub struct Applied {
    /// Partitions that this broker leads from now on.
    pub started: Vec<Arc<Partition>>,
    /// Partitions that this broker still leads, in a new epoch. Another broker may have led in between.
    pub reelected: Vec<Arc<Partition>>,
    /// Partitions that this broker no longer leads.
    pub resigned: Vec<Arc<Partition>>,
    /// Deleted topics.
    pub deleted: Vec<TopicName>,
    /// Partitions of the deleted topics, even if they were not being served.
    pub stopped: Vec<Stopped>,
    /// Partitions to compare with the bucket before this broker leads them.
    to_compare: Vec<TopicPartition>,
}

/// A partition that was deleted locally. Its objects are still in the bucket (S-24).
#[derive(Debug)]
pub struct Stopped {
    /// Topic and partition index.
    pub id: TopicPartition,
    /// The topic's id.
    pub topic_id: TopicId,
    /// The partition's last leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition's chain, which may write in that epoch.
    pub chain: Chain,
}

/// Partitions that must be compared with the bucket before they accept appends. The bucket can be
/// ahead if a log is missing or may have lost records, or after an unclean election.
#[derive(Debug, Default)]
struct Restoring {
    /// Whether this is the first metadata image since startup. Its partitions are not new.
    is_first_time: bool,
    waiting: HashSet<TopicPartition>,
    /// The partitions that have started since the last image. The next one reports them.
    started: Vec<Arc<Partition>>,
}

/// All partitions of this broker.
#[derive(Debug)]
pub struct ReplicaManager {
    node_id: BrokerId,
    config: Arc<LiveConfig>,
    log_dirs: Arc<LogDirs>,
    tier: Option<Arc<RemoteTier>>,
    index: ArcSwap<Index>,
    /// The last version in which each followed partition had a live leader.
    fully_led: Mutex<Version>,
    /// Serializes changes of `index`.
    changing: Mutex<()>,
    /// Partitions whose local log may be incomplete.
    restoring: Mutex<Restoring>,
    restore_queued: Notify,
    restored: Notify,
    pub(crate) obstacles: Obstacles,
    pub(crate) unanswered_rewinds: UnansweredRewinds,
    /// What can be undone, at least as new as the broker's settings.
    undo: ArcSwap<UndoImage>,
    /// The logs of deleted topics whose last records the bucket lacks.
    pub tails: Tails,
    /// Partitions whose logs could not be opened. Requests for them fail.
    broken: Mutex<HashSet<TopicPartition>>,
    broker_context: Arc<BrokerContext>,
    throttles: Throttles,
    clock: Clock,
}

impl ReplicaManager {
    /// Creates an empty manager. `broken` lists the partitions whose logs cannot be opened.
    pub fn new(
        node_id: BrokerId,
        config: Arc<LiveConfig>,
        log_dirs: Arc<LogDirs>,
        tier: Option<Arc<RemoteTier>>,
        broken: HashSet<TopicPartition>,
        unsettled_replicas: UnsettledReplicas,
        clock: Clock,
    ) -> Self {
        let restoring = Restoring {
            is_first_time: true,
            ..Restoring::default()
        };

        Self {
            broker_context: Arc::new(BrokerContext::new(
                node_id,
                Arc::clone(&config),
                unsettled_replicas,
            )),
            throttles: Throttles::new(Arc::clone(&config), clock.clone()),
            node_id,
            config,
            log_dirs,
            tier,
            index: ArcSwap::default(),
            fully_led: Mutex::default(),
            changing: Mutex::new(()),
            restoring: Mutex::new(restoring),
            restore_queued: Notify::new(),
            restored: Notify::new(),
            obstacles: Obstacles::default(),
            unanswered_rewinds: UnansweredRewinds::default(),
            undo: ArcSwap::default(),
            tails: Tails::default(),
            broken: Mutex::new(broken),
            clock,
        }
    }

    /// Finds a partition by the name of its topic (P-4, P-9).
    pub fn by_name(&self, topic: &str, index: i32) -> Result<Arc<Partition>, PartitionError> {
        let topics = self.index.load();
        let topic = topics.by_name.get(topic).ok_or(PartitionError::Unknown)?;
        topic.find(index)
    }

    /// Finds a partition by the id of its topic (P-4, F-2).
    pub fn by_id(&self, id: TopicId, index: i32) -> Result<Arc<Partition>, PartitionError> {
        let topics = self.index.load();
        let name = topics
            .names
            .get(&id)
            .ok_or(PartitionError::UnknownTopicId)?;
        let topic = topics
            .by_name
            .get(name)
            .ok_or(PartitionError::UnknownTopicId)?;
        topic.find(index)
    }

    /// Finds a follower partition by topic id, or by name if the id is unknown.
    pub fn follower(&self, topic: &str, id: TopicId, index: i32) -> Option<Arc<Partition>> {
        let topics = self.index.load();
        let name = topics.names.get(&id).map_or(topic, TopicName::as_str);
        topics.by_name.get(name)?.followed.get(&index).cloned()
    }

    /// Returns the cold tier, if it is enabled.
    pub fn tier(&self) -> Option<&Arc<RemoteTier>> {
        self.tier.as_ref()
    }

    /// Returns the replication throttles.
    pub fn throttles(&self) -> &Throttles {
        &self.throttles
    }

    pub(crate) fn broker_context(&self) -> &Arc<BrokerContext> {
        &self.broker_context
    }

    /// Returns the current version. Each applied image and each restored partition makes a new one.
    pub(crate) fn version(&self) -> Version {
        Version(Arc::downgrade(&self.index.load()))
    }

    /// Applies a metadata image to the partitions. Blocks on the disk. Calls are serialized.
    pub fn apply(&self, image: &Image) -> Applied {
        let _changing = self.changing.lock();
        self.broker_context.set_cluster(image.cluster());
        *self.broker_context.rewind_history.lock() = image.rewind_history().clone();
        let old = self.index.load_full();
        let mut applied = Applied::default();
        if self.restoring.lock().is_first_time {
            self.tails.load(&self.log_dirs);
            self.remove_deleted(image);
        }
        self.remove_gone(image, &old, &mut applied);
        let mut next = Index::default();
        for topic in image.topics().iter() {
            let overrides = image
                .configs()
                .topic(topic.name())
                .cloned()
                .unwrap_or_default();
            let before = old
                .by_name
                .get(topic.name())
                .filter(|t| t.image.id() == topic.id());
            let hold = image.undo().hold(topic.id()).cloned();
            let hosted = match before {
                Some(t)
                    if Arc::ptr_eq(&t.image, topic)
                        && t.overrides == overrides
                        && t.hold.as_ref().map(Arc::as_ptr) == hold.as_ref().map(Arc::as_ptr)
                        && !t.has_failed() =>
                {
                    Arc::clone(t)
                }
                before => self.host(topic, overrides, hold, before, &mut applied),
            };
            next.names.insert(topic.id(), topic.name().clone());
            next.by_name.insert(topic.name().clone(), hosted);
        }
        self.index.store(Arc::new(next));
        self.broker_context.health.note_image();
        let restored = {
            let mut restoring = self.restoring.lock();
            restoring.is_first_time = false;
            std::mem::take(&mut restoring.started)
        };
        let is_led = |partition: &Arc<Partition>| partition.term_epoch().is_some();
        applied.started.extend(restored.into_iter().filter(is_led));
        // Do this last, because the restore task reads the new index.
        self.queue_restores(std::mem::take(&mut applied.to_compare));
        applied
    }

    /// Returns `true` if a partition could not be opened at startup.
    pub(crate) fn has_broken(&self) -> bool {
        !self.broken.lock().is_empty()
    }

    /// Returns `true` if [`ReplicaManager::apply`] should retry partitions that failed to start.
    pub fn has_failed(&self) -> bool {
        self.index.load().by_name.values().any(|t| t.has_failed())
    }

    fn chain(&self, topic: &TopicImage, index: i32) -> Chain {
        let id = RemotePartitionId {
            topic_id: topic.id(),
            topic: topic.name().to_string(),
            partition: index,
        };
        Chain::new(self.tier.clone(), id)
    }

    /// Learns of new undo windows. Call this before the broker's settings follow `image`, so that no
    /// partition applies a lowered default without its window.
    pub fn expect(&self, image: &Image) {
        self.undo.store(Arc::new(image.undo().clone()));
    }

    /// Reapplies topic settings after the broker's settings changed. Waits for a concurrent
    /// [`ReplicaManager::apply`], which may start partitions with the old settings.
    pub fn refresh_configs(&self) {
        let _changing = self.changing.lock();
        let topics = self.index.load();
        for topic in topics.by_name.values() {
            let settings = self.settings_of(topic);
            let led = topic.partitions.values().filter_map(|p| p.as_ref().ok());
            for partition in led.chain(topic.followed.values()) {
                partition.configure(Some(Arc::clone(&settings)));
            }
        }
    }

    fn settings_of(&self, topic: &HostedTopic) -> Arc<TopicSettings> {
        // An ended hold applies until the topic also has the settings of that image.
        let newest = self.undo.load().hold(topic.image.id()).cloned();
        let hold = newest.or_else(|| topic.hold.clone());
        TopicSettings::resolve(&topic.image, &topic.overrides, &self.config, hold)
    }

    fn host(
        &self,
        topic: &Arc<TopicImage>,
        overrides: Arc<BTreeMap<String, String>>,
        hold: Option<Arc<RetentionHold>>,
        before: Option<&Arc<HostedTopic>>,
        applied: &mut Applied,
    ) -> Arc<HostedTopic> {
        let config = TopicSettings::resolve(topic, &overrides, &self.config, hold.clone());
        let mut partitions = HashMap::new();
        let mut followed = HashMap::new();
        let mut unopened = HashSet::new();
        for (p, index) in topic.partitions().iter().zip(0..) {
            let led = before.and_then(|t| t.partitions.get(&index)?.as_ref().ok());
            let known = led.or_else(|| before?.followed.get(&index));
            if p.leader != Some(self.node_id) {
                self.stop_restoring(topic.name(), index);
                applied.resigned.extend(led.cloned());
                if !p.replicas.contains(&self.node_id) {
                    if let Some(partition) = known {
                        partition.stop();
                    }
                    let was_here = |t: &Arc<HostedTopic>| {
                        t.image
                            .partition(index)
                            .is_some_and(|p| p.replicas.contains(&self.node_id))
                    };
                    if before.is_none_or(was_here) {
                        let old = before.and_then(|t| t.image.partition(index));
                        self.remove_moved(topic, index, old, p);
                    }
                } else if let Some(partition) = known {
                    // End the term first, because new settings could let it commit.
                    partition.assign(p);
                    partition.configure(Some(Arc::clone(&config)));
                    followed.insert(index, Arc::clone(partition));
                } else {
                    match self.open(topic, index, p, &config) {
                        Ok(partition) => drop(followed.insert(index, partition)),
                        Err(_) => drop(unopened.insert(index)),
                    }
                }
                continue;
            }
            let hosted = match known {
                Some(partition) if self.must_compare(partition, led.is_some(), p, &config) => {
                    // This broker may have lost and regained leadership between two images.
                    partition.stop();
                    applied.to_compare.push(partition.id.clone());
                    Err(PartitionError::NotLeader)
                }
                Some(partition) => {
                    partition.configure(Some(Arc::clone(&config)));
                    let is_newer = partition.leader_epoch() != p.leader_epoch;
                    // The term may have ended early: see `resign_superseded`.
                    if partition.assign(p) || led.is_none() {
                        applied.resigned.extend(led.cloned());
                        applied.started.push(Arc::clone(partition));
                    } else if is_newer {
                        applied.reelected.push(Arc::clone(partition));
                    }
                    Ok(Arc::clone(partition))
                }
                None => self.start(topic, index, p, &config, applied),
            };
            partitions.insert(index, hosted);
        }
        Arc::new(HostedTopic {
            image: Arc::clone(topic),
            overrides,
            hold,
            partitions,
            followed,
            unopened,
            is_replicated: topic.partitions().iter().any(|p| p.replicas.len() > 1),
        })
    }

    fn start(
        &self,
        topic: &Arc<TopicImage>,
        index: i32,
        image: &PartitionImage,
        config: &Arc<TopicSettings>,
        applied: &mut Applied,
    ) -> Result<Arc<Partition>, PartitionError> {
        let id = TopicPartition::new(topic.name().clone(), index);
        let local = self.local_log(&id, topic.id())?;
        if self.needs_restore(&id, topic.id(), local.as_deref(), image, config) {
            applied.to_compare.push(id);
            // Clients retry until the comparison with the bucket is done (F-21).
            return Err(PartitionError::NotLeader);
        }
        let partition = self.open(topic, index, image, config)?;
        applied.started.push(Arc::clone(&partition));
        Ok(partition)
    }

    /// Returns the existing local log. Fails if a log may exist but cannot be opened.
    fn local_log(
        &self,
        id: &TopicPartition,
        topic_id: TopicId,
    ) -> Result<Option<Arc<Log>>, PartitionError> {
        if self.broken.lock().contains(id) {
            return Err(PartitionError::Storage);
        }
        let local = self.log_dirs.log(id, topic_id);
        if local.is_none() && self.may_be_in_lost_dir() {
            tracing::error!(partition = %id, "log not found while a log directory is offline: the partition stays offline");
            self.broken.lock().insert(id.clone());
            return Err(PartitionError::Storage);
        }
        Ok(local)
    }

    /// Opens a partition, creating its log if needed.
    fn open(
        &self,
        topic: &Arc<TopicImage>,
        index: i32,
        image: &PartitionImage,
        config: &Arc<TopicSettings>,
    ) -> Result<Arc<Partition>, PartitionError> {
        let id = TopicPartition::new(topic.name().clone(), index);
        let local = self.local_log(&id, topic.id())?;
        let log_config = config.log(&config.topic, &id);
        let log = match local {
            Some(log) => log,
            None => self
                .log_dirs
                .dir_for(&id, topic.id())
                .and_then(|dir| dir.create_log(id.clone(), topic.id(), log_config))
                .map_err(|e| {
                    tracing::error!(partition = %id, error = %e, "failed to create log");
                    PartitionError::Storage
                })?,
        };
        let remote = self.chain(topic, index);
        Ok(Partition::new(
            log,
            id,
            image,
            Arc::clone(config),
            remote,
            &self.broker_context,
            &self.clock,
        ))
    }

    /// Returns `true` if a log that is missing at startup may be in an offline directory. If the
    /// broker recreated the log, there would be two copies once that directory is back.
    fn may_be_in_lost_dir(&self) -> bool {
        self.restoring.lock().is_first_time && self.log_dirs.lost().next().is_some()
    }
}

impl HostedTopic {
    /// Returns `true` if a log could not be opened or created and should be retried.
    fn has_failed(&self) -> bool {
        let mut led = self.partitions.values();
        !self.unopened.is_empty() || led.any(|p| matches!(p, Err(PartitionError::Storage)))
    }

    fn find(&self, index: i32) -> Result<Arc<Partition>, PartitionError> {
        match self.partitions.get(&index) {
            Some(hosted) => hosted.clone(),
            None if self.image.partition(index).is_some() => Err(PartitionError::NotLeader),
            None => Err(PartitionError::Unknown),
        }
    }
}
