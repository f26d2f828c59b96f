//! Starts an undo window for each deleted topic, lowered retention and new compaction in a decision.
//!
//! Every decision passes through here, so the cause does not matter: a topic's setting, a dynamic
//! default, or the files of the brokers.
//!
//! Rules: OC-60.

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_types::{Resource, Retention, TIERED_COMPACTION, TopicId, UndoKey};
use uuid::Uuid;

use crate::controller::cluster::draft;
use crate::controller::{ConfigValidator, Decision};
use crate::image::retention::{self, POLICY};
use crate::image::{ConfigMap, Image, PartitionImage, TopicImage};
use crate::record::{
    ConfigResource, ConfigResourceType, KeptTopicRecord, Record, RetentionHoldRecord, UndoWindow,
};

/// The id of a compacted topic's copy is that topic's id, XORed with a multiple of this number.
const COPY_SALT: u128 = 0x9e37_79b9_7f4a_7c15;

/// Returns `true` if `id` was made for a kept copy of the compacted topic `source`.
pub fn is_copy_of(id: TopicId, source: TopicId) -> bool {
    id != source && (id.0.as_u128() ^ source.0.as_u128()).is_multiple_of(COPY_SALT)
}

pub(crate) fn keep<T>(
    image: &Image,
    validator: &dyn ConfigValidator,
    deleted_by: &str,
    decision: Decision<T>,
) -> Decision<T> {
    let (mut records, reply) = decision?;
    let mut removed = Vec::new();
    let mut altered = BTreeSet::new();
    let mut restored = BTreeSet::new();
    let mut has_new_defaults = false;
    for record in &records {
        match record {
            Record::RemoveTopic(removal) => removed.extend(image.topics().by_id(removal.topic_id)),
            Record::Config(config) if config.resource.kind == ConfigResourceType::Topic => {
                let topic = image.topics().by_name(&config.resource.name);
                altered.extend(topic.map(|topic| topic.id()));
            }
            Record::Config(_) | Record::BrokerRetention(_) | Record::UnregisterBroker(_) => {
                has_new_defaults = true;
            }
            Record::EndUndo(UndoKey::Retention(id)) => restored.extend([*id]),
            _ => {}
        }
    }
    // OC-60: the end of a compaction looks like a lower retention, but a restore only returns to the earlier one.
    altered.retain(|id| !restored.contains(id));
    let is_affected = has_new_defaults || !removed.is_empty() || !altered.is_empty();
    let window = (is_affected && image.bucket().is_some()).then(|| validator.undo_window());
    let Some(window) = window.flatten() else {
        return Ok((records, reply));
    };
    let after = draft(image, &records)?;
    if has_new_defaults && after.default_retention() != image.default_retention() {
        altered.extend(image.topics().iter().map(|topic| topic.id()));
    }
    let removed = removed
        .into_iter()
        .filter(|topic| !topic.name().is_internal());
    records.extend(
        removed.map(|topic| Record::KeptTopic(deleted(image, topic, window, deleted_by).into())),
    );
    if let Some(old_default) = image.default_retention()
        && let Some(new_default) = after.default_retention()
    {
        let change = Change {
            before: image,
            after: &after,
            old_default,
            new_default,
            window,
            validator,
        };
        let altered = altered
            .into_iter()
            .filter_map(|id| after.topics().by_id(id));
        let altered = altered.filter(|topic| !topic.name().is_internal());
        records.extend(altered.filter_map(|topic| lowered(&change, topic)));
        if old_default != new_default {
            let kept = after.undo().topics().filter(|kept| !kept.window.is_purging);
            records.extend(kept.filter_map(|kept| lowered_of_deleted(&change, kept)));
        }
    }
    Ok((records, reply))
}

/// The effect of a decision on the settings, and the undo window that it can open.
struct Change<'a> {
    before: &'a Image,
    after: &'a Image,
    /// The cluster's default retention before the decision.
    old_default: Retention,
    new_default: Retention,
    window: UndoWindow,
    validator: &'a dyn ConfigValidator,
}

/// Returns the record that keeps what a shorter default removes from a deleted topic once it returns.
fn lowered_of_deleted(change: &Change<'_>, kept: &KeptTopicRecord) -> Option<Record> {
    let own: Arc<ConfigMap> = Arc::new(kept.configs.iter().cloned().collect());
    let previous = retention::of_topic(Some(&own), change.old_default);
    if !retention::of_topic(Some(&own), change.new_default).is_shorter_than(previous) {
        return None;
    }
    if is_compacted_locally(&kept.name, Some(&own), change.validator) {
        // A hold protects only tiered records, so this topic returns with its earlier limits.
        let limits = previous.longest(retention::of_topic(Some(&own), change.new_default));
        return Some(with_limits(kept.clone(), limits));
    }
    let earlier = change
        .before
        .undo()
        .hold(kept.topic_id)
        .map(|hold| hold.record);
    let earlier = earlier.filter(|hold| !hold.window.is_purging);
    Some(Record::RetentionHold(RetentionHoldRecord {
        topic_id: kept.topic_id,
        previous: earlier.map_or(previous, |hold| hold.previous.longest(previous)),
        window: change.window,
        delays_compaction: earlier.is_some_and(|hold| hold.delays_compaction),
    }))
}

fn deleted(image: &Image, topic: &TopicImage, window: UndoWindow, by: &str) -> KeptTopicRecord {
    let complete = |partition: &PartitionImage| {
        let holders = partition.isr.iter().chain(partition.eligible());
        holders.copied().collect()
    };
    KeptTopicRecord {
        holders: topic.partitions().iter().map(complete).collect(),
        deleted_by: by.to_owned(),
        import: topic.import().map(|copy| Box::new((**copy).clone())),
        ..kept(image, topic, window)
    }
}

fn kept(image: &Image, topic: &TopicImage, window: UndoWindow) -> KeptTopicRecord {
    let configs = image.configs().topic(topic.name());
    let configs = configs
        .map(|configs| ConfigMap::clone(configs))
        .unwrap_or_default();
    KeptTopicRecord {
        topic_id: topic.id(),
        name: topic.name().clone(),
        source: None,
        window,
        configs: configs.into_iter().collect(),
        replication_factor: i32::try_from(topic.intended_replicas()).unwrap_or(1),
        leader_epochs: topic
            .partitions()
            .iter()
            .map(|partition| partition.leader_epoch)
            .collect(),
        holders: Vec::new(),
        deleted_by: String::new(),
        import: None,
        had_acls: image.acls().covers(Resource::topic(topic.name())),
    }
}

/// Returns the record that keeps what the topic's shorter retention or new compaction removes.
fn lowered(change: &Change<'_>, topic: &TopicImage) -> Option<Record> {
    let old = change.before.configs().topic(topic.name());
    let new = change.after.configs().topic(topic.name());
    let previous = retention::of_topic(old, change.old_default);
    let starts_compaction = !retention::has_policy(old, "compact")
        && retention::has_policy(new, "compact")
        && new.is_some_and(|own| own.contains_key(TIERED_COMPACTION));
    if !starts_compaction && !retention::of_topic(new, change.new_default).is_shorter_than(previous)
    {
        return None;
    }
    if is_compacted_locally(topic.name(), old, change.validator) {
        // The bucket has this topic only in the cuts. The cut coordinator keeps its last state as a copy.
        let mut copy = kept(change.before, topic, change.window);
        let salt = u128::from(change.before.offset().cast_unsigned()).wrapping_mul(COPY_SALT);
        copy.topic_id = TopicId(Uuid::from_u128(topic.id().0.as_u128() ^ salt));
        copy.source = Some(topic.id());
        return Some(with_limits(copy, previous));
    }
    let earlier = change
        .before
        .undo()
        .hold(topic.id())
        .map(|hold| hold.record);
    let earlier = earlier.filter(|hold| !hold.window.is_purging);
    Some(Record::RetentionHold(RetentionHoldRecord {
        topic_id: topic.id(),
        previous: earlier.map_or(previous, |hold| hold.previous.longest(previous)),
        window: change.window,
        delays_compaction: starts_compaction || earlier.is_some_and(|hold| hold.delays_compaction),
    }))
}

fn is_compacted_locally(
    topic: &str,
    own: Option<&Arc<ConfigMap>>,
    validator: &dyn ConfigValidator,
) -> bool {
    let own_policy = own.and_then(|configs| configs.get(POLICY).cloned());
    let policy =
        own_policy.or_else(|| validator.list_default(&ConfigResource::topic(topic), POLICY));
    let is_off = |value: &String| value.trim().eq_ignore_ascii_case("false");
    let has_chain = own.is_some_and(|configs| {
        configs.contains_key(TIERED_COMPACTION)
            && !configs.get("remote.storage.enable").is_some_and(is_off)
    });
    !has_chain
        && policy.is_some_and(|list| list.split(',').any(|policy| policy.trim() == "compact"))
}

fn with_limits(mut kept: KeptTopicRecord, previous: Retention) -> Record {
    let limits = [
        ("retention.ms", previous.ms),
        ("retention.bytes", previous.bytes),
    ];
    kept.configs
        .retain(|(name, _)| limits.iter().all(|limit| limit.0 != name));
    kept.configs
        .extend(limits.map(|(name, value)| (name.to_owned(), value.to_string())));
    Record::KeptTopic(kept.into())
}
