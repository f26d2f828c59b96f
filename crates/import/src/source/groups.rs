//! Reads the offsets of the source's groups.
//!
//! It asks the broker that lists a group. FindCoordinator could create a topic at the source.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use strandline_client::groups::Group;
use strandline_client::{Client, Router, To};
use strandline_wire::messages::list_groups_response::ListedGroup;
use strandline_wire::messages::{ListGroupsRequest, OffsetFetchRequest};

use crate::backend::{GroupOffset, GroupOffsets};
use crate::source::connections::{Result, Source, check, describing};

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
    let (brokers, mut all) = (source.router.brokers(), SourceGroups::default());
    let each = brokers
        .into_iter()
        .map(|it| of_broker(&source.router, it, topics, is_final));
    for found in join_all(each).await {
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
    router: &Router,
    broker: i32,
    topics: &BTreeSet<String>,
    is_final: bool,
) -> Result<SourceGroups> {
    let request = ListGroupsRequest::default();
    let mut listed = router
        .send(To::Broker(broker), &request)
        .await
        .map_err(describing)?;
    check(listed.error_code, "DESCRIBE")?;
    let share = listed
        .groups
        .extract_if(.., |it| &*it.protocol_type == "share")
        .map(|it| it.group_id.to_string())
        .collect();
    let mut groups = Vec::new();
    for some in listed.groups.chunks(PIPELINED_REQUESTS) {
        for (group, result) in some.iter().zip(
            join_all(
                some.iter()
                    .map(|it| offsets(router, broker, it, topics, is_final)),
            )
            .await,
        ) {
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
    router: &Router,
    broker: i32,
    group: &ListedGroup,
    topics: &BTreeSet<String>,
    is_final: bool,
) -> Result<Result<SourceGroup>> {
    let to = To::Broker(broker);
    let version = router
        .version::<OffsetFetchRequest>(to)
        .await
        .map_err(describing)?;
    let request = OffsetFetchRequest::default()
        .with_group_id(group.group_id.clone())
        .with_topics(None)
        .with_require_stable(is_final && version >= 7);
    let response = router.send(to, &request).await.map_err(describing)?;
    let (mut result, mut found) = (
        check(response.error_code, "DESCRIBE"),
        BTreeMap::<_, Vec<_>>::new(),
    );
    for topic in response
        .topics
        .iter()
        .filter(|it| topics.contains(it.name.as_str()))
    {
        for it in &topic.partitions {
            result = result.and(check(it.error_code, "DESCRIBE"));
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
        && (!found.is_empty()
            || is_final && Box::pin(is_assigned(router, to, group, topics)).await?);
    Ok(result.map(|()| SourceGroup {
        offsets: (group.group_id.to_string(), found),
        has_members,
    }))
}

/// Returns `true` if a member has a partition of these topics.
async fn is_assigned(
    router: &Router,
    to: To<'_>,
    group: &ListedGroup,
    topics: &BTreeSet<String>,
) -> Result<bool> {
    let members = match Group::describe(router, to, &group.group_id).await {
        Ok(group) => group.members,
        Err(error) if error.is_retriable() => return Err(describing(error)),
        // The source hides a group that reads a topic which the login may not describe.
        Err(_) => Vec::new(),
    };
    Ok(members
        .iter()
        .flat_map(|it| it.assignment.keys())
        .any(|it| topics.contains(it)))
}
