//! Removes the records that Kafka Streams has purged from its repartition topics. Rules: I-11.
//!
//! These topics have no retention, so their copies would grow without bound.

use std::collections::BTreeMap;

use strandline_client::partitions::EARLIEST;
use strandline_metadata::ChangeImport;
use strandline_types::Offset;

use crate::backend::{GroupOffsets, Node};
use crate::manage::progress::Partitions;
use crate::manage::settings::Settings;
use crate::manage::survey::Survey;
use crate::source::connections::Source;

/// Each purge writes to the metadata and to a checkpoint, so the next one waits this long.
pub(super) const PAUSE_MS: i64 = 300_000;

/// Returns `true` if Kafka Streams deletes the topic's records as soon as it has processed them.
pub(super) fn is_purged(name: &str, settings: &Settings) -> bool {
    // A join on a foreign key has two repartition topics with other names.
    let is_of_join = name.ends_with("-topic")
        && ["-subscription-registration-", "-subscription-response-"]
            .iter()
            .any(|part| name.to_ascii_lowercase().contains(part));
    (name.ends_with("-repartition") || is_of_join)
        && settings
            .get("retention.ms")
            .is_some_and(|retention| retention == "-1")
}

/// Raises the starts of the copies. The groups must have these offsets here. Returns `true` if a start has moved.
pub(super) async fn follow(
    node: &Node,
    source: &Source,
    survey: &Survey,
    partitions: &Partitions,
    groups: &[GroupOffsets],
) -> bool {
    let purged = survey
        .topics
        .iter()
        .filter(|(name, topic)| is_purged(name, &topic.1));
    let names = Vec::from_iter(purged.map(|topic| topic.0.clone()));
    let image = node.metadata.image();
    let mut has_moved = false;
    for (name, starts) in survey.offsets(source, &names, EARLIEST).await {
        let Some(topic) = image.topics().by_name(&name) else {
            continue;
        };
        let each = (0..).zip(starts).filter_map(|(index, start)| {
            let ours = partitions.get(&(topic.id(), index))?;
            ours.verified_in?;
            let start = start.ok()?.min(first_unread(groups, &name, index));
            (ours.offsets.start < start && start <= ours.offsets.end)
                .then_some((index, start..start))
        });
        let gaps = BTreeMap::from_iter(each);
        if !gaps.is_empty() {
            // After a failure, a later round tries again.
            let change = ChangeImport::Skip(topic.id(), gaps);
            has_moved |= node.metadata.change_import(change).await.is_ok();
        }
    }
    has_moved
}

/// Returns where the application would continue here. Its id begins the names of its topics.
fn first_unread(groups: &[GroupOffsets], topic: &str, index: i32) -> Offset {
    let owners = groups.iter().filter(|group| topic.starts_with(&group.0));
    let offsets = owners.filter_map(|group| group.1.get(topic)).flatten();
    let offsets = offsets.filter(|committed| committed.partition == index);
    offsets
        .map(|committed| committed.offset)
        .min()
        .unwrap_or(Offset::MAX)
}
