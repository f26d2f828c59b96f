//! Lists and undoes deletions and lowered retentions, with the requests of `strandline undelete`.

use axum::response::Response;
use serde::de::DeserializeOwned;
use strandline_client::{Client, To};
use strandline_node::history_messages::{Cause, HISTORY_TAG, Refusal, Request, Undoable};
use strandline_wire::messages::CreateTopicsRequest;

use crate::api::call::{Call, done};
use crate::error::{ErrorKind, Result, json, unavailable};
use crate::model::topics::{UndoCause, UndoEntry, UndoRequest};

/// Lists the changes that can be undone.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/undo", tag = "undo",
    responses((status = 200, description = "OK", body = Vec<UndoEntry>)),
))]
pub(super) async fn list_undoable(call: Call) -> Result<Response> {
    let entries = entries(&call).await?.into_iter().map(|it| UndoEntry {
        id: id_of(&it),
        cause: match it.cause {
            Cause::Deletion => UndoCause::Deletion,
            Cause::LoweredRetention => UndoCause::LoweredRetention,
            Cause::LoweredRetentionOfCompacted => UndoCause::LoweredRetentionOfCompacted,
        },
        topic: it.topic,
        since_ms: it.since_ms,
        until_ms: it.until_ms,
        records: it
            .offsets
            .map(|all| all.iter().map(|it| (it.end - it.start).max(0)).sum()),
    });
    Ok(json(&Vec::from_iter(entries)))
}

/// Restores a deleted topic, or the records that a lowered retention has removed.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/undo", tag = "undo",
    request_body = UndoRequest,
    responses((status = 204, description = "Done")),
))]
pub(super) async fn undo_change(call: Call) -> Result<Response> {
    let request: UndoRequest = call.json()?;
    let entry = entries(&call)
        .await?
        .into_iter()
        .find(|it| id_of(it) == request.id);
    let entry = entry.ok_or_else(|| {
        ErrorKind::NotFound
            .with("no such change can be undone: its records may be restored or purged")
    })?;
    let name = request.name.unwrap_or_else(|| entry.topic.clone());
    if entry.cause == Cause::LoweredRetention {
        if name != entry.topic {
            return Err(ErrorKind::Invalid.with("these records can only return to their own topic"));
        }
    } else if call.may_see(&name) && call.image.topics().by_name(&name).is_some() {
        return Err(
            ErrorKind::Conflict.with(format!("topic {name} already exists: choose another name"))
        );
    }
    send(
        &call,
        &Request::Undo {
            key: entry.key,
            name,
        },
    )
    .await
    .map(|()| done())
}

fn id_of(entry: &Undoable) -> String {
    let kind = if entry.cause == Cause::LoweredRetention {
        "retention"
    } else {
        "topic"
    };
    format!("{kind}.{}", entry.topic_id)
}

async fn entries(call: &Call) -> Result<Vec<Undoable>> {
    // The request needs the controller.
    if call.image.undo().windows().next().is_none() {
        return Ok(Vec::new());
    }
    let mut entries: Vec<Undoable> = send(call, &Request::ListUndo(None)).await?;
    entries.retain(|it| !it.is_purging);
    Ok(entries)
}

async fn send<T: DeserializeOwned>(call: &Call, request: &Request) -> Result<T> {
    let field = serde_json::to_vec(request).map_err(unavailable)?;
    let request =
        CreateTopicsRequest::default().with_unknown_tagged_field(HISTORY_TAG, field.into());
    let mut response = call.client.send(To::Any, &request).await?;
    let field = response
        .unknown_tagged_fields
        .remove(&HISTORY_TAG)
        .unwrap_or_default();
    match serde_json::from_slice(&field).map_err(unavailable)? {
        Ok(reply) => Ok(reply),
        Err(Refusal::Denied(why)) => Err(ErrorKind::Denied.with(why)),
        Err(Refusal::Invalid(why)) => Err(ErrorKind::Invalid.with(why)),
        Err(Refusal::Unavailable(why)) => Err(unavailable(why)),
    }
}
