//! Serves `strandline top` and `strandline clients`, through this broker's console. Rules: OC-2, OC-3.

use strandline_calls::Refusal;
use strandline_reports::clients::{ClientQuery, Clients, Connections, Disconnection, Selection};
use strandline_types::AclOperation::Describe;
use strandline_types::Resource;

use crate::api::calls::commands::require;
use crate::api::context::RequestContext;

pub(super) async fn describe(
    context: &RequestContext,
    query: ClientQuery,
) -> Result<Clients, Refusal> {
    if let Some(topic) = &query.topic {
        require(context, Describe, Resource::topic(topic), "")?;
    }
    let may_describe = |topic: &str| context.may_quietly(Describe, Resource::topic(topic));
    context
        .broker
        .running_console()?
        .clients(query, may_describe)
        .await
}

pub(super) async fn list(
    context: &RequestContext,
    selection: Selection,
) -> Result<Connections, Refusal> {
    Ok(context
        .broker
        .running_console()?
        .connections(selection)
        .await)
}

pub(super) async fn disconnect(
    context: &RequestContext,
    request: Disconnection,
) -> Result<Connections, Refusal> {
    let sender = context.client.peer;
    context
        .broker
        .running_console()?
        .disconnect(request, sender)
        .await
}
