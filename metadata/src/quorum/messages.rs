//! The JSON control messages of the controller listener. See `docs/formats/controller-protocol.md`.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::directory::settings_marker::Reading;
use crate::peers::CONTROL;
use crate::requests::AnyRequest;

/// A request from another node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Call {
    /// Requests the node's identity and its known leader. Response: [`Status`].
    Status,
    /// Announces that the sender is forming a new cluster. Response: `Result<(), String>`.
    Form {
        /// Id of the new cluster.
        cluster_id: String,
    },
    /// Requests to join or rejoin the quorum. Response: [`Joined`].
    Join {
        /// The raft id of the joining node.
        raft_id: u64,
        /// `id@host:port`.
        voter: String,
        /// The index of the last entry in the joining node's log.
        last_entry: Option<u64>,
    },
    /// Removes a voter at an operator's request. Response: `Answer` with an empty reply.
    RemoveVoter {
        /// The voter's `node.id`.
        node_id: i32,
        /// The voter's raft id.
        raft_id: u64,
    },
    /// Requests the voters and their log positions. Response: [`QuorumState`](crate::QuorumState),
    /// or null if the receiver is not the leader.
    Describe,
    /// Carries a controller request. Response: `Answer`.
    Ask(AnyRequest),
}

/// The status that a voter reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Status {
    /// `node.id`.
    pub(crate) node_id: i32,
    /// The raft id of the voter's metadata directory.
    pub(crate) raft_id: u64,
    /// The cluster that the directory belongs to.
    pub(crate) cluster_id: Option<String>,
    /// How many times the quorum was recovered from a surviving voter.
    #[serde(default)]
    pub(crate) generation: u64,
    /// The offset of the voter's image, or -1. All entries up to this offset are committed.
    pub(crate) offset: i64,
    /// Whether the voter's log contains a quorum membership.
    pub(crate) has_quorum: bool,
    /// The voter's `controller.quorum.voters` setting.
    pub(crate) voters: Vec<String>,
    /// The `host:port` of the leader's controller listener, if known.
    pub(crate) leader: Option<String>,
    /// The index of the last entry in the voter's log.
    #[serde(default)]
    pub(crate) last_entry: Option<u64>,
    /// The voter's time, in ms since the Unix epoch.
    #[serde(default)]
    pub(crate) now_ms: Option<i64>,
    /// Whether the voter is waiting for its disk.
    #[serde(default)]
    pub(crate) is_stalled: bool,
    /// Whether the voter's log lists no other voter. 0.4.0 does not say.
    #[serde(default)]
    pub(crate) votes_alone: bool,
    /// Whether the voter has the current reading of the settings. 0.3.3 does not say.
    #[serde(default)]
    pub(crate) has_kafka_settings: Option<bool>,
    /// Whether the cluster has ACLs, and all its brokers have an authorizer. 0.4.0 does not say.
    #[serde(default)]
    pub(crate) enforces_acls: bool,
    /// The highest metadata level that the voter supports, or 0 if its highest is below 5.
    #[serde(default)]
    pub(crate) highest_level: i16,
}

impl Status {
    /// Returns how the voter's cluster reads its settings, or `None` if the voter is in none.
    pub(crate) fn reading(&self) -> Option<Reading> {
        self.has_quorum.then_some(match self.has_kafka_settings {
            Some(true) => Reading::Current,
            Some(false) | None => Reading::Older,
        })
    }
}

/// The response to [`Call::Join`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Joined {
    /// The node belongs to the quorum.
    Member,
    /// The node's log has lost entries. The node must rejoin with a new raft id and an empty log.
    LostEntries,
    /// The receiver is not the leader. The node should try another voter or retry later.
    NotLeader,
    /// The node may not join.
    Refused(String),
    /// A running node at this address has the same `node.id`.
    IdInUse(String),
}

/// Encodes a request.
pub(crate) fn encode(call: &Call) -> Result<Bytes, serde_json::Error> {
    let mut out = vec![CONTROL];
    serde_json::to_writer(&mut out, call)?;
    Ok(out.into())
}

/// Encodes a response. On failure it returns no bytes, which the receiver then fails to decode.
pub(crate) fn encode_response(response: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(response).unwrap_or_else(|error| {
        tracing::error!(%error, "cannot encode a controller response");
        Vec::new()
    })
}

/// Decodes the JSON body of a response or request.
pub(crate) fn decode_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, serde_json::Error> {
    serde_json::from_slice(bytes)
}
