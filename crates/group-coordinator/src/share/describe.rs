//! Describes a share group.

use super::assignor;
use super::group::ShareGroup;
use crate::cluster::Cluster;
use crate::consumer::{ConsumerGroupDescription, ConsumerMemberDescription, with_names};
use crate::query::{GroupDescription, MemberDescription};
use crate::subscription::{CONSUMER_PROTOCOL_TYPE, encode_assignment};

pub(crate) fn describe(group: &ShareGroup, cluster: &dyn Cluster) -> ConsumerGroupDescription {
    let members = group.members.by_id.iter();
    let members = members.map(|(id, member)| ConsumerMemberDescription {
        member_id: id.to_string(),
        rack_id: member.details.rack_id.clone(),
        member_epoch: member.current.epoch,
        client_id: member.details.client_id.clone(),
        client_host: member.details.client_host.clone(),
        topic_names: member.details.topics.iter().cloned().collect(),
        assignment: with_names(member.current.assigned.iter(), cluster),
        ..ConsumerMemberDescription::default()
    });
    ConsumerGroupDescription {
        state: group.state(),
        group_epoch: group.members.epoch,
        assignment_epoch: group.members.target.epoch,
        assignor: assignor::NAME,
        members: members.collect(),
    }
}

/// Describes the members and their partitions in the form of a classic group.
pub(crate) fn describe_as_classic(group: &ShareGroup, cluster: &dyn Cluster) -> GroupDescription {
    let members = describe(group, cluster).members.into_iter().map(|member| {
        let topics = member
            .assignment
            .iter()
            .map(|topic| (&*topic.name, topic.partitions.clone()));
        MemberDescription {
            assignment: encode_assignment(&[], topics.collect()),
            member_id: member.member_id,
            group_instance_id: None,
            client_id: member.client_id,
            client_host: member.client_host,
            metadata: bytes::Bytes::new(),
        }
    });
    GroupDescription {
        state: group.state(),
        protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
        protocol_data: String::new(),
        members: members.collect(),
    }
}
