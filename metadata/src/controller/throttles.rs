//! Throttles the balancer's moves, and removes the throttles of a partition when its reassignment
//! ends. Rules: R-19.
//!
//! A leftover throttle would slow down every later recovery of these replicas. Only the topic's
//! lists of throttled replicas change. The brokers' throttle rates are kept, because a tool may
//! have just set them for its next reassignment. The rates do not affect unlisted replicas.

use std::collections::{BTreeMap, BTreeSet};

use strandline_replication::Reassignment;
use strandline_types::{TopicId, TopicName};

use crate::controller::Decision;
use crate::image::Image;
use crate::record::{ConfigRecord, ConfigResource, Record};

/// The topic configs that list throttled replicas as `partition:broker`.
const THROTTLED_REPLICAS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// Returns the records that throttle these reassignments of one topic, by partition. The original
/// replicas send the records, and the new replicas fetch them.
pub(crate) fn impose(
    image: &Image,
    topic: &TopicName,
    moves: &[(i32, Reassignment)],
) -> Vec<Record> {
    let mut senders = Vec::new();
    let mut fetchers = Vec::new();
    for (index, moving) in moves {
        senders.extend(moving.original.iter().map(|id| format!("{index}:{id}")));
        fetchers.extend(moving.adding().map(|id| format!("{index}:{id}")));
    }
    let lists = THROTTLED_REPLICAS.into_iter().zip([senders, fetchers]);
    let records = lists.filter_map(|(name, added)| {
        let listed = image.configs().topic(topic).and_then(|own| own.get(name));
        let listed = listed.into_iter().flat_map(|list| list.split(','));
        let mut entries: BTreeSet<_> = listed
            .map(str::trim)
            .filter(|entry| !entry.is_empty())
            .collect();
        if entries.contains("*") || added.is_empty() {
            return None;
        }
        entries.extend(added.iter().map(String::as_str));
        Some(Record::Config(ConfigRecord {
            resource: ConfigResource::topic(topic),
            name: name.to_owned(),
            value: Some(Vec::from_iter(entries).join(",")),
        }))
    });
    records.collect()
}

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
        THROTTLED_REPLICAS.map(|name| without(image, &changes, *topic_id, name, partitions))
    });
    let records: Vec<_> = records.flatten().collect();
    changes.extend(records);
    Ok((changes, reply))
}

/// Returns the record that removes `partitions` from the config `name`, or `None` if the config
/// lists none of them. `changes` may already change that config.
fn without(
    image: &Image,
    changes: &[Record],
    topic_id: TopicId,
    name: &str,
    partitions: &BTreeSet<i32>,
) -> Option<Record> {
    let topic = image.topics().by_id(topic_id)?.name();
    let stored = image.configs().topic(topic)?.get(name)?;
    let changed = changes.iter().rev().find_map(|record| match record {
        Record::Config(config) if config.name == name && config.resource.name == topic.as_str() => {
            config.value.as_ref()
        }
        _ => None,
    });
    let entries = changed.unwrap_or(stored).split(',');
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
