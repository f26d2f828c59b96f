//! CreateAcls (30). Rule: Q-46.

use strandline_metadata::RequestError;
use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};
use strandline_wire::ErrorCode;
use strandline_wire::messages::create_acls_request::AclCreation;
use strandline_wire::messages::create_acls_response::AclCreationResult;
use strandline_wire::messages::{CreateAclsRequest, CreateAclsResponse};

use crate::api::context::{RequestContext, some_text};
use crate::api::security::acl_filter::{ANY, MATCH, NO_AUTHORIZER, UNKNOWN_ID};
use crate::api::security::lockout;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: CreateAclsRequest,
) -> CreateAclsResponse {
    if context.authorizer().is_none() {
        return failed(&request, ErrorCode::SecurityDisabled, NO_AUTHORIZER);
    }
    if request.creations.iter().any(is_filter) {
        // Kafka fails the whole request with this code.
        let result = error(ErrorCode::UnknownServerError, "").with_error_message(None);
        return CreateAclsResponse::default().with_results(vec![result; request.creations.len()]);
    }
    let parsed: Vec<_> = request.creations.iter().map(parse).collect();
    let acls: Vec<_> = parsed.iter().flatten().cloned().collect();
    if let Err((code, why)) = lockout::check_acls(context, &acls, &[]).await {
        return failed(&request, code, &why);
    }
    let mut decided = match context.broker.metadata.create_acls(acls).await {
        Ok(results) => results.into_iter(),
        Err(e) => return failed(&request, error_codes::for_metadata(&e), &e.to_string()),
    };
    let results = parsed.iter().map(|acl| {
        if acl.is_none() {
            return error(ErrorCode::InvalidRequest, UNKNOWN_ID);
        }
        match decided.next().unwrap_or(Err(RequestError::Timeout)) {
            Ok(()) => AclCreationResult::default(),
            Err(e) => error(error_codes::for_metadata(&e), &e.to_string()),
        }
    });
    CreateAclsResponse::default().with_results(results.collect())
}

pub(crate) fn failed(
    request: &CreateAclsRequest,
    code: ErrorCode,
    why: &str,
) -> CreateAclsResponse {
    CreateAclsResponse::default().with_results(vec![error(code, why); request.creations.len()])
}

/// Returns `None` if an id is unknown, or is valid only in a filter.
pub(crate) fn parse(creation: &AclCreation) -> Option<Acl> {
    let pattern = ResourcePattern {
        kind: ResourceType::from_id(creation.resource_type)?,
        pattern_type: PatternType::from_id(creation.resource_pattern_type)?,
        name: creation.resource_name.to_string(),
    };
    let entry = AclEntry {
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: AclOperation::from_id(creation.operation)?,
        permission: Permission::from_id(creation.permission_type)?,
    };
    Some(Acl { pattern, entry })
}

/// Returns `true` if an id is valid only in a filter.
fn is_filter(creation: &AclCreation) -> bool {
    let kind = creation.resource_type;
    let pattern = creation.resource_pattern_type;
    pattern == MATCH || [kind, pattern, creation.operation, creation.permission_type].contains(&ANY)
}

fn error(code: ErrorCode, why: &str) -> AclCreationResult {
    AclCreationResult::default()
        .with_error_code(code.code())
        .with_error_message(some_text(why))
}
