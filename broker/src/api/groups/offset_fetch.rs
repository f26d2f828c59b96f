//! OffsetFetch (9), for one or more groups. Rules: G-55 … G-58, G-65.

mod starts;
mod topic_ids;

use std::collections::{HashMap, HashSet};

use strandline_group_coordinator::{FetchedOffset, FetchedTopic, OffsetFetchQuery};
use strandline_types::AclOperation::Describe;
use strandline_types::Resource;
use strandline_wire::ErrorCode;
use strandline_wire::messages::OffsetFetchRequest;
use strandline_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::distinct::distinct;
use crate::error_codes;
use topic_ids::TopicIds;

const MIN_TOPIC_ID_VERSION: i16 = 10;

pub(crate) async fn handle(
    context: &RequestContext,
    request: OffsetFetchRequest,
) -> OffsetFetchResponse {
    if context.version() >= 8 {
        return fetch_groups(context, request).await;
    }
    let topics = request.topics.as_ref().map(|list| {
        let list = list.iter().map(|t| (t.name.as_str(), &t.partition_indexes));
        unseen(&mut Seen::new(), "", list)
    });
    let query = OffsetFetchQuery {
        group_id: request.group_id.as_str().to_owned(),
        topics: topics.clone(),
        require_stable: context.version() >= 7 && request.require_stable,
        member: None,
    };
    match fetch(context, &query).await {
        Ok(fetched) => OffsetFetchResponse::default()
            .with_topics(single_group_topics(context.version(), fetched)),
        Err(code) => single_group_error(context.version(), code, topics),
    }
}

/// Handles version 8 and later.
async fn fetch_groups(
    context: &RequestContext,
    mut request: OffsetFetchRequest,
) -> OffsetFetchResponse {
    let topic_ids = (context.version() >= MIN_TOPIC_ID_VERSION).then(|| TopicIds::new(context));
    let unknown: Vec<_> = (request.groups.iter_mut())
        .map(|g| topic_ids.as_ref().zip(g.topics.as_mut()))
        .map(|listed| listed.map_or_else(Vec::new, |(ids, topics)| ids.name(topics)))
        .collect();
    let mut seen = Seen::new();
    // Skip repeated requests for all offsets of the same group.
    let groups = distinct(request.groups.iter().enumerate(), |(at, g)| {
        (g.group_id.as_str(), g.topics.as_ref().map(|_| *at))
    });
    let mut responses = Vec::new();
    for (at, g) in Vec::from_iter(groups) {
        let topics = g.topics.as_ref().map(|list| {
            let list = list.iter().map(|t| (t.name.as_str(), &t.partition_indexes));
            unseen(&mut seen, &g.group_id, list)
        });
        let member_id = g.member_id.as_deref().unwrap_or_default();
        let is_member = !member_id.is_empty() || g.member_epoch >= 0;
        let query = OffsetFetchQuery {
            group_id: g.group_id.as_str().to_owned(),
            topics,
            require_stable: request.require_stable,
            member: is_member.then(|| (member_id.to_owned(), g.member_epoch)),
        };
        let mut fetched = group(context, &query).await;
        if let Some(topic_ids) = &topic_ids {
            topic_ids.identify(&mut fetched, &unknown[at]);
        }
        responses.push(fetched);
    }
    OffsetFetchResponse::default().with_groups(responses)
}

/// A topic's offsets, and the error that applies to all of them.
type Fetched = (FetchedTopic, Option<ErrorCode>);

/// Returns the offsets. A topic that the client may not describe gets an error if the request names
/// it, and is omitted otherwise.
async fn fetch(
    context: &RequestContext,
    query: &OffsetFetchQuery,
) -> Result<Vec<Fetched>, ErrorCode> {
    context.require(Describe, Resource::group(&query.group_id))?;
    let fetched = starts::fetch_current(&context.broker, query).await;
    let mut topics = fetched.map_err(error_codes::for_offset_fetch)?;
    if query.topics.is_none() {
        topics.retain(|topic| context.may_quietly(Describe, Resource::topic(&topic.name)));
    }
    let authorize = |mut topic: FetchedTopic| {
        let denial = context
            .require(Describe, Resource::topic(&topic.name))
            .err();
        for p in &mut topic.partitions {
            if denial.is_some() {
                p.offset = -1;
                p.leader_epoch = -1;
                p.metadata = String::new();
            } else if p.leader_epoch == FetchedOffset::COPIED_EPOCH {
                p.leader_epoch = -1;
            }
        }
        (topic, denial)
    };
    let mut topics: Vec<Fetched> = topics.into_iter().map(authorize).collect();
    let allowed = topics.iter_mut().filter(|(_, denial)| denial.is_none());
    let mut allowed = Vec::from_iter(allowed.map(|(topic, _)| topic));
    let resolved = starts::resolve(&context.broker, query, &mut allowed).await;
    resolved.map_err(error_codes::for_offset_fetch)?;
    Ok(topics)
}

/// The partitions that are already in the response, by group and topic.
type Seen<'r> = HashMap<(&'r str, &'r str), HashSet<i32>>;

/// Returns the partitions of a group that are not in the response yet. Duplicates are costly,
/// because an offset may carry 4 KiB of metadata.
fn unseen<'r>(
    seen: &mut Seen<'r>,
    group: &'r str,
    topics: impl Iterator<Item = (&'r str, &'r Vec<i32>)>,
) -> Vec<(String, Vec<i32>)> {
    let topics = topics.map(|(name, partitions)| {
        let seen = seen.entry((group, name)).or_default();
        let partitions = partitions.iter().copied();
        let new = partitions.filter(|partition| seen.insert(*partition));
        (name.to_owned(), new.collect())
    });
    topics.collect()
}

fn single_group_topics(version: i16, fetched: Vec<Fetched>) -> Vec<OffsetFetchResponseTopic> {
    let topic = |(t, denial): Fetched| {
        let partitions = t.partitions.into_iter().map(|p| {
            let out = OffsetFetchResponsePartition::default()
                .with_partition_index(p.partition)
                .with_committed_offset(p.offset)
                .with_error_code(code(&p, denial))
                .with_metadata(some_text(p.metadata));
            if version >= 5 {
                out.with_committed_leader_epoch(p.leader_epoch)
            } else {
                out
            }
        });
        OffsetFetchResponseTopic::default()
            .with_name(text(t.name).into())
            .with_partitions(partitions.collect())
    };
    fetched.into_iter().map(topic).collect()
}

fn code(offset: &FetchedOffset, denial: Option<ErrorCode>) -> i16 {
    let error = denial.or(offset.error.map(error_codes::for_offset_fetch));
    error.unwrap_or(ErrorCode::None).code()
}

/// Builds an error response. Before version 2 there is no top-level error, so every requested
/// partition carries the code.
fn single_group_error(
    version: i16,
    code: ErrorCode,
    topics: Option<Vec<(String, Vec<i32>)>>,
) -> OffsetFetchResponse {
    if version >= 2 {
        return OffsetFetchResponse::default().with_error_code(code.code());
    }
    let topics = topics
        .unwrap_or_default()
        .into_iter()
        .map(|(name, partitions)| {
            let partitions = partitions.into_iter().map(|partition| {
                OffsetFetchResponsePartition::default()
                    .with_partition_index(partition)
                    .with_committed_offset(-1)
                    .with_metadata(some_text(""))
                    .with_error_code(code.code())
            });
            OffsetFetchResponseTopic::default()
                .with_name(text(name).into())
                .with_partitions(partitions.collect())
        });
    OffsetFetchResponse::default().with_topics(topics.collect())
}

async fn group(context: &RequestContext, query: &OffsetFetchQuery) -> OffsetFetchResponseGroup {
    let out = OffsetFetchResponseGroup::default().with_group_id(text(&query.group_id).into());
    let fetched = match fetch(context, query).await {
        Ok(fetched) => fetched,
        Err(code) => return out.with_error_code(code.code()),
    };
    let topics = fetched.into_iter().map(|(t, denial)| {
        let partitions = t.partitions.into_iter().map(|p| {
            OffsetFetchResponsePartitions::default()
                .with_partition_index(p.partition)
                .with_committed_offset(p.offset)
                .with_committed_leader_epoch(p.leader_epoch)
                .with_error_code(code(&p, denial))
                .with_metadata(some_text(p.metadata))
        });
        OffsetFetchResponseTopics::default()
            .with_name(text(t.name).into())
            .with_partitions(partitions.collect())
    });
    out.with_topics(topics.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_of_a_group_is_returned_once() {
        let mut seen = Seen::new();
        let partitions = vec![0, 1, 0, 1, 1];
        let mut ask = |group| {
            let topics = [("t", &partitions), ("u", &partitions), ("t", &partitions)];
            let left = unseen(&mut seen, group, topics.into_iter());
            left.into_iter().map(|(_, p)| p).collect::<Vec<_>>()
        };
        assert_eq!(ask("g"), [vec![0, 1], vec![0, 1], vec![]]);
        assert!(ask("g").iter().all(Vec::is_empty));
        assert_eq!(ask("h"), [vec![0, 1], vec![0, 1], vec![]]);
    }
}
