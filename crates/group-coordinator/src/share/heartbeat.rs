//! Handles ShareGroupHeartbeat requests.
//!
//! Rules: SG-2…SG-6, SG-9.

use std::sync::Arc;

use strandline_coordinator::MAX_TEXT_BYTES;

use super::group::{RETRY_DELAY_MS, ShareGroup};
use super::messages::ShareHeartbeatRequest;
use crate::consumer::{ConsumerHeartbeatReply, Rejection};
use crate::context::Context;
use crate::error::GroupError;
use crate::rebalances::{Cause, RebalanceReason};
use crate::records::{MAX_VALUE_BYTES, ShareDetails, by_topic};

const LEAVE_EPOCH: i32 = -1;
/// As in Kafka: the length of a UUID.
const MAX_MEMBER_ID_CHARS: usize = 36;
/// The heartbeat interval while partitions wait for their state.
const WAITING_INTERVAL_MS: i32 = 100;

/// Validates what does not depend on the group (SG-2).
pub(crate) fn check_request(request: &ShareHeartbeatRequest) -> Result<(), Rejection> {
    let is_blank = |text: &String| text.trim().is_empty();
    let names = || request.topic_names.iter().flatten();
    let mut texts = names()
        .chain([&request.group_id, &request.client_id])
        .chain(&request.rack_id);
    let fault = if is_blank(&request.group_id) {
        "the group id is empty"
    } else if is_blank(&request.member_id)
        || request.member_id.chars().count() > MAX_MEMBER_ID_CHARS
    {
        "the member id must have 1 to 36 characters"
    } else if request.rack_id.as_ref().is_some_and(is_blank) {
        "the rack id is empty"
    } else if request.member_epoch < LEAVE_EPOCH {
        "the member epoch is less than -1"
    } else if request.member_epoch == 0 && names().next().is_none() {
        "a joining member must subscribe to a topic"
    } else if texts.any(|text| text.len() > MAX_TEXT_BYTES) {
        "a string is longer than 32767 bytes"
    } else if names()
        .map(|name| name.len() + size_of::<String>())
        .sum::<usize>()
        > MAX_VALUE_BYTES
    {
        "the subscription is too large to be stored"
    } else {
        return Ok(());
    };
    Err(GroupError::InvalidRequest.because(fault))
}

/// Handles a heartbeat that [`check_request`] has accepted. An error leaves the group unchanged.
pub(crate) fn heartbeat(
    group: &mut ShareGroup,
    context: &mut Context<'_>,
    request: ShareHeartbeatRequest,
) -> Result<ConsumerHeartbeatReply, Rejection> {
    check_member(group, &request, context.config.share_max_size)?;
    let id = Arc::from(&*request.member_id);
    let sent_epoch = request.member_epoch;
    let mut reply = ConsumerHeartbeatReply {
        member_id: request.member_id.clone(),
        member_epoch: sent_epoch,
        heartbeat_interval_ms: 0,
        assignment: None,
    };
    if sent_epoch == LEAVE_EPOCH {
        group.remove(&id, RebalanceReason::Left, context);
        return Ok(reply);
    }
    if let Some(topics) = &request.topic_names {
        group.members.check_subscription(&id, topics)?;
    }
    if sent_epoch == 0 {
        // The loaded record may be uncommitted. Actions wait for its new copy.
        group.partitions.is_changed |= group.members.by_id.is_empty();
        group.partitions.verify_again();
    }
    let is_full = request.topic_names.is_some();
    let cluster = context.cluster;
    let old = group
        .members
        .by_id
        .get(&id)
        .map(|member| member.details.clone());
    let reason = match old {
        Some(_) => RebalanceReason::SubscriptionChanged,
        None => RebalanceReason::Joined,
    };
    let details = updated(old.unwrap_or_default(), request);
    let epoch = group.members.epoch;
    if group.members.put(&id, details) {
        group.explain(&id, reason, context);
        group.refresh(cluster);
    } else if group.checked_version != Some(cluster.version()) {
        group.refresh(cluster);
        if group.members.epoch != epoch {
            context.note_rebalance(&group.id, Cause::new(RebalanceReason::TopicsChanged));
        }
    }
    group
        .members
        .assign(&group.partitions.ready, cluster, context.now_ms);
    group.restart_session(&id, context);

    let interval_ms = cluster.share_timing(&group.id).heartbeat_interval_ms;
    reply.heartbeat_interval_ms = match (group.partitions.is_waiting(), group.actions.is_failing) {
        (false, _) => interval_ms,
        (true, false) => interval_ms.min(WAITING_INTERVAL_MS),
        (true, true) => interval_ms.min(RETRY_DELAY_MS),
    };
    let current = group.members.reconcile(&id, sent_epoch);
    let current = current.ok_or(GroupError::UnknownMemberId)?;
    reply.member_epoch = current.epoch;
    if is_full || current.epoch != sent_epoch {
        reply.assignment = Some(by_topic(current.assigned.iter().copied()));
    }
    Ok(reply)
}

fn check_member(
    group: &ShareGroup,
    request: &ShareHeartbeatRequest,
    max_size: usize,
) -> Result<(), Rejection> {
    let members = &group.members.by_id;
    let current = members
        .get(&*request.member_id)
        .map(|member| &member.current);
    match (current, request.member_epoch) {
        (None, 0) if group.is_busy() => {
            let why = "the group's offsets are being reset or deleted";
            Err(GroupError::CoordinatorLoadInProgress.because(why))
        }
        (None, 0) if members.len() >= max_size => {
            let why = format!("the group has its maximum of {max_size} members");
            Err(GroupError::GroupMaxSizeReached.because(why))
        }
        (_, 0) | (Some(_), LEAVE_EPOCH) => Ok(()),
        (None, _) => Err(GroupError::UnknownMemberId.because("the group has no such member")),
        (Some(current), epoch) if epoch == current.epoch || epoch == current.previous_epoch => {
            Ok(())
        }
        (Some(current), epoch) => {
            let why = format!(
                "the member has epoch {}, not {epoch}: join again",
                current.epoch
            );
            Err(GroupError::FencedMemberEpoch.because(why))
        }
    }
}

fn updated(old: ShareDetails, request: ShareHeartbeatRequest) -> ShareDetails {
    ShareDetails {
        rack_id: request.rack_id.or(old.rack_id),
        client_id: request.client_id,
        client_host: request.client_host,
        topics: request.topic_names.map_or(old.topics, Arc::new),
    }
}
