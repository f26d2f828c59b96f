//! Controller logic for an import. Rules: I-1.
//!
//! A topic becomes a copy only in the entry that creates or restores it. No repeated or delayed request can
//! therefore turn a writable topic into one.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use strandline_types::{Offset, TopicId};

use crate::controller::copied_acls::{self, AclChanges};
use crate::controller::topics::{
    CreateTopics, NewPartitions, NewTopic, added_partitions, create_topics,
};
use crate::controller::{ConfigValidator, Decision, MAX_RECORDS_PER_USER_OP, acls};
use crate::error::RequestError;
use crate::image::Image;
use crate::record::{ImportRecord, Record, RemoveTopicRecord, TopicImport};

/// A request about the import. It ignores the topics that are not copies.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ChangeImport {
    /// Stores the import, and resumes these cancelled topics.
    Start(Box<ImportRecord>, Vec<TopicId>),
    /// Creates copies. Each needs its id, and its numbers of partitions and replicas.
    Add(Vec<(NewTopic, TopicImport)>),
    /// Raises a topic's number of partitions, and notes the source's settings.
    Follow(TopicId, i32, BTreeMap<String, String>),
    /// Stops partitions with these reasons.
    Stop(TopicId, BTreeMap<i32, String>),
    /// Lets partitions continue at a later offset of the source, and ends their stops. Each has the
    /// first offset that it lacks, and the new start. An empty range only removes copied records.
    Skip(TopicId, BTreeMap<i32, Range<Offset>>),
    /// Notes that a partition's records below this offset need a comparison.
    Doubt(TopicId, i32, Offset),
    /// Notes that they have passed it.
    Confirm(TopicId, i32, Offset),
    /// Follows the source's ACLs.
    Acls(AclChanges),
    /// Deletes a topic, so that it is copied again.
    Discard(TopicId),
    /// Stops copying some topics.
    End {
        /// The topics.
        topics: Vec<TopicId>,
        /// Whether they become writable.
        promotes: bool,
        /// Whether the import ends too. That cancels its other topics.
        is_last: bool,
        /// The time of a promotion.
        #[serde(default)]
        at_ms: Option<i64>,
    },
}

pub(crate) fn decide(
    image: &Image,
    request: &ChangeImport,
    validator: &dyn ConfigValidator,
) -> Decision<Vec<String>> {
    let mut records = Vec::new();
    match request {
        ChangeImport::Start(import, resumed) => records = start(image, import, resumed)?,
        ChangeImport::Add(topics) => return add(image, topics, validator),
        ChangeImport::Follow(id, count, settings) => {
            let topic = image.topics().by_id(*id).filter(|topic| {
                topic.import().is_some() && topic.partition(count.saturating_sub(1)).is_none()
            });
            if let Some(topic) = topic {
                let new = NewPartitions {
                    name: topic.name().to_string(),
                    count: *count,
                    assignments: None,
                };
                records = added_partitions(image, &new, MAX_RECORDS_PER_USER_OP)?;
            }
            records.extend(changed(image, *id, |copy| copy.settings = settings.clone()));
        }
        ChangeImport::Stop(id, reasons) => records.extend(changed(image, *id, |copy| {
            copy.stops.extend(reasons.clone())
        })),
        ChangeImport::Skip(id, gaps) => {
            let count = image
                .topics()
                .by_id(*id)
                .map_or(0, |topic| topic.partitions().len());
            records.extend(changed(image, *id, |copy| skip(copy, gaps, count)));
        }
        ChangeImport::Doubt(id, index, end) => records.extend(changed(image, *id, |copy| {
            let known = copy.doubted.entry(*index).or_default();
            *known = (*known).max(*end);
        })),
        ChangeImport::Confirm(id, index, end) => records.extend(changed(image, *id, |copy| {
            copy.doubted
                .retain(|at, known| at != index || *known > *end);
        })),
        ChangeImport::Acls(changes) => {
            let mut valid = changes.clone();
            let invalid = valid
                .granted
                .extract_if(.., |acl| acls::check(acl).is_err());
            valid.ignored.extend(invalid);
            records = copied_acls::follow(image, &valid);
        }
        ChangeImport::Discard(id) => {
            let copy = image
                .topics()
                .by_id(*id)
                .and_then(|topic| topic.import())
                .filter(|copy| !copy.is_cancelled);
            records.extend(copy.map(|_| Record::RemoveTopic(RemoveTopicRecord { topic_id: *id })));
        }
        ChangeImport::End {
            topics,
            promotes,
            is_last,
            at_ms,
        } => records = end(image, topics, *promotes, *is_last, *at_ms),
    }
    Ok((records, Vec::new()))
}

fn start(
    image: &Image,
    import: &ImportRecord,
    resumed: &[TopicId],
) -> Result<Vec<Record>, RequestError> {
    if image
        .import()
        .is_some_and(|running| running.cluster_id != import.cluster_id)
    {
        return Err(RequestError::InvalidRequest(
            "an import from another cluster is running".to_owned(),
        ));
    }
    let mut records = Vec::new();
    let are_first =
        import.copies_acls && !image.import().is_some_and(|running| running.copies_acls);
    if are_first {
        records.extend(copied_acls::begin(image, &import.cluster_id));
    }
    records.push(Record::Import(Some(Box::new(import.clone()))));
    records.extend(resumed.iter().filter_map(|id| {
        changed(image, *id, |copy| {
            copy.is_cancelled = copy.cluster_id != import.cluster_id
        })
    }));
    Ok(records)
}

fn skip(copy: &mut TopicImport, gaps: &BTreeMap<i32, Range<Offset>>, partitions: usize) {
    copy.starts.resize(partitions.max(copy.starts.len()), 0);
    for (index, gap) in gaps {
        if let Some(start) = copy
            .starts
            .get_mut(*index as usize)
            .filter(|start| **start < gap.end)
        {
            if !gap.is_empty() {
                let total = copy.skipped.entry(*index).or_default();
                *total = total.saturating_add(gap.end - gap.start.max(*start));
                copy.stops.remove(index);
            }
            *start = gap.end;
        }
    }
}

fn end(
    image: &Image,
    topics: &[TopicId],
    promotes: bool,
    is_last: bool,
    at_ms: Option<i64>,
) -> Vec<Record> {
    let mut records = Vec::new();
    let import = image.import().filter(|_| !is_last);
    let mut import = import.map(|import| Box::new((**import).clone()));
    for topic in image
        .topics()
        .iter()
        .filter(|topic| topic.import().is_some())
    {
        let is_named = topics.contains(&topic.id());
        if is_named && promotes {
            records.push(Record::TopicImport(topic.id(), None));
            records.extend(at_ms.map(|at_ms| Record::TopicPromoted(topic.id(), at_ms)));
        } else if is_named || is_last {
            records.extend(changed(image, topic.id(), |copy| copy.is_cancelled = true));
        }
        if let Some(import) = import.as_mut().filter(|_| is_named) {
            import.ended.insert(topic.name().to_string());
        }
    }
    records.push(Record::Import(import));
    records
}

fn add(
    image: &Image,
    topics: &[(NewTopic, TopicImport)],
    validator: &dyn ConfigValidator,
) -> Decision<Vec<String>> {
    let wanted = topics.iter().filter(|(topic, copy)| {
        let is_running = image.import().is_some_and(|import| {
            import.cluster_id == copy.cluster_id && !import.ended.contains(&topic.name)
        });
        is_running
            && image.topics().by_id(topic.id).is_none()
            && !image.topics().was_removed(topic.id)
    });
    let request = CreateTopics {
        topics: wanted.clone().map(|entry| entry.0.clone()).collect(),
        ..CreateTopics::default()
    };
    let (mut records, results) = create_topics(image, &request, validator, TopicId::random)?;
    let mut problems = Vec::new();
    for ((topic, copy), result) in wanted.zip(results) {
        match result {
            Ok(created) => records.push(Record::TopicImport(
                created.topic_id,
                Some(Box::new(copy.clone())),
            )),
            Err(error) => problems.push(format!("cannot create topic {}: {error}", topic.name)),
        }
    }
    Ok((records, problems))
}

fn changed(image: &Image, id: TopicId, change: impl FnOnce(&mut TopicImport)) -> Option<Record> {
    let old = &**image.topics().by_id(id)?.import()?;
    let mut new = old.clone();
    change(&mut new);
    (new != *old).then(|| Record::TopicImport(id, Some(Box::new(new))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::fixtures::{Validator, apply, brokers, new_topic};

    // I-1
    #[test]
    fn no_delayed_request_changes_a_promoted_topic() {
        let after = |image: Image, request: &ChangeImport| {
            apply(&image, &decide(&image, request, &Validator).unwrap().0)
        };
        let id = TopicId::random();
        let earlier = [
            ChangeImport::Start(Box::default(), vec![id]),
            ChangeImport::Add(vec![(
                NewTopic {
                    id,
                    ..new_topic("t", 1, 1)
                },
                TopicImport::default(),
            )]),
            ChangeImport::Stop(id, [(0, "why".into())].into()),
            ChangeImport::Doubt(id, 0, 9),
            ChangeImport::Doubt(id, 0, 5),
            ChangeImport::Confirm(id, 0, 5),
        ];
        let importing = earlier.iter().fold(brokers(1), after);
        let reloaded = Image::empty("c").after(&importing.records()).unwrap();
        assert!(reloaded.import().is_some());
        let copy = reloaded.topics().by_id(id).unwrap().import().unwrap();
        assert_eq!(copy.doubted, [(0, 9)].into());
        assert_eq!(copy.stops[&0], "why");
        let promoted = after(
            importing,
            &ChangeImport::End {
                topics: vec![id],
                promotes: true,
                is_last: true,
                at_ms: Some(5),
            },
        );
        assert!(promoted.import().is_none());
        let last = earlier
            .iter()
            .chain([
                &ChangeImport::Follow(id, 5, BTreeMap::new()),
                &ChangeImport::Discard(id),
                &ChangeImport::Skip(id, [(0, 3..9)].into()),
            ])
            .fold(promoted, after);
        let topic = last.topics().by_id(id).unwrap();
        assert_eq!((topic.import(), topic.partitions().len()), (None, 1));
    }
}
