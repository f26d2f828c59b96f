//! The records with which partitions continue from an earlier end. Rules: H-10.

use std::fmt;

use serde::{Deserialize, Serialize};
use strandline_types::{LeaderEpoch, Offset, TopicId, TopicName};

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

/// What did not return. Each list has at most [`RewindReport::MAX_LISTED`] entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewindReport {
    /// Whether the log is known to have every committed record.
    pub is_whole: bool,
    /// Records that were acknowledged before this time were in the bucket, in ms since the Unix epoch, or 0.
    pub recovery_point_ms: i64,
    /// The highest end that the log is known to have had.
    pub known_end: Offset,
    /// The groups that were ahead of the log, each with its former offset.
    pub lowered: Vec<(String, Offset)>,
    /// The transactional ids whose undecided transactions were aborted.
    pub fenced: Vec<String>,
    /// The transactional ids with committed transactions that may have lost records.
    pub torn: Vec<String>,
    /// The first offsets of the transactions that were aborted because their outcome is unknown.
    pub unknown: Vec<Offset>,
    /// The number of entries that the lists omit.
    pub unlisted: u32,
}

impl RewindReport {
    /// Bounds the size of the metadata.
    pub const MAX_LISTED: usize = 20;

    /// Sorts and shortens the lists.
    pub fn shorten(&mut self) {
        fn cut<T: Ord>(list: &mut Vec<T>) -> usize {
            list.sort();
            list.dedup();
            let all = list.len();
            list.truncate(RewindReport::MAX_LISTED);
            all - list.len()
        }
        let omitted = cut(&mut self.lowered)
            + cut(&mut self.fenced)
            + cut(&mut self.torn)
            + cut(&mut self.unknown);
        self.unlisted = self
            .unlisted
            .saturating_add(omitted.try_into().unwrap_or(u32::MAX));
    }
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

/// Successive commits of one producer. Their other partitions may lack their records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TornCommits {
    /// The producer.
    pub producer_id: i64,
    /// `None` if the coordinator has lost that too.
    pub transactional_id: Option<String>,
    /// The number of transactions.
    pub count: u32,
    /// The offset of the first transaction's first record.
    pub first_offset: Offset,
    /// The offset of the last transaction's marker.
    pub last_offset: Offset,
    /// The stamp of the rewind after which they were found.
    pub stamp: i64,
}

impl fmt::Display for TornCommits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.count == 1 { "" } else { "s" };
        write!(f, "{} committed transaction{plural} of ", self.count)?;
        match &self.transactional_id {
            Some(id) => write!(f, "{id:?}")?,
            None => write!(f, "producer {}", self.producer_id)?,
        }
        write!(
            f,
            " at offsets {} to {}",
            self.first_offset, self.last_offset
        )
    }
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
