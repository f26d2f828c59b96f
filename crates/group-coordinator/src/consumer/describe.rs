//! Describes a consumer group.
//!
//! Rules: N-29.

use std::collections::BTreeSet;

use super::classic_members::classic_assignment;
use super::group::ConsumerGroup;
use super::member::Member;
use super::messages::{ConsumerGroupDescription, ConsumerMemberDescription, TopicAssignment};
use crate::cluster::Cluster;
use crate::config::GroupConfig;
use crate::query::{GroupDescription, MemberDescription};
use crate::records::{PartitionId, by_topic};
use crate::subscription::CONSUMER_PROTOCOL_TYPE;

impl ConsumerGroup {
    pub(crate) fn describe(
        &self,
        config: &GroupConfig,
        cluster: &dyn Cluster,
    ) -> ConsumerGroupDescription {
        let members = self.members.values().map(|member| {
            let details = &member.details;
            ConsumerMemberDescription {
                member_id: member.id.to_string(),
                instance_id: details.instance_id.clone(),
                rack_id: details.rack_id.clone(),
                member_epoch: member.current.epoch,
                client_id: details.client_id.clone(),
                client_host: details.client_host.clone(),
                topic_names: details.subscription.names.iter().cloned().collect(),
                topic_regex: details.subscription.regex.clone(),
                assignment: with_names(
                    BTreeSet::from_iter(member.current.owned()).into_iter(),
                    cluster,
                ),
                target_assignment: with_names(member.target.iter(), cluster),
                is_classic: member.is_classic(),
            }
        });
        ConsumerGroupDescription {
            state: self.state(),
            group_epoch: self.epoch,
            assignment_epoch: self.target.epoch,
            assignor: self.assignor(config).name(),
            members: members.collect(),
        }
    }

    /// Describes the members and their partitions in the form of a classic group.
    pub(crate) fn describe_as_classic(&self, cluster: &dyn Cluster) -> GroupDescription {
        let describe = |member: &Member| MemberDescription {
            member_id: member.id.to_string(),
            group_instance_id: member.details.instance_id.clone(),
            client_id: member.details.client_id.clone(),
            client_host: member.details.client_host.clone(),
            metadata: bytes::Bytes::new(),
            assignment: classic_assignment(member, cluster),
        };
        GroupDescription {
            state: self.state(),
            protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
            protocol_data: String::new(),
            members: self.members.values().map(describe).collect(),
        }
    }
}

/// Omits deleted topics.
pub(crate) fn with_names<'a>(
    partitions: impl Iterator<Item = &'a PartitionId>,
    cluster: &dyn Cluster,
) -> Vec<TopicAssignment> {
    let topics = by_topic(partitions.copied()).into_iter();
    let topics = topics.filter_map(|(id, partitions)| {
        let name = cluster.topic_name(id)?.to_owned();
        Some(TopicAssignment {
            id,
            name,
            partitions,
        })
    });
    topics.collect()
}
