//! The four delegation token APIs (38 to 41). Strandline has no tokens, so it responds like a Kafka
//! without `delegation.token.secret.key`.

use strandline_types::{AclOperation, Principal, Resource, ResourceType};
use strandline_wire::ErrorCode;
use strandline_wire::messages as m;

use crate::api::context::{RequestContext, text};
use crate::api::refusals::Refusal;

const USER: &str = "User";

pub(crate) async fn renew(
    context: &RequestContext,
    request: m::RenewDelegationTokenRequest,
) -> m::RenewDelegationTokenResponse {
    refuse(context, &request)
}

pub(crate) async fn expire(
    context: &RequestContext,
    request: m::ExpireDelegationTokenRequest,
) -> m::ExpireDelegationTokenResponse {
    refuse(context, &request)
}

pub(crate) async fn describe(
    context: &RequestContext,
    request: m::DescribeDelegationTokenRequest,
) -> m::DescribeDelegationTokenResponse {
    refuse(context, &request)
}

fn refuse<R: Refusal>(context: &RequestContext, request: &R) -> R::Response {
    let code = match is_authenticated(context) {
        true => ErrorCode::DelegationTokenAuthDisabled,
        false => ErrorCode::DelegationTokenRequestNotAllowed,
    };
    request.refusal(context.version(), code, "")
}

pub(crate) async fn create(
    context: &RequestContext,
    request: m::CreateDelegationTokenRequest,
) -> m::CreateDelegationTokenResponse {
    let requester = context.client.principal.name();
    let kind = request.owner_principal_type.as_deref().unwrap_or_default();
    let owner = match request.owner_principal_name.as_deref() {
        None | Some("") => (USER, requester),
        Some(name) => (kind, name),
    };
    let may_create = || {
        let name = format!("{}:{}", owner.0, owner.1);
        let kind = ResourceType::User;
        context.may(AclOperation::CreateTokens, Resource { kind, name: &name })
    };
    let mut renewers = request.renewers.iter();
    let code = if !is_authenticated(context) {
        ErrorCode::DelegationTokenRequestNotAllowed
    } else if owner != (USER, requester) && !may_create() {
        ErrorCode::DelegationTokenAuthorizationFailed
    } else if renewers.any(|renewer| renewer.principal_type.as_str() != USER) {
        ErrorCode::InvalidPrincipalType
    } else {
        ErrorCode::DelegationTokenAuthDisabled
    };
    let mut response = request.refusal(context.version(), code, "");
    response.principal_type = text(owner.0);
    response.principal_name = text(owner.1);
    if context.version() >= 3 {
        response.token_requester_principal_type = text(USER);
        response.token_requester_principal_name = text(requester);
    }
    response
}

/// Returns `true` if the client has logged in or has presented a certificate.
fn is_authenticated(context: &RequestContext) -> bool {
    context.client.principal != Principal::anonymous()
}
