//! Handles the read-only requests: OffsetFetch, DescribeGroups and ListGroups.
//!
//! Rules: G-55…G-58, G-80…G-82.

use std::sync::Arc;

use super::{GroupShard, Phase};
use crate::error::GroupError;
use crate::offsets::GroupOffsets;
use crate::query::{
    FetchedTopic, GroupDescription, GroupSummary, ListGroupsFilter, ListedGroup, OffsetFetchQuery,
};

const CLASSIC_GROUP_TYPE: &str = "classic";

impl GroupShard {
    /// Returns committed offsets. An unknown group or partition is not an error (G-55). With
    /// `require_stable`, a partition with a pending offset commit gets an error (G-56). A commit is
    /// pending while its append or its transaction is in progress.
    ///
    /// # Errors
    /// Fails if the shard is loading or is not the coordinator, but never with a timeout (G-58).
    /// OffsetFetch has no top-level error before v2, so the caller must set the error on *every*
    /// requested partition.
    pub fn fetch_offsets(&self, query: &OffsetFetchQuery) -> Result<Vec<FetchedTopic>, GroupError> {
        self.check_active()?;
        let none = GroupOffsets::default();
        let group = self.groups.get(&*query.group_id);
        let offsets = group.map_or(&none, |group| &group.offsets);
        let Some(topics) = &query.topics else {
            return Ok(fetch_all(offsets, query.require_stable));
        };
        let topics = topics.iter().map(|(name, partitions)| FetchedTopic {
            name: name.clone(),
            partitions: partitions
                .iter()
                .map(|index| offsets.fetch(name, *index, query.require_stable))
                .collect(),
        });
        Ok(topics.collect())
    }

    /// Describes one group for DescribeGroups.
    ///
    /// # Errors
    /// Fails if the shard is loading or is not the coordinator. Returns GROUP_ID_NOT_FOUND for an
    /// unknown group. Before v6, the caller must instead report that group as `Dead` without an
    /// error (G-80).
    pub fn describe_group(&self, group_id: &str) -> Result<GroupDescription, GroupError> {
        self.check_active()?;
        let group = self
            .groups
            .get(group_id)
            .ok_or(GroupError::GroupIdNotFound)?;
        Ok(group.classic().describe())
    }

    /// Returns the groups that match the filter, sorted by id (G-81).
    ///
    /// # Errors
    /// Fails if the shard is loading or is not the coordinator. The caller should skip a shard that
    /// returns NOT_COORDINATOR.
    pub fn list_groups(&self, filter: &ListGroupsFilter) -> Result<Vec<ListedGroup>, GroupError> {
        self.check_active()?;
        if !matches_filter(&filter.types, CLASSIC_GROUP_TYPE) {
            return Ok(Vec::new());
        }
        let groups = self.groups.iter().map(|(group_id, group)| ListedGroup {
            group_id: group_id.to_string(),
            protocol_type: group.classic().protocol_type.clone().unwrap_or_default(),
            state: group.state(),
            group_type: CLASSIC_GROUP_TYPE,
        });
        Ok(groups
            .filter(|group| matches_filter(&filter.states, group.state.as_str()))
            .collect())
    }

    /// Summarizes all groups. Returns none while the shard is loading or is not the coordinator.
    pub fn summaries(&self) -> Vec<GroupSummary> {
        if self.check_active().is_err() {
            return Vec::new();
        }
        let groups = self.groups.iter().map(|(id, group)| {
            let offsets = group
                .offsets
                .committed()
                .filter(|(_, _, at)| at.offset >= 0);
            let offsets = offsets.map(|(topic, index, at)| (Arc::clone(topic), index, at.offset));
            GroupSummary {
                id: Arc::clone(id),
                state: group.state(),
                members: group.classic().members.len(),
                offsets: offsets.collect(),
            }
        });
        groups.collect()
    }

    fn check_active(&self) -> Result<(), GroupError> {
        match self.phase {
            Phase::Active => Ok(()),
            Phase::Loading => Err(GroupError::CoordinatorLoadInProgress),
            Phase::NotCoordinator => Err(GroupError::NotCoordinator),
        }
    }
}

fn fetch_all(offsets: &GroupOffsets, require_stable: bool) -> Vec<FetchedTopic> {
    let mut topics: Vec<FetchedTopic> = Vec::new();
    for (topic, partition, _) in offsets.committed() {
        let fetched = offsets.fetch(topic, partition, require_stable);
        match topics.last_mut().filter(|last| *last.name == **topic) {
            Some(last) => last.partitions.push(fetched),
            None => topics.push(FetchedTopic {
                name: topic.to_string(),
                partitions: vec![fetched],
            }),
        }
    }
    topics
}

/// Returns true if `names` is empty or contains `value`, ignoring case and surrounding whitespace
/// (G-81).
fn matches_filter(names: &[String], value: &str) -> bool {
    names.is_empty()
        || names
            .iter()
            .any(|name| name.trim().eq_ignore_ascii_case(value))
}
