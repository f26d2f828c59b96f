//! SaslHandshake (17) and SaslAuthenticate (36) outside a login, which `crates/net` handles. Rule: Q-21.

use strandline_wire::ErrorCode;
use strandline_wire::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};

use crate::api::context::{RequestContext, some_text};

pub(crate) async fn handle_handshake(
    _: &RequestContext,
    _: SaslHandshakeRequest,
) -> SaslHandshakeResponse {
    SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code())
}

pub(crate) async fn handle_authenticate(
    _: &RequestContext,
    _: SaslAuthenticateRequest,
) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::IllegalSaslState.code())
        .with_error_message(some_text("no login is in progress on this connection"))
}
