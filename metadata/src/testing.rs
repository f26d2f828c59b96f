//! Lets the fuzzer decode controller listener messages without a running quorum.

use std::fmt::Debug;

use crate::codec::{DecodeError, Reader, Writer};
use crate::image::Image;
use crate::invariants;
use crate::peers::{CONTROL, PULL, RAFT};
use crate::quorum::messages::{Call, decode_json, encode};
use crate::raft::{
    apply_pull_response, decode_reply, decode_request, encode_reply, encode_request,
};

/// The first byte of a fuzzer input that holds a pull response. Real responses have no type byte.
const PULLED: u8 = 5;
/// The first byte of a fuzzer input that holds a raft response.
const RAFT_REPLY: u8 = 6;

/// Decodes a message as the receiving node would. Returns `true` if it is valid.
///
/// # Panics
///
/// Panics if a valid message does not round-trip, or if it produces an image that breaks an
/// invariant.
pub fn read_message(bytes: &[u8]) -> bool {
    let Some((kind, body)) = bytes.split_first() else {
        return false;
    };
    match *kind {
        RAFT => round_trips(body, decode_request, |(target, request), out| {
            encode_request(*target, request, out);
        }),
        RAFT_REPLY => round_trips(body, decode_reply, encode_reply),
        CONTROL => decode_json::<Call>(body).is_ok_and(|call| {
            let again = encode(&call).map(|bytes| decode_json::<Call>(&bytes[1..]));
            assert!(matches!(again, Ok(Ok(_))), "{call:?}");
            true
        }),
        PULL => {
            let mut from = Reader::new(body);
            from.varint().is_ok() && from.uvarint().is_ok()
        }
        PULLED => apply_pull_response(body, &Image::empty("cluster")).is_ok_and(|pulled| {
            let checked = pulled
                .image
                .map_or(Ok(()), |image| invariants::check(&image));
            assert!(checked.is_ok(), "{checked:?}");
            true
        }),
        _ => false,
    }
}

/// Decodes a message and asserts that it round-trips. Returns `false` if it is invalid.
fn round_trips<T: Debug>(
    bytes: &[u8],
    read: fn(Reader<'_>) -> Result<T, DecodeError>,
    write: impl Fn(&T, &mut Writer),
) -> bool {
    let Ok(message) = read(Reader::new(bytes)) else {
        return false;
    };
    let mut out = Writer::default();
    write(&message, &mut out);
    let again = read(Reader::new(&out.out)).map(|again| format!("{again:?}"));
    assert_eq!(again, Ok(format!("{message:?}")));
    true
}
