//! Serves the classic protocol to the members of a consumer group. The generation is the member
//! epoch. No member is the leader, so each one takes its assignment from the coordinator.
//!
//! Rules: G-23, G-42, N-30.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::group::ConsumerGroup;
use super::heartbeat::admit;
use super::member::Member;
use super::messages::TopicPartitions;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::error::GroupError;
use crate::rebalances::{Cause, RebalanceReason};
use crate::records::{
    ClassicDetails, Details, MAX_VALUE_BYTES, MemberState, Subscription, Value, by_topic,
};
use crate::reply::{JoinReply, LeaveReply, LeaveReplyMember, SyncReply};
use crate::request::{HeartbeatRequest, JoinRequest, LeaveRequest, LeavingMember, SyncRequest};
use crate::subscription::{CONSUMER_PROTOCOL_TYPE, ConsumerSubscription, encode_assignment};

/// Handles a JoinGroup. The response does not wait for other members.
pub(crate) fn classic_join(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    request: &JoinRequest,
) -> Result<JoinReply, GroupError> {
    let is_shared = |(name, _): &(String, Bytes)| group.supports_protocol(name);
    if request.protocol_type != CONSUMER_PROTOCOL_TYPE || !request.protocols.iter().any(is_shared) {
        return Err(GroupError::InconsistentGroupProtocol);
    }
    let (details, owned) = read_join(request, context.cluster)?;
    let instance_id = request.group_instance_id.as_deref();
    let id: Arc<str> = if request.member_id.is_empty() {
        let prefix = instance_id.unwrap_or(&request.client_id);
        let id = format!("{prefix}-{}", (context.next_id)());
        if instance_id.is_none() && request.require_known_member_id {
            return Ok(JoinReply::failed(id, GroupError::MemberIdRequired));
        }
        id.into()
    } else {
        if instance_id.is_some() {
            let member = group.member(&request.member_id, instance_id);
            member.map_err(|rejection| rejection.error)?;
        }
        request.member_id.as_str().into()
    };
    let has_room = group.check_subscription(&id, &details.subscription);
    let admitted = has_room.and_then(|()| admit(group, context, &id, instance_id));
    admitted.map_err(|rejection| rejection.error)?;
    let has_new_subscription =
        group.update_member(&id, details, None, request.reason.as_deref(), context);
    group.update_target(context);
    group.reconcile(&id, Some(&owned), has_new_subscription, context);
    let member = group.members.get(&id).ok_or(GroupError::UnknownMemberId)?;
    member.restart_session(&group.id, context);
    member.restart_step(&group.id, context);
    Ok(JoinReply {
        error: None,
        generation_id: member.current.epoch,
        protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
        protocol_name: member.protocols().first().map(|(name, _)| name.clone()),
        leader: String::new(),
        skip_assignment: false,
        member_id: id.to_string(),
        members: Vec::new(),
    })
}

/// Returns the member's details, and the partitions that it says it owns.
fn read_join(
    request: &JoinRequest,
    cluster: &dyn Cluster,
) -> Result<(Details, TopicPartitions), GroupError> {
    let classic = ClassicDetails {
        session_timeout_ms: request.session_timeout_ms,
        protocols: request.protocols.clone(),
    };
    let details = Details {
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        rebalance_timeout_ms: request.effective_rebalance_timeout_ms(),
        ..Details::default()
    };
    with_classic(details, classic, cluster)
}

/// Completes the details of a classic member from its first protocol. Also returns the partitions
/// that it says it owns.
pub(super) fn with_classic(
    details: Details,
    classic: ClassicDetails,
    cluster: &dyn Cluster,
) -> Result<(Details, TopicPartitions), GroupError> {
    let sizes = classic.protocols.iter().map(|(_, metadata)| metadata.len());
    if sizes.sum::<usize>() > MAX_VALUE_BYTES {
        return Err(GroupError::UnknownServerError);
    }
    let first = classic.protocols.first();
    let subscription = first.and_then(|(_, metadata)| ConsumerSubscription::parse(metadata));
    let subscription = subscription.ok_or(GroupError::InconsistentGroupProtocol)?;
    let details = Details {
        rack_id: subscription.rack_id,
        subscription: Arc::new(Subscription {
            names: subscription.topics,
            ..Subscription::default()
        }),
        classic: Some(classic),
        ..details
    };
    // G-70: Kafka has the same error for a record that the log rejects as too large.
    if !details
        .encode()
        .is_ok_and(|bytes| bytes.len() <= MAX_VALUE_BYTES)
    {
        return Err(GroupError::UnknownServerError);
    }
    Ok((details, with_ids(subscription.owned, cluster)))
}

/// Replaces the names of topics with their ids, and omits unknown topics.
pub(super) fn with_ids(
    topics: impl IntoIterator<Item = (String, BTreeSet<i32>)>,
    cluster: &dyn Cluster,
) -> TopicPartitions {
    let topics = topics.into_iter().filter_map(|(name, indexes)| {
        Some((cluster.topic(&name)?.0, indexes.into_iter().collect()))
    });
    topics.collect()
}

/// Handles a SyncGroup.
pub(crate) fn classic_sync(
    group: &ConsumerGroup,
    context: &mut Context<'_>,
    request: &SyncRequest,
) -> Result<SyncReply, GroupError> {
    let instance_id = request.group_instance_id.as_deref();
    let member = group.classic_member(&request.member_id, instance_id, request.generation_id)?;
    let protocol = member.protocols().first().map(|(name, _)| name);
    let kind = request.protocol_type.as_deref();
    if kind.is_some_and(|kind| kind != CONSUMER_PROTOCOL_TYPE)
        || (request.protocol_name.is_some() && request.protocol_name.as_ref() != protocol)
    {
        return Err(GroupError::InconsistentGroupProtocol);
    }
    member.restart_session(&group.id, context);
    // A member that must revoke partitions keeps its old epoch, and needs this response to know
    // which ones.
    if member.current.epoch < group.target.epoch && member.current.state != MemberState::Unrevoked {
        return Err(GroupError::RebalanceInProgress);
    }
    context.timers.cancel(&member.step_timer(&group.id));
    Ok(SyncReply {
        error: None,
        protocol_type: request.protocol_type.clone(),
        protocol_name: request.protocol_name.clone(),
        assignment: classic_assignment(member, context.cluster),
    })
}

/// Handles a Heartbeat. REBALANCE_IN_PROGRESS makes the member rejoin, which is its next step.
pub(crate) fn classic_heartbeat(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    request: &HeartbeatRequest,
) -> Result<(), GroupError> {
    group.update_target(context);
    let instance_id = request.group_instance_id.as_deref();
    let member = group.classic_member(&request.member_id, instance_id, request.generation_id)?;
    member.restart_session(&group.id, context);
    let must_rejoin = match member.current.state {
        _ if member.current.epoch < group.target.epoch => true,
        MemberState::Stable => false,
        MemberState::Unrevoked => true,
        MemberState::Unreleased => !group.awaits_release(member),
    };
    if !must_rejoin {
        return Ok(());
    }
    if !context.timers.is_set(&member.step_timer(&group.id)) {
        member.restart_step(&group.id, context);
    }
    Err(GroupError::RebalanceInProgress)
}

/// Handles a LeaveGroup. An administrator can remove members of both protocols with it.
pub(crate) fn leave(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    request: LeaveRequest,
) -> LeaveReply {
    let find = |leaving: &LeavingMember| {
        let instance_id = leaving.group_instance_id.as_deref();
        let holder = instance_id.and_then(|instance_id| group.static_members.get(instance_id));
        let id = match (&*leaving.member_id, holder) {
            ("", Some(holder)) => holder,
            (id, _) => id,
        };
        let member = group
            .member(id, instance_id)
            .map_err(|rejection| rejection.error);
        member.map(|member| Arc::clone(&member.id))
    };
    let mut ids = Vec::new();
    let mut members = Vec::new();
    let mut client_reason = None;
    for leaving in request.members {
        members.push(LeaveReplyMember {
            error: find(&leaving).map(|id| ids.push(id)).err(),
            member_id: leaving.member_id,
            group_instance_id: leaving.group_instance_id,
        });
        client_reason = client_reason.or(leaving.reason);
    }
    let cause = Cause::new(RebalanceReason::Left).with_client_reason(client_reason.as_deref());
    group.remove(&ids, &cause, context);
    LeaveReply {
        error: None,
        members,
    }
}

/// Encodes the member's assigned partitions for the classic protocol.
pub(super) fn classic_assignment(member: &Member, cluster: &dyn Cluster) -> Bytes {
    let topics = by_topic(member.current.assigned.keys().copied()).into_iter();
    let topics = topics.filter_map(|(id, indexes)| Some((cluster.topic_name(id)?, indexes)));
    let subscription = member.protocols().first().map(|(_, metadata)| &**metadata);
    encode_assignment(subscription.unwrap_or_default(), topics.collect())
}

impl ConsumerGroup {
    /// Returns true if all classic members support the protocol. A downgrade needs such a protocol.
    pub(super) fn supports_protocol(&self, protocol: &str) -> bool {
        let mut members = self.members.values().filter(|member| member.is_classic());
        members.all(|member| member.protocols().iter().any(|(name, _)| name == protocol))
    }

    fn classic_member(
        &self,
        id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<&Member, GroupError> {
        let member = self
            .member(id, instance_id)
            .map_err(|rejection| rejection.error)?;
        if !member.is_classic() {
            Err(GroupError::UnknownMemberId)
        } else if member.current.epoch != generation {
            Err(GroupError::IllegalGeneration)
        } else {
            Ok(member)
        }
    }
}
