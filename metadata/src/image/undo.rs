//! The deleted topics and the lowered retentions that can still be undone.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_types::{Offset, TopicId, TopicName, UndoKey};

use crate::image::sorted_map::SortedMap;
use crate::record::{HideRecordsRecord, KeptTopicRecord, Record, RetentionHoldRecord, UndoWindow};

/// A lowered retention that can be undone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionHold {
    /// The earlier retention, and the window.
    pub record: RetentionHoldRecord,
    /// The offset below which each partition hides its records.
    pub hidden: BTreeMap<i32, Offset>,
}

/// Everything that can be undone, or is being purged.
#[derive(Debug, Clone, Default)]
pub struct UndoImage {
    topics: SortedMap<TopicId, Arc<KeptTopicRecord>>,
    holds: SortedMap<TopicId, Arc<RetentionHold>>,
    /// The kept topics that have holders, by name.
    names: SortedMap<TopicName, Vec<TopicId>>,
    deletions: u64,
}

impl UndoImage {
    /// Returns the deleted topic with this id, if the bucket may still have it.
    pub fn topic(&self, id: TopicId) -> Option<&Arc<KeptTopicRecord>> {
        self.topics.get(&id)
    }

    /// Returns those topics, sorted by id.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<KeptTopicRecord>> {
        self.topics.iter().map(|(_, topic)| topic)
    }

    /// Returns the deleted topics with this name that keep the outcomes of their transactions.
    pub fn deleted_as(&self, name: &TopicName) -> impl Iterator<Item = TopicId> {
        self.names.get(name).into_iter().flatten().copied()
    }

    /// Returns a number that changes when such a topic is added. It differs between nodes.
    pub fn deletions(&self) -> u64 {
        self.deletions
    }

    /// Returns the hold on a topic's retention.
    pub fn hold(&self, id: TopicId) -> Option<&Arc<RetentionHold>> {
        self.holds.get(&id)
    }

    /// Returns all holds, sorted by topic id.
    pub fn holds(&self) -> impl Iterator<Item = &Arc<RetentionHold>> {
        self.holds.iter().map(|(_, hold)| hold)
    }

    /// Returns the window of each entry.
    pub fn windows(&self) -> impl Iterator<Item = (UndoKey, UndoWindow)> {
        let topics = self
            .topics()
            .map(|kept| (UndoKey::Topic(kept.topic_id), kept.window));
        let holds = self.holds().map(|hold| hold.record);
        topics.chain(holds.map(|hold| (UndoKey::Retention(hold.topic_id), hold.window)))
    }

    pub(crate) fn keep(&mut self, record: &KeptTopicRecord) {
        if !record.holders.is_empty() && self.topic(record.topic_id).is_none() {
            let ids = self.deleted_as(&record.name).chain([record.topic_id]);
            self.names.insert(record.name.clone(), ids.collect());
            self.deletions += 1;
        }
        self.topics
            .insert(record.topic_id, Arc::new(record.clone()));
    }

    pub(crate) fn set_hold(&mut self, record: RetentionHoldRecord) {
        let earlier = self.hold(record.topic_id);
        let hidden = earlier.map(|hold| hold.hidden.clone()).unwrap_or_default();
        let hold = RetentionHold { record, hidden };
        self.holds.insert(record.topic_id, Arc::new(hold));
    }

    pub(crate) fn hide(&mut self, record: &HideRecordsRecord) {
        if let Some(hold) = self.holds.get_mut(&record.topic_id) {
            let hidden = &mut Arc::make_mut(hold).hidden;
            hidden.insert(record.partition, record.offset);
        }
    }

    pub(crate) fn end(&mut self, key: UndoKey) {
        match key {
            UndoKey::Topic(id) => {
                let Some(kept) = self.topics.remove(&id) else {
                    return;
                };
                let others: Vec<_> = self
                    .deleted_as(&kept.name)
                    .filter(|other_id| *other_id != id)
                    .collect();
                self.names.remove(&kept.name);
                if !others.is_empty() {
                    self.names.insert(kept.name.clone(), others);
                }
            }
            UndoKey::Retention(id) => drop(self.holds.remove(&id)),
        }
    }

    pub(crate) fn records(&self, each: &mut impl FnMut(Record)) {
        for topic in self.topics() {
            each(Record::KeptTopic(Box::new((**topic).clone())));
        }
        for hold in self.holds() {
            each(Record::RetentionHold(hold.record));
            for (partition, offset) in &hold.hidden {
                each(Record::HideRecords(HideRecordsRecord {
                    topic_id: hold.record.topic_id,
                    partition: *partition,
                    offset: *offset,
                }));
            }
        }
    }
}
