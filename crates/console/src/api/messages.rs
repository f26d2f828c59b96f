//! Starts searches, live tails and exports. All of them need READ on the topic.

use std::sync::Arc;

use axum::http::header;
use axum::response::{IntoResponse, Response};
use strandline_client::only;
use strandline_node::cursor::Cursor;
use strandline_types::{AclOperation, Offset};

use crate::api::call::{Call, done};
use crate::api::paging;
use crate::error::{ErrorKind, Result, json};
use crate::kafka::partitions::Partitions;
use crate::model::messages::{Message, ScanQuery};
use crate::scan::export::Export;
use crate::scan::filter::Filter;
use crate::scan::output::{Output, Stream};
use crate::scan::range::Selection;
use crate::scan::reader::Reader;
use crate::scan::search::{Matches, Search};
use crate::scan::tail::Tail;

const MAX_VALUE_BYTES: usize = 4 << 20;

/// Streams the first or the last matches in a range, merged by time. Disconnect to cancel.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/messages", tag = "messages",
    params(("topic" = String, Path), ScanQuery),
    responses((status = 200, description = "OK", body = crate::model::messages::Event, content_type = "application/x-ndjson")),
))]
pub(super) async fn search_messages(call: Call) -> Result<Response> {
    let query: ScanQuery = call.query()?;
    refuse_if(query.dry_run.is_some(), "dry_run")?;
    let limit = paging::rows("limit", query.limit)?;
    let (reader, stream) = open(&call, Some(&query)).await?;
    let selection = Selection::of(&query, &reader.partitions, call.now_ms())?;
    let search = Search {
        reader,
        selection,
        limit,
        is_backward: query.newest_first == Some(true),
    };
    Ok(stream.respond(call.proof, Box::pin(search.run())))
}

/// Streams the matches that arrive after the response's headers. It takes no range.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/tail", tag = "messages",
    params(("topic" = String, Path), ScanQuery),
    responses((status = 200, description = "OK", body = crate::model::messages::Event, content_type = "application/x-ndjson")),
))]
pub(super) async fn tail_messages(call: Call) -> Result<Response> {
    let query = without_pages(&call)?;
    refuse_if(
        query.from.is_some() || query.to.is_some() || query.dry_run.is_some(),
        "from, to or dry_run",
    )?;
    let (reader, stream) = open(&call, Some(&query)).await?;
    let selection = Selection::of(&query, &reader.partitions, call.now_ms())?;
    let tail = Tail::begin(reader, &selection.indexes, query.partitions.is_none()).await?;
    Ok(stream.respond(call.proof, Box::pin(tail.run())))
}

/// Downloads the matches as JSON lines for `strandline produce --json`. A failure aborts the transfer.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/export", tag = "messages",
    params(("topic" = String, Path), ScanQuery),
    responses((status = 200, description = "OK", body = String, content_type = "application/x-ndjson")),
))]
pub(super) async fn export_messages(call: Call) -> Result<Response> {
    let query = without_pages(&call)?;
    let (reader, stream) = open(&call, Some(&query)).await?;
    let selection = Selection::of(&query, &reader.partitions, call.now_ms())?;
    let file = format!(
        "attachment; filename=\"{}.jsonl\"",
        reader.partitions.topic.name()
    );
    let export = Export::begin(reader, selection).await?;
    if query.dry_run == Some(true) {
        return Ok(done());
    }
    Ok((
        [(header::CONTENT_DISPOSITION, file)],
        stream.respond(call.proof, Box::pin(export.run())),
    )
        .into_response())
}

/// Returns one message with up to 4 MiB of its value, whatever became of its transaction.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/partitions/{partition}/messages/{offset}", tag = "messages",
    params(("topic" = String, Path), ("partition" = i64, Path), ("offset" = i64, Path)),
    responses((status = 200, description = "OK", body = Message)),
))]
pub(super) async fn get_message(call: Call) -> Result<Response> {
    let (reader, _) = open(&call, None).await?;
    let offset = call.path.get(2).and_then(|it| it.parse::<Offset>().ok());
    let offset = offset.ok_or_else(|| ErrorKind::Invalid.with("the offset must be a number"))?;
    let index = only(
        reader
            .partitions
            .choose(call.path.get(1).map(String::as_str))?,
    )?;
    let bounds = only(reader.partitions.bounds(&[index]).await?)?;
    let mut found = Matches {
        limit: 1,
        disk_start: bounds.disk_start,
        value_bytes: Some(MAX_VALUE_BYTES),
        ..Matches::default()
    };
    if (bounds.start..bounds.end).contains(&offset) {
        let mut cursor = Cursor {
            next: offset,
            end: offset + 1,
            times: i64::MIN..=i64::MAX,
        };
        reader.read(index, &mut cursor, 1, &mut found).await?;
    }
    let missing = || {
        ErrorKind::NotFound.with(format!(
            "{} has no record at offset {offset}",
            reader.partitions.title(index)
        ))
    };
    let message: &Message = found.messages.front().ok_or_else(missing)?;
    Ok(json(message))
}

async fn open(call: &Call, query: Option<&ScanQuery>) -> Result<(Reader, Stream)> {
    let partitions = Partitions {
        client: call.client.clone(),
        topic: Arc::clone(call.topic(call.topic_name(), AclOperation::Read)?),
        is_committed: query.is_some_and(|it| it.uncommitted != Some(true)),
    };
    let filter = query.map_or(Ok(None), Filter::of)?.map(Arc::new);
    let (output, stream) = Output::open(&call.console).await?;
    Ok((
        Reader {
            partitions,
            output,
            filter,
            began: call.client.node.host.clock.instant(),
        },
        stream,
    ))
}

fn without_pages(call: &Call) -> Result<ScanQuery> {
    let query: ScanQuery = call.query()?;
    refuse_if(
        query.limit.is_some() || query.cursor.is_some() || query.newest_first == Some(true),
        "limit, cursor or newest_first",
    )?;
    Ok(query)
}

fn refuse_if(is_given: bool, names: &str) -> Result<()> {
    match is_given {
        true => Err(ErrorKind::Invalid.with(format!("this route does not take {names}"))),
        false => Ok(()),
    }
}
