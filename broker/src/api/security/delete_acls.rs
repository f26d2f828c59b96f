//! DeleteAcls (31). Rule: Q-46.

use strandline_types::Acl;
use strandline_wire::ErrorCode;
use strandline_wire::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use strandline_wire::messages::{DeleteAclsRequest, DeleteAclsResponse};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::security::acl_filter::{self, NO_AUTHORIZER, UNKNOWN_ID};
use crate::api::security::lockout;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DeleteAclsRequest,
) -> DeleteAclsResponse {
    if context.authorizer().is_none() {
        return failed(&request, ErrorCode::SecurityDisabled, NO_AUTHORIZER);
    }
    let parsed: Vec<_> = request.filters.iter().map(acl_filter::parse).collect();
    let filters: Vec<_> = parsed.iter().flatten().cloned().collect();
    if let Err((code, why)) = lockout::check_acls(context, &[], &filters).await {
        return failed(&request, code, &why);
    }
    let mut deleted = match context.broker.metadata.delete_acls(filters).await {
        Ok(deleted) => deleted.into_iter(),
        Err(e) => return failed(&request, error_codes::for_metadata(&e), &e.to_string()),
    };
    let results = parsed.iter().map(|filter| {
        if filter.is_none() {
            return error(ErrorCode::InvalidRequest, UNKNOWN_ID);
        }
        let acls = deleted.next().into_iter().flatten().map(matching);
        DeleteAclsFilterResult::default()
            .with_error_message(None)
            .with_matching_acls(acls.collect())
    });
    DeleteAclsResponse::default().with_filter_results(results.collect())
}

pub(crate) fn failed(
    request: &DeleteAclsRequest,
    code: ErrorCode,
    why: &str,
) -> DeleteAclsResponse {
    DeleteAclsResponse::default().with_filter_results(vec![error(code, why); request.filters.len()])
}

fn matching(Acl { pattern, entry }: Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(pattern.kind.id())
        .with_resource_name(text(pattern.name))
        .with_pattern_type(pattern.pattern_type.id())
        .with_principal(text(entry.principal))
        .with_host(text(entry.host))
        .with_operation(entry.operation.id())
        .with_permission_type(entry.permission.id())
}

fn error(code: ErrorCode, why: &str) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult::default()
        .with_error_code(code.code())
        .with_error_message(some_text(why))
}
