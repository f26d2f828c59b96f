//! Encodes request frames and decodes response frames for the benchmarks.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use strandline_wire::messages::RequestHeader;
use strandline_wire::{Decodable, Encodable, HeaderVersion, Request, StrBytes};

use crate::Outcome;

/// Encodes a request as a frame. `size` is an estimate of the body size. Fails if the request sets
/// fields that the version lacks.
pub fn frame<Q: Request>(
    correlation_id: i32,
    version: i16,
    request: &Q,
    size: usize,
) -> Outcome<Bytes> {
    let header = RequestHeader::default()
        .with_request_api_key(Q::KEY)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some(StrBytes::from_static_str("strandline-bench")));
    let mut frame = BytesMut::with_capacity(size + 256);
    frame.put_i32(0);
    header.encode(&mut frame, Q::header_version(version))?;
    request.encode(&mut frame, version)?;
    with_length(frame)
}

/// Writes the length prefix into the first four bytes, which the caller has reserved. Fails if the
/// frame is too long.
pub fn with_length(mut frame: BytesMut) -> Outcome<Bytes> {
    let length = i32::try_from(frame.len().saturating_sub(4))?.to_be_bytes();
    if let Some(front) = frame.first_chunk_mut::<4>() {
        *front = length;
    }
    Ok(frame.freeze())
}

/// Decodes a response frame without its length prefix. Fails if it is malformed or has a different
/// correlation id.
pub fn decode_response<A: Decodable + HeaderVersion>(
    mut frame: Bytes,
    correlation_id: i32,
    version: i16,
) -> Outcome<A> {
    let is_flexible = A::header_version(version) >= 1;
    let is_expected = frame.len() >= 5 && frame.get_i32() == correlation_id;
    if !is_expected || (is_flexible && frame.get_u8() != 0) {
        return Err(format!("expected the response to request {correlation_id}").into());
    }
    Ok(A::decode(&mut frame, version)?)
}
