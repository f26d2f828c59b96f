//! Compares the cut with the manifest chains, and decides what each partition will hold.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_config::{BrokerConfig, TopicConfig};
use strandline_cut::{ChainRange, Content, CutLog, Layout, ObjectId};
use strandline_hosting::topic_config;
use strandline_metadata::{Image, Record, RemoveTopicRecord, TopicRecord};
use strandline_tiering::{Leadership, RemotePartition, RemotePartitionId, RemoteTier};
use strandline_types::{BrokerId, LeaderEpoch, Offset, TopicId, TopicName, TopicPartition};

use crate::rebuild::error::RebuildError;
use crate::rebuild::metadata::{brokers_of, new_partition, topic_setting};
use crate::rebuild::report::Progress;
use crate::rebuild::source::Source;

pub(super) const PARALLEL_PARTITIONS: usize = 64;
/// The old cluster has used fewer leader epochs than this after its last sign in the bucket.
const EPOCH_MARGIN: i32 = 10_000;
/// A tombstone that is this much older than the cut is not a deletion of the cut's topic.
const CLOCK_MARGIN_MS: i64 = 60_000;

/// An opened manifest chain.
#[derive(Debug, Clone)]
pub(super) struct Chain {
    pub(super) remote: Arc<RemotePartition>,
    pub(super) leadership: Leadership,
}

/// One partition of the rebuilt cluster.
#[derive(Debug, Clone)]
pub(super) struct Planned {
    pub(super) id: TopicPartition,
    pub(super) topic_id: TopicId,
    /// `None` if the partition is newer than the cut.
    pub(super) saved: Option<CutLog>,
    /// `None` if the partition is not tiered.
    pub(super) chain: Option<Chain>,
    /// The epoch of the rebuild's own writes. It is above all epochs of the old cluster.
    pub(super) epoch: LeaderEpoch,
    pub(super) layout: Layout,
    pub(super) is_importing: bool,
    pub(super) is_compacted: bool,
    /// Set if a copy from a kept cut takes only the chain's records below this offset (H-8).
    pub(super) chain_end: Option<Offset>,
}

/// The rebuilt cluster.
#[derive(Debug)]
pub(super) struct Plan {
    /// The old metadata, with the changes that the chains show.
    pub(super) image: Image,
    pub(super) partitions: Vec<Planned>,
    /// Descriptions of those changes.
    pub(super) notes: Vec<String>,
    /// Whether tiered records belong to no partition of the plan, or lack the state of their transactions.
    pub(super) is_damaged: bool,
}

type Chains = BTreeMap<(TopicId, i32), Chain>;

impl Plan {
    /// Lets a copy prefer the records of a kept cut to those of the chains. The cluster itself would
    /// have to give up one or the other (H-8).
    pub(super) fn start_from_kept_cut(&mut self, is_copy: bool, lost: &HashSet<ObjectId>) {
        for partition in &mut self.partitions {
            let end = partition
                .chain_range()
                .and_then(|(chain, log)| chain.end_for_kept(log));
            if is_copy && end.is_some() {
                self.notes.push(format!(
                    "{} has the records of the cut, and none that were tiered later",
                    partition.id
                ));
                let view = partition.chain.as_ref().map(|chain| chain.remote.view());
                if view.is_some_and(|view| {
                    Some(view.manifest().cleaned_end()) > end && Some(view.log_start_offset()) < end
                }) {
                    self.notes.push(format!("{} may lack keys: its older records were compacted against records that are left out", partition.id));
                    self.is_damaged = true;
                }
                partition.chain_end = end;
                partition.lay_out(lost);
            } else if partition.has_other_records() {
                self.notes.push(format!("the cut's records of {} are left out, because its chain has others at their offsets: --as-copy returns them", partition.id));
                self.is_damaged = true;
            }
        }
    }
}

impl Chain {
    pub(super) async fn open(
        tier: &RemoteTier,
        id: RemotePartitionId,
    ) -> Result<Self, RebuildError> {
        let leadership = Leadership::default();
        let remote = tier.open_partition(id, leadership.clone()).await?;
        Ok(Self { remote, leadership })
    }

    pub(super) fn end_offset(&self) -> Option<Offset> {
        self.remote.view().end_offset()
    }
}

impl Planned {
    /// Computes the layout from the chain as it is known now.
    pub(super) fn lay_out(&mut self, lost: &HashSet<ObjectId>) {
        self.layout = layout(
            self.saved.as_ref(),
            self.chain.as_ref(),
            self.chain_end,
            lost,
        );
    }

    fn chain_range(&self) -> Option<(ChainRange, &CutLog)> {
        let (chain, log) = self.chain.as_ref().zip(self.saved.as_ref())?;
        Some((ChainRange::of(&chain.remote.view(), log), log))
    }

    /// Returns `true` if a later leader has tiered other records at the offsets of the cut's.
    pub(super) fn has_other_records(&self) -> bool {
        self.chain_range()
            .is_some_and(|(chain, log)| chain.has_other_records(log))
    }

    /// Returns `true` if the partition lacks records that were committed before the recovery point.
    pub(super) fn is_incomplete(&self) -> bool {
        let is_stale = self
            .saved
            .as_ref()
            .is_some_and(|log| log.stale_since_ms.is_some());
        is_stale || self.layout.missing().next().is_some()
    }

    /// Returns `true` if the partition is stale, but has exactly the state of an earlier cut.
    /// An upload that has failed midway leaves it short, with a later high watermark.
    pub(super) fn is_from_earlier_cut(&self) -> bool {
        let is_unchanged = |log: &CutLog| log.stale_since_ms.is_some() && !log.is_short();
        self.saved.as_ref().is_some_and(is_unchanged)
            && !self.layout.is_damaged
            && self.layout.missing().next().is_none()
            && !self.has_other_records()
    }

    /// Returns the time before which the partition has all its records, or 0 if it is unknown.
    pub(super) fn recovery_point_ms(&self, of_cluster_ms: i64) -> i64 {
        let last_upload_ms = || {
            Some(
                self.chain
                    .as_ref()?
                    .remote
                    .view()
                    .manifest()
                    .inline
                    .last()?
                    .max_timestamp,
            )
        };
        match &self.saved {
            _ if self.layout.is_damaged => 0,
            Some(log) if self.layout.missing_at_end.is_none() => {
                log.stale_since_ms.unwrap_or(of_cluster_ms)
            }
            Some(log) => log
                .stale_since_ms
                .filter(|_| log.content.has_records())
                .or_else(last_upload_ms)
                .unwrap_or(0)
                .min(log.stale_since_ms.unwrap_or(i64::MAX))
                .clamp(0, of_cluster_ms),
            None => of_cluster_ms,
        }
    }
}

fn layout(
    log: Option<&CutLog>,
    chain: Option<&Chain>,
    chain_end: Option<Offset>,
    lost: &HashSet<ObjectId>,
) -> Layout {
    let none = CutLog::default();
    let log = log.unwrap_or(&none);
    let mut chain = chain
        .map(|chain| ChainRange::of(&chain.remote.view(), log))
        .unwrap_or_default();
    if let Some(end) = chain_end {
        chain = ChainRange {
            log_start_offset: chain.log_start_offset.min(end),
            end_offset: chain
                .end_offset
                .map(|offset| offset.min(end))
                .filter(|offset| *offset > chain.log_start_offset),
            shared_epoch: None,
        };
    }
    Layout::of(log, chain, |id| lost.contains(&id))
}

/// Makes a plan.
#[derive(Debug)]
pub(super) struct Planner<'a> {
    pub(super) source: &'a Source,
    pub(super) tier: &'a RemoteTier,
    pub(super) config: &'a BrokerConfig,
    pub(super) progress: &'a Progress,
}

impl Planner<'_> {
    /// `stored` are the partitions that have a prefix in the bucket. Only reads.
    pub(super) async fn plan(
        &self,
        stored: &BTreeSet<(TopicId, i32)>,
        lost: &HashSet<ObjectId>,
    ) -> Result<Plan, RebuildError> {
        let old = &self.source.image;
        let mut wanted = stored.clone();
        wanted.retain(|(id, _)| !old.topics().was_removed(*id));
        let mut chains = self.open(wanted, old).await?;
        let tombstones = chains
            .iter()
            .filter(|entry| entry.1.remote.view().manifest().deleted);
        let deleted: HashSet<_> = tombstones.map(|((id, _), _)| *id).collect();
        let mut notes = Vec::new();
        let image = self.follow_chains(&chains, &mut notes)?;
        let image = image.after(&self.keep_compacted(&image))?;
        let tiered = self.tiered(&image, &chains);
        let others = tiered.iter().filter(|key| !chains.contains_key(key));
        chains.extend(self.open(others.copied().collect(), &image).await?);
        let rebuilds = i32::try_from(self.source.cut.rebuilds).unwrap_or(i32::MAX);
        let margin = EPOCH_MARGIN.saturating_mul(rebuilds.saturating_add(1));
        let with_history = self.with_history(&image, &chains);
        let mut partitions = Vec::new();
        let mut settings = Vec::new();
        for topic in image.topics().iter() {
            let config = topic_config(&image, topic.name(), self.config);
            if tiered.contains(&(topic.id(), 0)) && !config.remote_storage_enable {
                settings.push(topic_setting(topic.name(), "remote.storage.enable", "true"));
            }
            for (index, partition) in (0..).zip(topic.partitions()) {
                let key = (topic.id(), index);
                let chain = chains.remove(&key);
                let seen = chain
                    .as_ref()
                    .map_or(0, |chain| chain.remote.view().manifest().leader_epoch);
                let chain = chain.filter(|_| tiered.contains(&key) || with_history.contains(&key));
                let saved = self.source.cut.log(topic.id(), index).cloned();
                partitions.push(Planned {
                    id: TopicPartition::new(topic.name().clone(), index),
                    topic_id: topic.id(),
                    epoch: seen.max(partition.leader_epoch).saturating_add(margin),
                    layout: layout(saved.as_ref(), chain.as_ref(), None, lost),
                    chain_end: None,
                    is_importing: topic.import().is_some(),
                    is_compacted: config.cleanup_policy.compact,
                    saved,
                    chain,
                });
            }
        }
        Ok(Plan {
            image: image.after(&settings)?,
            partitions,
            notes,
            is_damaged: chains.iter().any(|((id, _), chain)| {
                chain.end_offset().is_some()
                    && !image.topics().was_removed(*id)
                    && !deleted.contains(id)
            }),
        })
    }

    async fn open(
        &self,
        keys: BTreeSet<(TopicId, i32)>,
        image: &Image,
    ) -> Result<Chains, RebuildError> {
        self.progress.begin("reading the chains", keys.len());
        let open = |(topic_id, partition): (TopicId, i32)| async move {
            let known = image.topics().by_id(topic_id);
            let topic =
                known.map_or_else(|| topic_id.to_string(), |topic| topic.name().to_string());
            let chain = match Chain::open(
                self.tier,
                RemotePartitionId {
                    topic_id,
                    topic,
                    partition,
                },
            )
            .await
            {
                Err(RebuildError::Tiering(error)) if error.is_corruption() => {
                    Err(RebuildError::Refused(format!(
                        "{error}. Nothing was changed. Restore this manifest, or delete it to continue with the previous one"
                    )))
                }
                opened => opened,
            };
            self.progress.advance();
            Ok(((topic_id, partition), chain?))
        };
        stream::iter(keys)
            .map(open)
            .buffer_unordered(PARALLEL_PARTITIONS)
            .try_collect()
            .await
    }

    /// Returns the settings for topics that were compacted by a default that this node lacks.
    /// Retention would otherwise delete their records.
    fn keep_compacted(&self, image: &Image) -> Vec<Record> {
        let topics = image.topics().iter().filter(|topic| {
            let overrides = image.configs().topic(topic.name());
            self.source
                .cut
                .log(topic.id(), 0)
                .is_some_and(|log| log.content == Content::Compacted)
                && overrides.is_none_or(|overrides| !overrides.contains_key("cleanup.policy"))
                && !topic_config(image, topic.name(), self.config)
                    .cleanup_policy
                    .compact
        });
        topics
            .map(|topic| topic_setting(topic.name(), "cleanup.policy", "compact"))
            .collect()
    }

    /// Returns the partitions of the topics that were tiered, or will be on this node.
    fn tiered(&self, image: &Image, chains: &Chains) -> BTreeSet<(TopicId, i32)> {
        let mut tiered = BTreeSet::new();
        for topic in image.topics().iter() {
            let keys = (0..)
                .take(topic.partitions().len())
                .map(|index| (topic.id(), index));
            let content = |(id, index)| self.source.cut.log(id, index).map(|log| log.content);
            let config = topic_config(image, topic.name(), self.config);
            let has_segments = |key| {
                chains
                    .get(&key)
                    .is_some_and(|chain| chain.end_offset().is_some())
            };
            let was_tiered = keys
                .clone()
                .any(|key| content(key).map_or(has_segments(key), Content::is_tiered));
            if config.remote_storage_enable || was_tiered && !config.cleanup_policy.compact {
                tiered.extend(keys);
            }
        }
        tiered
    }

    /// Returns the partitions whose chains have records that no confirmed end of tiering has given up
    /// (H-1). They return even if their topic is not tiered any longer.
    fn with_history(&self, image: &Image, chains: &Chains) -> BTreeSet<(TopicId, i32)> {
        let has_history = |&(&(id, index), chain): &(&(TopicId, i32), &Chain)| {
            let own = image
                .topics()
                .by_id(id)
                .and_then(|topic| image.configs().topic(topic.name()));
            let is_given_up = own.is_some_and(|overrides| TopicConfig::gives_up_bucket(overrides));
            let is_whole = self.source.cut.log(id, index).is_some_and(|log| {
                let first = log
                    .pieces
                    .first()
                    .map_or(log.end_offset, |piece| piece.base_offset);
                log.content == Content::Compacted && first <= log.log_start_offset
            });
            chain.end_offset().is_some() && !is_given_up && !is_whole
        };
        chains
            .iter()
            .filter(has_history)
            .map(|(key, _)| *key)
            .collect()
    }

    /// Applies the deletions, the new topics and the new partitions that happened after the cut.
    fn follow_chains(
        &self,
        chains: &Chains,
        notes: &mut Vec<String>,
    ) -> Result<Image, RebuildError> {
        let mut found: BTreeMap<TopicId, (String, i32)> = BTreeMap::new();
        let mut deleted_ms = HashMap::new();
        for ((topic_id, index), chain) in chains {
            let view = chain.remote.view();
            if view.manifest().deleted {
                deleted_ms.insert(*topic_id, view.manifest().created_ms);
            } else if view.end_offset().is_some() {
                found.insert(*topic_id, (view.manifest().topic.clone(), index + 1));
            }
        }
        let old = &self.source.image;
        let mut records = Vec::new();
        for topic in old.topics().iter() {
            if deleted_ms
                .get(&topic.id())
                .is_some_and(|ms| *ms > self.source.cut.taken_ms - CLOCK_MARGIN_MS)
            {
                notes.push(format!(
                    "topic {} was deleted after the recovery point, and stays deleted",
                    topic.name()
                ));
                records.push(Record::RemoveTopic(RemoveTopicRecord {
                    topic_id: topic.id(),
                }));
            }
        }
        let mut image = old.after(&records)?;
        let mut brokers = brokers_of(old);
        if brokers.is_empty() {
            brokers.push(BrokerId(self.config.settings.node_id));
        }
        found.retain(|id, _| !deleted_ms.contains_key(id));
        for (topic_id, (name, count)) in found {
            let known = image
                .topics()
                .by_id(topic_id)
                .map(|topic| topic.partitions().len() as i32);
            let mut records = Vec::new();
            if known.is_none() {
                let free = TopicName::new(&name).ok().filter(|name| {
                    image.topics().by_name(name).is_none()
                        && image.topics().colliding(name).is_none()
                });
                let Some(name) = free else {
                    notes.push(format!("the chains of topic {name} with the id {topic_id} are left out, because another topic has its name"));
                    continue;
                };
                notes.push(format!(
                    "topic {name} is newer than the cut: it returns with its tiered records, {count} partitions and unlimited retention. Set its settings again"
                ));
                records.push(Record::Topic(TopicRecord {
                    name: name.clone(),
                    topic_id,
                }));
                records.extend(
                    ["retention.ms", "retention.bytes"]
                        .map(|setting| topic_setting(&name, setting, "-1")),
                );
                records.push(topic_setting(&name, "cleanup.policy", "delete"));
            } else if known < Some(count) {
                notes.push(format!(
                    "topic {name} has grown to at least {count} partitions after the recovery point"
                ));
            }
            records.extend(
                (known.unwrap_or(0)..count).map(|index| new_partition(&brokers, topic_id, index)),
            );
            image = image.after(&records)?;
        }
        Ok(image)
    }
}
