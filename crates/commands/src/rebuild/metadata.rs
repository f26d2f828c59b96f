//! Derives the metadata of the rebuilt cluster from that of the old one. This module does no I/O.

use std::collections::{BTreeSet, HashMap};

use strandline_metadata::{
    BucketRecord, ConfigRecord, ConfigResource, ConfigResourceType, GenerationRecord, Image,
    PartitionRecord, ProducerIdsRecord, Reassignment, Record, ReplayError, UndoWindow, redundancy,
};
use strandline_types::{BrokerId, BrokerList, LeaderEpoch, TopicId, TopicName, size_or_zero};

/// The old cluster has written fewer metadata entries than this after its last sign in the bucket.
const OFFSET_MARGIN: i64 = 100_000;
/// A broker can skip to its epoch times this number when it allocates producer ids.
const PRODUCER_IDS_PER_EPOCH: i64 = 1 << 32;

/// How the rebuilt cluster differs from the old one.
#[derive(Debug)]
pub(super) struct Changes<'a> {
    pub(super) cluster_id: &'a str,
    pub(super) bucket: BucketRecord,
    /// The node that has all records.
    pub(super) node_id: BrokerId,
    /// The brokers that may get replicas. If empty, the partitions keep their brokers.
    pub(super) brokers: &'a [BrokerId],
    /// The undo windows start again at this time, because no restore was possible during the outage.
    pub(super) now_ms: i64,
    /// The number of this rebuild since the cut, starting at 1.
    pub(super) rebuilds: u32,
    /// The highest metadata offset or broker epoch of the old cluster that is known.
    pub(super) seen_offset: i64,
    /// The leader epoch of each partition.
    pub(super) epochs: HashMap<(TopicId, i32), LeaderEpoch>,
}

impl Changes<'_> {
    /// Returns the offset at which the new metadata starts. New broker epochs are above it.
    pub(super) fn offset(&self) -> i64 {
        self.seen_offset
            .saturating_add(OFFSET_MARGIN * i64::from(self.rebuilds))
    }

    pub(super) fn apply(&self, old: &Image) -> Result<Image, ReplayError> {
        let is_copy = self.cluster_id != old.cluster_id();
        let mut records = old.records();
        let mut lacks = Vec::new();
        records.retain_mut(|record| match record {
            Record::Partition(partition) => {
                lacks.extend(self.place(old, partition));
                true
            }
            // The addresses of the original's brokers would send the copy's clients there.
            Record::Config(setting)
                if is_copy && setting.resource.kind == ConfigResourceType::Broker =>
            {
                setting.resource.name.is_empty()
            }
            // Only the original's chains and cuts have these records.
            Record::KeptTopic(_)
            | Record::RetentionHold(_)
            | Record::HideRecords(_)
            | Record::KeptOutcome(_)
                if is_copy =>
            {
                false
            }
            // A drill must not put load on the source of an import.
            Record::Import(_) => !is_copy,
            Record::TopicImport(_, Some(import)) => {
                import.is_cancelled |= is_copy;
                true
            }
            Record::KeptTopic(kept) => {
                self.extend(&mut kept.window);
                true
            }
            Record::RetentionHold(hold) => {
                self.extend(&mut hold.window);
                true
            }
            _ => true,
        });
        let next = old.producer_ids().next_producer_id();
        let skipped = PRODUCER_IDS_PER_EPOCH.saturating_mul(self.rebuilds.into());
        let floor = self.offset().saturating_mul(PRODUCER_IDS_PER_EPOCH);
        records.extend(lacks);
        records.extend([
            Record::Bucket(self.bucket.clone()),
            // Voters of older generations give up their metadata when they meet this one.
            Record::Generation(GenerationRecord {
                generation: old.generation() + u64::from(self.rebuilds),
            }),
            Record::ProducerIds(ProducerIdsRecord {
                broker_id: self.node_id,
                broker_epoch: self.offset(),
                next_producer_id: next.saturating_add(skipped).max(floor),
            }),
        ]);
        Image::empty(self.cluster_id).after(&records)
    }

    fn extend(&self, window: &mut UndoWindow) {
        let length_ms = window.until_ms.saturating_sub(window.since_ms);
        window.until_ms = window.until_ms.max(self.now_ms.saturating_add(length_ms));
    }

    /// Makes the node the leader and the only in-sync replica. If it is not one of the partition's
    /// brokers, a reassignment moves the partition to them when they have joined. Returns a record if
    /// there are too few of them.
    fn place(&self, image: &Image, partition: &mut PartitionRecord) -> Option<Record> {
        let moving = partition.reassignment.take();
        let old = moving
            .as_ref()
            .map_or(&partition.replicas, |reassignment| &reassignment.target);
        let target = self.target(old, partition.partition);
        let id = partition.topic_id;
        let index = partition.partition;
        let earlier = image
            .topics()
            .by_id(id)
            .and_then(|topic| topic.partition(index));
        let intended = earlier
            .filter(|earlier| earlier.lacks_replicas())
            .map_or(old.len(), |earlier| earlier.intended_replicas());
        let lack = redundancy::record_of_lack(id, index, target.len(), intended);
        partition.replicas = target.clone();
        if !target.contains(&self.node_id) {
            // The replication factor stays the same, so `min.insync.replicas` keeps its meaning.
            let others = target.iter().skip(1).copied();
            let original = std::iter::once(self.node_id).chain(others).collect();
            partition.replicas = target.iter().copied().chain([self.node_id]).collect();
            partition.reassignment = Some(Box::new(Reassignment { original, target }));
        }
        let epoch = self.epochs.get(&(partition.topic_id, partition.partition));
        partition.leader_epoch =
            epoch.map_or(partition.leader_epoch, |epoch| epoch.saturating_add(1));
        partition.partition_epoch = partition.partition_epoch.max(partition.leader_epoch); // M-4
        partition.leader = Some(self.node_id);
        partition.isr = vec![self.node_id].into();
        (partition.eligible, partition.former) = Default::default();
        partition.unclean_epoch = None;
        lack
    }

    fn target(&self, old: &BrokerList, index: i32) -> BrokerList {
        if self.brokers.is_empty() {
            return old.clone();
        }
        let first = size_or_zero(index) % self.brokers.len();
        let rotated = self
            .brokers
            .iter()
            .cycle()
            .skip(first)
            .take(self.brokers.len());
        let mut spare = rotated.filter(|id| !old.contains(id));
        let kept = |id| {
            self.brokers
                .contains(id)
                .then_some(id)
                .or_else(|| spare.next())
        };
        old.iter().filter_map(kept).copied().collect()
    }
}

/// Returns the record that sets a setting of a topic.
pub(super) fn topic_setting(topic: &TopicName, name: &str, value: &str) -> Record {
    Record::Config(ConfigRecord {
        resource: ConfigResource::topic(topic),
        name: name.to_owned(),
        value: Some(value.to_owned()),
    })
}

/// Returns the brokers that have a replica.
pub(super) fn brokers_of(image: &Image) -> Vec<BrokerId> {
    let partitions = image.topics().iter().flat_map(|topic| topic.partitions());
    let ids: BTreeSet<_> = partitions
        .flat_map(|partition| partition.replicas.iter().copied())
        .collect();
    ids.into_iter().collect()
}

/// Returns the record of a partition that only the chains know. It gets up to three of `brokers`.
pub(super) fn new_partition(brokers: &[BrokerId], topic_id: TopicId, partition: i32) -> Record {
    let first = size_or_zero(partition) % brokers.len().max(1);
    let replicas: BrokerList = brokers
        .iter()
        .cycle()
        .skip(first)
        .take(brokers.len().min(3))
        .copied()
        .collect();
    let isr = replicas.clone();
    Record::Partition(PartitionRecord::new(topic_id, partition, replicas, isr))
}

#[cfg(test)]
mod tests {
    use strandline_metadata::{TopicRecord, check_invariants};
    use uuid::Uuid;

    use super::*;

    const TOPIC: TopicId = TopicId(Uuid::from_u128(7));

    fn rebuilt(brokers: &[i32], rebuilds: u32) -> Image {
        let name = TopicName::new("t").unwrap();
        let mut records = vec![Record::Topic(TopicRecord {
            name,
            topic_id: TOPIC,
        })];
        records
            .extend((0..2).map(|index| new_partition(&[1, 2, 3, 4].map(BrokerId), TOPIC, index)));
        let old = Image::empty("old").after(&records).unwrap();
        let changes = Changes {
            now_ms: 0,
            cluster_id: "old",
            bucket: BucketRecord {
                id: Uuid::nil(),
                url: String::new(),
            },
            node_id: BrokerId(1),
            brokers: &brokers.iter().copied().map(BrokerId).collect::<Vec<_>>(),
            rebuilds,
            seen_offset: 50,
            epochs: HashMap::from([((TOPIC, 0), 70), ((TOPIC, 1), 80)]),
        };
        let image = changes.apply(&old).unwrap();
        check_invariants(&image).unwrap();
        image
    }

    fn replicas(image: &Image) -> Vec<(Vec<i32>, usize)> {
        let partitions = image.topics().by_id(TOPIC).unwrap().partitions().iter();
        partitions
            .map(|partition| {
                (
                    partition.replicas.iter().map(|id| id.0).collect(),
                    partition.replication_factor(),
                )
            })
            .collect()
    }

    #[test]
    fn the_node_leads_everything_and_the_replication_factor_stays() {
        let image = rebuilt(&[], 1);
        assert_eq!(
            replicas(&image),
            [(vec![1, 2, 3], 3), (vec![2, 3, 4, 1], 3)]
        );
        let partition = image.topics().by_id(TOPIC).unwrap().partition(1).unwrap();
        assert_eq!(
            (partition.leader, partition.leader_epoch),
            (Some(BrokerId(1)), 81)
        );
        assert_eq!(*partition.isr, [BrokerId(1)]);
    }

    #[test]
    fn other_brokers_replace_the_absent_ones() {
        assert_eq!(replicas(&rebuilt(&[1], 1)), [(vec![1], 1), (vec![1], 1)]);
        assert_eq!(
            replicas(&rebuilt(&[1, 2, 9], 1)),
            [(vec![1, 2, 9], 3), (vec![2, 9, 1], 3)]
        );
    }

    #[test]
    fn too_few_brokers_leave_the_intended_number_of_replicas() {
        for (brokers, lacks) in [(&[1][..], true), (&[1, 2], true), (&[1, 2, 9], false)] {
            let image = rebuilt(brokers, 1);
            for partition in image.topics().by_id(TOPIC).unwrap().partitions() {
                assert_eq!(partition.lacks_replicas(), lacks);
                assert_eq!(partition.intended_replicas(), 3);
            }
        }
    }

    #[test]
    fn each_rebuild_skips_the_producer_ids_of_the_earlier_ones() {
        let next = |rebuilds| rebuilt(&[], rebuilds).producer_ids().next_producer_id();
        assert!(next(1) > 51 * PRODUCER_IDS_PER_EPOCH); // T-5
        assert!(next(2) > next(1) + 1000 * PRODUCER_IDS_PER_EPOCH);
    }
}
