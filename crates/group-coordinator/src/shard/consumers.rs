//! Routes requests to consumer groups, and converts a group when a member of the other kind joins.
//!
//! Rules: G-1, N-3, N-9, N-29, N-30.

use std::sync::Arc;

use strandline_coordinator::{Machine, RequestId};

use super::GroupShard;
use crate::classic::ClassicGroup;
use crate::cluster::Cluster;
use crate::consumer::{self, ConsumerGroup, ConsumerGroupDescription, ConsumerHeartbeatRequest};
use crate::consumer::{ConsumerHeartbeatReply, Rejection};
use crate::context::Context;
use crate::error::GroupError;
use crate::group::{Group, Protocol, get_or_insert};
use crate::query::GroupState;
use crate::records::Matches;
use crate::reply::{Effects, Reply};
use crate::request::Request;

impl GroupShard {
    /// Replaces the view of the cluster with a newer one. Each group notices the changes at its
    /// next heartbeat.
    pub fn set_cluster(&mut self, cluster: Arc<dyn Cluster>) {
        if cluster.version() >= self.cluster.version() {
            self.cluster = cluster;
        }
    }

    /// Returns the member's regular expression if the caller must match it against all topics. The
    /// caller does that without a lock, and sets [`ConsumerHeartbeatRequest::matched`]. If it does
    /// not, the group keeps its last result. Without one, the member gets a retriable error.
    pub fn regex_to_match(
        &self,
        request: &ConsumerHeartbeatRequest,
        names_version: i64,
        now_ms: i64,
    ) -> Option<String> {
        let (regex, matches) = self.regex_of(request)?;
        let oldest_ms = now_ms.saturating_sub(self.config.regex_refresh_interval_ms);
        let is_needed = self.is_active()
            && matches.is_none_or(|matches| {
                matches.names_version < names_version || matches.timestamp_ms < oldest_ms
            })
            && consumer::check_request(request, &self.config).is_ok();
        is_needed.then(|| regex.to_owned())
    }

    /// Returns the expression that the member has after this heartbeat, and its last result.
    fn regex_of<'a>(
        &'a self,
        request: &'a ConsumerHeartbeatRequest,
    ) -> Option<(&'a str, Option<&'a Matches>)> {
        let group = self.groups.get(&*request.group_id);
        let group = group.and_then(Group::consumer);
        let sent = request.topic_regex.as_ref();
        let regex = match request.member_epoch {
            ..0 => return None,
            0 => sent?,
            _ => {
                let member = group?.members.get(&*request.member_id)?;
                sent.unwrap_or(&member.details.subscription.regex)
            }
        };
        let matches = || group?.matches_for(regex, &request.viewer);
        (!regex.is_empty()).then(|| (regex.as_str(), matches()))
    }

    /// Describes one group for ConsumerGroupDescribe.
    ///
    /// # Errors
    /// Fails if the shard is loading or is not the coordinator. Returns GROUP_ID_NOT_FOUND for an
    /// unknown or classic group.
    pub fn describe_consumer_group(
        &self,
        group_id: &str,
    ) -> Result<ConsumerGroupDescription, GroupError> {
        if group_id.is_empty() {
            return Err(GroupError::InvalidGroupId);
        }
        self.check_active()?;
        let group = self.groups.get(group_id).and_then(Group::consumer);
        let group = group.ok_or(GroupError::GroupIdNotFound)?;
        Ok(group.describe(&self.config, &*self.cluster))
    }

    pub(super) fn consumer_heartbeat(
        &mut self,
        id: RequestId,
        request: ConsumerHeartbeatRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        if let Some((regex, None)) = self.regex_of(&request)
            && request
                .matched
                .as_ref()
                .is_none_or(|matched| matched.regex != regex)
        {
            let why = "the broker is busy with other regular expressions";
            let rejection = GroupError::CoordinatorLoadInProgress.because(why);
            return effects.reply(id, Reply::ConsumerHeartbeat(Err(rejection)));
        }
        let group_id = request.group_id.clone();
        if request.member_epoch == 0 {
            get_or_insert(&mut self.groups, &group_id);
        }
        let outcome = self.with_group(&group_id, now_ms, effects, |group, context| {
            let reply = Reply::ConsumerHeartbeat(Ok(heartbeat(group, context, request)?));
            group.writer.reply_when_written(id, reply);
            Ok(())
        });
        let unknown = || Err(GroupError::GroupIdNotFound.because("the group does not exist"));
        if let Err(rejection) = outcome.unwrap_or_else(unknown) {
            effects.reply(id, Reply::ConsumerHeartbeat(Err(rejection)));
        }
    }

    /// Returns true if a request of the classic protocol is for a consumer group. A JoinGroup
    /// first replaces an empty consumer group with a classic one, which keeps the offsets.
    pub(super) fn is_for_consumer_group(&mut self, request: &Request) -> bool {
        let (Request::Join(_) | Request::Sync(_) | Request::Heartbeat(_) | Request::Leave(_)) =
            request
        else {
            return false;
        };
        let Some(group) = self.groups.get_mut(request.group_id()) else {
            return false;
        };
        let Protocol::Consumer(old) = &group.protocol else {
            return false;
        };
        let is_new_join = matches!(request, Request::Join(join) if join.member_id.is_empty());
        if !is_new_join || old.state() != GroupState::Empty || !group.writer.is_idle() {
            return true;
        }
        group.writer.write(old.keys());
        group.protocol = Protocol::Classic(ClassicGroup::new(Arc::clone(&group.id)));
        false
    }

    /// Handles a request for which [`Self::is_for_consumer_group`] returned true.
    pub(super) fn serve_classic_member(
        &mut self,
        id: RequestId,
        request: &Request,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        self.with_group(
            request.group_id(),
            now_ms,
            effects,
            |group, context| match classic_request(group, context, request) {
                Ok(reply) => group.writer.reply_when_written(id, reply),
                Err(error) => context.effects.reply(id, request.refusal(error)),
            },
        );
    }
}

fn heartbeat(
    group: &mut Group,
    context: &mut Context<'_>,
    request: ConsumerHeartbeatRequest,
) -> Result<ConsumerHeartbeatReply, Rejection> {
    if let Protocol::Classic(classic) = &mut group.protocol {
        if request.member_epoch != 0 {
            return Err(GroupError::GroupIdNotFound.because("this is not a consumer group"));
        } else if classic.state() == GroupState::Dead || group.writer.is_failing() {
            return Err(GroupError::CoordinatorNotAvailable.into());
        }
        let instance_id = request.instance_id.as_deref();
        // Otherwise each refused join would convert the group twice, and rebalance it.
        if classic.members.len() == context.config.consumer_max_size
            && instance_id
                .and_then(|id| classic.static_member(id))
                .is_none()
        {
            return Err(GroupError::GroupMaxSizeReached.because("the group is full"));
        }
        let consumer = consumer::upgrade(classic, context)?;
        if classic.has_record {
            group.writer.delete_classic();
        }
        if !consumer.members.is_empty() {
            tracing::info!(group = %group.id, "converted a classic group to a consumer group");
        }
        group.protocol = Protocol::Consumer(consumer);
    }
    let member_id = (request.member_epoch >= 0).then_some(&*request.member_id);
    let consumer = available(group, context, member_id)?;
    consumer::heartbeat(consumer, context, request)
}

fn classic_request(
    group: &mut Group,
    context: &mut Context<'_>,
    request: &Request,
) -> Result<Reply, GroupError> {
    Ok(match request {
        Request::Join(join) => {
            let group = available(group, context, Some(&join.member_id))?;
            Reply::Join(consumer::classic_join(group, context, join)?)
        }
        Request::Sync(sync) => {
            let group = available(group, context, Some(&sync.member_id))?;
            Reply::Sync(consumer::classic_sync(group, context, sync)?)
        }
        Request::Heartbeat(beat) => {
            let group = available(group, context, Some(&beat.member_id))?;
            Reply::Heartbeat(consumer::classic_heartbeat(group, context, beat))
        }
        Request::Leave(leave) => {
            let group = available(group, context, None)?;
            Reply::Leave(consumer::leave(group, context, leave.clone()))
        }
        _ => return Err(GroupError::UnknownServerError),
    })
}

/// Returns the consumer group if a request may change it. While the log fails, a member that stays
/// (`staying`) only renews its timeouts. Otherwise its epoch would grow without its knowledge.
fn available<'g>(
    group: &'g mut Group,
    context: &mut Context<'_>,
    staying: Option<&str>,
) -> Result<&'g mut ConsumerGroup, GroupError> {
    let Protocol::Consumer(consumer) = &mut group.protocol else {
        return Err(GroupError::GroupIdNotFound);
    };
    let refused = staying.filter(|_| group.writer.is_failing());
    if let Some(member) = refused.and_then(|id| consumer.members.get(id)) {
        member.restart_session(&group.id, context);
        if context.timers.is_set(&member.step_timer(&group.id)) {
            member.restart_step(&group.id, context);
        }
    }
    if consumer.is_dead || refused.is_some() {
        return Err(GroupError::CoordinatorNotAvailable);
    }
    Ok(consumer)
}
