//! DeleteGroups (42). Rules: G-59.

use strandline_group_coordinator::{DeleteGroupRequest, GroupError, Reply, Request};
use strandline_types::AclOperation::Delete;
use strandline_types::Resource;
use strandline_wire::ErrorCode;
use strandline_wire::messages::DeleteGroupsRequest;
use strandline_wire::messages::delete_groups_response::{
    DeletableGroupResult, DeleteGroupsResponse,
};

use crate::api::context::RequestContext;
use crate::api::distinct::distinct;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DeleteGroupsRequest,
) -> DeleteGroupsResponse {
    let mut results = Vec::with_capacity(request.groups_names.len());
    for id in distinct(&request.groups_names, |id| id.as_str()) {
        let result = DeletableGroupResult::default().with_group_id(id.clone());
        if let Err(code) = context.require(Delete, Resource::group(id)) {
            results.push(result.with_error_code(code.code()));
            continue;
        }
        let delete = DeleteGroupRequest {
            group_id: id.as_str().to_owned(),
        };
        let outcome = match context
            .broker
            .groups
            .submit(Request::DeleteGroup(delete))
            .await
        {
            Ok(Reply::DeleteGroup(outcome)) => outcome,
            Ok(_) => Err(GroupError::UnknownServerError),
            Err(e) => Err(e),
        };
        let code = outcome
            .err()
            .map_or(ErrorCode::None, error_codes::for_group);
        results.push(result.with_error_code(code.code()));
    }
    DeleteGroupsResponse::default().with_results(results)
}
