//! Sends the source's group offsets to their coordinators here. Rules: I-5.

use std::collections::{BTreeMap, BTreeSet};

use strandline_calls::import::Report;
use strandline_coordinator::partition_for_key;
use strandline_types::CONSUMER_OFFSETS_TOPIC;

use crate::backend::{Committed, GroupOffsets, Node};
use crate::manage::progress::Partitions;

const GROUPS_PER_CALL: usize = 500;
const MAX_NAMED_GROUPS: usize = 10;

/// Says that the import leaves out these share groups, if there are any.
pub(super) fn share_note(ids: &BTreeSet<String>) -> Option<String> {
    if ids.is_empty() {
        return None;
    }
    let mut names = Vec::from_iter(ids.iter().take(MAX_NAMED_GROUPS).cloned()).join(", ");
    if ids.len() > MAX_NAMED_GROUPS {
        names = format!("{names} and {} more", ids.len() - MAX_NAMED_GROUPS);
    }
    Some(format!(
        "the import leaves out share groups ({names}): before their members move, set their start offsets here with 'strandline groups reset --share'"
    ))
}

/// Returns the problems.
pub(super) async fn commit(
    node: &Node,
    groups: &mut [GroupOffsets],
    partitions: &Partitions,
    report: &mut Report,
) -> Vec<String> {
    if !groups.is_empty()
        && let Err(why) = node.backend.create_offsets_topic().await
    {
        return vec![format!("cannot copy the groups' offsets: {why}")];
    }
    let image = node.metadata.image();
    let mut problems = Vec::new();
    for (name, offsets) in groups.iter_mut().flat_map(|group| &mut group.1) {
        let topic = image.topics().by_name(name);
        offsets.retain_mut(|committed| {
            // The offsets of a stopped partition may name other records.
            let topic = topic.filter(|topic| {
                topic
                    .import()
                    .is_some_and(|copy| !copy.stops.contains_key(&committed.partition))
            });
            let ours = topic
                .and_then(|topic| partitions.get(&(topic.id(), committed.partition)))
                .filter(|progress| progress.verified_in.is_some());
            committed.offset = committed
                .offset
                .min(ours.map_or(0, |progress| progress.offsets.end));
            ours.is_some()
        });
    }
    let mut by_coordinator = BTreeMap::<_, Vec<_>>::new();
    for group in groups {
        let topic = image.topics().by_name(CONSUMER_OFFSETS_TOPIC);
        match topic.and_then(|topic| {
            topic
                .partition(partition_for_key(&group.0, topic.partitions().len() as i32))?
                .leader
        }) {
            Some(id) => by_coordinator.entry(id).or_default().push(group.clone()),
            None => problems.push(format!("group {} has no coordinator here", group.0)),
        }
    }
    for (id, groups) in by_coordinator {
        for some in groups.chunks(GROUPS_PER_CALL) {
            let results = node.backend.commit(id, some).await;
            let results = results.inspect_err(|why| {
                problems.push(format!("cannot copy the groups' offsets: {why}"))
            });
            for ((name, _), result) in some.iter().zip(results.unwrap_or_default()) {
                match result {
                    Ok(Committed::All) => {}
                    Ok(Committed::HasMembers) => report.notes.push(format!(
                        "group {name} has members here, so it keeps its own offsets in their topics"
                    )),
                    Ok(Committed::IsAhead) => report.notes.push(format!(
                        "group {name} has read further here, and keeps those offsets"
                    )),
                    Err(why) => {
                        problems.push(format!("cannot copy the offsets of group {name}: {why}"))
                    }
                }
            }
        }
    }
    problems
}
