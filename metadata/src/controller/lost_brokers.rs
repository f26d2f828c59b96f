//! Moves the partitions that wait for brokers which will never return. Only an operator asks for this (H-3).

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use strandline_replication::PartitionState;
use strandline_types::{BrokerId, BrokerList};

use crate::controller::{Decision, partitions};
use crate::error::RequestError;
use crate::image::{Image, PartitionImage, TopicImage};
use crate::record::Record;
use crate::redundancy::record_of_lack;

/// The brokers that the operator names as gone. Unregistered ones are gone too.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Abandon(pub(crate) Vec<BrokerId>);

fn is_gone(image: &Image, named: &[BrokerId], id: BrokerId) -> bool {
    named.contains(&id) || image.cluster().broker(id).is_none()
}

/// Returns the partitions that can have no leader while the unregistered and the `named` brokers are gone.
pub fn awaiting_lost_brokers<'a>(
    image: &'a Image,
    named: &'a [BrokerId],
) -> impl Iterator<Item = (&'a TopicImage, i32, &'a PartitionImage)> {
    let is_gone = move |id: &BrokerId| is_gone(image, named, *id);
    let awaits_lost_brokers = move |partition: &PartitionImage| {
        let mut complete = partition.isr.iter().chain(partition.eligible()).peekable();
        match complete.peek() {
            Some(_) => complete.all(is_gone),
            // The election of the longest log waits for each registered replica.
            None => {
                partition.replicas.iter().all(is_gone)
                    || partition.replicas.iter().any(|id| named.contains(id))
            }
        }
    };
    image.topics().iter().flat_map(move |topic| {
        let all = (0..)
            .zip(topic.partitions())
            .filter(move |partition| awaits_lost_brokers(partition.1));
        all.map(|(index, partition)| (&**topic, index, partition))
    })
}

/// Replaces the gone replicas of those partitions. The longest remaining log then leads, with the bucket's records.
/// With too few brokers, the balancer adds the other replicas later.
pub(crate) fn abandon(image: &Image, Abandon(named): &Abandon) -> Decision<()> {
    let cluster = image.cluster();
    if let Some(id) = named
        .iter()
        .find(|id| cluster.broker(**id).is_some_and(|broker| !broker.fenced))
    {
        let why = format!("broker {id} is not gone: it is running");
        return Err(RequestError::InvalidRequest(why));
    }
    let usable = cluster
        .brokers()
        .filter(|broker| cluster.is_alive(broker.id) && !image.is_cordoned(broker.id));
    let mut added: HashMap<_, _> = usable.map(|broker| (broker.id, 0)).collect();
    let rack = |id: BrokerId| cluster.broker(id).and_then(|broker| broker.rack.as_ref());
    let mut records = Vec::new();
    for (topic, index, partition) in awaiting_lost_brokers(image, named) {
        let remaining = partition
            .replicas
            .iter()
            .filter(|id| !is_gone(image, named, **id));
        let mut replicas: Vec<_> = remaining.copied().collect();
        while replicas.len() < partition.replication_factor() {
            let shares_rack = |id| replicas.iter().any(|replica| rack(*replica) == rack(id));
            let others = added
                .iter_mut()
                .filter(|candidate| !replicas.contains(candidate.0));
            let Some((id, count)) = others
                .min_by_key(|candidate| (shares_rack(*candidate.0), *candidate.1, *candidate.0))
            else {
                break;
            };
            *count += 1;
            replicas.push(*id);
        }
        if replicas.is_empty() {
            let why = "no running broker can take replicas".to_owned();
            return Err(RequestError::InvalidRequest(why));
        }
        let intended = match partition.reassignment() {
            Some(moving) if !partition.lacks_replicas() => moving.target.len(),
            _ => partition.intended_replicas(),
        };
        let lack = record_of_lack(topic.id(), index, replicas.len(), intended);
        let next = PartitionState {
            replicas: replicas.into_iter().collect(),
            isr: BrokerList::default(),
            eligible: BrokerList::default(),
            leader: None,
            reassignment: None,
        };
        records.push(partitions::record(topic.id(), index, partition, next));
        // If a gone broker returns after all, it may have the only copy of some records.
        records.push(Record::AbandonReplicas(topic.id(), index));
        records.extend(lack);
    }
    Ok((records, ()))
}

#[cfg(test)]
mod tests;
