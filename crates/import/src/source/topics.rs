//! Reads the source's topics, their offsets and their settings.

use std::collections::{BTreeMap, HashMap};

use futures::future::join_all;
use strandline_types::{AclOperation, LeaderEpoch, Offset, Operations, TopicId};
use strandline_wire::messages::describe_configs_request::DescribeConfigsResource;
use strandline_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_wire::messages::{DescribeConfigsRequest, ListOffsetsRequest, MetadataResponse};

use crate::source::connections::{Result, Source, check, string};

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
pub(crate) const INCOMPLETE: &str = "the source's response is incomplete";
const TOPICS_PER_REQUEST: usize = 200;

#[derive(Clone)]
pub(crate) struct SourceTopic {
    pub(crate) id: TopicId,
    /// By partition.
    pub(crate) leaders: Vec<Route>,
    pub(crate) may_read: bool,
}

/// A partition's leader at the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) broker: i32,
    pub(crate) epoch: LeaderEpoch,
}

/// A topic's name, a partition's index, and its leader.
pub(crate) type Place = (String, i32, Route);

pub(crate) fn of(metadata: MetadataResponse) -> BTreeMap<String, Result<SourceTopic>> {
    let each = metadata.topics.into_iter().filter_map(|topic| {
        let mut leaders = vec![
            Route {
                broker: -1,
                epoch: -1
            };
            topic.partitions.len()
        ];
        for it in &topic.partitions {
            if let Some(route) = leaders.get_mut(it.partition_index as usize) {
                *route = Route {
                    broker: it.leader_id.0,
                    epoch: it.leader_epoch,
                };
            }
        }
        // A negative value means that the source did not say.
        let rights = topic.topic_authorized_operations;
        let found = SourceTopic {
            id: TopicId(topic.topic_id),
            leaders,
            may_read: rights < 0 || Operations(rights as u16).contains(AclOperation::Read),
        };
        Some((
            topic.name?.to_string(),
            check(topic.error_code, "DESCRIBE on the topic").map(|()| found),
        ))
    });
    each.collect()
}

/// Returns one result for each place. The latest offset is the high watermark.
/// The offset of a time after all records is -1.
pub(crate) async fn offsets(
    source: &Source,
    places: &[Place],
    timestamp: i64,
) -> Vec<Result<Offset>> {
    let mut by_leader = BTreeMap::<i32, BTreeMap<String, Vec<_>>>::new();
    for (topic, index, route) in places {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(*index)
            .with_current_leader_epoch(route.epoch)
            .with_timestamp(timestamp);
        by_leader
            .entry(route.broker)
            .or_default()
            .entry(topic.clone())
            .or_default()
            .push(partition);
    }
    let calls = by_leader
        .into_iter()
        .map(|(id, topics)| async move { (id, list(source, id, topics).await) });
    let responses = BTreeMap::from_iter(join_all(calls).await);
    let each = places.iter().map(|(topic, index, route)| {
        let found = responses.get(&route.broker).ok_or(INCOMPLETE)?.as_ref()?;
        let &(code, offset) = found.get(&(topic.clone(), *index)).ok_or(INCOMPLETE)?;
        check(code, "DESCRIBE on the topic")?;
        Ok(Some(offset)
            .filter(|it| *it >= 0 || timestamp >= 0)
            .ok_or(INCOMPLETE)?)
    });
    each.collect()
}

async fn list(
    source: &Source,
    id: i32,
    topics: BTreeMap<String, Vec<ListOffsetsPartition>>,
) -> Result<HashMap<(String, i32), (i16, Offset)>> {
    let topics = topics.into_iter().map(|(name, all)| {
        ListOffsetsTopic::default()
            .with_name(string(&name).into())
            .with_partitions(all)
    });
    let request = ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_topics(topics.collect());
    let mut found = HashMap::new();
    for topic in source.broker(id)?.call(|_| request).await?.topics {
        found.extend(topic.partitions.iter().map(|it| {
            (
                (topic.name.to_string(), it.partition_index),
                (it.error_code, it.offset),
            )
        }));
    }
    Ok(found)
}

/// Returns the effective values of these settings, by topic.
pub(crate) async fn settings(
    source: &Source,
    topics: &[String],
    keys: &[&str],
) -> Result<HashMap<String, Result<Vec<DescribeConfigsResourceResult>>>> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(2)
        .with_configuration_keys(Some(keys.iter().map(|it| string(it)).collect()));
    let mut found = HashMap::new();
    for names in topics.chunks(TOPICS_PER_REQUEST) {
        let request = DescribeConfigsRequest::default().with_resources(
            names
                .iter()
                .map(|it| resource.clone().with_resource_name(string(it)))
                .collect(),
        );
        for it in source.any().await?.call(|_| request).await?.results {
            found.insert(
                it.resource_name.to_string(),
                check(it.error_code, "DESCRIBE_CONFIGS on the topic").map(|()| it.configs),
            );
        }
    }
    Ok(found)
}
