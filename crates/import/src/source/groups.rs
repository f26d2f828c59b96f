//! Reads the offsets of the source's groups.
//!
//! It asks the broker that lists a group. FindCoordinator could create a topic at the source.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use strandline_group_coordinator::assigned_partitions;
use strandline_wire::messages::list_groups_response::ListedGroup;
use strandline_wire::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ListGroupsRequest, OffsetFetchRequest,
};

use crate::backend::{GroupOffset, GroupOffsets};
use crate::source::connections::{Connection, Result, Source, check};

const PIPELINED_REQUESTS: usize = 32;

pub(crate) struct SourceGroup {
    pub(crate) offsets: GroupOffsets,
    /// Always false before Kafka 2.6.
    pub(crate) has_members: bool,
}

#[derive(Default)]
pub(crate) struct SourceGroups {
    pub(crate) copied: Vec<Result<SourceGroup>>,
    /// The ids of all share groups. No client can read which of their records are acknowledged.
    pub(crate) share: BTreeSet<String>,
}

/// Returns the groups with offsets in these topics. With `is_final`, an undecided offset is an error,
/// and a group also counts if its members read these topics.
pub(crate) async fn read(
    source: &Source,
    topics: &BTreeSet<String>,
    is_final: bool,
) -> SourceGroups {
    let (brokers, mut all) = (source.brokers(), SourceGroups::default());
    for found in join_all(brokers.iter().map(|it| of_broker(it, topics, is_final))).await {
        match found {
            Ok(found) => {
                all.copied.extend(found.copied);
                all.share.extend(found.share);
            }
            Err(why) => all
                .copied
                .push(Err(format!("cannot list the groups: {why}"))),
        }
    }
    all.copied.retain(|it| {
        !it.as_ref()
            .is_ok_and(|it| it.offsets.1.is_empty() && !it.has_members)
    });
    all
}

async fn of_broker(
    broker: &Connection,
    topics: &BTreeSet<String>,
    is_final: bool,
) -> Result<SourceGroups> {
    let mut listed = broker.call(|_| ListGroupsRequest::default()).await?;
    check(listed.error_code, "DESCRIBE on the cluster")?;
    let share = listed
        .groups
        .extract_if(.., |it| &*it.protocol_type == "share")
        .map(|it| it.group_id.to_string())
        .collect();
    let mut groups = Vec::new();
    for some in listed.groups.chunks(PIPELINED_REQUESTS) {
        for (group, result) in some
            .iter()
            .zip(join_all(some.iter().map(|it| offsets(broker, it, topics, is_final))).await)
        {
            groups.push(result?.map_err(|why| format!("group {}: {why}", group.group_id.as_str())));
        }
    }
    Ok(SourceGroups {
        copied: groups,
        share,
    })
}

/// The outer error is the broker's, and the inner one the group's.
async fn offsets(
    broker: &Connection,
    group: &ListedGroup,
    topics: &BTreeSet<String>,
    is_final: bool,
) -> Result<Result<SourceGroup>> {
    let request = OffsetFetchRequest::default()
        .with_group_id(group.group_id.clone())
        .with_topics(None);
    let response = broker
        .call(|version| request.with_require_stable(is_final && version >= 7))
        .await?;
    let (mut result, mut found) = (
        check(response.error_code, "DESCRIBE on the group"),
        BTreeMap::<_, Vec<_>>::new(),
    );
    for topic in response
        .topics
        .iter()
        .filter(|it| topics.contains(it.name.as_str()))
    {
        for it in &topic.partitions {
            result = result.and(check(it.error_code, "DESCRIBE on the topic"));
            if it.committed_offset >= 0 {
                let metadata = it.metadata.as_deref().unwrap_or_default().to_owned();
                found
                    .entry(topic.name.to_string())
                    .or_default()
                    .push(GroupOffset {
                        partition: it.partition_index,
                        offset: it.committed_offset,
                        metadata,
                    });
            }
        }
    }
    let has_members = !matches!(&*group.group_state, "" | "Empty" | "Dead")
        && (!found.is_empty() || is_final && Box::pin(is_assigned(broker, group, topics)).await?);
    Ok(result.map(|()| SourceGroup {
        offsets: (group.group_id.to_string(), found),
        has_members,
    }))
}

/// Returns `true` if a member has a partition of these topics.
async fn is_assigned(
    broker: &Connection,
    group: &ListedGroup,
    topics: &BTreeSet<String>,
) -> Result<bool> {
    let ids = vec![group.group_id.clone()];
    if group.group_type.eq_ignore_ascii_case("consumer") {
        let groups = broker
            .call(|_| ConsumerGroupDescribeRequest::default().with_group_ids(ids))
            .await?
            .groups;
        let members = groups.iter().flat_map(|it| &it.members);
        return Ok(members
            .flat_map(|it| &it.assignment.topic_partitions)
            .any(|it| topics.contains(it.topic_name.as_str())));
    }
    let groups = broker
        .call(|_| DescribeGroupsRequest::default().with_groups(ids))
        .await?
        .groups;
    let members = groups.iter().flat_map(|it| &it.members);
    Ok(members
        .filter_map(|it| assigned_partitions(&it.member_assignment))
        .flatten()
        .any(|it| topics.contains(&it.0)))
}
