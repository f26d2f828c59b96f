//! Copies a record, or its start, into a message of the API.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use strandline_records::Record;
use strandline_schemas::Texts;

use crate::model::messages::{Data, Header, Message};

/// The bytes of a value in a list of messages.
pub(crate) const PREVIEW_BYTES: usize = 4096;
/// What a header needs in memory beside its text.
const HEADER_BYTES: usize = 64;

/// The key, and all headers together, each get a quarter of `value_bytes`.
pub(crate) fn message(
    partition: i32,
    record: &Record,
    texts: Texts,
    is_cold: bool,
    value_bytes: usize,
) -> Message {
    let mut is_truncated = false;
    let mut part = |bytes: &[u8], room: &mut usize| {
        let shown = bytes.len().min(*room);
        is_truncated |= shown < bytes.len();
        *room -= shown;
        data(bytes, shown)
    };
    let mut key = record
        .key
        .as_ref()
        .map(|key| part(key, &mut (value_bytes / 4)));
    let mut value = record
        .value
        .as_ref()
        .map(|value| part(value, &mut { value_bytes }));
    let mut room = value_bytes / 4;
    let headers = Vec::from_iter(record.headers.iter().map_while(|(key, value)| {
        room = room.checked_sub(HEADER_BYTES)?;
        Some(Header {
            key: part(key, &mut room),
            value: value.as_ref().map(|value| part(value, &mut room)),
        })
    }));
    for ((data, room), text) in [(&mut key, value_bytes / 4), (&mut value, value_bytes)]
        .into_iter()
        .zip(texts)
    {
        match (data, text) {
            (Some(data), Some(Ok(json))) => {
                is_truncated |= json.len() > room;
                data.decoded = Some(json[..json.floor_char_boundary(room)].to_owned());
            }
            (Some(data), Some(Err(why))) => data.decode_error = Some(why.to_string()),
            _ => {}
        }
    }
    Message {
        is_truncated: is_truncated || headers.len() < record.headers.len(),
        offset: record.offset,
        timestamp: record.timestamp,
        partition,
        key,
        value,
        headers,
        is_cold,
    }
}

/// Estimates a record's size in memory.
pub(crate) fn size(record: &Record) -> usize {
    let headers = record.headers.iter().map(|(key, value)| {
        HEADER_BYTES + key.len() + value.as_ref().map_or(0, |value| value.len())
    });
    headers
        .chain(
            record
                .key
                .iter()
                .chain(&record.value)
                .map(|bytes| bytes.len()),
        )
        .sum::<usize>()
        + size_of::<Record>()
}

fn data(bytes: &[u8], shown: usize) -> Data {
    let text = str::from_utf8(bytes)
        .ok()
        .map(|text| text[..text.floor_char_boundary(shown)].to_owned());
    Data {
        base64: text
            .is_none()
            .then(|| BASE64_STANDARD.encode(&bytes[..shown])),
        text,
        decoded: None,
        decode_error: None,
        bytes: bytes.len(),
    }
}
