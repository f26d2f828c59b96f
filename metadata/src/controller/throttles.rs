//! Removes the throttles of a partition when its reassignment ends. Rules: R-19.
//!
//! A leftover throttle would slow down every later recovery of these replicas. Only the topic's
//! lists of throttled replicas change. The brokers' throttle rates are kept, because a tool may
//! have just set them for its next reassignment. The rates do not affect unlisted replicas.

use std::collections::{BTreeMap, BTreeSet};

use strandline_types::TopicId;

use crate::controller::Decision;
use crate::image::Image;
use crate::record::{ConfigRecord, ConfigResource, Record};

/// The topic configs that list throttled replicas as `partition:broker`.
const THROTTLED_REPLICAS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// Appends records that remove the throttles of every reassignment that `decision` ends. Any ISR
/// change can end a reassignment.
pub(crate) fn lift<T>(image: &Image, decision: Decision<T>) -> Decision<T> {
    let (mut changes, reply) = decision?;
    let mut ended: BTreeMap<TopicId, BTreeSet<i32>> = BTreeMap::new();
    for record in &changes {
        // A reassignment that adds no replica begins and ends in one record.
        if let Record::PartitionChange(change) = record
            && change
                .reassignment
                .as_ref()
                .map_or(change.replicas.is_some(), Option::is_none)
        {
            ended
                .entry(change.topic_id)
                .or_default()
                .insert(change.partition);
        }
    }
    let records = ended.iter().flat_map(|(topic_id, partitions)| {
        THROTTLED_REPLICAS.map(|name| without(image, *topic_id, name, partitions))
    });
    changes.extend(records.flatten());
    Ok((changes, reply))
}

/// Returns the record that removes `partitions` from the config `name`, or `None` if the config
/// lists none of them.
fn without(
    image: &Image,
    topic_id: TopicId,
    name: &str,
    partitions: &BTreeSet<i32>,
) -> Option<Record> {
    let topic = image.topics().by_id(topic_id)?.name();
    let entries = image.configs().topic(topic)?.get(name)?.split(',');
    let (removed, kept): (Vec<_>, Vec<_>) = entries.partition(|entry| {
        let index = entry
            .split_once(':')
            .and_then(|(index, _)| index.trim().parse().ok());
        index.is_some_and(|index| partitions.contains(&index))
    });
    (!removed.is_empty()).then(|| {
        Record::Config(ConfigRecord {
            resource: ConfigResource::topic(topic),
            name: name.to_owned(),
            value: (!kept.is_empty()).then(|| kept.join(",")),
        })
    })
}
