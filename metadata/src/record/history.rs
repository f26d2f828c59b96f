//! The records that protect history: the brokers' default retention, and what can be undone.

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, LeaderEpoch, Offset, Retention, TopicId, TopicName};

use crate::record::import::TopicImport;

/// Registers the default retention in a broker's own settings (H-2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerRetentionRecord {
    /// The broker.
    pub broker_id: BrokerId,
    /// Its default, without the dynamic settings.
    pub retention: Retention,
}

/// Registers the other defaults in a broker's own settings that remove data (H-12).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerDefaultsRecord {
    /// The broker.
    pub broker_id: BrokerId,
    /// The names and values, without the dynamic settings.
    pub defaults: Vec<(String, String)>,
}

/// The time in which a change can be undone, in ms since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UndoWindow {
    /// When the change was made.
    pub since_ms: i64,
    /// When its records may be purged.
    pub until_ms: i64,
    /// Whether the purge has begun. The change is then final.
    pub is_purging: bool,
}

/// Keeps a deleted topic's records in the bucket. Replaces an earlier record with the same id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptTopicRecord {
    /// The id under which the bucket has the records.
    pub topic_id: TopicId,
    /// The topic's name.
    pub name: TopicName,
    /// Set if this is a copy of a compacted topic whose retention was lowered: that topic's id.
    pub source: Option<TopicId>,
    /// The window.
    pub window: UndoWindow,
    /// The topic's own settings.
    pub configs: Vec<(String, String)>,
    /// Its replication factor.
    pub replication_factor: i32,
    /// The last leader epoch of each partition.
    pub leader_epochs: Vec<LeaderEpoch>,
    /// For each partition, the brokers that had all committed records. They keep their logs until a
    /// cut has the records. Empty for a copy, and in version 0 of the record.
    pub holders: Vec<Vec<BrokerId>>,
    /// The principal that has deleted the topic, or an empty string.
    pub deleted_by: String,
    /// The state of its import, if it was not promoted.
    pub import: Option<Box<TopicImport>>,
    /// Whether an ACL applied to the topic when the window began. `false` before version 3 of the record.
    pub had_acls: bool,
}

impl KeptTopicRecord {
    /// Returns `true` if the record needs version 1 or later.
    pub(crate) fn has_new_fields(&self) -> bool {
        !self.holders.is_empty()
            || !self.deleted_by.is_empty()
            || self.import.is_some()
            || self.had_acls
    }
}

/// Keeps the tiered records that a topic's lowered retention or new compaction removes. Replaces an earlier record
/// of the topic, and leaves its hidden offsets as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionHoldRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// The retention before the change. It still applies to the bucket.
    pub previous: Retention,
    /// The window.
    pub window: UndoWindow,
    /// Whether the topic was not compacted before. Its compaction waits for the window.
    pub delays_compaction: bool,
}

/// Hides the records of a partition that only a [`RetentionHoldRecord`] keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HideRecordsRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// Index of the partition.
    pub partition: i32,
    /// Consumers see no records below this offset.
    pub offset: Offset,
}
