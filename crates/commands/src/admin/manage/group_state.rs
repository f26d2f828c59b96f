//! Reads a group's members and offsets, for all types of groups.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use strandline_group_coordinator::assigned_partitions;
use strandline_wire::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ShareGroupDescribeRequest,
};
use strandline_wire::{ErrorCode, StrBytes};

use crate::admin::client::AdminError;
use crate::admin::kafka::codes::{check, only};
use crate::admin::kafka::router::{Router, To, string};
use crate::admin::manage::group_offsets::{self, ByTopic, Progress};

const DEAD: &str = "Dead";

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum GroupType {
    Classic,
    Consumer,
    Share,
}

pub(super) struct Group {
    pub(super) kind: GroupType,
    /// `Dead` if the group does not exist.
    pub(super) state: String,
    pub(super) members: Vec<Member>,
    pub(super) progress: ByTopic,
}

#[derive(Serialize)]
pub(super) struct Member {
    pub(super) member: String,
    client: String,
    host: String,
    pub(super) assignment: BTreeMap<String, BTreeSet<i32>>,
}

impl Group {
    pub(super) async fn read(router: &Router, name: &str) -> Result<Self, AdminError> {
        let step = async || {
            let (kind, (state, members)) = members(router, name).await?;
            let progress = match kind {
                GroupType::Share => group_offsets::starts(router, name).await?,
                GroupType::Classic | GroupType::Consumer => {
                    group_offsets::committed(router, name).await?
                }
            };
            Ok(Self {
                kind,
                state,
                members,
                progress,
            })
        };
        router.retry(step).await
    }

    pub(super) fn exists(&self) -> bool {
        self.state != DEAD || !self.progress.is_empty()
    }

    pub(super) fn require_idle(&self, name: &str) -> Result<(), AdminError> {
        match self.members.is_empty() {
            true => Ok(()),
            false => Err(AdminError::Refused(format!(
                "group {name} has active members: stop them first"
            ))),
        }
    }

    /// Returns the partitions that have an offset or an owner.
    pub(super) fn partitions(&self) -> BTreeMap<String, BTreeSet<i32>> {
        let mut all = BTreeMap::<String, BTreeSet<i32>>::new();
        for (topic, offsets) in &self.progress {
            all.entry(topic.clone()).or_default().extend(offsets.keys());
        }
        for (topic, indexes) in self.members.iter().flat_map(|it| &it.assignment) {
            all.entry(topic.clone()).or_default().extend(indexes);
        }
        all
    }

    pub(super) fn progress_in(&self, topic: &str, partition: i32) -> Option<Progress> {
        self.progress.get(topic)?.get(&partition).copied()
    }

    /// Returns the members that read a partition. Only a share group has several.
    pub(super) fn readers(&self, topic: &str, partition: i32) -> Vec<&str> {
        let reads = |it: &&Member| {
            it.assignment
                .get(topic)
                .is_some_and(|all| all.contains(&partition))
        };
        self.members
            .iter()
            .filter(reads)
            .map(|it| &*it.member)
            .collect()
    }
}

impl Member {
    fn new(
        names: [&StrBytes; 3],
        assignment: impl IntoIterator<Item = (String, impl IntoIterator<Item = i32>)>,
    ) -> Self {
        let [member, client, host] = names.map(ToString::to_string);
        let topics = assignment.into_iter();
        Self {
            member,
            client,
            host,
            assignment: topics.map(|it| (it.0, BTreeSet::from_iter(it.1))).collect(),
        }
    }
}

/// A group's state and members.
type Membership = (String, Vec<Member>);

async fn members(router: &Router, name: &str) -> Result<(GroupType, Membership), AdminError> {
    if let Some(found) = consumer_members(router, name).await? {
        return Ok((GroupType::Consumer, found));
    }
    let classic = classic_members(router, name).await?;
    if classic.0 == DEAD
        && let Some(found) = share_members(router, name).await?
    {
        return Ok((GroupType::Share, found));
    }
    Ok((GroupType::Classic, classic))
}

/// Returns `false` if the broker has no such group of the requested type.
fn is_found(name: &str, code: i16, message: Option<&str>) -> Result<bool, AdminError> {
    match ErrorCode::from_code(code) {
        // A replay broker refuses share groups with the last of these.
        Some(
            ErrorCode::GroupIdNotFound
            | ErrorCode::InvalidGroupId
            | ErrorCode::UnsupportedVersion
            | ErrorCode::PolicyViolation,
        ) => Ok(false),
        _ => check(&format!("group {name}"), code, message).map(|()| true),
    }
}

/// Returns `None` unless the group uses the protocol of KIP-848.
async fn consumer_members(router: &Router, name: &str) -> Result<Option<Membership>, AdminError> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![string(name).into()]);
    let group = match router.send(To::Coordinator(name), &request).await {
        Err(AdminError::Unsupported(_)) => return Ok(None),
        response => only(response?.groups)?,
    };
    let members = group.members.into_iter().map(|it| {
        let topics = it.assignment.topic_partitions.into_iter();
        let topics = topics.map(|it| (it.topic_name.to_string(), it.partitions));
        Member::new([&it.member_id, &it.client_id, &it.client_host], topics)
    });
    let is_found = is_found(name, group.error_code, group.error_message.as_deref())?;
    Ok(is_found.then(|| (group.group_state.to_string(), members.collect())))
}

async fn share_members(router: &Router, name: &str) -> Result<Option<Membership>, AdminError> {
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![string(name).into()]);
    let group = match router.send(To::Coordinator(name), &request).await {
        Err(AdminError::Unsupported(_)) => return Ok(None),
        response => only(response?.groups)?,
    };
    let members = group.members.into_iter().map(|it| {
        let topics = it.assignment.topic_partitions.into_iter();
        let topics = topics.map(|it| (it.topic_name.to_string(), it.partitions));
        Member::new([&it.member_id, &it.client_id, &it.client_host], topics)
    });
    let is_found = is_found(name, group.error_code, group.error_message.as_deref())?;
    Ok(is_found.then(|| (group.group_state.to_string(), members.collect())))
}

async fn classic_members(router: &Router, name: &str) -> Result<Membership, AdminError> {
    let request = DescribeGroupsRequest::default().with_groups(vec![string(name).into()]);
    let group = only(router.send(To::Coordinator(name), &request).await?.groups)?;
    check(&format!("group {name}"), group.error_code, None)?;
    let members = group.members.iter().map(|it| {
        let topics = assigned_partitions(&it.member_assignment)
            .filter(|_| &*group.protocol_type == "consumer")
            .unwrap_or_default();
        Member::new([&it.member_id, &it.client_id, &it.client_host], topics)
    });
    Ok((group.group_state.to_string(), members.collect()))
}
