//! Reads and writes a group's committed offsets, or the start offsets of a share group.

use std::collections::BTreeMap;

use strandline_types::{Offset, TopicId};
use strandline_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use strandline_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use strandline_wire::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_wire::messages::{
    AlterShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, OffsetCommitRequest,
    OffsetFetchRequest,
};

use crate::client::{Client, RequestMode, To, string};
use crate::error::{Result, check, only};

/// The generation of a client that is no member.
pub(crate) const NO_GENERATION: i32 = -1;

/// A value for some partitions of some topics.
pub type ByTopic<T> = BTreeMap<String, BTreeMap<i32, T>>;

/// The progress of a group in a partition in which it has started.
#[derive(Debug, Default)]
pub struct Progress {
    /// The committed offset, or a share group's start offset. `None` means unknown.
    pub offset: Option<Offset>,
    /// The consumer's own text.
    pub metadata: String,
    /// A share group's lag. Only the broker knows it, because records after the start may be complete.
    pub share_lag: Option<i64>,
}

/// Asks one broker for the offsets in the wanted topics. With `must_be_stable`, which needs version 7,
/// an offset in an open transaction is an error.
pub async fn committed(
    client: &impl Client,
    to: To<'_>,
    name: &str,
    is_wanted: impl Fn(&str) -> bool,
    must_be_stable: bool,
) -> Result<ByTopic<Progress>> {
    let request = OffsetFetchRequest::default()
        .with_group_id(string(name).into())
        .with_topics(None)
        .with_require_stable(must_be_stable);
    let response = client.send(to, &request).await?;
    let title = format!("group {name}");
    let mut all = ByTopic::<Progress>::new();
    check(&title, response.error_code, None)?;
    for topic in response
        .topics
        .iter()
        .filter(|topic| is_wanted(&topic.name))
    {
        for partition in &topic.partitions {
            check(&title, partition.error_code, None)?;
            if partition.committed_offset >= 0 {
                let progress = Progress {
                    offset: Some(partition.committed_offset),
                    metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
                    share_lag: None,
                };
                let offsets = all.entry(topic.name.to_string()).or_default();
                offsets.insert(partition.partition_index, progress);
            }
        }
    }
    Ok(all)
}

pub(crate) async fn starts(
    client: &impl Client,
    name: &str,
    unstarted: &mut Vec<(String, i32)>,
) -> Result<ByTopic<Progress>> {
    let group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(string(name).into())
        .with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let group = only(client.send(To::Coordinator(name), &request).await?.groups)?;
    let title = format!("group {name}");
    let mut all = ByTopic::<Progress>::new();
    check(&title, group.error_code, group.error_message.as_deref())?;
    for topic in group.topics {
        // A report must also work while a partition has no leader.
        for partition in &topic.partitions {
            if partition.error_code == 0 && partition.start_offset < 0 {
                unstarted.push((topic.topic_name.to_string(), partition.partition_index));
                continue;
            }
            let known =
                |value| Some(value).filter(|value| partition.error_code == 0 && *value >= 0);
            let offsets = all.entry(topic.topic_name.to_string()).or_default();
            let progress = offsets.entry(partition.partition_index).or_default();
            progress.offset = known(partition.start_offset);
            progress.share_lag = known(partition.lag);
        }
    }
    Ok(all)
}

/// Commits offsets for a group without members. Returns the result for each partition.
pub async fn commit(
    client: &impl Client,
    name: &str,
    new: &ByTopic<Offset>,
) -> Result<ByTopic<Result<()>>> {
    commit_as(client, name, "", NO_GENERATION, new, &BTreeMap::new()).await
}

/// Like [`commit`], for a member of this generation. `ids` has all topics or none. The request uses
/// them if the coordinator can.
pub(crate) async fn commit_as(
    client: &impl Client,
    name: &str,
    member: &str,
    generation: i32,
    new: &ByTopic<Offset>,
    ids: &BTreeMap<TopicId, &str>,
) -> Result<ByTopic<Result<()>>> {
    let id_of = BTreeMap::from_iter(ids.iter().map(|(id, topic)| (*topic, id.0)));
    let topics = new.iter().map(|(topic, offsets)| {
        let partitions = offsets.iter().map(|(index, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*index)
                .with_committed_offset(*offset)
        });
        OffsetCommitRequestTopic::default()
            .with_name(string(topic).into())
            .with_topic_id(id_of.get(topic.as_str()).copied().unwrap_or_default())
            .with_partitions(partitions.collect())
    });
    let request = OffsetCommitRequest::default()
        .with_member_id(string(member))
        .with_generation_id_or_member_epoch(generation)
        .with_group_id(string(name).into())
        .with_topics(topics.collect());
    let mode = match ids.is_empty() {
        true => RequestMode::Plain,
        false => RequestMode::ById,
    };
    let response = Box::pin(client.call(To::Coordinator(name), &request, mode)).await?;
    let results = response.topics.iter().map(|topic| {
        let topic_name = ids.get(&TopicId(topic.topic_id)).copied();
        let topic_name = topic_name.unwrap_or(topic.name.as_str());
        let title = format!("group {name} on topic {topic_name}");
        let each = topic.partitions.iter();
        let each = each.map(|partition| {
            (
                partition.partition_index,
                check(&title, partition.error_code, None),
            )
        });
        (topic_name.to_owned(), each.collect())
    });
    Ok(results.collect())
}

/// Sets the start offsets of a share group without members.
pub async fn set_starts(client: &impl Client, name: &str, new: &ByTopic<Offset>) -> Result<()> {
    let topics = new.iter().map(|(topic, offsets)| {
        let partitions = offsets.iter().map(|(index, offset)| {
            AlterShareGroupOffsetsRequestPartition::default()
                .with_partition_index(*index)
                .with_start_offset(*offset)
        });
        AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(string(topic).into())
            .with_partitions(partitions.collect())
    });
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(string(name).into())
        .with_topics(topics.collect());
    let response = client.send(To::Coordinator(name), &request).await?;
    let title = format!("group {name}");
    check(
        &title,
        response.error_code,
        response.error_message.as_deref(),
    )?;
    for topic in response.responses {
        let title = format!("{title} on topic {}", topic.topic_name.as_str());
        for partition in topic.partitions {
            check(
                &title,
                partition.error_code,
                partition.error_message.as_deref(),
            )?;
        }
    }
    Ok(())
}
