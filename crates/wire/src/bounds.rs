//! Validates a message body before `kafka-protocol` decodes it. Rules: W-4, W-12.
//!
//! The decoder allocates as many elements as a length field claims, so ten bytes can request
//! hundreds of gigabytes. [`check_body`] walks the body using its schema and rejects:
//!
//! - lengths that exceed the remaining bytes, and malformed numbers
//! - tags that are out of order or have trailing bytes
//! - bodies whose decoded form or response would be far larger than the frame
//! - requests with more entries than a handler has memory for, whatever their API
//!
//! The check does not allocate. The decoder accepts every body that passes it.
//!
//! The same schemas translate the versions that the decoder does not know.
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod messages;
mod schema;
mod take;
#[cfg(test)]
mod tests;
mod translator;
mod walker;

use crate::api::ServedApi;
use crate::error::{BodyFault, WireError};
use translator::{Layout, max_translated_bytes, translate};
use walker::{HandlerLimits, Limits, Walker};

/// Base memory allowance for decoding a request, in bytes.
const BASE_BYTES: usize = 1 << 20;
/// Extra allowance per byte of the body. Real requests decode to 2 to 7 times their size, and
/// crafted requests to more than 100 times.
const BYTES_PER_BYTE: usize = 16;
/// Upper limit of the allowance.
const MAX_BYTES: usize = 256 << 20;
/// Base memory allowance for the response. It covers roughly 25,000 consumer groups, even if their
/// short ids make the request too small to earn much extra allowance.
const RESPONSE_BASE_BYTES: usize = 8 << 20;
/// The memory that a handler may need for the entries of a request. It covers 250,000 partitions, or
/// 100,000 topics with one each.
const MAX_ENTRIES_BYTES: usize = 128 << 20;
/// A request up to this size cannot reach the limits of its handler, so the check omits them.
pub const HARMLESS_BYTES: usize = 8 << 10;

/// The memory with which `Bytes` shares a buffer, in bytes.
const SHARING_BYTES: usize = 32;

/// Validates a request body and returns an upper bound of the bytes that the decoder will allocate.
/// Strings and records do not count because they stay in the frame.
///
/// Fails if the body is malformed, the version is unsupported, or the request or its response would
/// need too much memory.
pub fn check_body(api: &ServedApi, version: i16, body: &[u8]) -> Result<usize, WireError> {
    let decoded_bytes = check_request(api, version, body)?.decoded_bytes;
    if api.has_codec(version) {
        return Ok(decoded_bytes);
    }
    let copy_bytes = max_translated_bytes(body.len()).saturating_add(SHARING_BYTES);
    Ok(decoded_bytes.saturating_add(copy_bytes))
}

/// Estimates the memory that a handler needs for the entries of a request's lists, in bytes. Returns 0
/// for a body of a few kilobytes, and for one that [`check_body`] rejects.
pub fn entries_bytes(api: &ServedApi, version: i16, body: &[u8]) -> usize {
    check_request(api, version, body).map_or(0, |needs| needs.entries_bytes)
}

/// Rewrites a request body that has passed [`check_body`] from version `from` to version `to`. One
/// of them is a translated version, and the other is `api.min`.
pub fn translate_request(
    api: &ServedApi,
    from: i16,
    to: i16,
    body: &[u8],
) -> Result<Vec<u8>, BodyFault> {
    let mut translated = Vec::with_capacity(max_translated_bytes(body.len()));
    let source = Layout::of(api, from);
    let target = Layout::of(api, to);
    translate(
        messages::request(api.api),
        body,
        source,
        target,
        &mut translated,
    )?;
    Ok(translated)
}

/// Rewrites a response body from version `api.min` to an older one.
pub(crate) fn translate_response(
    api: &ServedApi,
    to: i16,
    body: &[u8],
) -> Result<Vec<u8>, BodyFault> {
    let Some(message) = messages::response(api.api) else {
        return Ok(body.to_vec());
    };
    let mut translated = Vec::with_capacity(body.len());
    let source = Layout::of(api, api.min);
    let target = Layout::of(api, to);
    translate(message, body, source, target, &mut translated)?;
    Ok(translated)
}

/// Like [`check_body`], but for a response from another broker. Also fails if the API has no
/// response schema.
pub(crate) fn check_response(
    api: &ServedApi,
    version: i16,
    body: &[u8],
) -> Result<usize, WireError> {
    let response = messages::response(api.api).ok_or(WireError::UnknownApi(api.key))?;
    check(api, version, body, response, None).map(|needs| needs.decoded_bytes)
}

/// The memory that a valid body needs.
struct Needs {
    decoded_bytes: usize,
    entries_bytes: usize,
}

fn check_request(api: &ServedApi, version: i16, body: &[u8]) -> Result<Needs, WireError> {
    let handler = (body.len() > HARMLESS_BYTES).then(|| HandlerLimits {
        response: limit(RESPONSE_BASE_BYTES, body.len()),
        entries: MAX_ENTRIES_BYTES,
    });
    check(api, version, body, messages::request(api.api), handler)
}

fn check(
    api: &ServedApi,
    version: i16,
    body: &[u8],
    message: &'static schema::Struct,
    handler: Option<HandlerLimits>,
) -> Result<Needs, WireError> {
    if !api.serves(version) {
        return Err(WireError::UnsupportedVersion {
            api: api.name,
            version,
        });
    }
    let mut walker = Walker::new(
        body,
        version,
        api.is_flexible(version),
        Limits {
            decoded: limit(BASE_BYTES, body.len()),
            handler,
        },
    );
    let decoded_bytes = walker
        .message(message)
        .map_err(|fault| WireError::Malformed {
            api: api.name,
            version,
            field: walker.field(),
            at: walker.position(),
            fault,
        })?;
    Ok(Needs {
        decoded_bytes,
        entries_bytes: walker.entries_bytes(),
    })
}

/// Returns the memory allowance for a body of this size.
fn limit(base_bytes: usize, body_bytes: usize) -> usize {
    body_bytes
        .saturating_mul(BYTES_PER_BYTE)
        .saturating_add(base_bytes)
        .min(MAX_BYTES)
}
