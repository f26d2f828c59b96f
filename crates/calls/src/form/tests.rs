//! Pins the bytes of the form, and checks that each result reaches the sender.

use strandline_types::Principal;
use strandline_wire::{Encodable, ErrorCode};

use super::*;
use crate::commands::{PurgeCut, TakeCut};
use crate::{Raw, UserRequest, unavailable};

crate::calls! {
    Binary(Raw) -> Raw, "binary";
}

/// Returns the body's bytes, escaped.
fn encoded(message: &impl Encodable) -> String {
    let mut bytes = Vec::new();
    Encodable::encode(message, &mut bytes, VERSION).unwrap();
    bytes.escape_ascii().to_string()
}

fn escaped(bytes: &[u8]) -> String {
    bytes.escape_ascii().to_string()
}

#[test]
fn requests_keep_their_bytes() {
    assert_eq!(
        encoded(&request(&TakeCut)),
        escaped(b"\x01\x02\x98\xa7\x01\x03cut\x99\xa7\x01\0")
    );
    assert_eq!(
        encoded(&request(&PurgeCut(7))),
        escaped(b"\x01\x02\x98\xa7\x01\x09cut_purge\x99\xa7\x01\x017")
    );
}

#[test]
fn responses_keep_their_bytes() {
    assert_eq!(
        encoded(&response(Ok("7".into()))),
        escaped(b"\0\0\0\0\0\0\x01\x01\x99\xa7\x01\x017")
    );
    assert_eq!(
        encoded(&response(Err(Refusal::Denied("x".into())))),
        escaped(b"\0\0\0\0\0\x1f\x01\x01\x9a\xa7\x01\x0e{\"denied\":\"x\"}")
    );
    assert_eq!(
        encoded(&response(Err(Refusal::TooOld))),
        escaped(b"\0\0\0\0\0\0\x01\x01\x9a\xa7\x01\x09\"too_old\"")
    );
}

#[test]
fn binary_content_passes_without_a_copy() {
    let content = Bytes::from(Vec::from_iter(0..=u8::MAX));
    let mut sent = request(&Binary(Raw(content.clone())));
    let incoming = Incoming::take(&mut sent).unwrap();
    assert_eq!(&*incoming.name, Binary::NAME);
    let Binary(Raw(received)) = Binary::decode(incoming.content).unwrap();
    let replied = Binary::reply(reply(response(Ok(received))).unwrap()).unwrap();
    assert_eq!(replied.0, content);
    assert_eq!(replied.0.as_ptr(), content.as_ptr());
}

#[test]
fn the_senders_field_reaches_the_receiver() {
    let mut sent = request(&TakeCut).with_unknown_tagged_field(1_000, "proof".into());
    let incoming = Incoming::take(&mut sent).unwrap();
    assert_eq!(incoming.fields, Fields::from([(1_000, "proof".into())]));
    assert!(Incoming::take(&mut DescribeLogDirsRequest::default()).is_none());
}

#[test]
fn each_refusal_keeps_its_kind() {
    for refusal in [
        Refusal::Denied("x".into()),
        Refusal::Invalid("x".into()),
        unavailable("x"),
        Refusal::Throttled(5),
        Refusal::TooOld,
    ] {
        assert_eq!(reply(response(Err(refusal.clone()))), Err(refusal));
    }
    let coded = Refusal::Coded(ErrorCode::NotController, "x".into());
    assert_eq!(reply(response(Err(coded))), Err(unavailable("x")));
}

#[test]
fn a_broker_that_ignores_the_fields_lacks_the_call_even_if_it_denies_the_request() {
    for code in [ErrorCode::None, ErrorCode::ClusterAuthorizationFailed] {
        let ordinary = DescribeLogDirsResponse::default().with_error_code(code.code());
        assert_eq!(reply(ordinary), Err(Refusal::TooOld));
    }
}

#[test]
fn malformed_content_is_rejected() {
    assert!(TakeCut::decode("null".into()).is_none());
    assert!(PurgeCut::decode(Bytes::new()).is_none());
    assert_eq!(PurgeCut::reply("{".into()), Err(undecodable()));
    let user = UserRequest {
        principal: Principal::user("a b"),
        peer: "10.0.0.1:5".parse().unwrap(),
        frame: "x".into(),
    };
    let content = user.encode();
    assert_eq!(&content[..], b"\0\0\0\x0e10.0.0.1:5 a bx");
    let decoded = UserRequest::decode(content.clone()).unwrap();
    assert_eq!(decoded.principal, user.principal);
    assert_eq!(decoded.frame, user.frame);
    for length in 0..content.len() - 1 {
        assert!(UserRequest::decode(content.slice(..length)).is_none());
    }
}
