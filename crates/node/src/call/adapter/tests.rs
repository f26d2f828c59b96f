//! Pins the bytes of release 0.4.0 for every form. `tests/system/test_calls.py` does so for every call.

use strandline_types::BrokerId;
use strandline_wire::{Decodable, Encodable};

use super::*;
use crate::call::commands::{Balance, Drain, ListUndo, ListWaiting, PlanDrain, PurgeCut, TakeCut};
use crate::call::{Call, RequestOf, ResponseOf, unavailable};
use crate::history_messages::TakenCut;

crate::calls! {
    AskPeer(u8) -> u8, Peer "outer" "inner";
    AskUsage(()) -> u8, BalancerUsage;
    AskStep(u8) -> u8, Export;
    AskHealth(u8) -> u8, Health;
    AskState(u8) -> u8, ShareState;
    AskLetters(Raw) -> (), DeadLetter;
    AskConsole(Raw) -> Raw, Console;
    AskAsUser(UserRequest) -> Raw, Console;
    AskPlan -> u8, BalancerQuery "drain";
}

/// Returns the body's bytes, escaped.
fn encoded(message: &impl Encodable, version: i16) -> String {
    let mut bytes = Vec::new();
    message.encode(&mut bytes, version).unwrap();
    bytes.escape_ascii().to_string()
}

fn raw(text: &'static str) -> Raw {
    Raw(text.into())
}

#[track_caller]
fn check_request<C: Call>(call: &C, key: i16, version: i16, expected: &[u8]) {
    assert_eq!((RequestOf::<C>::KEY, C::VERSION), (key, version));
    let expected = expected.escape_ascii().to_string();
    assert_eq!(encoded(&call.request(), version), expected);
    let incoming = Incoming::take::<RequestOf<C>>(&mut call.write()).unwrap();
    assert!(incoming.is::<C::Form>());
    assert_eq!(C::read(&incoming.fields).unwrap().write(), call.write());
}

/// Checks the response to a result, and returns what the sender reads from those bytes.
#[track_caller]
fn exchange<C: Call>(
    call: &C,
    result: Result<C::Reply, Refusal>,
    expected: &[u8],
) -> Result<C::Reply, Refusal> {
    let incoming = Incoming::take::<RequestOf<C>>(&mut call.write()).unwrap();
    let response =
        incoming.response::<RequestOf<C>>(result.map(|reply| write_reply::<C::Form>(&reply)));
    let escaped = expected.escape_ascii().to_string();
    assert_eq!(encoded(&response, C::VERSION), escaped);
    received::<C>(expected)
}

fn received<C: Call>(response: &[u8]) -> Result<C::Reply, Refusal> {
    C::reply(ResponseOf::<C>::decode(&mut Bytes::copy_from_slice(response), C::VERSION).unwrap())
}

#[test]
fn commands_keep_their_bytes() {
    let cut = b"\x01\0\0\xea\x60\0\x01\xfa\xa6\x01\x0a\"take_cut\"";
    check_request(&TakeCut, 19, 7, cut);
    let list = b"\x01\0\0\xea\x60\0\x01\xfa\xa6\x01\x12{\"list_undo\":null}";
    check_request(&ListUndo(None), 19, 7, list);
    let drain = b"\0\0\x27\x10\x01\x01\xd7\xa6\x01\x0b{\"drain\":3}";
    check_request(&Drain(BrokerId(3)), 45, 0, drain);
    let plan = b"\0\0\x27\x10\x01\x01\xd7\xa6\x01\x07\"drain\"";
    check_request(&PlanDrain, 46, 0, plan);
}

#[test]
fn calls_between_brokers_keep_their_bytes() {
    let nested = b"\x01\x01\xf1\xa6\x01\x15{\"outer\":{\"inner\":7}}";
    check_request(&AskPeer(7), 35, 4, nested);
    check_request(&AskUsage(()), 35, 4, b"\x01\x01\xd7\xa6\x01\x04null");
    check_request(&AskStep(7), 35, 4, b"\x01\x01\xf0\xa6\x01\x017");
    check_request(&AskHealth(7), 35, 4, b"\x01\x01\xf2\xa6\x01\x017");
    check_request(&AskState(7), 35, 4, b"\x01\x01\x8e\xa7\x01\x017");
    check_request(&AskLetters(raw("x")), 35, 4, b"\x01\x01\x8f\xa7\x01\x01x");
    check_request(&AskConsole(raw("x")), 35, 4, b"\x01\x01\x84\xa7\x01\x01x");
    let address = "10.0.0.1:5".parse().unwrap();
    let user = AskAsUser(UserRequest(Principal::user("a b"), address, "x".into()));
    let fields = b"\x01\x02\x84\xa7\x01\x01x\x85\xa7\x01\x0e10.0.0.1:5 a b";
    check_request(&user, 35, 4, fields);
    assert!(AskConsole::read(&user.write()).is_none());
    const { assert!(Peer::HAS_SENDER && Console::HAS_SENDER && !BalancerUsage::HAS_SENDER) };
}

#[test]
fn a_call_is_not_taken_for_another_one() {
    assert!(ListWaiting::read(&TakeCut.write()).is_none());
    assert!(PurgeCut::read(&ListUndo(None).write()).is_none());
    let plan = Incoming::take::<RequestOf<PlanDrain>>(&mut Balance.write()).unwrap();
    assert!(!plan.is::<BalancerCommand>());
    assert!(Incoming::take::<DescribeLogDirsRequest>(&mut TakeCut.write()).is_none());
}

#[test]
fn replies_to_commands_keep_their_bytes() {
    let cut = TakenCut {
        number: 1,
        recovery_point_ms: 2,
        unexported: Vec::new(),
    };
    let bytes = b"\0\0\0\0\x01\x01\xfa\xa6\x01\x39{\"Ok\":{\"number\":1,\"recovery_point_ms\":2,\"unexported\":[]}}";
    assert_eq!(exchange(&TakeCut, Ok(cut), bytes).unwrap().number, 1);
    let refusals: [(_, &[u8]); 4] = [
        (
            Refusal::Denied("x".into()),
            b"\x16{\"Err\":{\"denied\":\"x\"}}",
        ),
        (
            Refusal::Invalid("x".into()),
            b"\x17{\"Err\":{\"invalid\":\"x\"}}",
        ),
        (unavailable("x"), b"\x1b{\"Err\":{\"unavailable\":\"x\"}}"),
        (
            Refusal::TooOld,
            b"\x3b{\"Err\":{\"invalid\":\"the broker does not know this request\"}}",
        ),
    ];
    for (refusal, field) in refusals {
        let bytes = [b"\0\0\0\0\x01\x01\xfa\xa6\x01", field].concat();
        let read = exchange(&PurgeCut(1), Err(refusal.clone()), &bytes);
        assert_eq!(read, Err(refusal));
    }
}

#[test]
fn replies_of_the_balancer_keep_their_bytes() {
    let done = b"\0\0\0\0\0\0\0\x01\x01\xd7\xa6\x01\x04null";
    assert_eq!(exchange(&Balance, Ok(()), done), Ok(()));
    let denied = Refusal::Denied("x".into());
    let read = exchange(&Balance, Err(denied.clone()), b"\0\0\0\0\0\x1f\x02x\x01\0");
    assert_eq!(read, Err(denied));
    for (code, expected) in [
        (ErrorCode::NotController, unavailable("x")),
        (
            ErrorCode::BrokerIdNotRegistered,
            Refusal::Invalid("x".into()),
        ),
    ] {
        let rest = b"\x02x\x01\x01\xd7\xa6\x01\x04null";
        let bytes = [&[0; 4], &code.code().to_be_bytes()[..], rest].concat();
        let read = exchange(&Balance, Err(Refusal::Coded(code, "x".into())), &bytes);
        assert_eq!(read, Err(expected));
    }
    let plan = b"\0\0\0\0\0\0\x01\x01\x01\xd7\xa6\x01\x017";
    assert_eq!(exchange(&AskPlan, Ok(7), plan), Ok(7));
    let read = exchange(
        &AskPlan,
        Err(unavailable("x")),
        b"\0\0\0\0\0\x07\x02x\x01\0",
    );
    assert_eq!(read, Err(unavailable("x")));
}

#[test]
fn replies_between_brokers_keep_their_bytes() {
    let field = |field: &[u8]| [b"\0\0\0\0\0\0\x01\x01", field].concat();
    let busy = unavailable("x");
    let usage = field(b"\xd7\xa6\x01\x017");
    assert_eq!(exchange(&AskUsage(()), Ok(7), &usage), Ok(7));
    let peer = field(b"\xf1\xa6\x01\x08{\"Ok\":7}");
    assert_eq!(exchange(&AskPeer(0), Ok(7), &peer), Ok(7));
    let peer = field(b"\xf1\xa6\x01\x1b{\"Err\":{\"unavailable\":\"x\"}}");
    assert_eq!(
        exchange(&AskPeer(0), Err(busy.clone()), &peer),
        Err(busy.clone())
    );
    let step = field(b"\xf0\xa6\x01\x0b{\"Err\":\"x\"}");
    assert_eq!(
        exchange(&AskStep(0), Err(busy.clone()), &step),
        Err(busy.clone())
    );
    let health = field(b"\xf2\xa6\x01\x08{\"Ok\":7}");
    assert_eq!(exchange(&AskHealth(0), Ok(7), &health), Ok(7));
    let state = field(b"\x8e\xa7\x01\x08{\"Ok\":7}");
    assert_eq!(exchange(&AskState(0), Ok(7), &state), Ok(7));
    let letters = field(b"\x8f\xa7\x01\x0b{\"Ok\":null}");
    assert_eq!(exchange(&AskLetters(raw("")), Ok(()), &letters), Ok(()));

    let ask = AskConsole(raw(""));
    let answer = field(b"\x84\xa7\x01\x01x");
    assert_eq!(exchange(&ask, Ok(raw("x")), &answer).unwrap().0, "x");
    for (refusal, bytes) in [
        (busy, field(b"\x86\xa7\x01\x13{\"unavailable\":\"x\"}")),
        (
            Refusal::Throttled(5),
            field(b"\x86\xa7\x01\x0f{\"throttled\":5}"),
        ),
    ] {
        assert_eq!(
            exchange(&ask, Err(refusal.clone()), &bytes).err(),
            Some(refusal)
        );
    }
    let denied = Err(Refusal::Denied("x".into()));
    let read = exchange(&AskPeer(0), denied, b"\0\0\0\0\0\x1f\x01\0");
    assert!(matches!(read, Err(Refusal::Denied(_))));
}

#[test]
fn a_broker_that_lacks_a_call_is_too_old() {
    assert_eq!(
        received::<PurgeCut>(b"\0\0\0\0\x01\0"),
        Err(Refusal::TooOld)
    );
    assert_eq!(
        received::<Balance>(b"\0\0\0\0\0\0\0\x01\0"),
        Err(Refusal::TooOld)
    );
    let unknown =
        b"\0\0\0\0\0\0\x01\x01\xf1\xa6\x01\x2d{\"Err\":{\"unavailable\":\"unknown variant `x`\"}}";
    assert_eq!(received::<AskPeer>(unknown), Err(Refusal::TooOld));
    let malformed = received::<AskPeer>(b"\0\0\0\0\0\0\x01\x01\xf1\xa6\x01\x01{");
    assert!(matches!(malformed, Err(Refusal::Invalid(_))));
}
