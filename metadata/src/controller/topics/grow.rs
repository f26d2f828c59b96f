//! Controller logic for CreatePartitions.

use strandline_types::{CONSUMER_OFFSETS_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC};

use crate::controller::topics::assignment::{
    auto_replicas, check_assignments, check_record_limit, new_partitions,
};
use crate::controller::topics::{
    NewPartitions, PerTopic, TopicRef, duplicate_topic, find, repeated,
};
use crate::controller::{Decision, MAX_RECORDS_PER_USER_OP};
use crate::error::RequestError;
use crate::image::Image;
use crate::record::Record;
use crate::redundancy::record_of_lack;

/// Handles a CreatePartitions request.
pub(crate) fn create_partitions(
    image: &Image,
    topics: &[NewPartitions],
    validate_only: bool,
) -> Decision<PerTopic<()>> {
    let repeated = repeated(topics.iter().map(|topic| topic.name.as_str()));
    let mut records: Vec<Record> = Vec::new();
    let mut replies = Vec::new();
    for topic in topics {
        if repeated.contains(topic.name.as_str()) {
            replies.push(Err(duplicate_topic(&topic.name)));
            continue;
        }
        if image
            .topics()
            .by_name(&topic.name)
            .is_some_and(|existing| existing.import().is_some())
        {
            replies.push(Err(RequestError::InvalidPartitions(format!("topic '{}' is being imported: add the partitions at the source, or promote it first", topic.name))));
            continue;
        }
        match added_partitions(image, topic, MAX_RECORDS_PER_USER_OP - records.len()) {
            Ok(new) => {
                records.extend(new);
                replies.push(Ok(()));
            }
            Err(error @ RequestError::PolicyViolation(_)) => return Err(error),
            Err(error) => replies.push(Err(error)),
        }
    }
    if validate_only {
        records.clear();
    }
    Ok((records, replies))
}

pub(crate) fn added_partitions(
    image: &Image,
    new: &NewPartitions,
    room: usize,
) -> Result<Vec<Record>, RequestError> {
    let topic = find(image, &TopicRef::Name(new.name.clone()))?;
    if matches!(
        topic.name().as_str(),
        CONSUMER_OFFSETS_TOPIC | SHARE_GROUP_STATE_TOPIC | TRANSACTION_STATE_TOPIC
    ) {
        return Err(RequestError::InvalidPartitions(format!(
            "topic '{}' cannot get more partitions: the partition count maps groups and transactions to their coordinators",
            new.name
        )));
    }
    let current = i32::try_from(topic.partitions().len()).unwrap_or(i32::MAX);
    if new.count <= current {
        return Err(RequestError::InvalidPartitions(format!(
            "topic '{}' already has {current} partitions: the requested count {} is not an increase",
            new.name, new.count
        )));
    }
    let added = usize::try_from(new.count - current).unwrap_or(usize::MAX);
    check_record_limit(added, room)?;
    let factor = topic.replication_factor();
    let replicas = match &new.assignments {
        None => auto_replicas(image, &new.name, added, factor)?,
        Some(given) if given.len() != added => {
            return Err(RequestError::InvalidReplicaAssignment(format!(
                "the request has {} assignments for {added} new partitions",
                given.len()
            )));
        }
        Some(given) => {
            let replicas: Vec<_> = given.iter().map(|ids| ids.as_slice().into()).collect();
            check_assignments(image, &replicas, factor)?;
            replicas
        }
    };
    let intended = topic.intended_replicas();
    let lacks = (current..new.count)
        .filter_map(|index| record_of_lack(topic.id(), index, factor, intended));
    let records = new_partitions(image, topic.id(), current, replicas).chain(lacks);
    let records = Vec::from_iter(records);
    check_record_limit(records.len(), room)?;
    Ok(records)
}
