//! Fuzzes request header parsing, body validation (`check_body`), the translation of old versions and
//! the request decoder.
//!
//! The first byte selects how the remaining bytes are used:
//! - as a whole frame;
//! - as a request body, after two bytes that select the API and version;
//! - as the field values of a valid request, which a few edits then corrupt.
//!
//! No input may cause a panic. `check_body` and the decoder must agree on which bodies are valid.
//! `check_body` must not allocate, and the decoder must stay within `check_body`'s memory estimate.
#![no_main]

#[path = "../../crates/wire/tests/requests/bounded.rs"]
mod bounded;
#[path = "../../crates/wire/tests/requests/counted.rs"]
mod counted;
#[path = "../../crates/wire/tests/requests/each.rs"]
#[allow(dead_code, reason = "tests use the rest")]
mod each;
#[path = "../../crates/wire/tests/requests/fill.rs"]
mod fill;
#[path = "../../crates/wire/tests/requests/filler.rs"]
#[allow(dead_code, reason = "tests use the rest")]
mod filler;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use strandline_wire::{
    Api, FrameLimit, ServedApi, check_body, frame_length, parse_header, served_apis,
};

use bounded::assert_bounded;
use filler::Filler;

#[global_allocator]
static ALLOCATOR: counted::Counted = counted::Counted;

fuzz_target!(|data: &[u8]| {
    let [mode, rest @ ..] = data else {
        return;
    };
    match mode % 3 {
        0 => any_frame(rest),
        1 => any_body(rest),
        _ => corrupted_request(rest),
    }
});

fn any_frame(bytes: &[u8]) {
    let limit = FrameLimit(1 << 20);
    if let Ok(Some(length)) = frame_length(bytes, limit) {
        assert!(length <= 1 << 20);
    }
    let frame = Bytes::copy_from_slice(bytes);
    let (parsed, allocated) = counted::count(|| parse_header(frame.clone()));
    // Parsing allocates, because it copies the client id.
    assert!(allocated.total <= 2 * bytes.len() + 1024, "{allocated:?}");
    let Ok((header, body)) = parsed else {
        return;
    };
    assert!(body.len() <= frame.len());
    if !header.api.serves(header.version) {
        // Only ApiVersions gets here with an unsupported version. The broker ignores its body.
        assert_eq!(header.api.api, Api::ApiVersions);
        return;
    }
    assert_bounded(&header, &body);
}

/// Consumes two bytes that select an API and one of its versions.
fn take_version(bytes: &[u8]) -> Option<(&'static ServedApi, i16, &[u8])> {
    let [api, version, rest @ ..] = bytes else {
        return None;
    };
    let api = &served_apis()[usize::from(*api) % served_apis().len()];
    let version = api.oldest + i16::from(*version) % (api.max - api.oldest + 1);
    Some((api, version, rest))
}

fn any_body(bytes: &[u8]) {
    let Some((api, version, body)) = take_version(bytes) else {
        return;
    };
    let frame = each::frame(api, version, body);
    let (header, rest) = parse_header(frame).expect("a valid header");
    assert_eq!(rest, body);
    assert_bounded(&header, &rest);
}

fn corrupted_request(bytes: &[u8]) {
    let Some((api, version, rest)) = take_version(bytes) else {
        return;
    };
    let [count, rest @ ..] = rest else {
        return;
    };
    let edits = (usize::from(*count) % 8 * EDIT_BYTES).min(rest.len());
    let (edits, values) = rest.split_at(edits);
    let valid = each::filled(&mut Filler::from_bytes(api, version, values));
    let header = each::header(api, version);
    if edits.len() < EDIT_BYTES {
        let checked = check_body(api, version, &valid);
        assert!(
            checked.is_ok(),
            "{checked:?} {} {version} {valid:?}",
            api.name
        );
        let again = each::decode_and_encode(&header, valid.clone());
        assert_eq!(again.as_ref(), Ok(&valid));
    }
    let mut body = valid.to_vec();
    for edit in edits.as_chunks::<EDIT_BYTES>().0 {
        apply(edit, &mut body);
    }
    assert_bounded(&header, &body.into());
}

/// Size of an edit: an operation, a two-byte position and an operand.
const EDIT_BYTES: usize = 4;

fn apply(edit: &[u8], body: &mut Vec<u8>) {
    let [operation, high, low, byte] = edit else {
        return;
    };
    if body.is_empty() {
        return;
    }
    let at = usize::from(u16::from_be_bytes([*high, *low])) % body.len();
    match operation % 5 {
        0 => body[at] = *byte,
        1 => body.insert(at, *byte),
        2 => drop(body.remove(at)),
        3 => body.truncate(at),
        _ => {
            let end = (at + usize::from(*byte)).min(body.len());
            let piece = body[at..end].to_vec();
            body.splice(at..at, piece);
        }
    }
}
