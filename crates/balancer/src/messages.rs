//! The balancer's messages, which travel as JSON in a tagged field of Kafka's requests. They thereby
//! get the listeners' security, the ACLs and the audit log. See `docs/formats/broker-requests.md`.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, TopicId};

use crate::plan::Plan;

/// The field's tag, in requests and in responses.
pub const BALANCER_TAG: i32 = 21_335;

/// An operator's command, in AlterPartitionReassignments. Repeating it is safe.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    /// Moves all replicas off the broker.
    Drain(BrokerId),
    /// Ends the broker's drain.
    Undrain(BrokerId),
    /// Requests that the cluster is balanced.
    Balance,
    /// Withdraws that request.
    CancelBalance,
}

/// Selects a plan, in ListPartitionReassignments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Query {
    /// The plan for the current drains.
    Drain,
    /// The plan that balances the cluster.
    Balance,
}

/// The response to a [`Query`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Report {
    /// Whether the balancer works on an operator's request.
    pub is_requested: bool,
    /// The selected plan.
    pub plan: Plan,
}

/// A broker's disk usage, in the response to DescribeLogDirs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Usage {
    /// Bytes that the broker can take until a disk reaches the watermark.
    pub room_bytes: u64,
    /// The replicas on the broker.
    pub replicas: Vec<ReplicaUsage>,
}

/// The sizes of one replica, with the meanings of [`crate::Size`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ReplicaUsage {
    /// The replica's topic.
    pub topic_id: TopicId,
    /// The partition's index.
    pub partition: i32,
    /// The size on the local disk.
    pub local_bytes: u64,
    /// The bytes that a new replica must copy.
    pub copy_bytes: u64,
    /// The size in the bucket.
    pub tiered_bytes: Option<u64>,
}

/// Returns the tagged fields that carry a message.
pub fn tagged(message: &impl Serialize) -> BTreeMap<i32, Bytes> {
    // These types always encode. The receiver would reject an empty field.
    let json = serde_json::to_vec(message).unwrap_or_default();
    BTreeMap::from([(BALANCER_TAG, json.into())])
}

/// Decodes the message in the tagged fields, if there is one.
pub fn read<T: DeserializeOwned>(fields: &BTreeMap<i32, Bytes>) -> Option<serde_json::Result<T>> {
    Some(serde_json::from_slice(fields.get(&BALANCER_TAG)?))
}
