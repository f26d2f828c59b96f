//! UnregisterBroker (64).

use strandline_metadata::Metadata;
use strandline_types::BrokerId;
use strandline_wire::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: UnregisterBrokerRequest,
) -> UnregisterBrokerResponse {
    apply(&context.broker.metadata, &request).await
}

pub(crate) async fn apply(
    metadata: &Metadata,
    request: &UnregisterBrokerRequest,
) -> UnregisterBrokerResponse {
    let id = BrokerId(request.broker_id.0);
    match metadata.unregister_broker(id).await {
        Ok(()) => UnregisterBrokerResponse::default(),
        Err(error) => UnregisterBrokerResponse::default()
            .with_error_code(error_codes::for_metadata(&error).code())
            .with_error_message(some_text(error.to_string())),
    }
}
