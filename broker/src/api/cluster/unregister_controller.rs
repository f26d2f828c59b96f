//! UnregisterController (94).
//!
//! A controller has no registration apart from its place in the quorum. So the request removes a
//! member that does not vote yet, and leaves voters to RemoveRaftVoter.

use strandline_types::BrokerId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::{UnregisterControllerRequest, UnregisterControllerResponse};

use crate::api::context::RequestContext;
use crate::api::refusals::Refusal;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: UnregisterControllerRequest,
) -> UnregisterControllerResponse {
    let broker = &context.broker;
    let id = BrokerId(request.controller_id);
    let refuse = |code, why: String| request.refusal(context.version(), code, &why);
    let mut members = broker.metadata.describe_quorum().await.voters;
    members.retain(|member| member.node_id.unwrap_or(broker.node_id) == id);
    match members.iter().min_by_key(|member| member.votes) {
        None => refuse(
            ErrorCode::ControllerIdNotRegistered,
            format!("controller {id} is not registered: removing a voter also unregisters it"),
        ),
        Some(member) if member.votes => refuse(
            ErrorCode::InvalidRequest,
            format!("controller {id} is a voter: run `strandline quorum remove {id}`"),
        ),
        Some(learner) => match broker.metadata.remove_voter(id, learner.raft_id).await {
            Ok(()) => UnregisterControllerResponse::default(),
            Err(error) => refuse(error_codes::for_metadata(&error), error.to_string()),
        },
    }
}
