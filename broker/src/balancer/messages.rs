//! The balancer's messages, which travel as JSON in a tagged field of Kafka's requests. They thereby
//! get the listeners' security, the ACLs and the audit log. See `docs/formats/broker-requests.md`.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strandline_balancer::Plan;
use strandline_types::{BrokerId, TopicId};

/// The field's tag, in requests and in responses.
pub(crate) const BALANCER_TAG: i32 = 21_335;

/// An operator's command, in AlterPartitionReassignments. Repeating it is safe.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Command {
    Drain(BrokerId),
    Undrain(BrokerId),
    Balance,
    CancelBalance,
}

/// Selects a plan, in ListPartitionReassignments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Query {
    Drain,
    Balance,
}

/// The response to a [`Query`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Whether the balancer works on an operator's request.
    pub(crate) is_requested: bool,
    pub(crate) plan: Plan,
}

/// A broker's disk usage, in the response to DescribeLogDirs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Usage {
    /// Bytes that the broker can take until a disk reaches the watermark.
    pub(crate) room_bytes: u64,
    pub(crate) replicas: Vec<ReplicaUsage>,
}

/// The sizes of one replica, with the meanings of [`strandline_balancer::Size`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct ReplicaUsage {
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
    pub(crate) local_bytes: u64,
    pub(crate) copy_bytes: u64,
    pub(crate) tiered_bytes: Option<u64>,
}

/// Returns the tagged fields that carry a message.
pub(crate) fn tagged(message: &impl Serialize) -> BTreeMap<i32, Bytes> {
    // These types always encode. The receiver would reject an empty field.
    let json = serde_json::to_vec(message).unwrap_or_default();
    BTreeMap::from([(BALANCER_TAG, json.into())])
}

/// Decodes the message in the tagged fields, if there is one.
pub(crate) fn read<T: DeserializeOwned>(
    fields: &BTreeMap<i32, Bytes>,
) -> Option<serde_json::Result<T>> {
    Some(serde_json::from_slice(fields.get(&BALANCER_TAG)?))
}
