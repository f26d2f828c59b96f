//! Puts calls and replies into tagged fields of Kafka's requests, in the forms of release 0.4.0.
//! They thereby get the listeners' security. No other file knows the carriers, the tags or the shapes
//! of the replies.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use strandline_types::Principal;
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, DescribeLogDirsRequest,
    ListPartitionReassignmentsRequest,
};
use strandline_wire::{ErrorCode, Request, StrBytes};

use crate::call::refusal::Refusal;

/// How long a broker may wait for the controller during a call about the balancer, in ms.
pub const BALANCER_TIMEOUT_MS: i32 = 10_000;
const BALANCER_TAG: i32 = 21_335;
const CALLER_TAG: i32 = 21_381;
const FAILURE_TAG: i32 = 21_382;

/// The tagged fields of a request or a response.
pub type Fields = BTreeMap<i32, Bytes>;

/// How a family of calls travels.
pub trait Form {
    /// The Kafka request.
    type Carrier: Carrier;
    /// The field's tag, in requests and in responses.
    const TAG: i32;
    /// The shape of the reply.
    const SHAPE: Shape;
    /// Whether the request must identify the sending broker.
    const HAS_SENDER: bool = !matches!(Self::SHAPE, Shape::Bare);
}

/// How a response tells a reply from a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// The field is the reply. A refusal is the carrier's error code.
    Bare,
    /// `{"Ok":<reply>}` or `{"Err":"<reason>"}`.
    Text,
    /// `{"Ok":<reply>}` or `{"Err":{"<kind>":"<reason>"}}`.
    Kind,
    /// The field is the reply. A refusal has a field of its own.
    Apart,
}

macro_rules! forms {
    ($($(#[$doc:meta])* $name:ident: $carrier:ty, $tag:expr, $shape:ident;)*) => {
        $($(#[$doc])*
        #[derive(Debug)]
        pub struct $name;

        impl Form for $name {
            type Carrier = $carrier;
            const TAG: i32 = $tag;
            const SHAPE: Shape = Shape::$shape;
        })*
        const FORMS: &[(i16, i32, Shape)] = &[$((<$carrier>::KEY, $tag, Shape::$shape)),*];
    };
}

forms! {
    /// An operator's command. A new command uses this form.
    Command: CreateTopicsRequest, 21_370, Kind;
    /// A call between brokers. A new call uses this form.
    Peer: DescribeLogDirsRequest, 21_361, Kind;
    /// A command for the balancer.
    BalancerCommand: AlterPartitionReassignmentsRequest, BALANCER_TAG, Bare;
    /// A request for the balancer's plan.
    BalancerQuery: ListPartitionReassignmentsRequest, BALANCER_TAG, Bare;
    /// The balancer's request for a broker's disk usage.
    BalancerUsage: DescribeLogDirsRequest, BALANCER_TAG, Bare;
    /// A step of a cut.
    Export: DescribeLogDirsRequest, 21_360, Text;
    /// A question about a broker's health.
    Health: DescribeLogDirsRequest, 21_362, Text;
    /// A question of the console, or a request of its user.
    Console: DescribeLogDirsRequest, 21_380, Apart;
    /// Requests to share coordinators.
    ShareState: DescribeLogDirsRequest, 21_390, Text;
    /// A batch of dead letters.
    DeadLetter: DescribeLogDirsRequest, 21_391, Text;
}

/// A call that a broker has received.
#[derive(Debug)]
pub struct Incoming {
    /// The carrier's API key, the tag and the shape.
    form: (i16, i32, Shape),
    /// All tagged fields of the request.
    pub fields: Fields,
}

impl Incoming {
    /// Takes the call out of the fields of an `R`. Returns `None` for an ordinary request.
    pub fn take<R: Carrier>(fields: &mut Fields) -> Option<Self> {
        let mut forms = FORMS.iter();
        let form = *forms.find(|form| form.0 == R::KEY && fields.contains_key(&form.1))?;
        let fields = std::mem::take(fields);
        Some(Self { form, fields })
    }

    /// Returns `true` if the call has this form.
    pub fn is<F: Form>(&self) -> bool {
        self.form == (F::Carrier::KEY, F::TAG, F::SHAPE)
    }

    /// Returns the response for the result of [`write_reply`], or for a refusal.
    pub fn response<R: Carrier>(&self, result: Result<Fields, Refusal>) -> R::Response {
        let refusal = match result {
            Ok(fields) => return R::respond(fields, None),
            Err(refusal) => refusal,
        };
        let (_, tag, shape) = self.form;
        let why = refusal.to_string();
        let fields = match (shape, &refusal) {
            (_, Refusal::Denied(_)) if tag != Command::TAG => Fields::new(),
            (Shape::Bare, _) if R::KEY == AlterPartitionReassignmentsRequest::KEY => {
                ().write(tag, &[])
            }
            (Shape::Bare, _) => Fields::new(),
            (Shape::Text, _) => why.write(tag, &["Err"]),
            (Shape::Kind, _) => Refusal::of(refusal.code(), why).write(tag, &["Err"]),
            (Shape::Apart, Refusal::Throttled(_)) => refusal.write(FAILURE_TAG, &[]),
            (Shape::Apart, _) => Refusal::Unavailable(why).write(FAILURE_TAG, &[]),
        };
        R::respond(fields, Some(&refusal))
    }
}

/// Returns the fields of a successful response.
pub fn write_reply<F: Form>(reply: &impl Payload) -> Fields {
    match F::SHAPE {
        Shape::Bare | Shape::Apart => reply.write(F::TAG, &[]),
        Shape::Text => reply.write(F::TAG, &["Ok"]),
        // These replies have sorted keys.
        Shape::Kind => Value::read(&reply.write(F::TAG, &[]), F::TAG, &[]).write(F::TAG, &["Ok"]),
    }
}

pub(super) fn read_reply<F: Form, T: Payload>(
    response: <F::Carrier as Request>::Response,
) -> Result<T, Refusal> {
    let (code, why, fields) = F::Carrier::open(response);
    if code != ErrorCode::None.code() {
        let why = why.map_or_else(|| format!("error {code}"), |message| message.to_string());
        let code = ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
        return Err(Refusal::of(code, why));
    }
    let is_wrapped = matches!(F::SHAPE, Shape::Text | Shape::Kind);
    if let Some(reply) = T::read(&fields, F::TAG, if is_wrapped { &["Ok"] } else { &[] }) {
        return Ok(reply);
    }
    let refusal = match F::SHAPE {
        Shape::Bare => None,
        Shape::Text => String::read(&fields, F::TAG, &["Err"]).map(Refusal::Unavailable),
        Shape::Kind => Refusal::read(&fields, F::TAG, &["Err"]),
        Shape::Apart => Refusal::read(&fields, FAILURE_TAG, &[]),
    };
    Err(match refusal {
        Some(Refusal::Invalid(why)) if why == Refusal::TooOld.to_string() => Refusal::TooOld,
        // Release 0.4.0 answers an unknown call of a broker with its decoder's message.
        Some(Refusal::Unavailable(why))
            if F::TAG == Peer::TAG && why.starts_with("unknown variant") =>
        {
            Refusal::TooOld
        }
        Some(refusal) => refusal,
        None if fields.contains_key(&F::TAG) => {
            Refusal::Invalid("the broker's reply cannot be decoded".to_owned())
        }
        None => Refusal::TooOld,
    })
}

/// The content of a call or a reply.
pub trait Payload: Sized {
    /// Returns the fields. JSON is wrapped in one object per key, without spaces.
    fn write(&self, tag: i32, keys: &[&str]) -> Fields;

    /// Reverses [`Payload::write`].
    fn read(fields: &Fields, tag: i32, keys: &[&str]) -> Option<Self>;
}

impl<T: Serialize + DeserializeOwned> Payload for T {
    fn write(&self, tag: i32, keys: &[&str]) -> Fields {
        let mut json = Vec::with_capacity(128);
        for part in keys.iter().flat_map(|key| ["{\"", key, "\":"]) {
            json.extend_from_slice(part.as_bytes());
        }
        // These types always encode. The receiver would reject incomplete JSON.
        let _ = serde_json::to_writer(&mut json, self);
        json.resize(json.len() + keys.len(), b'}');
        Fields::from([(tag, json.into())])
    }

    fn read(fields: &Fields, tag: i32, keys: &[&str]) -> Option<Self> {
        let mut json = &fields.get(&tag)?[..];
        for key in keys {
            json = json.strip_prefix(b"{\"")?.strip_prefix(key.as_bytes())?;
            json = json.strip_prefix(b"\":")?.strip_suffix(b"}")?;
        }
        serde_json::from_slice(json).ok()
    }
}

/// Content that its owner has encoded.
#[derive(Debug, Clone)]
pub struct Raw(pub Bytes);

impl Payload for Raw {
    fn write(&self, tag: i32, _: &[&str]) -> Fields {
        Fields::from([(tag, self.0.clone())])
    }

    fn read(fields: &Fields, tag: i32, _: &[&str]) -> Option<Self> {
        let content = fields.get(&tag)?;
        (!fields.contains_key(&CALLER_TAG)).then(|| Self(content.clone()))
    }
}

/// A console's user, the user's address, and a Kafka request without its length prefix.
#[derive(Debug, Clone)]
pub struct UserRequest(pub Principal, pub SocketAddr, pub Bytes);

impl Payload for UserRequest {
    fn write(&self, tag: i32, _: &[&str]) -> Fields {
        let caller = format!("{} {}", self.1, self.0.name());
        Fields::from([(tag, self.2.clone()), (CALLER_TAG, caller.into())])
    }

    fn read(fields: &Fields, tag: i32, _: &[&str]) -> Option<Self> {
        let caller = fields.get(&CALLER_TAG)?;
        let frame = fields.get(&tag)?.clone();
        let (peer, user) = str::from_utf8(caller).ok()?.split_once(' ')?;
        Some(Self(Principal::user(user), peer.parse().ok()?, frame))
    }
}

/// A Kafka request that carries calls.
pub trait Carrier: Request {
    /// The version that senders use.
    const VERSION: i16;

    /// Returns a request that names no topics.
    fn carry(fields: Fields) -> Self;

    /// Returns the response, with as much of the refusal as it has room for.
    fn respond(fields: Fields, refusal: Option<&Refusal>) -> Self::Response;

    /// Returns the error code, the error message and the fields.
    fn open(response: Self::Response) -> (i16, Option<StrBytes>, Fields);
}

/// Each row has the request with its version, the response to a refusal, and a response's error.
macro_rules! carriers {
    (|$message:ident, $code:ident, $why:ident| $($type:ty, $version:literal: $request:expr, $response:expr, $error:expr;)*) => {
        $(impl Carrier for $type {
            const VERSION: i16 = $version;

            fn carry(fields: Fields) -> Self {
                let $message = Self::default().with_unknown_tagged_fields(fields);
                $request
            }

            #[allow(unused_variables, reason = "some responses have no room for an error")]
            fn respond(fields: Fields, refusal: Option<&Refusal>) -> Self::Response {
                let $message = Self::Response::default().with_unknown_tagged_fields(fields);
                let $code = refusal.map_or(ErrorCode::None, Refusal::code).code();
                let $why = refusal.map(|refusal| StrBytes::from_string(refusal.to_string()));
                $response
            }

            fn open($message: Self::Response) -> (i16, Option<StrBytes>, Fields) {
                let (code, why) = $error;
                (code, why, $message.unknown_tagged_fields)
            }
        })*
    };
}

carriers! {
    |message, code, why|

    CreateTopicsRequest, 7: message, message, (0, None);
    DescribeLogDirsRequest, 4: message.with_topics(Some(Vec::new())),
        message.with_error_code(if code == ErrorCode::ClusterAuthorizationFailed.code() { code } else { 0 }),
        (message.error_code, None);
    AlterPartitionReassignmentsRequest, 0: message.with_timeout_ms(BALANCER_TIMEOUT_MS),
        message.with_error_code(code).with_error_message(why),
        (message.error_code, message.error_message);
    ListPartitionReassignmentsRequest, 0: message.with_timeout_ms(BALANCER_TIMEOUT_MS).with_topics(Some(Vec::new())),
        message.with_error_code(code).with_error_message(why.or(Some(StrBytes::default()))),
        (message.error_code, message.error_message);
}

#[cfg(test)]
mod tests;
