//! What the import needs from its broker, and what the brokers ask each other.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strandline_calls::Refusal;
use strandline_hosting::Host;
use strandline_metadata::Metadata;
use strandline_types::{Acl, BrokerId, LeaderEpoch, Offset, ProducerId, TopicId};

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

/// The parts of a broker that are defined above this crate.
pub trait Backend: Debug + Send + Sync {
    /// Calls [`crate::Importer::progress`] on any broker.
    fn progress(
        &self,
        broker: BrokerId,
        share: Option<u64>,
    ) -> BoxFuture<'_, Result<Progress, Refusal>>;

    /// Calls [`crate::Importer::check`] on any broker.
    fn check(
        &self,
        broker: BrokerId,
        topics: &[TopicId],
    ) -> BoxFuture<'_, Result<Vec<String>, Refusal>>;

    /// Commits copied offsets for groups that the broker coordinates (I-5).
    fn commit(
        &self,
        broker: BrokerId,
        groups: &[GroupOffsets],
    ) -> BoxFuture<'_, Result<Commits, Refusal>>;

    /// Creates `__consumer_offsets` unless it exists.
    fn create_offsets_topic(&self) -> BoxFuture<'_, Result<(), String>>;

    /// Returns the replication factor of a topic that specifies none.
    fn default_replication_factor(&self) -> i16;
}

/// A group's name, and its offsets by topic.
pub type GroupOffsets = (String, BTreeMap<String, Vec<GroupOffset>>);

/// The result for each group.
pub type Commits = Vec<Result<Committed, String>>;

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
#[derive(Debug, Serialize, Deserialize)]
pub struct Progress {
    pub(crate) bytes_per_second: u64,
    /// Whether it would copy faster without the rate limit.
    pub(crate) is_limited: bool,
    pub(crate) partitions: Vec<((TopicId, i32), PartitionProgress)>,
    /// Its last list of the source's ACLs. Only the reply to a call without a share has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) source_acls: Option<AclList>,
}

/// All ACLs of a source at one time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AclList {
    pub(crate) cluster_id: String,
    pub(crate) read_ms: i64,
    pub(crate) acls: BTreeSet<Acl>,
}

#[derive(Debug, Serialize, Deserialize)]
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
