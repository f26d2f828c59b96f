//! What the calls of `strandline undelete`, `restore`, `cut` and `topics` carry.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use strandline_types::{Offset, RewindReport, TopicId, TornCommits, UndoKey};

/// Records that must reach the bucket.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Upload {
    /// The topic's name.
    pub topic: String,
    /// The exclusive end offset of each partition. The broker must lead them all.
    pub ends: BTreeMap<i32, Offset>,
}

/// The progress of a partition's upload.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Uploading {
    /// The partition's index.
    pub partition: i32,
    /// The number of requested offsets that the bucket lacks.
    pub remaining_offsets: i64,
    /// Whether this leader has accepted the request. A new leader needs it again.
    pub is_requested: bool,
    /// Why the upload waits.
    pub obstacle: Option<String>,
}

/// A change that can be undone.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Undoable {
    /// Identifies it in requests.
    pub key: UndoKey,
    /// The topic's name.
    pub topic: String,
    /// The id under which the bucket has the records.
    pub topic_id: TopicId,
    /// What happened.
    pub cause: Cause,
    /// When it happened, in ms since the Unix epoch.
    pub since_ms: i64,
    /// When the window ends.
    pub until_ms: i64,
    /// Whether the records are being deleted.
    pub is_purging: bool,
    /// The offsets that can return, by partition. `None` if the bucket did not tell in time.
    pub offsets: Option<Vec<Range<Offset>>>,
    /// Why a deleted topic returns without its newest records, whatever the brokers do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unexported: Option<String>,
    /// Whether the change has turned compaction on, and it is still on.
    pub starts_compaction: bool,
    /// Whether compaction has run nevertheless, because the topic was empty or has a deadline.
    pub is_compacted: bool,
    /// The consumer groups whose offsets are beyond the hidden records. They may have skipped them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// The settings that a restore gives the live topic. A broker of the last release does not tell.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restored_settings: BTreeMap<String, String>,
}

/// What an undelete could bring back if a topic were deleted now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletionOutlook {
    /// The length of the undo window, or 0 if the topic would get none.
    pub window_ms: i64,
    /// The records that would return within it.
    pub records: Returning,
}

/// The records that return with a deleted topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Returning {
    /// Every acknowledged record.
    All,
    /// Only those that are already tiered.
    Tiered,
    /// None.
    Nothing,
}

/// The partitions that have continued from an earlier end.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Rewinds {
    /// The highest stamp so far.
    pub last_stamp: i64,
    /// The latest rewind of each partition.
    pub partitions: Vec<Rewound>,
    /// The partitions with possibly torn transactions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub torn: Vec<Torn>,
}

/// The commits in a partition that their coordinators have lost.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Torn {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The commits of each producer.
    pub commits: Vec<TornCommits>,
    /// The number of further producers, which only the leader's log line names.
    pub unlisted: u32,
}

/// A partition that has continued from an earlier end.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Rewound {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The offset after the records that returned.
    pub end_offset: Offset,
    /// What did not return.
    #[serde(flatten)]
    pub report: RewindReport,
}

/// What has removed the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The topic was deleted.
    Deletion,
    /// The retention of a tiered topic was lowered. The records return to the same topic.
    LoweredRetention,
    /// The retention of a compacted topic was lowered. The records return as a second topic.
    LoweredRetentionOfCompacted,
}

/// A partition that has no leader, or whose leader does not serve it, because a log was lost.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Waiting {
    /// The topic's name and the partition index.
    pub partition: String,
    /// Whether only `--accept-loss` or a repair of the bucket ends the wait.
    pub is_blocked: bool,
    /// What the partition waits for.
    pub reason: String,
    /// Set if only consent is missing: the time of the last cut that has the partition's records, or 0
    /// if no cut has them.
    pub recovery_point_ms: Option<i64>,
}

/// A cut that was just taken.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TakenCut {
    /// Its number.
    pub number: u64,
    /// Everything that was acknowledged before this time is in the bucket, except `unexported`.
    pub recovery_point_ms: i64,
    /// The topics with records that the bucket lacks, each with the reason.
    pub unexported: Vec<(String, String)>,
}

/// A cut that has records which later cuts lack.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeptCut {
    /// Its number.
    pub number: u64,
    /// When it was taken, in ms since the Unix epoch. `None` if it is damaged.
    pub taken_ms: Option<i64>,
    /// The size of its objects.
    pub bytes: u64,
}
