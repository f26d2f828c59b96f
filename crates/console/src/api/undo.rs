//! Lists and undoes deletions, lowered retentions and compactions, with the requests and the words of `strandline undelete`.

use std::time::Duration;

use axum::response::Response;
use strandline_calls::commands::{ListRewinds, ListUndo, Undelete, Undo};
use strandline_calls::history::{Cause, Undoable};
use strandline_client::{Client as _, RequestMode, To, calls, rewinds};
use strandline_hosting::registry_warning;
use strandline_reports::undo::{self, Restored};

use crate::api::call::{Call, done};
use crate::api::named_topics::undone_topic;
use crate::error::{ErrorKind, Result, json};
use crate::model::topics::{UndoCause, UndoEntry, UndoRequest};

/// How long a restore waits for the partitions to report what they lack. The whole request has 30 s.
const MAX_WAIT: Duration = Duration::from_secs(10);

/// Lists the changes that can be undone.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/undo", tag = "undo",
    responses((status = 200, description = "OK", body = Vec<UndoEntry>)),
))]
pub(super) async fn list_undoable(call: Call) -> Result<Response> {
    let entries = entries(&call, None)
        .await?
        .into_iter()
        .map(|entry| UndoEntry {
            id: id_of(&entry),
            cause: match entry.cause {
                Cause::Deletion => UndoCause::Deletion,
                Cause::LoweredRetention if entry.starts_compaction => UndoCause::Compaction,
                Cause::LoweredRetention => UndoCause::LoweredRetention,
                Cause::LoweredRetentionOfCompacted => UndoCause::LoweredRetentionOfCompacted,
            },
            change: undo::change(&entry),
            effect: undo::effect(&entry),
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

/// Restores a deleted topic, or takes back a lowered retention or a compaction.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/undo", tag = "undo",
    request_body = UndoRequest,
    responses(
        (status = 200, description = "Done, with the header Prefer: return=representation", body = crate::model::lists::Notes),
        (status = 204, description = "Done"),
    ),
))]
pub(super) async fn undo_change(call: Call) -> Result<Response> {
    let request: UndoRequest = call.json()?;
    // Only the list of one topic names the groups that may have skipped records.
    let named = match undone_topic(&request.id, &call.image) {
        Some(topic) => entries(&call, Some(topic)).await?,
        None => Vec::new(),
    };
    let entry = named.into_iter().find(|entry| id_of(entry) == request.id);
    let mut entry = entry.ok_or_else(|| {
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
    let restore = Undelete(Undo {
        key: entry.key,
        name: name.clone(),
        accepts_loss: request.accept_loss == Some(true),
    });
    if !call.wants_notes() {
        send(&call, restore).await?;
        return Ok(done());
    }
    let text = if entry.cause == Cause::LoweredRetention {
        send(&call, restore).await?;
        undo::restored_settings(&entry)
    } else {
        let stamp = send(&call, ListRewinds(i64::MAX)).await?.last_stamp;
        send(&call, restore).await?;
        let loading = rewinds::await_topic(&call.client, &name, stamp, MAX_WAIT).await;
        let restored = Restored {
            name: &name,
            rewound: &loading.rewound,
            is_loaded: loading.is_done,
            registry_warning,
        };
        restored.report(&mut entry)
    };
    Ok(call.done_with(text.lines().map(|line| line.trim().to_owned()).collect()))
}

fn id_of(entry: &Undoable) -> String {
    let kind = if entry.cause == Cause::LoweredRetention {
        "retention"
    } else {
        "topic"
    };
    format!("{kind}.{}", entry.topic_id)
}

async fn entries(call: &Call, topic: Option<&str>) -> Result<Vec<Undoable>> {
    // The request needs the controller.
    if call.image.undo().windows().next().is_none() {
        return Ok(Vec::new());
    }
    let mut entries = send(call, ListUndo(topic.map(str::to_owned))).await?;
    entries.retain(|entry| !entry.is_purging);
    Ok(entries)
}

async fn send<C>(call: &Call, command: C) -> Result<C::Reply>
where
    C: strandline_calls::Call,
{
    let level = call.client.metadata_level(To::Any).await?;
    Ok(calls::send(&call.client, To::Any, &command, RequestMode::Plain, level).await??)
}
