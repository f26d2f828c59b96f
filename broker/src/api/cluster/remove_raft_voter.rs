//! RemoveRaftVoter (81). As in DescribeQuorum, the directory id field holds the voter's raft id.

use strandline_types::BrokerId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: RemoveRaftVoterRequest,
) -> RemoveRaftVoterResponse {
    let broker = &context.broker;
    let is_other = |id: &strandline_wire::StrBytes| id.as_str() != broker.cluster_id;
    if request.cluster_id.as_ref().is_some_and(is_other) {
        return RemoveRaftVoterResponse::default()
            .with_error_code(ErrorCode::InconsistentClusterId.code())
            .with_error_message(some_text(format!("this is cluster {}", broker.cluster_id)));
    }
    if request.voter_id < 0 || request.voter_directory_id.is_nil() {
        return RemoveRaftVoterResponse::default()
            .with_error_code(ErrorCode::InvalidRequest.code())
            .with_error_message(some_text("the request needs a node id and a directory id"));
    }
    let (raft_id, _) = request.voter_directory_id.as_u64_pair();
    let removed = broker
        .metadata
        .remove_voter(BrokerId(request.voter_id), raft_id);
    match removed.await {
        Ok(()) => RemoveRaftVoterResponse::default(),
        Err(error) => RemoveRaftVoterResponse::default()
            .with_error_code(error_codes::for_metadata(&error).code())
            .with_error_message(some_text(error.to_string())),
    }
}
