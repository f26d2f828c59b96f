//! Finds the topics that have too few replicas or need too few in sync, and the records that correct that.
//! Rules: D-17.

use strandline_types::{BrokerId, METADATA_VERSION, TopicId, TopicName};

use crate::image::{Image, PartitionImage, TopicImage};
use crate::record::{ConfigRecord, ConfigResource, KeptTopicRecord, Record};

/// The name of the setting.
pub const MIN_IN_SYNC: &str = "min.insync.replicas";

/// Raising [`METADATA_VERSION`] to this level removes the [lowered minimums](with_lowered_minimum).
pub const TWO_COPIES_LEVEL: i16 = 5;

/// Returns the topics that take no writes with `acks=all` while one broker is stopped, even if all others are in
/// sync. With `stopped`, only that broker counts. A cluster's only broker blocks everything, so it has no list.
pub fn blocked_by_a_stop(
    image: &Image,
    stopped: Option<BrokerId>,
    min_in_sync: impl Fn(&str) -> usize,
) -> impl Iterator<Item = &TopicName> {
    let has_others = image.cluster().brokers().nth(1).is_some();
    let topics = image.topics().iter().filter(move |topic| {
        let needed = min_in_sync(topic.name());
        let is_blocked = |partition: &PartitionImage| {
            partition.replication_factor() <= needed
                && stopped.is_none_or(|id| partition.replicas.contains(&id))
        };
        has_others && topic.partitions().iter().any(is_blocked)
    });
    topics.map(|topic| topic.name())
}

/// Returns the replicated topics that acknowledge a write with `acks=all` while only one replica is in sync.
pub fn acknowledging_one_copy(
    image: &Image,
    min_in_sync: impl Fn(&str) -> usize,
) -> impl Iterator<Item = &TopicName> {
    let topics = image.topics().iter().filter(move |topic| {
        let is_replicated = |partition: &PartitionImage| partition.replication_factor() > 1;
        min_in_sync(topic.name()) < 2 && topic.partitions().iter().any(is_replicated)
    });
    topics.map(|topic| topic.name())
}

/// Returns the topics whose own `min.insync.replicas=1` goes at [`TWO_COPIES_LEVEL`], including those that
/// an undelete can bring back.
///
/// Release 0.6.0 stored that value by itself for each topic with two replicas, and for the coordinators' topics
/// of a single node. Nothing tells it from a user's choice. From that level on, only users store it.
pub fn with_lowered_minimum(image: &Image) -> impl Iterator<Item = &TopicName> {
    let live = lowered_topics(image).map(|topic| topic.name());
    live.chain(lowered_kept_topics(image).map(|kept| &kept.name))
}

/// Returns the records that remove the lowered minimums.
pub(crate) fn remove_lowered_minimums(image: &Image) -> impl Iterator<Item = Record> {
    let live = lowered_topics(image).map(|topic| {
        Record::Config(ConfigRecord {
            resource: ConfigResource::topic(topic.name()),
            name: MIN_IN_SYNC.to_owned(),
            value: None,
        })
    });
    let kept = lowered_kept_topics(image).map(|kept| {
        let mut kept = Box::new(kept.clone());
        kept.configs.retain(|(name, _)| name != MIN_IN_SYNC);
        Record::KeptTopic(kept)
    });
    live.chain(kept)
}

fn lowered_topics(image: &Image) -> impl Iterator<Item = &TopicImage> {
    let may_have_any = image.features().level(METADATA_VERSION) < TWO_COPIES_LEVEL;
    let topics = image.topics().iter().filter(move |topic| {
        let own = image.configs().topic(topic.name());
        let minimum = own.and_then(|configs| configs.get(MIN_IN_SYNC));
        let is_affected = |partition: &PartitionImage| match partition.intended_replicas() {
            1 => topic.name().is_internal(),
            replicas => replicas == 2,
        };
        may_have_any
            && minimum.is_some_and(|value| is_one(value))
            && topic.partitions().iter().any(is_affected)
    });
    topics.map(|topic| &**topic)
}

fn lowered_kept_topics(image: &Image) -> impl Iterator<Item = &KeptTopicRecord> {
    let may_have_any = image.features().level(METADATA_VERSION) < TWO_COPIES_LEVEL;
    let topics = image.undo().topics().filter(move |kept| {
        let mut configs = kept.configs.iter();
        may_have_any
            && !kept.window.is_purging
            && kept.replication_factor == 2
            && configs.any(|(name, value)| name == MIN_IN_SYNC && is_one(value))
    });
    topics.map(|kept| &**kept)
}

fn is_one(value: &str) -> bool {
    value.trim().parse() == Ok(1)
}

/// Returns the topics with a partition that has fewer replicas than intended.
pub fn lacking_replicas(image: &Image) -> impl Iterator<Item = &TopicName> {
    let topics = image.topics().iter();
    topics
        .filter(|topic| {
            topic
                .partitions()
                .iter()
                .any(PartitionImage::lacks_replicas)
        })
        .map(|topic| topic.name())
}

/// Returns the record for a partition that gets `actual` replicas instead of the `intended` ones.
/// It must follow the record that assigns them.
pub fn record_of_lack(
    topic_id: TopicId,
    index: i32,
    actual: usize,
    intended: usize,
) -> Option<Record> {
    let count = i16::try_from(intended).unwrap_or(i16::MAX);
    (actual < intended).then_some(Record::IntendedReplicas(topic_id, index, count))
}

#[cfg(test)]
mod tests;
