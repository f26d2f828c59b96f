//! Handles ConsumerGroupHeartbeat requests.
//!
//! Rules: N-1, N-2, N-4…N-8, N-20, N-21, N-27.

use std::sync::Arc;

use strandline_coordinator::MAX_TEXT_BYTES;

use super::assignor::Assignor;
use super::group::ConsumerGroup;
use super::member::{AWAY_EPOCH, Member};
use super::messages::{ConsumerHeartbeatReply, ConsumerHeartbeatRequest, Rejection};
use crate::config::GroupConfig;
use crate::context::Context;
use crate::error::GroupError;
use crate::rebalances::{Cause, RebalanceReason};
use crate::records::{Current, Details, Held, MAX_VALUE_BYTES, Subscription, by_topic};

/// Validates what does not depend on the group (N-1, N-2).
pub(crate) fn check_request(
    request: &ConsumerHeartbeatRequest,
    config: &GroupConfig,
) -> Result<(), Rejection> {
    if let Some(fault) = fault_of(request) {
        return Err(GroupError::InvalidRequest.because(fault));
    }
    let is_enabled = |assignor| config.assignors.contains(&assignor);
    if let Some(name) = &request.server_assignor
        && !Assignor::from_name(name).is_some_and(is_enabled)
    {
        let names: Vec<_> = config
            .assignors
            .iter()
            .map(|assignor| assignor.name())
            .collect();
        let why = format!("the assignor must be one of: {}", names.join(", "));
        return Err(GroupError::UnsupportedAssignor.because(why));
    }
    // A name has a length of up to three bytes in the record.
    let names = request.topic_names.iter().flatten();
    if names.map(|name| name.len() + 3).sum::<usize>() > MAX_VALUE_BYTES {
        let why = "the subscription is too large to be stored: use a regular expression";
        return Err(GroupError::UnknownServerError.because(why));
    }
    Ok(())
}

fn fault_of(request: &ConsumerHeartbeatRequest) -> Option<&'static str> {
    let is_blank = |text: &String| text.trim().is_empty();
    let epoch = request.member_epoch;
    let is_join = request.member_epoch == 0;
    let optional = [&request.instance_id, &request.rack_id, &request.topic_regex];
    let mut texts = [&request.group_id, &request.member_id, &request.client_id]
        .into_iter()
        .chain(optional.into_iter().flatten())
        .chain(request.topic_names.iter().flatten());
    let faults = [
        (is_blank(&request.group_id), "the group id is empty"),
        (
            is_blank(&request.member_id) && (request.requires_member_id || !is_join),
            "the member id is empty",
        ),
        (
            request.instance_id.as_ref().is_some_and(is_blank),
            "the instance id is empty",
        ),
        (
            request.rack_id.as_ref().is_some_and(is_blank),
            "the rack id is empty",
        ),
        (epoch < AWAY_EPOCH, "the member epoch is less than -2"),
        (
            epoch == AWAY_EPOCH && request.instance_id.is_none(),
            "the member epoch -2 needs an instance id",
        ),
        (
            is_join && request.rebalance_timeout_ms.is_none(),
            "a joining member must send its rebalance timeout",
        ),
        (
            is_join && request.owned.as_ref().is_none_or(|owned| !owned.is_empty()),
            "a joining member must send an empty list of partitions",
        ),
        (
            is_join && request.topic_names.is_none() && request.topic_regex.is_none(),
            "a joining member must send topic names or a regular expression",
        ),
        (
            texts.any(|text| text.len() > MAX_TEXT_BYTES),
            "a string is longer than 32767 bytes",
        ),
    ];
    let mut faults = faults.into_iter();
    faults.find_map(|(applies, fault)| applies.then_some(fault))
}

/// Handles a heartbeat that [`check_request`] has accepted. An error leaves the group unchanged.
pub(crate) fn heartbeat(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    mut request: ConsumerHeartbeatRequest,
) -> Result<ConsumerHeartbeatReply, Rejection> {
    if request.member_epoch < 0 {
        return leave(group, context, request);
    }
    let is_full = request.rebalance_timeout_ms.is_some()
        && (request.topic_names.is_some() || request.topic_regex.is_some())
        && request.owned.is_some();
    let subscription = subscription_of(group, &mut request);
    group.check_subscription(&request.member_id, &subscription)?;
    let instance_id = request.instance_id.as_deref();
    let id = match request.member_epoch {
        0 => join(group, context, &request)?,
        epoch => {
            let member = group.member(&request.member_id, instance_id)?;
            member.check_heartbeat_epoch(epoch, request.owned.as_ref())?;
            Arc::clone(&member.id)
        }
    };
    let owned = request.owned.take();
    let matched = request.matched.take();
    let details = updated(&group.member(&id, None)?.details, subscription, request);
    let has_new_subscription = group.update_member(&id, details, matched, None, context);
    group.update_target(context);
    let is_changed = group.reconcile(&id, owned.as_ref(), has_new_subscription, context);

    let member = group.members.get_mut(&id);
    let member = member.ok_or(GroupError::UnknownMemberId)?;
    member.restart_session(&group.id, context);
    let must_send = std::mem::take(&mut member.may_lack_assignment) || is_full || is_changed;
    Ok(ConsumerHeartbeatReply {
        member_id: id.to_string(),
        member_epoch: member.current.epoch,
        heartbeat_interval_ms: context.cluster.timing(&group.id).heartbeat_interval_ms,
        assignment: must_send.then(|| by_topic(member.current.assigned.keys().copied())),
    })
}

fn join(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    request: &ConsumerHeartbeatRequest,
) -> Result<Arc<str>, Rejection> {
    let id: Arc<str> = match &*request.member_id {
        "" => (context.next_id)().to_string().into(),
        id => id.into(),
    };
    let instance_id = request.instance_id.as_deref();
    let holder = instance_id.and_then(|instance_id| group.static_members.get(instance_id));
    if let Some(holder) = holder.and_then(|holder| group.members.get(holder))
        // The holder itself rejoins after it was fenced, or after a response was lost.
        && holder.id != id
        && holder.current.epoch != AWAY_EPOCH
        && !holder.is_classic()
    {
        let why = format!("member {} still uses the instance id", holder.id);
        return Err(GroupError::UnreleasedInstanceId.because(why));
    }
    admit(group, context, &id, instance_id)?;
    Ok(id)
}

/// Makes `id` a member, unless it is one. It replaces the member that has its instance id.
pub(super) fn admit(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    id: &Arc<str>,
    instance_id: Option<&str>,
) -> Result<(), Rejection> {
    let holder = instance_id.and_then(|instance_id| group.static_members.get(instance_id));
    if let Some(member) = group.members.get(id) {
        if instance_id.is_some() && holder != Some(id) {
            let why = "the member id belongs to a member without this instance id";
            return Err(GroupError::InvalidRequest.because(why));
        }
        if member.current.epoch == AWAY_EPOCH {
            group.rename(id, id, context);
        }
    } else if let Some(holder) = holder.cloned() {
        group.rename(&holder, id, context);
    } else if group.members.len() >= context.config.consumer_max_size {
        let why = format!(
            "the group has its maximum of {} members",
            group.members.len()
        );
        return Err(GroupError::GroupMaxSizeReached.because(why));
    } else {
        let details = Details {
            instance_id: instance_id.map(str::to_owned),
            ..Details::default()
        };
        group.insert(Member::new(Arc::clone(id), details));
    }
    Ok(())
}

/// Takes the names and the expression from a heartbeat, and returns the member's subscription with them.
fn subscription_of(
    group: &ConsumerGroup,
    request: &mut ConsumerHeartbeatRequest,
) -> Arc<Subscription> {
    // A joining member sends its whole subscription, so nothing of an earlier one remains.
    let member = (group.members.get(&*request.member_id)).filter(|_| request.member_epoch != 0);
    let kept = member.map_or_else(Arc::default, |member| {
        Arc::clone(&member.details.subscription)
    });
    let is_same_viewer = kept.regex.is_empty() || kept.viewer == request.viewer;
    match (request.topic_names.take(), request.topic_regex.take()) {
        (None, None) if is_same_viewer => kept,
        (names, regex) => {
            let regex = regex.unwrap_or_else(|| kept.regex.clone());
            Arc::new(Subscription {
                names: names.unwrap_or_else(|| kept.names.clone()),
                viewer: match regex.is_empty() {
                    true => String::new(),
                    false => request.viewer.clone(),
                },
                regex,
            })
        }
    }
}

fn updated(
    old: &Details,
    subscription: Arc<Subscription>,
    request: ConsumerHeartbeatRequest,
) -> Details {
    Details {
        instance_id: None,
        rack_id: request.rack_id.or_else(|| old.rack_id.clone()),
        client_id: request.client_id,
        client_host: request.client_host,
        subscription,
        rebalance_timeout_ms: (request.rebalance_timeout_ms).unwrap_or(old.rebalance_timeout_ms),
        assignor: request.server_assignor.or_else(|| old.assignor.clone()),
        classic: None,
    }
}

fn leave(
    group: &mut ConsumerGroup,
    context: &mut Context<'_>,
    request: ConsumerHeartbeatRequest,
) -> Result<ConsumerHeartbeatReply, Rejection> {
    let member = group.member(&request.member_id, request.instance_id.as_deref())?;
    let id = Arc::clone(&member.id);
    if request.member_epoch == AWAY_EPOCH {
        // The instance keeps its partitions until its session expires. It returns with epoch 0.
        context.timers.cancel(&member.step_timer(&group.id));
        let away = Current {
            epoch: AWAY_EPOCH,
            assigned: member
                .current
                .assigned
                .keys()
                .map(|partition| (*partition, 0))
                .collect(),
            revoking: Held::new(),
            ..member.current
        };
        group.set_current(&id, away);
    } else {
        group.remove(&[id], &Cause::new(RebalanceReason::Left), context);
    }
    Ok(ConsumerHeartbeatReply {
        member_id: request.member_id,
        member_epoch: request.member_epoch,
        heartbeat_interval_ms: 0,
        assignment: None,
    })
}
