//! What brokers ask each other about history.

use std::collections::HashMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_calls::commands::RestoreConsent;
use strandline_calls::history::{self, TakenCut};
use strandline_calls::{Refusal, unavailable};
use strandline_cut::KeptCuts;
use strandline_hosting::tiering::leaving;
use strandline_types::{LeaderEpoch, Offset, TopicId};

use crate::broker::Broker;

strandline_calls::calls! {
    /// Lists the partitions that wait for a restore.
    pub(crate) Waiting -> Vec<history::Waiting>, "waiting_partitions";
    /// Lets them continue from the bucket.
    pub(crate) GiveConsent(RestoreConsent) -> (), "restore_consent";
    /// Makes the cut coordinator take a cut.
    pub(crate) DemandCut -> TakenCut, "exporter_cut";
    /// Makes the cut coordinator remove a kept cut.
    pub(crate) RemoveCut(u64) -> (), "exporter_purge_cut";
    /// Reports where these replicas start.
    pub(crate) ReplicaStarts(Vec<(TopicId, i32)>) -> Vec<Option<(Offset, Offset)>>, "replica_starts";
    /// Counts the records of a topic's led partitions that only the bucket has.
    pub(crate) OnlyInBucket(TopicId) -> i64, "only_in_bucket";
    /// Reports where the disks and compaction have come in a topic's led partitions.
    pub(crate) CompactedStarts(TopicId) -> Vec<Starts>, "compacted_starts";
    /// Reports whether a topic's led partitions have files of a table.
    pub(crate) HasTableFiles(TopicId) -> bool, "has_table_files";
    /// Lists the partitions of a deleted topic whose logs the broker still keeps.
    pub(crate) KeptLogs(TopicId) -> Vec<i32>, "kept_logs";
    /// Lists the consumer groups that have reached one of these offsets of a topic's partitions.
    pub(crate) GroupsAt((String, Vec<(i32, Offset)>)) -> Vec<String>, "groups_at";
    /// Returns a leader's producer snapshot at an offset of its local log.
    pub(crate) Producers((TopicId, i32, Offset)) -> Vec<u8>, "producer_snapshot";
}

/// A leader's part of the reply to [`CompactedStarts`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Starts {
    pub(crate) partition: i32,
    pub(crate) leader_epoch: LeaderEpoch,
    /// The first offset across both tiers.
    pub(crate) log_start: Offset,
    /// The first offset on the disk.
    pub(crate) local_start: Offset,
    /// Below this offset, the bucket may lack records that the disk has. `None` if that is unknown.
    pub(crate) cleaned_end: Option<Offset>,
}

pub(crate) async fn consent(broker: &Broker, consent: RestoreConsent) -> Result<(), Refusal> {
    let replicas = Arc::clone(&broker.replicas);
    let give = move || replicas.consent_to_restore(consent.accepts_loss);
    broker.io.run(give).await.map_err(unavailable)
}

pub(crate) fn starts(broker: &Broker, keys: &[(TopicId, i32)]) -> Vec<Option<(Offset, Offset)>> {
    let followed = broker.replicas.followed().into_iter();
    let followed = followed.map(|partition| {
        (
            (partition.log.topic_id(), partition.id.partition),
            partition,
        )
    });
    let followed: HashMap<_, _> = followed.collect();
    Vec::from_iter(keys.iter().map(|key| leaving::starts(followed.get(key)?)))
}

pub(crate) fn groups_at(broker: &Broker, topic: &str, offsets: &[(i32, Offset)]) -> Vec<String> {
    let offsets: HashMap<_, _> = offsets.iter().copied().collect();
    let groups = broker.groups.summaries().into_iter().filter(|group| {
        let mut own = group.offsets.iter().filter(|(name, ..)| **name == *topic);
        own.any(|(_, index, offset)| {
            offsets
                .get(index)
                .is_some_and(|threshold| offset >= threshold)
        })
    });
    groups.map(|group| group.id.to_string()).collect()
}

pub(crate) fn only_in_bucket(broker: &Broker, id: TopicId) -> i64 {
    let led = broker.replicas.led().into_iter();
    led.filter(|partition| partition.log.topic_id() == id)
        .map(|partition| {
            (partition.log.local_log_start_offset() - partition.log.start().stored_offset()).max(0)
        })
        .sum()
}

pub(crate) async fn producers(
    broker: &Broker,
    id: TopicId,
    index: i32,
    offset: Offset,
) -> Result<Vec<u8>, Refusal> {
    let partition = broker.replicas.by_id(id, index).map_err(unavailable)?;
    let read = broker.io.run(move || {
        let log = &partition.log;
        let end = partition.log.written_end_offset();
        let snapshot = log
            .producers()
            .checked_snapshot(offset)
            .map_err(unavailable)?;
        // Local retention may have deleted the segment during the read.
        match (log.local_log_start_offset()..=end).contains(&offset) {
            true => Ok(snapshot.into()),
            false => Err(unavailable(format_args!(
                "offset {offset} is not on the leader's disk"
            ))),
        }
    });
    read.await.map_err(unavailable)?
}

pub(crate) async fn purge_cut(broker: &Broker, number: u64) -> Result<(), Refusal> {
    let unknown = || Refusal::Invalid(format!("cut {number} is not a kept cut"));
    let kept = KeptCuts(broker.cuts.cut_store().ok_or_else(unknown)?);
    if broker.replicas.tier().is_some_and(|tier| tier.is_locked()) {
        return Err(unavailable("the cut coordinator cannot use the bucket"));
    }
    if !kept.numbers().await.map_err(unavailable)?.contains(&number) {
        return Err(unknown());
    }
    kept.remove(number).await.map_err(unavailable)?;
    broker.cuts.count_kept_cuts().await.map_err(unavailable)
}
