//! Lists and undoes deletions and lowered retentions, with the requests of `strandline undelete`.

use axum::response::Response;
use strandline_client::{RequestMode, To, calls};
use strandline_metadata::METADATA_VERSION;
use strandline_node::call::commands::{ListUndo, Undelete, Undo};
use strandline_node::history_messages::{Cause, Undoable};

use crate::api::call::{Call, done};
use crate::error::{ErrorKind, Result, json};
use crate::model::topics::{UndoCause, UndoEntry, UndoRequest};

/// Lists the changes that can be undone.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/undo", tag = "undo",
    responses((status = 200, description = "OK", body = Vec<UndoEntry>)),
))]
pub(super) async fn list_undoable(call: Call) -> Result<Response> {
    let entries = entries(&call).await?.into_iter().map(|entry| UndoEntry {
        id: id_of(&entry),
        cause: match entry.cause {
            Cause::Deletion => UndoCause::Deletion,
            Cause::LoweredRetention => UndoCause::LoweredRetention,
            Cause::LoweredRetentionOfCompacted => UndoCause::LoweredRetentionOfCompacted,
        },
        topic: entry.topic,
        since_ms: entry.since_ms,
        until_ms: entry.until_ms,
        records: entry.offsets.map(|all| {
            all.iter()
                .map(|range| (range.end - range.start).max(0))
                .sum()
        }),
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
        .find(|entry| id_of(entry) == request.id);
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
    let key = entry.key;
    send(
        &call,
        Undelete(Undo {
            key,
            name,
            accepts_loss: false,
        }),
    )
    .await?;
    Ok(done())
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
    let mut entries = send(call, ListUndo(None)).await?;
    entries.retain(|entry| !entry.is_purging);
    Ok(entries)
}

async fn send<C>(call: &Call, command: C) -> Result<C::Reply>
where
    C: strandline_node::call::Call,
{
    let level = call.image.features().level(METADATA_VERSION);
    Ok(calls::send(&call.client, To::Any, &command, RequestMode::Plain, level).await??)
}
