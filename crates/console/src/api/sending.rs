//! Sends a record, or the failed record of a dead letter. Both need WRITE on the receiving topic.

use axum::response::Response;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use strandline_client::partitioner;
use strandline_hosting::topic_config;
use strandline_records::Record;
use strandline_types::AclOperation::{Read, Write};
use strandline_types::Resource;

use crate::api::call::Call;
use crate::api::messages;
use crate::dead_letter::DeadLetter;
use crate::error::{ApiError, ErrorKind, Result, json};
use crate::kafka::produce;
use crate::model::sending::{Content, NewMessage, Resend, ResendPreview, Sent};
use crate::scan::preview::{self, PREVIEW_BYTES};

const DOUBT: &str = "the record at this offset is newer than its dead letter, so it may be another one: the topic was recreated or restored, or its producer's clock is ahead";

const FOREIGN: &str = "this topic lacks errors.deadletterqueue.group.enable, so a producer has written this letter, and no broker";
const CHANGED: &str = "the record at this offset differs from the letter's copy, so a producer may have written this letter";

/// Writes one record, and responds once all in-sync replicas have it. A repeated request writes it again.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/topics/{topic}/messages", tag = "messages",
    params(("topic" = String, Path)),
    request_body = NewMessage,
    responses((status = 200, description = "OK", body = Sent)),
))]
pub(super) async fn send_message(call: Call) -> Result<Response> {
    let new = call.json::<NewMessage>()?;
    let mut headers = Vec::new();
    for header in new.headers.into_iter().flatten() {
        headers.push((header.key.into(), bytes("a header", header.value)?));
    }
    let record = Record {
        offset: 0,
        timestamp: call.now_ms(),
        key: bytes("the key", new.key)?,
        value: bytes("the value", new.value)?,
        headers,
    };
    send(&call, call.topic_name(), new.partition, record).await
}

/// Shows the failed record of a dead letter. Without a copy in the letter, this needs READ on the record's topic.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/partitions/{partition}/messages/{offset}/resend", tag = "messages",
    params(("topic" = String, Path), ("partition" = i64, Path), ("offset" = i64, Path)),
    responses((status = 200, description = "OK", body = ResendPreview)),
))]
pub(super) async fn preview_resend(call: Call) -> Result<Response> {
    Ok(json(&failed_record(&call).await?.0))
}

/// Appends the failed record of a dead letter to its old partition, where every group reads it again. The letter stays.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/topics/{topic}/partitions/{partition}/messages/{offset}/resend", tag = "messages",
    params(("topic" = String, Path), ("partition" = i64, Path), ("offset" = i64, Path)),
    request_body = Resend,
    responses((status = 200, description = "OK", body = Sent)),
))]
pub(super) async fn resend_message(call: Call) -> Result<Response> {
    let request: Resend = call.json()?;
    let (found, mut record) = failed_record(&call).await?;
    call.topic(&found.topic, Write)?;
    if let Some(doubt) = found.doubt.filter(|_| request.accept_doubt != Some(true)) {
        return Err(ErrorKind::Conflict.with(format!(
            "{doubt}. Check it, and repeat this with accept_doubt"
        )));
    }
    // With its old time, it could expire at once.
    record.timestamp = call.now_ms();
    send(&call, &found.topic, Some(found.message.partition), record).await
}

async fn failed_record(call: &Call) -> Result<(ResendPreview, Record)> {
    let mut found = messages::addressed(call).await?;
    let failed_ms = found.record.timestamp;
    let letter = DeadLetter::of(found.record).ok_or_else(|| {
        ErrorKind::Invalid.with("this is no dead letter: its headers lack a valid __dlq.errors.topic, partition or offset")
    })?;
    let DeadLetter {
        topic,
        partition,
        offset,
        copy,
    } = letter;
    let own = call.topic(call.topic_name(), Read)?.name();
    let config = topic_config(&call.image, own, &call.client.node.host.config.get());
    let mut doubt = (!config.errors_deadletterqueue_group_enable).then_some(FOREIGN);
    let original = messages::single(call, &topic, &partition.to_string(), offset).await;
    match copy {
        Some(copy) => {
            let differs = original.is_ok_and(|original| {
                original.record.key != copy.key || original.record.value != copy.value
            });
            doubt = doubt.or(differs.then_some(CHANGED));
            found.record = Record { offset, ..copy };
        }
        None => {
            found = original.map_err(|error| ApiError {
                message: format!(
                    "the dead letter has no copy of its record, and {}",
                    error.message
                ),
                ..error
            })?;
        }
    }
    let preview = ResendPreview {
        message: preview::message(
            partition,
            &found.record,
            found.texts,
            found.is_cold,
            PREVIEW_BYTES,
        ),
        doubt: (found.record.timestamp > failed_ms)
            .then_some(DOUBT)
            .or(doubt)
            .map(str::to_owned),
        may_send: call.may_change(Write, Resource::topic(&topic)),
        topic,
    };
    Ok((preview, found.record))
}

async fn send(
    call: &Call,
    topic: &str,
    partition: Option<i32>,
    record: Record,
) -> Result<Response> {
    let to = call.partitions(topic, Write)?;
    if to.topic.name().is_internal() {
        return Err(ErrorKind::Invalid.with(format!(
            "topic {topic} is internal, and only brokers write to it"
        )));
    }
    let count = to.topic.partitions().len();
    let partition = match (partition, &record.key) {
        (Some(index), _) if to.topic.partition(index).is_some() => index,
        (Some(index), _) => {
            return Err(ErrorKind::NotFound.with(format!("topic {topic} has no partition {index}")));
        }
        (None, Some(key)) => partitioner::of_key(key, count) as i32,
        (None, None) => {
            let first = strandline_env::random::<u32>() as usize;
            let mut all = (first..first + count).map(|index| (index % count) as i32);
            all.find(|index| to.leader(*index).is_ok()).unwrap_or(0)
        }
    };
    let offset = Box::pin(produce::write(&to, partition, record)).await?;
    Ok(json(&Sent {
        topic: topic.to_owned(),
        partition,
        offset,
    }))
}

fn bytes(part: &str, content: Option<Content>) -> Result<Option<Bytes>> {
    let decoded = content.map(|content| match content {
        Content::Text(text) => Ok(text.into()),
        Content::Encoded(encoded) => BASE64_STANDARD
            .decode(String::from_iter(encoded.base64.split_whitespace()))
            .map(Bytes::from),
    });
    decoded
        .transpose()
        .map_err(|why| ErrorKind::Invalid.with(format!("{part} is not valid base64: {why}")))
}
