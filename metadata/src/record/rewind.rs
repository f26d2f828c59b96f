//! The records with which partitions continue from an earlier end. Rules: H-10.

use serde::{Deserialize, Serialize};
use strandline_types::{LeaderEpoch, Offset, RewindReport, TopicId, TopicName, TornCommits};

/// Says that a leader has started without knowing that it has all committed records. Replaces an
/// earlier record with the same stamp.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewindRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// Index of the partition.
    pub partition: i32,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// Records from this offset on are new. Progress from before the rewind is lowered to it.
    pub end_offset: Offset,
    /// The controller's time in ms since the Unix epoch, but always above all earlier stamps.
    pub stamp: i64,
    /// `None` until the leader has ended the log's open transactions.
    pub report: Option<RewindReport>,
}

/// Lists the commits in a partition that their coordinators have lost. Replaces its earlier list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TornRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// Index of the partition.
    pub partition: i32,
    /// The list covers the rewinds of `__transaction_state` up to this stamp.
    pub stamp: i64,
    /// At most [`RewindReport::MAX_LISTED`] entries, newest first.
    pub commits: Vec<TornCommits>,
    /// The number of producers that the list omits for this stamp.
    pub unlisted: u32,
}

/// Keeps the outcome of a transaction whose marker a deleted topic has missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptOutcomeRecord {
    /// The kept topic.
    pub topic_id: TopicId,
    /// Index of the partition.
    pub partition: i32,
    /// The producer.
    pub producer_id: i64,
    /// The epoch of the marker.
    pub producer_epoch: i16,
    /// Whether the transaction was committed.
    pub is_commit: bool,
}

/// Says that a topic has come back from its undo window.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredTopicRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// The name under which transactions knew it.
    pub former_name: TopicName,
    /// When it was deleted, in ms since the Unix epoch.
    pub deleted_ms: i64,
    /// Like the stamp of a rewind. It fences the members whose positions are in another topic with this name.
    pub stamp: i64,
    /// The first leader epoch of each partition after the restore.
    pub leader_epochs: Vec<LeaderEpoch>,
}
