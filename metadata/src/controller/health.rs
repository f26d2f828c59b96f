//! Controller logic for unhealthy brokers. Rules: R-22.
//!
//! A broker only reports its health. [`avoid_unhealthy`] then completes every decision, so that no election,
//! new topic or ISR change leaves a partition with an unhealthy leader if it has a better one.

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, LeaderEpoch, TopicId};

use crate::controller::broker_epoch::check_epoch;
use crate::controller::partitions::{self, change_all};
use crate::controller::{ConfigValidator, Decision, cluster};
use crate::image::Image;
use crate::record::{BrokerHealthRecord, Record};

/// A leader's request to give one partition to another in-sync replica.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct HandOver {
    /// The topic and the partition's index.
    pub partition: (TopicId, i32),
    /// The epoch of the leader. The request has no effect in a later epoch.
    pub leader_epoch: LeaderEpoch,
    /// The new leader.
    pub successor: BrokerId,
}

/// Records a broker's health.
pub(crate) fn report(image: &Image, report: &BrokerHealthRecord) -> Decision<()> {
    let broker = check_epoch(image, report.broker_id, report.broker_epoch)?;
    let is_new = broker.health != report.health;
    let record = is_new.then(|| Record::BrokerHealth(Box::new(report.clone())));
    Ok((record.into_iter().collect(), ()))
}

/// Moves one leadership. The reply is `false` if the partition keeps that leader and epoch.
pub(crate) fn hand_over(image: &Image, request: &HandOver) -> Decision<bool> {
    let (topic_id, index) = request.partition;
    let topic = image.topics().by_id(topic_id);
    let partition = topic.and_then(|topic| topic.partition(index));
    let Some(partition) =
        partition.filter(|partition| partition.leader_epoch == request.leader_epoch)
    else {
        return Ok((Vec::new(), true));
    };
    let fitness = |id| image.cluster().fitness(id, request.partition);
    Ok(
        match partition.state().handed_to(request.successor, fitness) {
            Some(next) => (
                vec![partitions::record(topic_id, index, partition, next)],
                true,
            ),
            None => (Vec::new(), false),
        },
    )
}

/// Adds the records that move partitions away from unhealthy brokers.
pub(crate) fn avoid_unhealthy<T>(
    image: &Image,
    validator: &dyn ConfigValidator,
    decision: Decision<T>,
) -> Decision<T> {
    let (mut records, reply) = decision?;
    let has_faults = image
        .cluster()
        .brokers()
        .any(|broker| !broker.health.is_healthy());
    let is_relevant = |record: &Record| match record {
        Record::BrokerHealth(_) => true,
        Record::Partition(_) | Record::PartitionChange(_) | Record::BrokerRegistrationChange(_) => {
            has_faults
        }
        _ => false,
    };
    if records.iter().any(is_relevant) {
        let draft = cluster::draft(image, &records)?;
        records.extend(change_all(&draft, validator, |key, state, rules| {
            // Commits and the ends of transactions still fit on a full disk.
            let has_reserve = |id| {
                draft
                    .topics()
                    .by_id(key.0)
                    .is_some_and(|topic| topic.name().is_internal())
                    && draft
                        .cluster()
                        .broker(id)
                        .is_some_and(|broker| !broker.health.is_disk_hanging)
            };
            state.moved_from_unhealthy(rules.min_in_sync, has_reserve, |id| {
                draft.cluster().fitness(id, key)
            })
        }));
    }
    Ok((records, reply))
}

#[cfg(test)]
mod tests;
