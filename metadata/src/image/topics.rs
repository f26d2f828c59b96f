//! The topics and partitions in a metadata image. Rules, D-2, R-9.

use std::collections::VecDeque;
use std::sync::Arc;

use strandline_types::{BrokerId, TopicId, TopicName};

use crate::error::ReplayError;
use crate::image::partition::PartitionImage;
use crate::image::sorted_map::{Change, SortedMap};
use crate::record::{
    BrokerLeadershipsRecord, PartitionChangeRecord, PartitionRecord, Record, RemoveTopicRecord,
    TopicImport, TopicRecord,
};

/// One topic with its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicImage {
    name: TopicName,
    id: TopicId,
    partitions: Vec<PartitionImage>,
    import: Option<Arc<TopicImport>>,
    promoted_ms: Option<i64>,
}

impl TopicImage {
    /// Returns the topic name.
    pub fn name(&self) -> &TopicName {
        &self.name
    }

    /// Returns the topic id.
    pub fn id(&self) -> TopicId {
        self.id
    }

    /// Returns the state of its import, until the topic is promoted.
    pub fn import(&self) -> Option<&Arc<TopicImport>> {
        self.import.as_ref()
    }

    /// Returns when its import ended with a promotion. Old promotions have no time.
    pub fn promoted_ms(&self) -> Option<i64> {
        self.promoted_ms
    }

    /// Returns the partitions in index order.
    pub fn partitions(&self) -> &[PartitionImage] {
        &self.partitions
    }

    /// Returns the partition with this index.
    pub fn partition(&self, index: i32) -> Option<&PartitionImage> {
        self.partitions.get(usize::try_from(index).ok()?)
    }

    /// Returns the replication factor of the first partition, or 0 if there are no partitions.
    pub fn replication_factor(&self) -> usize {
        self.partitions
            .first()
            .map_or(0, PartitionImage::replication_factor)
    }

    /// Like [`Self::replication_factor`], but includes the replicas that the partition lacks.
    pub fn intended_replicas(&self) -> usize {
        self.partitions
            .first()
            .map_or(0, PartitionImage::intended_replicas)
    }
}

/// Number of deleted topic ids to keep. They take 160 KB in memory and about as much in a snapshot.
const REMEMBERED_REMOVALS: usize = 10_000;

/// All topics.
#[derive(Debug, Clone, Default)]
pub struct TopicsImage {
    by_name: SortedMap<TopicName, Arc<TopicImage>>,
    by_id: SortedMap<TopicId, TopicName>,
    /// Topic names that contain a dot, keyed by the name with dots replaced by underscores (D-2).
    dotted: SortedMap<Box<str>, TopicName>,
    partition_count: usize,
    /// Ids of the most recently deleted topics, oldest first.
    removed: Arc<VecDeque<TopicId>>,
}

impl TopicsImage {
    /// Returns the topic with this name.
    pub fn by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.by_name.get(name)
    }

    /// Returns the topic with this id.
    pub fn by_id(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.by_name(self.by_id.get(&id)?)
    }

    /// Returns `true` if this topic is among the 10,000 most recently deleted topics.
    ///
    /// A log directory that comes back online may hold logs of unknown topics. The broker uses this
    /// method to tell deleted topics from topics whose metadata was lost.
    pub fn was_removed(&self, id: TopicId) -> bool {
        self.removed.contains(&id)
    }

    /// Returns the topics for which [`Self::was_removed`] holds.
    pub fn removed(&self) -> impl Iterator<Item = TopicId> {
        self.removed.iter().copied()
    }

    /// Returns all topics, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.by_name.iter().map(|(_, topic)| topic)
    }

    /// Returns the topics in name order, starting at `name`. Used for pagination.
    pub fn iter_from<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Arc<TopicImage>> {
        self.by_name.iter_from(name).map(|(_, topic)| topic)
    }

    /// Returns the number of topics.
    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// Returns `true` if there are no topics.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the total number of partitions.
    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// Returns the existing topic that would have the same metric names as `name` (D-2).
    pub fn colliding(&self, name: &TopicName) -> Option<&TopicName> {
        let key = name.collision_key();
        let literal = self.by_name.get(key.as_str()).map(|topic| topic.name());
        literal
            .or_else(|| self.dotted.get(key.as_str()))
            .filter(|other| *other != name)
    }

    /// Returns `true` if this broker leads any partition.
    pub(crate) fn has_leader(&self, broker: BrokerId) -> bool {
        self.iter()
            .any(|topic| topic.partitions.iter().any(|p| p.leader == Some(broker)))
    }

    pub(crate) fn changes_since<'a>(
        &'a self,
        old: &'a Self,
    ) -> Vec<Change<'a, TopicName, Arc<TopicImage>>> {
        self.by_name.changes_since(&old.by_name)
    }

    pub(crate) fn create(&mut self, record: &TopicRecord) -> Result<(), ReplayError> {
        let TopicRecord { name, topic_id } = record.clone();
        if self.by_name(&name).is_some() || self.by_id.get(&topic_id).is_some() {
            return Err(ReplayError::DuplicateTopic {
                name: name.to_string(),
                topic_id,
            });
        }
        if name.contains('.') {
            self.dotted
                .insert(name.collision_key().into(), name.clone());
        }
        self.by_id.insert(topic_id, name.clone());
        let topic = TopicImage {
            name: name.clone(),
            id: topic_id,
            partitions: Vec::new(),
            import: None,
            promoted_ms: None,
        };
        self.by_name.insert(name, Arc::new(topic));
        Ok(())
    }

    pub(crate) fn add_partition(&mut self, record: &PartitionRecord) -> Result<(), ReplayError> {
        let topic = self.topic_mut(record.topic_id, "PartitionRecord")?;
        let count = topic.partitions.len();
        if usize::try_from(record.partition) != Ok(count) {
            return Err(out_of_order(
                "PartitionRecord",
                record.topic_id,
                record.partition,
                count,
            ));
        }
        topic.partitions.push(PartitionImage::of(record));
        self.partition_count += 1;
        Ok(())
    }

    pub(crate) fn change_partition(
        &mut self,
        record: &PartitionChangeRecord,
    ) -> Result<(), ReplayError> {
        let topic = self.topic_mut(record.topic_id, "PartitionChangeRecord")?;
        let count = topic.partitions.len();
        let partition = usize::try_from(record.partition)
            .ok()
            .and_then(|at| topic.partitions.get_mut(at))
            .ok_or_else(|| {
                out_of_order(
                    "PartitionChangeRecord",
                    record.topic_id,
                    record.partition,
                    count,
                )
            })?;
        partition.change(record);
        Ok(())
    }

    pub(crate) fn abandon_replicas(&mut self, id: TopicId, index: i32) -> Result<(), ReplayError> {
        let partitions = &mut self.topic_mut(id, "AbandonReplicasRecord")?.partitions;
        let partition = usize::try_from(index)
            .ok()
            .and_then(|at| partitions.get_mut(at));
        partition
            .into_iter()
            .for_each(PartitionImage::forget_former_replicas);
        Ok(())
    }

    pub(crate) fn intend_replicas(
        &mut self,
        id: TopicId,
        index: i32,
        count: i16,
    ) -> Result<(), ReplayError> {
        const RECORD: &str = "IntendedReplicasRecord";
        let partitions = &mut self.topic_mut(id, RECORD)?.partitions;
        let known = partitions.len();
        let partition = usize::try_from(index)
            .ok()
            .and_then(|at| partitions.get_mut(at));
        let partition = partition.ok_or_else(|| out_of_order(RECORD, id, index, known))?;
        partition.intend(count);
        Ok(())
    }

    pub(crate) fn set_import(
        &mut self,
        id: TopicId,
        import: Option<&TopicImport>,
    ) -> Result<(), ReplayError> {
        self.topic_mut(id, "TopicImportRecord")?.import = import.cloned().map(Arc::new);
        Ok(())
    }

    pub(crate) fn set_promoted(&mut self, id: TopicId, at_ms: i64) -> Result<(), ReplayError> {
        self.topic_mut(id, "TopicPromotedRecord")?.promoted_ms = Some(at_ms);
        Ok(())
    }

    pub(crate) fn begin_leaderships(&mut self, record: &BrokerLeadershipsRecord) {
        let leads = |partition: &PartitionImage| partition.leader == Some(record.broker_id);
        self.by_name.for_each_mut(|_, topic| {
            if !topic.partitions.iter().any(leads) {
                return;
            }
            for partition in &mut Arc::make_mut(topic).partitions {
                if leads(partition) {
                    partition.leader_epoch += 1;
                    partition.partition_epoch += 1;
                }
            }
        });
    }

    pub(crate) fn remove(&mut self, record: &RemoveTopicRecord) -> Result<TopicName, ReplayError> {
        let unknown = ReplayError::UnknownTopicId {
            record: "RemoveTopicRecord",
            topic_id: record.topic_id,
        };
        let Some(name) = self.by_id.remove(&record.topic_id) else {
            return Err(unknown);
        };
        if name.contains('.') {
            self.dotted.remove(name.collision_key().as_str());
        }
        let Some(topic) = self.by_name.remove(name.as_str()) else {
            return Err(unknown);
        };
        self.partition_count -= topic.partitions.len();
        let removed = Arc::make_mut(&mut self.removed);
        if removed.len() >= REMEMBERED_REMOVALS {
            removed.pop_front();
        }
        removed.push_back(record.topic_id);
        Ok(name)
    }

    /// Forgets the deletion of a topic that exists again.
    pub(crate) fn forget_removal(&mut self, id: TopicId) {
        if self.by_id(id).is_some() {
            Arc::make_mut(&mut self.removed).retain(|removed| *removed != id);
        }
    }

    pub(crate) fn records(&self, each: &mut impl FnMut(Record)) {
        // Store each deleted id as the creation and removal of a placeholder topic, because every
        // Strandline version can replay those records. Emit them before the real topics, so that
        // the placeholder name cannot collide.
        if let Ok(name) = TopicName::new("removed") {
            for topic_id in self.removed.iter().copied() {
                let name = name.clone();
                each(Record::Topic(TopicRecord { name, topic_id }));
                each(Record::RemoveTopic(RemoveTopicRecord { topic_id }));
            }
        }
        for topic in self.iter() {
            let topic_id = topic.id;
            each(Record::Topic(TopicRecord {
                name: topic.name.clone(),
                topic_id,
            }));
            if let Some(import) = &topic.import {
                each(Record::TopicImport(
                    topic_id,
                    Some(Box::new((**import).clone())),
                ));
            }
            if let Some(at_ms) = topic.promoted_ms {
                each(Record::TopicPromoted(topic_id, at_ms));
            }
            for (index, partition) in (0..).zip(&topic.partitions) {
                each(Record::Partition(partition.record(topic_id, index)));
                if let Some(count) = partition.intent() {
                    each(Record::IntendedReplicas(topic_id, index, count));
                }
            }
        }
    }

    fn topic_mut(
        &mut self,
        topic_id: TopicId,
        record: &'static str,
    ) -> Result<&mut TopicImage, ReplayError> {
        let name = self.by_id.get(&topic_id);
        let topic = name.and_then(|name| self.by_name.get_mut(name.as_str()));
        topic
            .map(Arc::make_mut)
            .ok_or(ReplayError::UnknownTopicId { record, topic_id })
    }
}

fn out_of_order(
    record: &'static str,
    topic_id: TopicId,
    partition: i32,
    count: usize,
) -> ReplayError {
    ReplayError::PartitionOutOfOrder {
        record,
        topic_id,
        partition,
        count,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // This size determines an image's memory use per partition.
    #[test]
    fn a_partition_is_72_bytes() {
        assert!(
            size_of::<PartitionImage>() <= 72,
            "{}",
            size_of::<PartitionImage>()
        );
    }

    #[test]
    fn recently_deleted_topic_ids_survive_a_snapshot() {
        let topic = |n: usize| TopicId(uuid::Uuid::from_u128(n as u128 + 1));
        let mut topics = TopicsImage::default();
        for n in 0..=REMEMBERED_REMOVALS {
            let name = TopicName::new("t").unwrap();
            let topic_id = topic(n);
            topics.create(&TopicRecord { name, topic_id }).unwrap();
            assert!(!topics.was_removed(topic_id));
            topics.remove(&RemoveTopicRecord { topic_id }).unwrap();
        }
        let mut restored = TopicsImage::default();
        topics.records(&mut |record| match record {
            Record::Topic(record) => restored.create(&record).unwrap(),
            Record::RemoveTopic(record) => drop(restored.remove(&record).unwrap()),
            other => panic!("{other:?}"),
        });
        for topics in [topics, restored] {
            assert!(topics.is_empty() && !topics.was_removed(topic(0)));
            assert!(topics.was_removed(topic(1)) && topics.was_removed(topic(REMEMBERED_REMOVALS)));
        }
    }

    // D-2
    #[test]
    fn collisions_are_found_both_ways() {
        let name = |text: &str| TopicName::new(text).unwrap();
        let mut topics = TopicsImage::default();
        for text in ["a.b", "c_d"] {
            topics
                .create(&TopicRecord {
                    name: name(text),
                    topic_id: TopicId::random(),
                })
                .unwrap();
        }
        assert_eq!(topics.colliding(&name("a_b")), Some(&name("a.b")));
        assert_eq!(topics.colliding(&name("c.d")), Some(&name("c_d")));
        assert_eq!(topics.colliding(&name("a.b")), None);
        assert_eq!(topics.colliding(&name("x.y")), None);
        let topic_id = topics.by_name("a.b").unwrap().id();
        topics.remove(&RemoveTopicRecord { topic_id }).unwrap();
        assert_eq!(topics.colliding(&name("a_b")), None);
    }
}
