//! Pins the bytes of release 0.6.0 for every form. `tests/system/test_calls.py` does so for every call.

use strandline_types::{BrokerId, Principal};
use strandline_wire::{Decodable, Encodable};

use super::*;
use crate::commands::{Balance, Drain, EstimateLag, ListUndo, PlanDrain, PurgeCut, TakeCut};
use crate::history::TakenCut;
use crate::{Call, Raw, UserRequest, unavailable};

crate::calls! {
    AskPeer(u8) -> u8, "import_check";
    AskUsage(()) -> u8, "disk_usage";
    AskStep(u8) -> u8, "export_step";
    AskHealth(u8) -> u8, "health";
    AskState(u8) -> u8, "share_state";
    AskLetters(Raw) -> (), "dead_letters";
    AskConsole(Raw) -> Raw, "console_question";
    AskAsUser(UserRequest) -> Raw, "console_request";
    AskPlan -> u8, "drain_plan";
}

/// Calls a generic function with the carrier of a form, and the version that release 0.6.0 sends.
macro_rules! with_carrier {
    ($form:expr, $function:ident($($argument:expr),*)) => {
        match $form.api {
            Api::CreateTopics => $function::<CreateTopicsRequest>(7, $($argument),*),
            Api::DescribeLogDirs => $function::<DescribeLogDirsRequest>(4, $($argument),*),
            Api::AlterPartitionReassignments => {
                $function::<AlterPartitionReassignmentsRequest>(0, $($argument),*)
            }
            _ => $function::<ListPartitionReassignmentsRequest>(0, $($argument),*),
        }
    };
}

fn old<C: Call>() -> OldCall {
    OldCall::find(C::NAME, ONE_FORM_LEVEL - 1).unwrap()
}

/// Returns the body's bytes, escaped.
fn encoded(message: &impl Encodable, version: i16) -> String {
    let mut bytes = Vec::new();
    Encodable::encode(message, &mut bytes, version).unwrap();
    bytes.escape_ascii().to_string()
}

fn raw(text: &'static str) -> Raw {
    Raw(text.into())
}

/// Returns the key, the version and the body.
fn request<R: Carrier>(version: i16, fields: Fields) -> (i16, i16, String) {
    (R::KEY, version, encoded(&R::carry(fields), version))
}

fn take<R: Carrier>(_version: i16, mut fields: Fields) -> Option<(OldForm, Incoming)> {
    OldForm::take::<R>(&mut fields)
}

fn response<R: Carrier>(version: i16, form: OldForm, result: Result<Bytes, Refusal>) -> String {
    encoded(&form.response::<R>(result), version)
}

fn reply<R: Carrier>(version: i16, form: OldForm, body: &[u8]) -> Result<Bytes, Refusal> {
    let mut body = Bytes::copy_from_slice(body);
    form.reply::<R>(Decodable::decode(&mut body, version).unwrap())
}

#[track_caller]
fn check_request<C: Call>(call: &C, key: i16, version: i16, expected: &[u8]) {
    let old = old::<C>();
    let fields = old.write(call.encode());
    let sent = with_carrier!(old.form, request(fields.clone()));
    assert_eq!(sent, (key, version, expected.escape_ascii().to_string()));
    let (form, incoming) = with_carrier!(old.form, take(fields)).unwrap();
    assert_eq!((form, &*incoming.name), (old.form, C::NAME));
    assert_eq!(incoming.content, call.encode());
}

/// Checks the response to a result, and returns what the sender reads from those bytes.
#[track_caller]
fn exchange<C: Call>(
    _call: &C,
    result: Result<C::Reply, Refusal>,
    expected: &[u8],
) -> Result<C::Reply, Refusal> {
    let form = old::<C>().form;
    let result = result.map(|reply| Payload::encode(&reply));
    let sent = with_carrier!(form, response(form, result));
    assert_eq!(sent, expected.escape_ascii().to_string());
    received::<C>(expected)
}

fn received<C: Call>(body: &[u8]) -> Result<C::Reply, Refusal> {
    let form = old::<C>().form;
    with_carrier!(form, reply(form, body)).and_then(C::reply)
}

#[test]
fn only_the_calls_of_the_last_release_use_these_forms_and_only_below_the_level() {
    for call in CALLS {
        assert!(OldCall::find(call.name, 4).is_some());
        assert!(OldCall::find(call.name, 5).is_none());
    }
    assert!(OldCall::find(EstimateLag::NAME, 4).is_none());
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
    let nested = b"\x01\x01\xf1\xa6\x01\x16{\"import\":{\"check\":7}}";
    check_request(&AskPeer(7), 35, 4, nested);
    check_request(&AskUsage(()), 35, 4, b"\x01\x01\xd7\xa6\x01\x04null");
    check_request(&AskStep(7), 35, 4, b"\x01\x01\xf0\xa6\x01\x017");
    check_request(&AskHealth(7), 35, 4, b"\x01\x01\xf2\xa6\x01\x017");
    check_request(&AskState(7), 35, 4, b"\x01\x01\x8e\xa7\x01\x017");
    check_request(&AskLetters(raw("x")), 35, 4, b"\x01\x01\x8f\xa7\x01\x01x");
    check_request(&AskConsole(raw("x")), 35, 4, b"\x01\x01\x84\xa7\x01\x01x");
    let user = AskAsUser(UserRequest {
        principal: Principal::user("a b"),
        peer: "10.0.0.1:5".parse().unwrap(),
        frame: "x".into(),
    });
    let fields = b"\x01\x02\x84\xa7\x01\x01x\x85\xa7\x01\x0e10.0.0.1:5 a b";
    check_request(&user, 35, 4, fields);
    assert!(PEER.has_sender() && CONSOLE.has_sender() && !BALANCER_USAGE.has_sender());
}

#[test]
fn no_call_is_taken_for_another_one() {
    for call in CALLS {
        for content in [Bytes::new(), join_caller(b"caller", b"frame")] {
            if content.is_empty() && call.name == CONSOLE_REQUEST {
                continue;
            }
            let fields = call.write(content.clone());
            let (_, incoming) = with_carrier!(call.form, take(fields)).unwrap();
            assert_eq!(&*incoming.name, call.name);
            assert_eq!(incoming.content, content);
        }
    }
    let cut = old::<TakeCut>().write(Bytes::new());
    assert!(take::<DescribeLogDirsRequest>(4, cut).is_none());
    let unknown = Fields::from([(COMMAND.tag, Bytes::from("\"invented\""))]);
    let (_, incoming) = take::<CreateTopicsRequest>(7, unknown).unwrap();
    assert!(incoming.name.is_empty());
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
fn a_broker_that_ignores_the_field_lacks_the_call() {
    assert_eq!(
        received::<PurgeCut>(b"\0\0\0\0\x01\0"),
        Err(Refusal::TooOld)
    );
    assert_eq!(
        received::<Balance>(b"\0\0\0\0\0\0\0\x01\0"),
        Err(Refusal::TooOld)
    );
    let malformed = received::<AskPeer>(b"\0\0\0\0\0\0\x01\x01\xf1\xa6\x01\x01{");
    assert!(matches!(malformed, Err(Refusal::Invalid(_))));
}
