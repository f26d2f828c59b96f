//! AddRaftVoter (80). As in a Kafka with `controller.quorum.voters`, that setting names the voters,
//! so a valid request gets UNSUPPORTED_VERSION.

use strandline_wire::ErrorCode;
use strandline_wire::messages::{AddRaftVoterRequest, AddRaftVoterResponse};

use crate::api::context::RequestContext;
use crate::api::refusals::Refusal;

pub(crate) async fn handle(
    context: &RequestContext,
    request: AddRaftVoterRequest,
) -> AddRaftVoterResponse {
    let cluster_id = &context.broker.cluster_id;
    let refuse = |code, why: &str| request.refusal(context.version(), code, why);
    if request
        .cluster_id
        .as_ref()
        .is_some_and(|id| id.as_str() != cluster_id)
    {
        let why = format!("this is cluster {cluster_id}");
        return refuse(ErrorCode::InconsistentClusterId, &why);
    }
    if request.voter_id < 0 || request.voter_directory_id.is_nil() || request.listeners.is_empty() {
        let why = "the request needs a node id, a directory id and a controller listener";
        return refuse(ErrorCode::InvalidRequest, why);
    }
    let why = "a request cannot add a voter: list the node in controller.quorum.voters and start \
               it, and it joins the quorum by itself";
    refuse(ErrorCode::UnsupportedVersion, why)
}
