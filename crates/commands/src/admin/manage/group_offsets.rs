//! Reads and writes a group's committed offsets, or the start offsets of a share group.

use std::collections::BTreeMap;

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

use crate::admin::client::AdminError;
use crate::admin::kafka::codes::{check, only};
use crate::admin::kafka::offsets::Offsets;
use crate::admin::kafka::router::{Router, To, string};

/// The progress of a group in each partition in which it has started.
pub(super) type ByTopic = BTreeMap<String, BTreeMap<i32, Progress>>;

#[derive(Clone, Copy)]
pub(super) enum Progress {
    Committed(i64),
    /// Only the broker knows the lag, because records after the start may be complete. `None` means unknown.
    Shared {
        start: Option<i64>,
        lag: Option<i64>,
    },
}

impl Progress {
    pub(super) fn offset(self) -> Option<i64> {
        match self {
            Self::Committed(offset) => Some(offset),
            Self::Shared { start, .. } => start,
        }
    }

    pub(super) fn lag(self, end: Option<i64>) -> Option<i64> {
        match self {
            Self::Committed(offset) => Some((end? - offset).max(0)),
            Self::Shared { lag, .. } => lag,
        }
    }
}

pub(super) async fn committed(router: &Router, name: &str) -> Result<ByTopic, AdminError> {
    let request = OffsetFetchRequest::default()
        .with_group_id(string(name).into())
        .with_topics(None);
    let response = router.send(To::Coordinator(name), &request).await?;
    let (title, mut all) = (format!("group {name}"), ByTopic::new());
    check(&title, response.error_code, None)?;
    for topic in response.topics {
        for it in topic.partitions {
            check(&title, it.error_code, None)?;
            if it.committed_offset >= 0 {
                let offsets = all.entry(topic.name.to_string()).or_default();
                offsets.insert(it.partition_index, Progress::Committed(it.committed_offset));
            }
        }
    }
    Ok(all)
}

pub(super) async fn starts(router: &Router, name: &str) -> Result<ByTopic, AdminError> {
    let group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(string(name).into())
        .with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let group = only(router.send(To::Coordinator(name), &request).await?.groups)?;
    let (title, mut all) = (format!("group {name}"), ByTopic::new());
    check(&title, group.error_code, group.error_message.as_deref())?;
    for topic in group.topics {
        // A report must also work while a partition has no leader.
        for it in topic
            .partitions
            .iter()
            .filter(|it| it.error_code != 0 || it.start_offset >= 0)
        {
            let known = |value| Some(value).filter(|value| it.error_code == 0 && *value >= 0);
            let (start, lag) = (known(it.start_offset), known(it.lag));
            let offsets = all.entry(topic.topic_name.to_string()).or_default();
            offsets.insert(it.partition_index, Progress::Shared { start, lag });
        }
    }
    Ok(all)
}

pub(super) async fn commit(
    router: &Router,
    name: &str,
    new: &BTreeMap<&str, Offsets>,
) -> Result<(), AdminError> {
    let topics = new.iter().map(|(topic, offsets)| {
        let partitions = offsets.iter().map(|(index, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*index)
                .with_committed_offset(*offset)
        });
        OffsetCommitRequestTopic::default()
            .with_name(string(topic).into())
            .with_partitions(partitions.collect())
    });
    let request = OffsetCommitRequest::default()
        .with_group_id(string(name).into())
        .with_topics(topics.collect());
    for topic in router.send(To::Coordinator(name), &request).await?.topics {
        let title = format!("group {name} on topic {}", topic.name.as_str());
        for it in topic.partitions {
            check(&title, it.error_code, None)?;
        }
    }
    Ok(())
}

pub(super) async fn set_starts(
    router: &Router,
    name: &str,
    new: &BTreeMap<&str, Offsets>,
) -> Result<(), AdminError> {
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
    let response = router.send(To::Coordinator(name), &request).await?;
    let title = format!("group {name}");
    check(
        &title,
        response.error_code,
        response.error_message.as_deref(),
    )?;
    for topic in response.responses {
        let title = format!("{title} on topic {}", topic.topic_name.as_str());
        for it in topic.partitions {
            check(&title, it.error_code, it.error_message.as_deref())?;
        }
    }
    Ok(())
}
