//! Reports the load of clients, and lists and closes their connections.

use axum::response::Response;
use strandline_client::{RequestMode, To, calls};
#[cfg(test)]
use strandline_reports::clients::Connections;
use strandline_reports::clients::{ClientQuery, Dimension, Disconnect, Disconnection, Selection};
use strandline_types::AclOperation::{Alter, Describe};
use strandline_types::METADATA_VERSION;
use strandline_types::Resource;

use crate::api::call::Call;
use crate::api::paging::MAX_ROWS;
use crate::error::{ErrorKind, Result, json};
use crate::model::clients::{ClientList, ClientsQuery, ConnectionsQuery};

/// Reports the load of clients during the last 30 to 40 seconds, as `strandline top` does.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/clients", tag = "clients",
    params(ClientsQuery),
    responses((status = 200, description = "OK", body = ClientList)),
))]
pub(super) async fn list_clients(call: Call) -> Result<Response> {
    call.require(Describe, Resource::CLUSTER)?;
    let given: ClientsQuery = call.query()?;
    if let Some(topic) = &given.topic {
        call.require(Describe, Resource::topic(topic))?;
    }
    if !(1..=MAX_ROWS).contains(&given.limit.unwrap_or(1)) {
        return Err(ErrorKind::Invalid.with(format!("limit must be between 1 and {MAX_ROWS}")));
    }
    let query = ClientQuery {
        by: match &given.by {
            Some(names) => names.split(',').map(dimension).collect::<Result<_>>()?,
            None => Dimension::CLIENT.to_vec(),
        },
        selection: Selection {
            user: given.user,
            client_id: given.client_id,
            host: given.host,
        },
        topic: given.topic,
        order: given.sort.unwrap_or_default(),
        limit: given.limit,
    };
    let clients = call.console.clients(query, |topic| call.may_see(topic));
    Ok(json(&ClientList {
        clients: clients.await?,
        may_disconnect: call.may_change(Alter, Resource::CLUSTER),
    }))
}

/// Lists the open connections of clients.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/clients/connections", tag = "clients",
    params(ConnectionsQuery),
    responses((status = 200, description = "OK", body = Connections)),
))]
pub(super) async fn list_connections(call: Call) -> Result<Response> {
    call.require(Describe, Resource::CLUSTER)?;
    let given: ConnectionsQuery = call.query()?;
    let selection = Selection {
        user: given.user,
        client_id: given.client_id,
        host: given.host,
    };
    Ok(json(&call.console.connections(selection).await))
}

/// Closes the connections that have all the given names, on all brokers, and lists them. Clients usually reconnect.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/clients/disconnect", tag = "clients",
    request_body = Selection,
    responses((status = 200, description = "OK", body = Connections)),
))]
pub(super) async fn disconnect_clients(call: Call) -> Result<Response> {
    // The command's call checks the permission, and writes the audit log.
    let request = Disconnect(Disconnection {
        selection: call.json()?,
        is_dry_run: false,
    });
    let level = call.image.features().level(METADATA_VERSION);
    let reply = calls::send(&call.client, To::Any, &request, RequestMode::Plain, level);
    Ok(json(&reply.await??))
}

fn dimension(name: &str) -> Result<Dimension> {
    serde_json::from_value(name.into()).map_err(|_| {
        ErrorKind::Invalid.with("by takes user, client_id, host and topic, separated by commas")
    })
}
