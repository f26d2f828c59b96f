//! Handles Heartbeat requests for classic groups.
//!
//! Rules: G-40, G-43.

use super::group::ClassicGroup;
use crate::context::Context;
use crate::error::GroupError;
use crate::query::GroupState;
use crate::request::HeartbeatRequest;

/// Handles a heartbeat for an existing group. A valid heartbeat renews the session, even if the
/// response is REBALANCE_IN_PROGRESS.
pub(crate) fn heartbeat(
    group: &ClassicGroup,
    context: &mut Context<'_>,
    request: &HeartbeatRequest,
) -> Result<(), GroupError> {
    if group.state() == GroupState::Dead {
        return Err(GroupError::CoordinatorNotAvailable);
    }
    group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
    if !group.is_current(&request.member_id, request.generation_id) {
        return Err(GroupError::IllegalGeneration);
    }
    if let Some(member) = group.members.get(&*request.member_id) {
        context.restart_session(&group.id, member);
    }
    match group.state() {
        GroupState::PreparingRebalance => Err(GroupError::RebalanceInProgress),
        GroupState::CompletingRebalance | GroupState::Stable => Ok(()),
        _ => Err(GroupError::UnknownMemberId),
    }
}
