//! What the import needs from its broker, and what the brokers ask each other.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strandline_hosting::Host;
use strandline_metadata::Metadata;
use strandline_node::history_messages::Refusal;
use strandline_node::import_messages::Command;
use strandline_types::{BrokerId, LeaderEpoch, Offset, ProducerId, TopicId};

/// The broker that runs an importer. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Node {
    /// Its `node.id`.
    pub id: BrokerId,
    /// Its partitions, settings and clock.
    pub host: Host,
    /// The cluster's metadata.
    pub metadata: Metadata,
    /// Its coordinators and connections.
    pub backend: Arc<dyn Backend>,
}

impl Node {
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        broker: BrokerId,
        call: Call,
    ) -> Result<T, String> {
        match self.backend.call(broker, call).await {
            Ok(reply) => serde_json::from_value(reply).map_err(|it| it.to_string()),
            Err(Refusal::Denied(why) | Refusal::Invalid(why) | Refusal::Unavailable(why)) => {
                Err(why)
            }
        }
    }
}

/// The parts of a broker that are defined above this crate.
pub trait Backend: Debug + Send + Sync {
    /// Passes a call to [`crate::Importer::serve`] on any broker.
    fn call(&self, broker: BrokerId, call: Call) -> BoxFuture<'_, Result<Value, Refusal>>;

    /// Commits copied offsets for a group that this broker coordinates (I-5).
    fn commit(&self, group: GroupOffsets) -> BoxFuture<'_, Result<Committed, String>>;

    /// Creates `__consumer_offsets` unless it exists.
    fn create_offsets_topic(&self) -> BoxFuture<'_, Result<(), String>>;

    /// Returns the replication factor of a topic that specifies none.
    fn default_replication_factor(&self) -> i16;
}

/// A call between brokers. Each variant names the type of its reply.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Executes an operator's command: `Report`.
    Command(Box<Command>),
    /// Applies the newest metadata and this share of the rate limit: `Progress`.
    Progress(Option<u64>),
    /// Commits offsets: `Vec<Result<Committed, String>>`.
    Commit(Vec<GroupOffsets>),
}

/// A group's name, and its offsets by topic.
pub type GroupOffsets = (String, BTreeMap<String, Vec<GroupOffset>>);

/// A committed offset.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GroupOffset {
    /// The partition's index.
    pub partition: i32,
    /// The next offset to read.
    pub offset: Offset,
    /// The consumer's own text.
    pub metadata: String,
}

/// What became of a group's offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Committed {
    /// The group has them all.
    All,
    /// The group has members here, and keeps its own offsets in their topics.
    HasMembers,
    /// A consumer here has read further in some partitions, which keep their offsets.
    IsAhead,
}

/// The copies that one broker leads.
#[derive(Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) bytes_per_second: u64,
    /// Whether it would copy faster without the rate limit.
    pub(crate) is_limited: bool,
    pub(crate) partitions: Vec<((TopicId, i32), PartitionProgress)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PartitionProgress {
    /// From the log start offset to the high watermark.
    pub(crate) offsets: std::ops::Range<Offset>,
    /// The source's leader epoch in which both logs were found to agree.
    pub(crate) verified_in: Option<LeaderEpoch>,
    pub(crate) waiting: Option<String>,
    /// Whether some records are only in the bucket.
    pub(crate) is_cold: bool,
    /// The producer and the first offset of each open transaction.
    pub(crate) open: Vec<(ProducerId, Offset)>,
}
