//! Returns to older metadata the partitions that its topics have got later. Rules: H-3.
//!
//! If an operator added them again, they would start at offset 0 and take the bucket's records for their own.

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, LeaderEpoch, TopicId, size_or_zero};

use crate::image::{Image, PartitionImage};
use crate::record::{PartitionRecord, Record};
use crate::redundancy::record_of_lack;

/// A topic that has more partitions in newer metadata.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Growth {
    /// The topic.
    pub topic_id: TopicId,
    /// The leader epoch of each of its partitions there.
    pub leader_epochs: Vec<LeaderEpoch>,
    /// For the partitions that it has on brokers: the replicas, and those with all committed records.
    pub places: Vec<(Vec<BrokerId>, Vec<BrokerId>)>,
}

impl Growth {
    /// Returns the live and deleted topics of `older` that have grown in `newer`.
    pub fn find(older: &Image, newer: &Image) -> Vec<Self> {
        let live = older
            .topics()
            .iter()
            .map(|topic| (topic.id(), topic.partitions().len()));
        let deleted = older
            .undo()
            .topics()
            .map(|kept| (kept.topic_id, kept.leader_epochs.len()));
        let grown = live.chain(deleted).filter_map(|(topic_id, count)| {
            let leader_epochs = match newer.topics().by_id(topic_id) {
                Some(topic) => topic
                    .partitions()
                    .iter()
                    .map(|partition| partition.leader_epoch)
                    .collect(),
                None => newer.undo().topic(topic_id)?.leader_epochs.clone(),
            };
            let partitions = newer
                .topics()
                .by_id(topic_id)
                .into_iter()
                .flat_map(|topic| topic.partitions().iter());
            (leader_epochs.len() > count).then(|| Self {
                topic_id,
                leader_epochs,
                places: partitions.map(place_of).collect(),
            })
        });
        grown.collect()
    }

    /// Returns `true` if `image` has the live or deleted topic, but not this partition.
    pub fn is_lacking(image: &Image, id: TopicId, partition: i32) -> bool {
        let live = image
            .topics()
            .by_id(id)
            .map(|topic| topic.partitions().len());
        let count = live.or_else(|| Some(image.undo().topic(id)?.leader_epochs.len()));
        count.is_some_and(|count| count <= size_or_zero(partition))
    }

    /// Adds to `all` a partition that has a chain with this leader epoch.
    pub fn add(all: &mut Vec<Self>, topic_id: TopicId, partition: i32, epoch: LeaderEpoch) {
        let known = all.iter().position(|growth| growth.topic_id == topic_id);
        let (mut leader_epochs, places) = known
            .map(|at| all.swap_remove(at))
            .map(|growth| (growth.leader_epochs, growth.places))
            .unwrap_or_default();
        let index = size_or_zero(partition);
        leader_epochs.resize(leader_epochs.len().max(index + 1), epoch);
        if let Some(stored) = leader_epochs.get_mut(index) {
            *stored = epoch.max(*stored);
        }
        all.push(Self {
            topic_id,
            leader_epochs,
            places,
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
        // No broker may be alive yet, so a partition without known brokers takes those of an existing one.
        let all = (0..).zip(epochs).zip(topic.partitions().iter().cycle());
        let added = all
            .skip(topic.partitions().len())
            .flat_map(|((index, epoch), model)| {
                let leader_epoch = epoch.saturating_add(1);
                let cluster = image.cluster();
                let own = self
                    .places
                    .get(size_or_zero(index))
                    .filter(|place| place.0.iter().all(|id| cluster.broker(*id).is_some()));
                let (replicas, holders) = own.cloned().unwrap_or_else(|| place_of(model));
                // The leader loads the records from the bucket, and the others copy them.
                let alive = holders.iter().copied().find(|id| cluster.is_alive(*id));
                let leader = alive.or(holders.first().copied());
                let intended = model.intended_replicas();
                let lack = record_of_lack(self.topic_id, index, replicas.len(), intended)
                    .filter(|_| model.lacks_replicas());
                let partition = Record::Partition(PartitionRecord {
                    leader,
                    leader_epoch,
                    partition_epoch: leader_epoch,
                    eligible: holders
                        .into_iter()
                        .filter(|id| alive.is_none() && Some(*id) != leader)
                        .collect(),
                    unclean_epoch: Some(leader_epoch),
                    ..PartitionRecord::new(
                        self.topic_id,
                        index,
                        replicas.into(),
                        leader.into_iter().collect(),
                    )
                });
                [partition].into_iter().chain(lack)
            });
        added.collect()
    }
}

fn place_of(partition: &PartitionImage) -> (Vec<BrokerId>, Vec<BrokerId>) {
    let holders = partition.isr.iter().chain(partition.eligible());
    (partition.replicas.to_vec(), holders.copied().collect())
}
