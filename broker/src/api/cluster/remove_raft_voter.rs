//! RemoveRaftVoter (81). As in DescribeQuorum, the directory id field holds the voter's raft id.

use strandline_types::BrokerId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use crate::api::context::RequestContext;
use crate::api::refusals::Refusal;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: RemoveRaftVoterRequest,
) -> RemoveRaftVoterResponse {
    let broker = &context.broker;
    let is_other = |id: &strandline_wire::StrBytes| id.as_str() != broker.cluster_id;
    let refuse = |code, why: &str| request.refusal(context.version(), code, why);
    if request.cluster_id.as_ref().is_some_and(is_other) {
        let why = format!("this is cluster {}", broker.cluster_id);
        return refuse(ErrorCode::InconsistentClusterId, &why);
    }
    if request.voter_id < 0 || request.voter_directory_id.is_nil() {
        let why = "the request needs a node id and a directory id";
        return refuse(ErrorCode::InvalidRequest, why);
    }
    let (raft_id, _) = request.voter_directory_id.as_u64_pair();
    let removed = broker
        .metadata
        .remove_voter(BrokerId(request.voter_id), raft_id);
    match removed.await {
        Ok(()) => RemoveRaftVoterResponse::default(),
        Err(error) => refuse(error_codes::for_metadata(&error), &error.to_string()),
    }
}
