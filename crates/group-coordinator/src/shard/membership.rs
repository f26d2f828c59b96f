//! Routes JoinGroup, SyncGroup, Heartbeat and LeaveGroup requests to their group.
//!
//! Rules: G-1, G-42.

use super::GroupShard;
use crate::classic;
use crate::error::GroupError;
use crate::group::get_or_insert;
use crate::reply::Effects;
use crate::reply::{LeaveReply, LeaveReplyMember, Reply, SyncReply};
use crate::request::{HeartbeatRequest, JoinRequest, LeaveRequest, SyncRequest};
use strandline_coordinator::{MAX_TEXT_BYTES, RequestId};

/// Length of the dash and UUID that follow the client id or instance id in a generated member id.
const MEMBER_ID_SUFFIX_BYTES: usize = 37;

/// Maximum protocols per member, which limits the cost of finding a common protocol. Real clients
/// list one to three.
const MAX_PROTOCOLS: usize = 100;

impl GroupShard {
    pub(super) fn join(
        &mut self,
        id: RequestId,
        request: JoinRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let group_id = request.group_id.clone();
        get_or_insert(&mut self.groups, &group_id);
        self.with_classic(&group_id, now_ms, effects, |group, context| {
            classic::join(group, context, id, request);
        });
    }

    /// Validates a JoinGroup before a group is created for it.
    pub(super) fn check_join(&self, request: &JoinRequest) -> Result<(), GroupError> {
        let range = self.config.min_session_timeout_ms..=self.config.max_session_timeout_ms;
        if !range.contains(&request.session_timeout_ms) {
            return Err(GroupError::InvalidSessionTimeout);
        }
        let instance_id = request.group_instance_id.as_deref();
        let texts = [
            &*request.client_id,
            &request.client_host,
            &request.protocol_type,
        ];
        if request.protocols.len() > MAX_PROTOCOLS {
            return Err(GroupError::InvalidRequest);
        }
        let names = request.protocols.iter().map(|(name, _)| &**name);
        let is_too_long = |text: &str| text.len() > MAX_TEXT_BYTES - MEMBER_ID_SUFFIX_BYTES;
        if texts
            .into_iter()
            .chain(instance_id)
            .chain(names)
            .any(is_too_long)
            || request.member_id.len() > MAX_TEXT_BYTES
        {
            return Err(GroupError::InvalidRequest);
        }
        if self.groups.contains_key(&*request.group_id) {
            return Ok(());
        }
        if !request.member_id.is_empty() {
            return Err(GroupError::UnknownMemberId);
        }
        if request.protocol_type.is_empty() || request.protocols.is_empty() {
            return Err(GroupError::InconsistentGroupProtocol);
        }
        Ok(())
    }

    pub(super) fn sync(
        &mut self,
        id: RequestId,
        request: SyncRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let group_id = request.group_id.clone();
        let found = self.with_classic(&group_id, now_ms, effects, |group, context| {
            classic::sync(group, context, id, request);
        });
        if found.is_none() {
            effects.reply(
                id,
                Reply::Sync(SyncReply::failed(GroupError::UnknownMemberId)),
            );
        }
    }

    pub(super) fn heartbeat(
        &mut self,
        id: RequestId,
        request: &HeartbeatRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let outcome = self.with_classic(&request.group_id, now_ms, effects, |group, context| {
            classic::heartbeat(group, context, request)
        });
        let outcome = outcome.unwrap_or(Err(GroupError::UnknownMemberId));
        effects.reply(id, Reply::Heartbeat(outcome));
    }

    pub(super) fn leave(
        &mut self,
        id: RequestId,
        request: LeaveRequest,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let group_id = request.group_id.clone();
        let reply = if self.groups.contains_key(&*group_id) {
            self.with_classic(&group_id, now_ms, effects, |group, context| {
                classic::leave(group, context, request)
            })
        } else {
            Some(leave_unknown_group(request))
        };
        effects
            .replies
            .extend(reply.map(|reply| (id, Reply::Leave(reply))));
    }
}

/// Returns UNKNOWN_MEMBER_ID for every member, because the group does not exist (G-42).
fn leave_unknown_group(request: LeaveRequest) -> LeaveReply {
    let members = request.members.into_iter().map(|leaving| LeaveReplyMember {
        member_id: leaving.member_id,
        group_instance_id: leaving.group_instance_id,
        error: Some(GroupError::UnknownMemberId),
    });
    LeaveReply {
        error: None,
        members: members.collect(),
    }
}
