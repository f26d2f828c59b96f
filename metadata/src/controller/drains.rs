//! Controller logic for draining a broker and for removing it afterwards.
//!
//! The controller only stores that a broker is draining. The balancer moves the replicas.

use strandline_types::BrokerId;

use crate::controller::{ConfigValidator, Decision, cluster};
use crate::error::RequestError;
use crate::floor;
use crate::image::{CORDONED, Image, PartitionImage, TopicImage};
use crate::record::{BrokerDrainRecord, ConfigRecord, ConfigResource, Record};

/// Starts or ends a drain. Refuses a drain that could never finish.
pub(crate) fn set(image: &Image, broker_id: BrokerId, is_draining: bool) -> Decision<()> {
    let broker = image.cluster().broker(broker_id);
    let broker = broker.ok_or(RequestError::BrokerIdNotRegistered(broker_id.0))?;
    if broker.is_draining == is_draining {
        return Ok((Vec::new(), ()));
    }
    if is_draining {
        check_enough_remain(image, broker_id)?;
    }
    let record = BrokerDrainRecord {
        broker_id,
        is_draining,
    };
    Ok((vec![Record::BrokerDrain(record)], ()))
}

fn check_enough_remain(image: &Image, id: BrokerId) -> Result<(), RequestError> {
    let others = image.cluster().brokers().filter(|other| other.id != id);
    let (draining, remaining): (Vec<_>, Vec<_>) = others.partition(|other| other.is_draining);
    let factor = |partition: &PartitionImage| {
        let moving = partition.reassignment();
        moving.map_or(partition.replicas.len(), |moving| moving.target.len())
    };
    let widest = partitions(image).max_by_key(|(.., partition)| factor(partition));
    let problem = match widest.map(|(topic, _, partition)| (topic.name(), factor(partition))) {
        _ if remaining.is_empty() => "no other broker would remain".to_owned(),
        Some((topic, factor)) if factor > remaining.len() => format!(
            "topic '{topic}' needs {factor} brokers, but only {} would remain",
            remaining.len()
        ),
        _ => return Ok(()),
    };
    let advice = match draining.first() {
        Some(other) => format!("add a broker, or undrain broker {}", other.id),
        None => "add a broker first".to_owned(),
    };
    Err(RequestError::PolicyViolation(format!(
        "cannot drain broker {id}: {problem}: {advice}"
    )))
}

/// Unregisters a broker that holds no replicas, and ends its cordon.
///
/// A lost broker may be removed with its replicas if a partition without a leader waits for it.
/// Such a partition cannot move. Even then the broker must not have the last complete replica.
pub(crate) fn remove(image: &Image, id: BrokerId, validator: &dyn ConfigValidator) -> Decision<()> {
    let (mut records, ()) = cluster::unregister(image, id, validator)?;
    let held = || partitions(image).filter(|(.., partition)| partition.replicas.contains(&id));
    let refuse = |problem: String| {
        let text = format!("cannot unregister broker {id}: {problem}");
        Err(RequestError::PolicyViolation(text))
    };
    // U-4: no broker drains below the floor.
    let instead = |drain: String| match floor::is_below(image) {
        true => format!("start it, or an empty node with node.id={id}"),
        false => drain,
    };
    let is_registered = |id: &&BrokerId| image.cluster().broker(**id).is_some();
    let is_last = |partition: &PartitionImage| {
        let complete = partition.isr.iter().chain(partition.eligible());
        complete.filter(is_registered).eq([&id])
    };
    if let Some((topic, index, _)) = held().find(|(.., partition)| is_last(partition)) {
        return refuse(format!(
            "it has the last in-sync replica of {}-{index}: {}",
            topic.name(),
            instead(format!(
                "run 'strandline drain {id}' while the broker is running"
            ))
        ));
    }
    let is_fenced = image
        .cluster()
        .broker(id)
        .is_some_and(|broker| broker.fenced);
    let is_awaited = is_fenced && held().any(|(.., partition)| partition.leader.is_none());
    if let Some((topic, index, _)) = held().next().filter(|_| !is_awaited) {
        return refuse(format!(
            "it still holds {} replicas, such as {}-{index}: {}",
            held().count(),
            topic.name(),
            instead(format!("run 'strandline drain {id}' first"))
        ));
    }
    // A later broker with the same id must not inherit the cordon.
    let own = image.configs().broker(id);
    if own.is_some_and(|own| own.contains_key(CORDONED)) {
        records.push(Record::Config(ConfigRecord {
            resource: ConfigResource::broker(id),
            name: CORDONED.to_owned(),
            value: None,
        }));
    }
    Ok((records, ()))
}

fn partitions(image: &Image) -> impl Iterator<Item = (&TopicImage, usize, &PartitionImage)> {
    image.topics().iter().flat_map(|topic| {
        let partitions = topic.partitions().iter().enumerate();
        partitions.map(move |(index, partition)| (&**topic, index, partition))
    })
}

#[cfg(test)]
mod tests;
