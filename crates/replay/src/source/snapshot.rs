//! Decides what clients see of one cut: topics, settings, users and ACLs. This module does no I/O.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_cut::{Content, Cut, CutLog, CutTopic};
use strandline_metadata::{
    BrokerList, ConfigResourceType, Image, PartitionRecord, Record, TopicRecord,
};
use strandline_types::{Acl, BrokerId, LeaderEpoch, Offset, TopicId};

/// Clients ignore metadata whose leader epoch is below that of their records. A chain can be ahead of
/// the cut, so the broker adds this to the source's epochs. Clients still see each change, and then
/// check whether the log was truncated.
const EPOCH_MARGIN: LeaderEpoch = 1_000_000;

/// The source at one cut.
#[derive(Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) cut: Cut,
    /// `None` if the metadata cannot be read.
    pub(crate) metadata: Option<Image>,
    /// The records that add the source to the broker's own metadata. Equal lists share a pointer.
    pub(crate) records: Arc<Vec<Record>>,
    /// Whether the source has ACLs, or has had some.
    pub(crate) has_seen_acls: bool,
}

/// One partition in a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SavedPartition<'a> {
    pub(crate) log: &'a CutLog,
    /// A lowered retention hides the records below this offset while it can be undone.
    pub(crate) hidden_end: Offset,
    /// The leader epoch for clients, or -1.
    pub(crate) leader_epoch: LeaderEpoch,
}

impl Snapshot {
    /// Returns the successor, in which `node` leads all partitions. `rules` replace the source's ACLs.
    pub(super) fn next(
        &self,
        cut: Cut,
        metadata: Option<Image>,
        rules: Option<&[Acl]>,
        node: BrokerId,
    ) -> Self {
        let has_acls = metadata
            .as_ref()
            .is_some_and(|image| image.acls().iter().next().is_some());
        let mut next = Self {
            cut,
            metadata,
            records: Arc::clone(&self.records),
            has_seen_acls: self.has_seen_acls || has_acls,
        };
        let records = next.describe(rules, node);
        if records != *self.records {
            next.records = Arc::new(records);
        }
        next
    }

    pub(crate) fn partition(&self, id: TopicId, index: i32) -> Option<SavedPartition<'_>> {
        let hold = self
            .metadata
            .as_ref()
            .and_then(|image| image.undo().hold(id));
        Some(SavedPartition {
            log: self.cut.log(id, index)?,
            hidden_end: hold
                .and_then(|hold| hold.hidden.get(&index).copied())
                .unwrap_or(0),
            leader_epoch: self.leader_epoch(id, index),
        })
    }

    fn leader_epoch(&self, id: TopicId, index: i32) -> LeaderEpoch {
        let image = self.metadata.as_ref();
        let partition = image.and_then(|image| image.topics().by_id(id)?.partition(index));
        partition.map_or(-1, |partition| {
            partition.leader_epoch.saturating_add(EPOCH_MARGIN)
        })
    }

    fn describe(&self, rules: Option<&[Acl]>, node: BrokerId) -> Vec<Record> {
        let topics = self.topics();
        let mut records = Vec::new();
        let nodes = BrokerList::from(vec![node]);
        for (topic_id, topic) in topics.values().copied() {
            let name = topic.name.clone();
            records.push(Record::Topic(TopicRecord { name, topic_id }));
            records.extend((0..).take(topic.partitions.len()).map(|index| {
                Record::Partition(PartitionRecord {
                    leader_epoch: self.leader_epoch(topic_id, index),
                    ..PartitionRecord::new(topic_id, index, nodes.clone(), nodes.clone())
                })
            }));
        }
        let of_source = self.metadata.iter().flat_map(Image::records);
        records.extend(of_source.filter(|record| match record {
            Record::Config(config) => {
                config.resource.kind == ConfigResourceType::Topic
                    && topics.contains_key(&config.resource.name.replace('.', "_"))
            }
            Record::AccessControlEntry(_) => rules.is_none(),
            Record::UserScramCredential(_) => true,
            // The groups keep their offsets while the source can undo a deletion or a lowered retention.
            Record::KeptTopic(_) | Record::RetentionHold(_) => true,
            _ => false,
        }));
        records.extend(
            rules
                .into_iter()
                .flatten()
                .cloned()
                .map(Record::AccessControlEntry),
        );
        records
    }

    /// Returns the topics with records in the bucket, by the key under which names collide.
    fn topics(&self) -> BTreeMap<String, (TopicId, &CutTopic)> {
        let mut found = BTreeMap::new();
        for (id, topic) in &self.cut.topics {
            // A cut also has the topics in their undo window.
            let may_exist = self
                .metadata
                .as_ref()
                .is_none_or(|image| image.topics().by_id(*id).is_some());
            let has_records = topic
                .partitions
                .iter()
                .any(|log| log.content != Content::Nothing);
            if may_exist && !topic.name.is_internal() {
                // Only the metadata says which of two topics with one name is current.
                let entry = found.entry(topic.name.collision_key());
                entry
                    .and_modify(|known| *known = None)
                    .or_insert(has_records.then_some((*id, topic)));
            }
        }
        found
            .into_iter()
            .filter_map(|(key, topic)| Some((key, topic?)))
            .collect()
    }
}
