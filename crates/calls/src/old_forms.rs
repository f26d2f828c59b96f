//! The ten forms in which release 0.6.0 sends its calls.
//!
//! Below [`ONE_FORM_LEVEL`], a node may run that release, so senders use these forms. A broker
//! accepts them at every level, because a sender may not know yet that the level was raised.
//! This file only translates a call's name and content. Never add a call to it.

use bytes::Bytes;
use serde_json::Value;
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, DescribeLogDirsRequest,
    ListPartitionReassignmentsRequest,
};
use strandline_wire::{Api, ErrorCode, Request, StrBytes};

use crate::commands::BALANCER_TIMEOUT_MS;
use crate::form::{Fields, Incoming};
use crate::payload::{Payload, join_caller, split_caller};
use crate::refusal::{Refusal, undecodable};

/// The level of the metadata from which no call is sent in these forms.
pub const ONE_FORM_LEVEL: i16 = 5;

const BALANCER_TAG: i32 = 21_335;
const CALLER_TAG: i32 = 21_381;
const FAILURE_TAG: i32 = 21_382;
/// The only call with a second field, [`CALLER_TAG`].
const CONSOLE_REQUEST: &str = "console_request";

const COMMAND: OldForm = form(Api::CreateTopics, 21_370, Shape::Kind);
const BALANCER_COMMAND: OldForm = form(Api::AlterPartitionReassignments, BALANCER_TAG, Shape::Bare);
const BALANCER_QUERY: OldForm = form(Api::ListPartitionReassignments, BALANCER_TAG, Shape::Bare);
const PEER: OldForm = form(Api::DescribeLogDirs, 21_361, Shape::Kind);
const BALANCER_USAGE: OldForm = form(Api::DescribeLogDirs, BALANCER_TAG, Shape::Bare);
const CUT: OldForm = form(Api::DescribeLogDirs, 21_360, Shape::Text);
const HEALTH: OldForm = form(Api::DescribeLogDirs, 21_362, Shape::Text);
const SHARE_STATE: OldForm = form(Api::DescribeLogDirs, 21_390, Shape::Text);
const DEAD_LETTER: OldForm = form(Api::DescribeLogDirs, 21_391, Shape::Text);
const CONSOLE: OldForm = form(Api::DescribeLogDirs, 21_380, Shape::Apart);

/// The calls of release 0.6.0.
const CALLS: &[OldCall] = &[
    row("undelete_list", COMMAND, &["list_undo"]),
    row("undelete", COMMAND, &["undo"]),
    row("purge", COMMAND, &["purge"]),
    row("restore_list", COMMAND, &["list_waiting"]),
    row("restore", COMMAND, &["restore"]),
    row("rewind_list", COMMAND, &["list_rewinds"]),
    row("restore_gone", COMMAND, &["abandon"]),
    row("undelete_replace", COMMAND, &["replace"]),
    row("late_topic_list", COMMAND, &["list_late_topics"]),
    row("fragile_topic_list", COMMAND, &["list_fragile_topics"]),
    row("view", COMMAND, &["describe_view"]),
    row("link_survey", COMMAND, &["survey_links"]),
    row("cut", COMMAND, &["take_cut"]),
    row("cut_list", COMMAND, &["list_kept_cuts"]),
    row("cut_purge", COMMAND, &["purge_cut"]),
    row("upload", COMMAND, &["upload"]),
    row("upload_status", COMMAND, &["describe_upload"]),
    row("repair_table", COMMAND, &["repair_table"]),
    row("repair_table_status", COMMAND, &["describe_repair"]),
    row("current_state", COMMAND, &["current_state"]),
    row("table_cost", COMMAND, &["estimate_table"]),
    row("import", COMMAND, &["import"]),
    row("drain", BALANCER_COMMAND, &["drain"]),
    row("undrain", BALANCER_COMMAND, &["undrain"]),
    row("balance", BALANCER_COMMAND, &["balance"]),
    row("balance_cancel", BALANCER_COMMAND, &["cancel_balance"]),
    row("drain_plan", BALANCER_QUERY, &["drain"]),
    row("balance_plan", BALANCER_QUERY, &["balance"]),
    row("caller_address", PEER, &["caller_address"]),
    row("identity", PEER, &["identity"]),
    row("test_login", PEER, &["test_login"]),
    row("broken_links", PEER, &["broken_links"]),
    row("waiting_partitions", PEER, &["waiting"]),
    row("restore_consent", PEER, &["consent"]),
    row("exporter_cut", PEER, &["take_cut"]),
    row("exporter_purge_cut", PEER, &["purge_cut"]),
    row("replica_starts", PEER, &["starts"]),
    row("only_in_bucket", PEER, &["only_in_bucket"]),
    row("has_table_files", PEER, &["has_table_files"]),
    row("kept_logs", PEER, &["kept_logs"]),
    row("groups_at", PEER, &["groups_at"]),
    row("producer_snapshot", PEER, &["producers"]),
    row("settle_rewinds", PEER, &["settle"]),
    row("recall_commits", PEER, &["recall"]),
    row("exporter_import", PEER, &["import", "command"]),
    row("import_progress", PEER, &["import", "progress"]),
    row("import_check", PEER, &["import", "check"]),
    row("import_commit", PEER, &["import", "commit"]),
    row("disk_usage", BALANCER_USAGE, &[]),
    row("export_step", CUT, &[]),
    row("health", HEALTH, &[]),
    row("share_state", SHARE_STATE, &[]),
    row("dead_letters", DEAD_LETTER, &[]),
    row("console_question", CONSOLE, &[]),
    row("console_request", CONSOLE, &[]),
];

/// How release 0.6.0 sends one call.
#[derive(Debug, Clone, Copy)]
pub struct OldCall {
    name: &'static str,
    /// The form that it shares with other calls.
    pub form: OldForm,
    /// The JSON keys that tell the calls of one form apart. A call without content is only its key.
    keys: &'static [&'static str],
}

impl OldCall {
    /// Returns `None` if the call is sent in [the current form](super::form) at this level of the metadata.
    pub fn find(name: &str, level: i16) -> Option<Self> {
        if level >= ONE_FORM_LEVEL {
            return None;
        }
        CALLS.iter().find(|call| call.name == name).copied()
    }

    /// Returns the request's tagged fields.
    pub fn write(&self, content: Bytes) -> Fields {
        let tag = self.form.tag;
        if self.name == CONSOLE_REQUEST
            && let Some((caller, frame)) = split_caller(content.clone())
        {
            return Fields::from([(tag, frame), (CALLER_TAG, caller)]);
        }
        let value = match self.keys {
            [key] if content.is_empty() => format!("\"{key}\"").into(),
            keys => wrap(keys, content),
        };
        Fields::from([(tag, value)])
    }

    /// Returns the content, or `None` if the fields have another call.
    fn read(&self, fields: &Fields) -> Option<Bytes> {
        let value = fields.get(&self.form.tag)?;
        let caller = fields.get(&CALLER_TAG);
        if self.name == CONSOLE_REQUEST {
            return Some(join_caller(caller?, value));
        }
        let unquoted = value
            .strip_prefix(b"\"")
            .and_then(|rest| rest.strip_suffix(b"\""));
        match self.keys {
            _ if caller.is_some() => None,
            [key] if unquoted == Some(key.as_bytes()) => Some(Bytes::new()),
            keys => peel(keys, value),
        }
    }
}

/// How a family of calls travels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OldForm {
    /// The Kafka request.
    pub api: Api,
    /// The field's tag, in requests and in responses.
    tag: i32,
    shape: Shape,
}

impl OldForm {
    /// Takes the call out of the fields of an `R`. Returns `None` for an ordinary request.
    pub fn take<R: Carrier>(fields: &mut Fields) -> Option<(Self, Incoming)> {
        let mut forms = CALLS.iter().map(|call| call.form);
        let form = forms.find(|form| form.api == R::API && fields.contains_key(&form.tag))?;
        let fields = std::mem::take(fields);
        let mut calls = CALLS.iter().filter(|call| call.form == form);
        let known = calls.find_map(|call| Some((call.name, call.read(&fields)?)));
        let (name, content) = known.unwrap_or_default();
        let incoming = Incoming {
            name: StrBytes::from_static_str(name),
            content,
            fields,
        };
        Some((form, incoming))
    }

    /// Returns `true` if a broker identifies itself in the request.
    pub fn has_sender(self) -> bool {
        self.shape != Shape::Bare
    }

    /// Returns the response with a reply or a refusal.
    pub fn response<R: Carrier>(self, result: Result<Bytes, Refusal>) -> R::Response {
        match result {
            Ok(reply) => R::respond(Fields::from([(self.tag, self.wrap_reply(reply))]), None),
            Err(refusal) => R::respond(self.write_refusal(&refusal), Some(&refusal)),
        }
    }

    /// Returns the reply in a response, or the broker's refusal.
    pub fn reply<R: Carrier>(self, response: R::Response) -> Result<Bytes, Refusal> {
        let (code, why, fields) = R::open(response);
        if code != ErrorCode::None.code() {
            let why = why.map_or_else(|| format!("error {code}"), |message| message.to_string());
            let code = ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
            return Err(Refusal::of(code, why));
        }
        let Some(value) = fields.get(&self.tag) else {
            let refusal = fields.get(&FAILURE_TAG).cloned().and_then(Refusal::decode);
            return Err(refusal.unwrap_or(Refusal::TooOld));
        };
        if matches!(self.shape, Shape::Bare | Shape::Apart) {
            return Ok(value.clone());
        }
        if let Some(reply) = peel(&["Ok"], value) {
            return Ok(reply);
        }
        let refusal = peel(&["Err"], value).and_then(|error| match self.shape {
            Shape::Text => String::decode(error).map(Refusal::Unavailable),
            _ => Refusal::decode(error),
        });
        Err(match refusal {
            Some(Refusal::Invalid(why)) if why == Refusal::TooOld.to_string() => Refusal::TooOld,
            Some(refusal) => refusal,
            None => undecodable(),
        })
    }

    fn wrap_reply(self, reply: Bytes) -> Bytes {
        match self.shape {
            Shape::Bare | Shape::Apart => reply,
            Shape::Text => wrap(&["Ok"], reply),
            // These replies have sorted keys.
            Shape::Kind => wrap(&["Ok"], Value::decode(reply).encode()),
        }
    }

    fn write_refusal(self, refusal: &Refusal) -> Fields {
        let why = refusal.to_string();
        let field = match (self.shape, refusal) {
            (_, Refusal::Denied(_)) if self != COMMAND => return Fields::new(),
            (Shape::Bare, _) if self == BALANCER_COMMAND => (self.tag, ().encode()),
            (Shape::Bare, _) => return Fields::new(),
            (Shape::Text, _) => (self.tag, wrap(&["Err"], why.encode())),
            (Shape::Kind, _) => {
                let kind = Refusal::of(refusal.code(), why);
                (self.tag, wrap(&["Err"], kind.encode()))
            }
            (Shape::Apart, Refusal::Throttled(_)) => (FAILURE_TAG, refusal.encode()),
            (Shape::Apart, _) => (FAILURE_TAG, Refusal::Unavailable(why).encode()),
        };
        Fields::from([field])
    }
}

/// How a response tells a reply from a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// The field is the reply. A refusal is the carrier's error code.
    Bare,
    /// `{"Ok":<reply>}` or `{"Err":"<reason>"}`.
    Text,
    /// `{"Ok":<reply>}` or `{"Err":{"<kind>":"<reason>"}}`.
    Kind,
    /// The field is the reply. A refusal has a field of its own.
    Apart,
}

const fn form(api: Api, tag: i32, shape: Shape) -> OldForm {
    OldForm { api, tag, shape }
}

const fn row(name: &'static str, form: OldForm, keys: &'static [&'static str]) -> OldCall {
    OldCall { name, form, keys }
}

/// Wraps JSON in one object per key, without spaces.
fn wrap(keys: &[&str], content: Bytes) -> Bytes {
    if keys.is_empty() {
        return content;
    }
    let mut json = Vec::with_capacity(content.len() + 32);
    for part in keys.iter().flat_map(|key| ["{\"", key, "\":"]) {
        json.extend_from_slice(part.as_bytes());
    }
    json.extend_from_slice(&content);
    json.resize(json.len() + keys.len(), b'}');
    json.into()
}

/// Reverses [`wrap`].
fn peel(keys: &[&str], value: &Bytes) -> Option<Bytes> {
    let mut json = &value[..];
    for key in keys {
        json = json.strip_prefix(b"{\"")?.strip_prefix(key.as_bytes())?;
        json = json.strip_prefix(b"\":")?.strip_suffix(b"}")?;
    }
    Some(value.slice_ref(json))
}

/// A Kafka request that carries calls.
pub trait Carrier: Request {
    /// Its API.
    const API: Api;

    /// Returns a request that names no topics.
    fn carry(fields: Fields) -> Self;

    /// Returns the response, with as much of the refusal as it has room for.
    fn respond(fields: Fields, refusal: Option<&Refusal>) -> Self::Response;

    /// Returns the error code, the error message and the fields.
    fn open(response: Self::Response) -> (i16, Option<StrBytes>, Fields);
}

/// Each row has the request with its API, the response to a refusal, and a response's error.
macro_rules! carriers {
    (|$message:ident, $code:ident, $why:ident| $($type:ty, $api:ident: $request:expr, $response:expr, $error:expr;)*) => {
        $(impl Carrier for $type {
            const API: Api = Api::$api;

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

    CreateTopicsRequest, CreateTopics: message, message, (0, None);
    DescribeLogDirsRequest, DescribeLogDirs: message.with_topics(Some(Vec::new())),
        message.with_error_code(if code == ErrorCode::ClusterAuthorizationFailed.code() { code } else { 0 }),
        (message.error_code, None);
    AlterPartitionReassignmentsRequest, AlterPartitionReassignments: message.with_timeout_ms(BALANCER_TIMEOUT_MS),
        message.with_error_code(code).with_error_message(why),
        (message.error_code, message.error_message);
    ListPartitionReassignmentsRequest, ListPartitionReassignments: message.with_timeout_ms(BALANCER_TIMEOUT_MS).with_topics(Some(Vec::new())),
        message.with_error_code(code).with_error_message(why.or(Some(StrBytes::default()))),
        (message.error_code, message.error_message);
}

#[cfg(test)]
mod tests;
