//! Returns to older metadata the partitions that its topics have got later. Rules: H-3.
//!
//! If an operator added them again, they would start at offset 0 and take the bucket's records for their own.

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerList, LeaderEpoch, TopicId, size_or_zero};

use crate::image::Image;
use crate::record::{PartitionRecord, Record};

/// A topic that has more partitions in newer metadata.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Growth {
    /// The topic.
    pub topic_id: TopicId,
    /// The leader epoch of each of its partitions there.
    pub leader_epochs: Vec<LeaderEpoch>,
}

impl Growth {
    /// Returns the live and deleted topics of `older` that have grown in `newer`.
    pub fn find(older: &Image, newer: &Image) -> Vec<Self> {
        let live = older
            .topics()
            .iter()
            .map(|it| (it.id(), it.partitions().len()));
        let deleted = older
            .undo()
            .topics()
            .map(|it| (it.topic_id, it.leader_epochs.len()));
        let grown = live.chain(deleted).filter_map(|(topic_id, count)| {
            let leader_epochs = match newer.topics().by_id(topic_id) {
                Some(it) => it.partitions().iter().map(|it| it.leader_epoch).collect(),
                None => newer.undo().topic(topic_id)?.leader_epochs.clone(),
            };
            (leader_epochs.len() > count).then_some(Self {
                topic_id,
                leader_epochs,
            })
        });
        grown.collect()
    }

    /// Returns `true` if `image` has the live or deleted topic, but not this partition.
    pub fn is_lacking(image: &Image, id: TopicId, partition: i32) -> bool {
        let live = image.topics().by_id(id).map(|it| it.partitions().len());
        let count = live.or_else(|| Some(image.undo().topic(id)?.leader_epochs.len()));
        count.is_some_and(|it| it <= size_or_zero(partition))
    }

    /// Adds to `all` a partition that has a chain with this leader epoch.
    pub fn add(all: &mut Vec<Self>, topic_id: TopicId, partition: i32, epoch: LeaderEpoch) {
        let known = all.iter().position(|it| it.topic_id == topic_id);
        let mut leader_epochs = known
            .map(|at| all.swap_remove(at).leader_epochs)
            .unwrap_or_default();
        let index = size_or_zero(partition);
        leader_epochs.resize(leader_epochs.len().max(index + 1), epoch);
        if let Some(it) = leader_epochs.get_mut(index) {
            *it = epoch.max(*it);
        }
        all.push(Self {
            topic_id,
            leader_epochs,
        });
    }

    /// Returns the records of the partitions that `image` still lacks.
    pub(super) fn records(&self, image: &Image) -> Vec<Record> {
        let epochs = self.leader_epochs.iter();
        if let Some(kept) = image.undo().topic(self.topic_id) {
            let mut kept = Box::new((**kept).clone());
            let known = kept.leader_epochs.len();
            kept.leader_epochs.extend(epochs.skip(known));
            if !kept.holders.is_empty() {
                kept.holders
                    .resize_with(kept.leader_epochs.len(), Default::default);
            }
            return vec![Record::KeptTopic(kept)];
        }
        let Some(topic) = image.topics().by_id(self.topic_id) else {
            return Vec::new();
        };
        // No broker may be alive yet, so each partition takes the brokers of an existing one.
        let all = (0..).zip(epochs).zip(topic.partitions().iter().cycle());
        let added = all
            .skip(topic.partitions().len())
            .map(|((index, epoch), model)| {
                let leader_epoch = epoch.saturating_add(1);
                // The leader loads the records from the bucket, and the others copy them.
                let (isr, eligible) = match model.leader {
                    Some(leader) => (vec![leader].into(), BrokerList::default()),
                    None => (
                        model.isr.clone(),
                        model.eligible().iter().copied().collect(),
                    ),
                };
                Record::Partition(PartitionRecord {
                    leader: model.leader,
                    leader_epoch,
                    partition_epoch: leader_epoch,
                    eligible,
                    reassignment: model.reassignment().cloned().map(Box::new),
                    unclean_epoch: Some(leader_epoch),
                    ..PartitionRecord::new(self.topic_id, index, model.replicas.clone(), isr)
                })
            });
        added.collect()
    }
}
