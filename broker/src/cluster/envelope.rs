//! Carries the console's questions and its users' requests to another broker, in tagged fields of
//! DescribeLogDirs; see `docs/formats/broker-requests.md`.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use strandline_console::{CallFailure, Caller};
use strandline_types::{BrokerId, Principal};
use strandline_wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

use crate::cluster::peers::{Peers, SENDER_TAG};

/// The tag of the content, in requests and in responses.
pub(crate) const ENVELOPE_TAG: i32 = 21_380;
const CALLER_TAG: i32 = 21_381;
const FAILURE_TAG: i32 = 21_382;
const DESCRIBE_LOG_DIRS_VERSION: i16 = 4;

pub(crate) enum Envelope {
    Question(Bytes),
    /// A Kafka request without its length prefix.
    Request(Caller, Bytes),
}

impl Envelope {
    pub(crate) async fn send(
        self,
        peers: &Peers,
        id: BrokerId,
        timeout: Duration,
    ) -> Result<Bytes, CallFailure> {
        let mut fields = BTreeMap::from([(SENDER_TAG, peers.stamp())]);
        if let Self::Request(caller, _) = &self {
            fields.insert(
                CALLER_TAG,
                format!("{} {}", caller.peer, caller.principal.name()).into(),
            );
        }
        let (Self::Question(content) | Self::Request(_, content)) = self;
        fields.insert(ENVELOPE_TAG, content);
        let request = DescribeLogDirsRequest::default()
            .with_topics(Some(Vec::new()))
            .with_unknown_tagged_fields(fields);
        let response = peers
            .call(id, DESCRIBE_LOG_DIRS_VERSION, &request, timeout)
            .await;
        let mut fields = response
            .map_err(|error| failure(format_args!("broker {id}: {error}")))?
            .unknown_tagged_fields;
        fields.remove(&ENVELOPE_TAG).ok_or_else(|| {
            let given = fields
                .get(&FAILURE_TAG)
                .and_then(|it| serde_json::from_slice(it).ok());
            given.unwrap_or_else(|| {
                failure(format_args!(
                    "broker {id} is too old for the console, or denies ClusterAction"
                ))
            })
        })
    }

    pub(crate) fn open(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let content = fields.get(&ENVELOPE_TAG)?.clone();
        let Some(caller) = fields.get(&CALLER_TAG) else {
            return Some(Self::Question(content));
        };
        let (peer, user) = str::from_utf8(caller).ok()?.split_once(' ')?;
        Some(Self::Request(
            Caller {
                principal: Principal::user(user),
                peer: peer.parse().ok()?,
            },
            content,
        ))
    }
}

pub(crate) fn response(reply: Result<Bytes, CallFailure>) -> DescribeLogDirsResponse {
    let (tag, field) = match reply {
        Ok(content) => (ENVELOPE_TAG, content),
        // This type always encodes.
        Err(why) => (
            FAILURE_TAG,
            serde_json::to_vec(&why).unwrap_or_default().into(),
        ),
    };
    DescribeLogDirsResponse::default().with_unknown_tagged_field(tag, field)
}

pub(crate) fn failure(why: impl std::fmt::Display) -> CallFailure {
    CallFailure::Unavailable(why.to_string())
}
