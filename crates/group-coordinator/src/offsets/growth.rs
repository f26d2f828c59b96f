//! Gives groups a *start* in each partition that is added to their topics. Rules: G-65.
//!
//! A start is a committed offset of 0 with a flag, for which clients get the partition's first remaining
//! record. The metadata does not say when a partition was added. But groups change only in their shard,
//! so when a shard first sees a higher partition count, they are still as they were at the growth.
//! The shard stores the counts of its groups' topics, so that this also holds after a failover.
//!
//! **Crash safety**: the log gets a higher count only with or after its starts, and a new coordinator
//! repeats a growth whose count is missing. A start is therefore visible at once.
//! **Retries**: one append is in flight at a time. A timer repeats a failed one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use strandline_coordinator::{AppendToken, CoordinatorRecord, RecordError, tombstone_batches};
use strandline_types::{NO_PARTITION_LEADER_EPOCH, TopicId};

use crate::cluster::Cluster;
use crate::context::Context;
use crate::group::{Group, Groups};
use crate::offsets::commit::record;
use crate::offsets::resolver::OffsetResolver;
use crate::records::{CommittedOffset, PartitionCount, Value};
use crate::request::Request;
use crate::staged::Change;
use crate::subscription::topic_names;
use crate::timers::TimerKey;

/// The pause before the next attempt to store the remaining records.
const RETRY_DELAY_MS: i64 = 500;
const MAX_COUNTS_PER_APPEND: usize = 1_000;
/// The position of a start until its append. Each commit and tombstone is later.
const BEFORE_THE_LOG: AppendToken = AppendToken(0);

/// The partition counts of the topics that a shard's groups use.
#[derive(Debug, Default)]
pub(crate) struct Growth {
    counts: BTreeMap<TopicId, i32>,
    /// The [`Cluster::version`] that `counts` reflects.
    version: Option<i64>,
    /// The [`Cluster::names_version`] of the last search for topics without a count.
    names_version: Option<i64>,
    unstored: Keys,
    in_flight: Option<Keys>,
}

/// The keys of some records.
#[derive(Debug, Default)]
struct Keys {
    starts: Vec<StartKey>,
    counts: BTreeSet<TopicId>,
}

#[derive(Debug)]
struct StartKey {
    group: Arc<str>,
    topic: Arc<str>,
    partition: i32,
}

/// The new partitions of a topic.
#[derive(Debug)]
struct Added {
    topic: Arc<str>,
    partitions: Range<i32>,
}

impl Growth {
    /// Continues with the counts in the log.
    pub(crate) fn new(counts: BTreeMap<TopicId, i32>) -> Self {
        Self {
            counts,
            ..Self::default()
        }
    }

    /// Handles the changes of the metadata. The shard calls this before a newer view affects a group.
    pub(crate) fn follow(&mut self, groups: &mut Groups, context: &mut Context<'_>) {
        let cluster = context.cluster;
        if self.version.replace(cluster.version()) == Some(cluster.version()) {
            return;
        }
        let grown = self.update_counts(cluster);
        if !grown.is_empty() {
            for group in groups.values_mut() {
                self.add_starts(group, &grown, context);
            }
        }
        // A group can subscribe to a topic before it is created.
        if self.names_version.replace(cluster.names_version()) != Some(cluster.names_version()) {
            self.track(groups.values(), cluster);
        }
        self.store(groups, context);
    }

    /// Returns true if the request may make its group use a topic that has no count.
    pub(crate) fn has_new_topic(&self, request: &Request, cluster: &dyn Cluster) -> bool {
        let is_new = |name: &str| {
            let topic = cluster.topic(name);
            topic.is_some_and(|(id, _)| !self.counts.contains_key(&id))
        };
        match request {
            Request::OffsetCommit(commit) => commit.topics.iter().any(|topic| is_new(&topic.name)),
            Request::TxnOffsetCommit(commit) => {
                commit.topics.iter().any(|topic| is_new(&topic.name))
            }
            Request::Join(join) => {
                let lists = join.protocols.iter();
                let lists = lists.filter_map(|(_, metadata)| topic_names(metadata));
                lists.flatten().any(is_new)
            }
            Request::ConsumerHeartbeat(heartbeat) => {
                let matched = heartbeat.matched.iter().map(|matched| &matched.topics);
                let lists = heartbeat.topic_names.iter().chain(matched);
                lists.flatten().any(|name| is_new(name))
            }
            _ => false,
        }
    }

    /// Notes the current count of each topic of these groups that has none.
    pub(crate) fn track<'g>(
        &mut self,
        groups: impl IntoIterator<Item = &'g Group>,
        cluster: &dyn Cluster,
    ) {
        let groups = groups.into_iter();
        for id in groups.flat_map(|group| topics_of(group, cluster)) {
            if !self.counts.contains_key(&id)
                && let Some((_, count)) = name_and_count(id, cluster)
            {
                self.counts.insert(id, count);
                self.unstored.counts.insert(id);
            }
        }
    }

    /// Drops the counts of the topics that no group uses.
    pub(crate) fn drop_unused(&mut self, groups: &mut Groups, context: &mut Context<'_>) {
        let cluster = context.cluster;
        let used = groups.values().flat_map(|group| topics_of(group, cluster));
        let used: BTreeSet<_> = used.collect();
        // The subscription of a deleted topic applies again after an undelete.
        let unused =
            (self.counts).extract_if(.., |id, _| !used.contains(id) && !cluster.is_kept(*id));
        self.unstored.counts.extend(unused.map(|(id, _)| id));
        self.store(groups, context);
    }

    /// Appends the next records that the log lacks. Does nothing during an append.
    pub(crate) fn store(&mut self, groups: &mut Groups, context: &mut Context<'_>) {
        if self.in_flight.is_some() {
            return;
        }
        let keys = self.unstored.take_batch(groups);
        match self.encode(&keys, groups, context) {
            Ok(records) if !records.is_empty() => {
                context.stage(records, Change::Growth);
                self.in_flight = Some(keys);
            }
            Ok(_) => {}
            Err(error) => {
                tracing::error!(%error, "cannot encode the starts of added partitions: the next coordinator loses them");
            }
        }
        if self.in_flight.is_none() && !self.unstored.starts.is_empty() {
            context.set_timer(TimerKey::Growth, RETRY_DELAY_MS);
        }
    }

    /// Handles the result of the append in flight.
    pub(crate) fn on_append_result(
        &mut self,
        is_stored: bool,
        groups: &mut Groups,
        context: &mut Context<'_>,
    ) {
        let keys = self.in_flight.take().unwrap_or_default();
        if is_stored {
            self.store(groups, context);
        } else {
            self.unstored.starts.extend(keys.starts);
            self.unstored.counts.extend(keys.counts);
            context.set_timer(TimerKey::Growth, RETRY_DELAY_MS);
        }
    }

    /// Returns the topics that have grown. A count falls only if older metadata was restored.
    fn update_counts(&mut self, cluster: &dyn Cluster) -> BTreeMap<TopicId, Added> {
        let mut grown = BTreeMap::new();
        for (id, known) in &mut self.counts {
            let Some((name, count)) = name_and_count(*id, cluster) else {
                continue;
            };
            if count > *known {
                let topic = name.into();
                let partitions = *known..count;
                grown.insert(*id, Added { topic, partitions });
            }
            if count != *known {
                *known = count;
                self.unstored.counts.insert(*id);
            }
        }
        grown
    }

    fn add_starts(
        &mut self,
        group: &mut Group,
        grown: &BTreeMap<TopicId, Added>,
        context: &Context<'_>,
    ) {
        if group.is_dead() {
            return;
        }
        for id in topics_of(group, context.cluster) {
            let Some(Added { topic, partitions }) = grown.get(&id) else {
                continue;
            };
            for partition in partitions.clone() {
                if group.offsets.key(topic, partition).is_none() {
                    let start = start(id, context.now_ms);
                    (group.offsets).load(topic, partition, BEFORE_THE_LOG, Some(start));
                    self.unstored.starts.push(StartKey {
                        group: Arc::clone(&group.id),
                        topic: Arc::clone(topic),
                        partition,
                    });
                }
            }
        }
    }

    /// Returns the records of the next append, and gives the starts its position.
    fn encode(
        &self,
        keys: &Keys,
        groups: &mut Groups,
        context: &Context<'_>,
    ) -> Result<Vec<CoordinatorRecord>, RecordError> {
        let at = context.staged.next_token();
        let mut records = Vec::new();
        for key in &keys.starts {
            if let Some(group) = groups.get_mut(&key.group)
                && let Some(start) = key.start_in(group).cloned()
            {
                records.push(record(&key.group, &key.topic, key.partition, &start)?);
                (group.offsets).load(&key.topic, key.partition, at, Some(start));
            }
        }
        for id in &keys.counts {
            let count = self.counts.get(id).copied().map(PartitionCount);
            records.push(CoordinatorRecord {
                key: PartitionCount::encode_key(*id),
                value: count.as_ref().map(Value::encode).transpose()?,
            });
        }
        Ok(records)
    }
}

impl Keys {
    /// Removes the keys for one append, and the starts that a commit or a deletion has replaced.
    fn take_batch(&mut self, groups: &Groups) -> Self {
        let mut batch = Self::default();
        let mut waiting = Vec::new();
        while batch.starts.is_empty() && !self.starts.is_empty() {
            let size = |key: &StartKey| key.group.len() + key.topic.len();
            let first = tombstone_batches(&self.starts, size).next();
            let count = first.map_or(self.starts.len(), <[StartKey]>::len);
            for key in self.starts.drain(..count) {
                let group = groups.get(&key.group);
                let Some(group) = group.filter(|group| key.start_in(group).is_some()) else {
                    continue;
                };
                // In the log, the start would outrank the change that is in progress.
                if group.is_dead() || group.offsets.has_pending_commit(&key.topic, key.partition) {
                    waiting.push(key);
                } else {
                    batch.starts.push(key);
                }
            }
        }
        self.starts.append(&mut waiting);
        if self.starts.is_empty() {
            let counts = std::iter::from_fn(|| self.counts.pop_first());
            batch.counts.extend(counts.take(MAX_COUNTS_PER_APPEND));
        }
        batch
    }
}

impl StartKey {
    fn start_in<'g>(&self, group: &'g Group) -> Option<&'g CommittedOffset> {
        let offset = group.offsets.get(&self.topic, self.partition);
        offset.filter(|offset| offset.is_start)
    }
}

fn start(topic_id: TopicId, now_ms: i64) -> CommittedOffset {
    CommittedOffset {
        offset: 0,
        leader_epoch: NO_PARTITION_LEADER_EPOCH,
        metadata: String::new(),
        commit_timestamp_ms: now_ms,
        expire_timestamp_ms: None,
        topic_id: Some(topic_id),
        seen_rewind: 0,
        first_commit_ms: None,
        is_start: true,
    }
}

/// Returns the topics in which the group has an offset or a subscription.
fn topics_of(group: &Group, cluster: &dyn Cluster) -> BTreeSet<TopicId> {
    let mut ids = OffsetResolver::new(&group.offsets, cluster).topic_ids();
    let mut add = |name: &str| ids.extend(cluster.topic(name).map(|(id, _)| id));
    if let Some(classic) = group.classic() {
        classic
            .topics_of_members()
            .iter()
            .for_each(|name| add(name));
    } else if let Some(consumer) = group.consumer() {
        consumer.subscribed_topics().into_iter().for_each(add);
    }
    ids
}

fn name_and_count(id: TopicId, cluster: &dyn Cluster) -> Option<(&str, i32)> {
    let name = cluster.topic_name(id)?;
    Some((name, cluster.topic(name)?.1))
}
