//! Rebuilds the state of a shard from the records of its partition.
//!
//! Rules: G-62, G-65, G-71, T-43. The loader ignores unknown key versions.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use crate::classic::ClassicGroup;
use crate::cluster::Cluster;
use crate::consumer::StoredGroup;
use crate::group::{Group, Groups, Protocol};
use crate::offsets::{GroupOffsets, Growth};
use crate::records::{CommittedOffset, GroupMetadata, PartitionCount, RecordKey, Value};
use crate::share::StoredShareGroup;
use strandline_coordinator::{AppendToken, RecordError};
use strandline_types::{ProducerId, TopicId};

#[derive(Debug, Default)]
struct LoadedGroup {
    metadata: Option<GroupMetadata>,
    consumer: StoredGroup,
    share: StoredShareGroup,
    offsets: GroupOffsets,
}

/// Replays the records of a partition in log order. The last record of each key wins.
#[derive(Debug, Default)]
pub struct Loader {
    groups: BTreeMap<String, LoadedGroup>,
    /// For each producer, the groups to which its open transaction has written offsets.
    open: HashMap<ProducerId, HashSet<String>>,
    partition_counts: BTreeMap<TopicId, i32>,
    /// The view from when loading began.
    first_view: Option<Arc<dyn Cluster>>,
    ignored_count: u64,
    /// Position of the current record in log order.
    position: u64,
}

impl Loader {
    /// Creates an empty loader.
    pub fn new() -> Self {
        Self::default()
    }

    /// Replays one record. A record without a value is a tombstone. A record that causes an error
    /// is skipped, and the caller may continue.
    ///
    /// # Errors
    /// Fails if the record has a known key version but is malformed.
    pub fn feed(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        self.position += 1;
        match RecordKey::decode(key)? {
            RecordKey::Offset {
                group_id,
                topic,
                partition,
            } => {
                let offset = value.map(CommittedOffset::decode).transpose()?;
                let group = self.groups.entry(group_id).or_default();
                group
                    .offsets
                    .load(&topic, partition, AppendToken(self.position), offset);
            }
            RecordKey::Group { group_id } => {
                let metadata = value.map(GroupMetadata::decode).transpose()?;
                self.groups.entry(group_id).or_default().metadata = metadata;
            }
            RecordKey::Consumer { group_id, key } => {
                let group = self.groups.entry(group_id).or_default();
                group.consumer.feed(key, value, self.position)?;
            }
            RecordKey::Share { group_id, key } => {
                let group = self.groups.entry(group_id).or_default();
                group.share.feed(key, value)?;
            }
            RecordKey::PartitionCount { topic_id } => {
                match value.map(PartitionCount::decode).transpose()? {
                    Some(PartitionCount(count)) => self.partition_counts.insert(topic_id, count),
                    None => self.partition_counts.remove(&topic_id),
                };
            }
            RecordKey::Other { version } => {
                tracing::debug!(version, "ignored a group record of an unknown version");
                self.ignored_count += 1;
            }
        }
        Ok(())
    }

    /// Replays one transactional record. Its offset stays pending until the producer's transaction
    /// marker is replayed (G-62).
    ///
    /// # Errors
    /// Same as [`Loader::feed`].
    pub fn feed_transactional(
        &mut self,
        producer_id: ProducerId,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        self.position += 1;
        let decoded = RecordKey::decode(key)?;
        // Transactions contain only offset commits.
        let (
            RecordKey::Offset {
                group_id,
                topic,
                partition,
            },
            Some(value),
        ) = (decoded, value)
        else {
            self.ignored_count += 1;
            return Ok(());
        };
        let offset = CommittedOffset::decode(value)?;
        let open = self.open.entry(producer_id).or_default();
        if !open.contains(&group_id) {
            open.insert(group_id.clone());
        }
        let group = self.groups.entry(group_id).or_default();
        let at = AppendToken(self.position);
        group
            .offsets
            .begin_pending(&topic, partition, producer_id, at, offset);
        Ok(())
    }

    /// Replays the marker of a producer's transaction.
    pub fn feed_marker(&mut self, producer_id: ProducerId, committed: bool) {
        self.position += 1;
        // Visit only this producer's groups. Scanning all groups for every marker would be too
        // slow.
        for group_id in self.open.remove(&producer_id).unwrap_or_default() {
            if let Some(group) = self.groups.get_mut(&group_id) {
                group
                    .offsets
                    .end_transaction(producer_id, AppendToken(self.position), committed);
            }
        }
    }

    /// Returns the position of the last record.
    pub(crate) fn position(&self) -> AppendToken {
        AppendToken(self.position)
    }

    /// Returns the number of records that were ignored, for example for an unknown key version.
    pub fn ignored_count(&self) -> u64 {
        self.ignored_count
    }

    /// Returns all topics that have an offset in any group. Some of them may have been deleted
    /// before loading began. The caller must pass the deleted topics to
    /// [`GroupShard::on_topics_deleted`](crate::GroupShard::on_topics_deleted) before starting the
    /// shard.
    pub fn topics_with_offsets(&self) -> BTreeSet<String> {
        let topics = self
            .groups
            .values()
            .flat_map(|group| group.offsets.topics());
        topics.map(|topic| topic.to_string()).collect()
    }

    /// Drops the offsets of topics that were deleted and created again (G-61). The previous
    /// coordinator may have missed the deletion. Offsets that can move to another key stay.
    pub fn drop_replaced_topics(&mut self, cluster: &dyn Cluster) {
        for group in self.groups.values_mut() {
            group.offsets.retain(|topic, offset| {
                let stored = offset.topic_id.filter(|_| cluster.topic(topic).is_some());
                stored.is_none_or(|id| cluster.topic_name(id).is_some() || cluster.is_kept(id))
            });
        }
    }

    /// Sets the view from when loading began. It has the partition counts that the log lacks after an
    /// upgrade, so that the shard notices a growth during the load (G-65).
    pub fn set_first_view(&mut self, cluster: Arc<dyn Cluster>) {
        self.first_view = Some(cluster);
    }

    pub(crate) fn finish(self) -> (Groups, Growth) {
        let mut groups = Groups::new();
        for (group_id, loaded) in self.groups {
            let id: Arc<str> = group_id.into();
            let mut group = Group::new(Arc::clone(&id));
            group.offsets = loaded.offsets;
            // Records of both kinds remain if the log ends within a conversion. The classic record
            // is then complete, and no client has seen a newer state.
            let consumer_keys = loaded.consumer.keys();
            if let Some(metadata) = loaded.metadata {
                group.protocol =
                    Protocol::Classic(ClassicGroup::from_record(Arc::clone(&id), metadata));
            } else if let Some(consumer) = loaded.consumer.restore(Arc::clone(&id)) {
                group.protocol = Protocol::Consumer(consumer);
            } else if let Some(share) = loaded.share.restore(Arc::clone(&id)) {
                // After a rollback, an older release may have given the id to another type of group.
                if group.offsets.is_empty() {
                    group.protocol = Protocol::Share(share);
                }
            }
            if group.consumer().is_none() {
                group.writer.write(consumer_keys);
            }
            if !group.is_vacant() {
                groups.insert(id, group);
            }
        }
        let mut growth = Growth::new(self.partition_counts);
        if let Some(cluster) = self.first_view {
            growth.track(groups.values(), &*cluster);
        }
        (groups, growth)
    }
}
