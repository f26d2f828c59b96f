//! Validates a message body before `kafka-protocol` decodes it. Rules: W-4.
//!
//! The decoder allocates as many elements as a length field claims, so ten bytes can request
//! hundreds of gigabytes. [`check_body`] walks the body using its schema and rejects:
//!
//! - lengths that exceed the remaining bytes, and malformed numbers
//! - tags that are out of order or have trailing bytes
//! - bodies whose decoded form or response would be far larger than the frame
//!
//! The check does not allocate. The decoder accepts every body that passes it.
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod cursor;
mod messages;
mod schema;
#[cfg(test)]
mod tests;
mod walker;

use crate::api::ServedApi;
use crate::error::WireError;
use walker::{Limits, Walker};

/// Base memory allowance for decoding a request, in bytes.
const BASE_BYTES: usize = 1 << 20;
/// Extra allowance per byte of the body. Real requests decode to 2 to 7 times their size, and
/// crafted requests to more than 100 times.
const BYTES_PER_BYTE: usize = 16;
/// Upper limit of the allowance. It is enough for a fetch of about three million partitions.
const MAX_BYTES: usize = 256 << 20;
/// Base memory allowance for the response. It covers roughly 25,000 consumer groups, even if their
/// short ids make the request too small to earn much extra allowance.
const RESPONSE_BASE_BYTES: usize = 8 << 20;

/// Validates a request body and returns an upper bound of the bytes that the decoder will allocate.
/// Strings and records do not count because they stay in the frame.
///
/// Fails if the body is malformed, the version is unsupported, or the request or its response would
/// need too much memory.
pub fn check_body(api: &ServedApi, version: i16, body: &[u8]) -> Result<usize, WireError> {
    check(api, version, body, messages::request(api.api))
}

/// Like [`check_body`], but for a response from another broker. Also fails if the API has no
/// response schema.
pub(crate) fn check_response(
    api: &ServedApi,
    version: i16,
    body: &[u8],
) -> Result<usize, WireError> {
    let response = messages::response(api.api).ok_or(WireError::UnknownApi(api.key))?;
    check(api, version, body, response)
}

fn check(
    api: &ServedApi,
    version: i16,
    body: &[u8],
    message: &'static schema::Struct,
) -> Result<usize, WireError> {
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
            response: limit(RESPONSE_BASE_BYTES, body.len()),
        },
    );
    walker
        .message(message)
        .map_err(|fault| WireError::Malformed {
            api: api.name,
            version,
            field: walker.field(),
            at: walker.position(),
            fault,
        })
}

/// Returns the memory allowance for a body of this size.
fn limit(base_bytes: usize, body_bytes: usize) -> usize {
    body_bytes
        .saturating_mul(BYTES_PER_BYTE)
        .saturating_add(base_bytes)
        .min(MAX_BYTES)
}
