//! The types of topics, their settings and the undo window.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strandline_calls::index::IndexReport;
use strandline_reports::cost::Prices;

use crate::model::lists::{Freshness, Paging};
use crate::model::storage::{Cost, Storage};
use crate::model::traffic::Rates;

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TopicList {
    pub(crate) topics: Vec<Topic>,
    pub(crate) paging: Paging,
    pub(crate) freshness: Freshness,
    pub(crate) prices: Prices,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) is_internal: bool,
    /// Whether it is a read-only copy of a topic in another cluster.
    pub(crate) is_importing: bool,
    pub(crate) partitions: usize,
    pub(crate) replication_factor: usize,
    pub(crate) offline_partitions: usize,
    pub(crate) under_replicated_partitions: usize,
    /// Null without DESCRIBE_CONFIGS on the topic.
    pub(crate) policy: Option<Policy>,
    /// Null unless the leaders of all partitions have reported.
    pub(crate) storage: Option<Storage>,
    pub(crate) cost: Option<Cost>,
    /// The number of visible groups with offsets in this topic.
    pub(crate) groups: usize,
    /// The greatest lag of those groups, in records.
    pub(crate) lag: Option<i64>,
    /// The average of the last 10 to 25 seconds.
    pub(crate) traffic: Rates,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Policy {
    pub(crate) is_tiered: bool,
    pub(crate) is_compacted: bool,
    /// -1 means no limit.
    pub(crate) retention_ms: i64,
    /// Per partition. -1 means no limit.
    pub(crate) retention_bytes: i64,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TopicDetail {
    pub(crate) id: String,
    pub(crate) topic: Topic,
    pub(crate) partitions: Vec<Partition>,
    pub(crate) paging: Paging,
    pub(crate) may: TopicRights,
    /// For how long the records can return after a deletion. 0 if none can.
    pub(crate) undo_window_ms: i64,
    /// What an undelete would bring back, as in `strandline topics delete --dry-run`.
    pub(crate) deletion: String,
    /// Null without `strandline.index`, or without DESCRIBE_CONFIGS on the topic.
    pub(crate) index: Option<TopicIndex>,
}

/// How far a topic's search index reaches.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TopicIndex {
    pub(crate) fields: Vec<String>,
    /// The offsets in the partitions whose leaders have reported.
    pub(crate) records: i64,
    /// The offsets among them that the index covers.
    pub(crate) indexed_records: i64,
    /// The estimated timestamp from which on it covers all partitions.
    pub(crate) since_ms: Option<i64>,
    /// Its size in the bucket.
    pub(crate) bytes: u64,
    /// Why it is paused, or reaches nothing.
    pub(crate) problem: Option<String>,
    /// The figures in words.
    pub(crate) summary: String,
}

/// What the ACLs and the read-only mode allow.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TopicRights {
    pub(crate) read: bool,
    pub(crate) write: bool,
    pub(crate) describe_settings: bool,
    pub(crate) alter_settings: bool,
    pub(crate) add_partitions: bool,
    pub(crate) delete: bool,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Partition {
    pub(crate) partition: i32,
    pub(crate) leader: Option<i32>,
    pub(crate) replicas: Vec<i32>,
    pub(crate) isr: Vec<i32>,
    /// Null if the leader did not report.
    pub(crate) offsets: Option<Offsets>,
    pub(crate) storage: Option<Storage>,
}

/// Starts are inclusive, and ends are exclusive.
#[derive(Serialize, Deserialize, Clone, Copy)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Offsets {
    pub(crate) start: i64,
    pub(crate) disk_start: i64,
    /// Null if the bucket has no records.
    pub(crate) bucket_end: Option<i64>,
    pub(crate) end: i64,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewTopic {
    pub(crate) name: String,
    pub(crate) partitions: Option<i32>,
    #[cfg_attr(test, schema(minimum = -1, maximum = 32767))]
    pub(crate) replication_factor: Option<i16>,
    /// Values may have units, such as `90d`, `forever` or `2GiB`.
    pub(crate) settings: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct PartitionCount {
    /// The new total.
    pub(crate) partitions: i32,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct DeleteQuery {
    /// Refuses the deletion if the name now belongs to a topic with another id.
    pub(crate) id: Option<String>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Setting {
    pub(crate) name: String,
    pub(crate) value: Option<String>,
    /// The value with a unit, such as `90d`.
    pub(crate) display: Option<String>,
    pub(crate) source: Source,
    pub(crate) is_read_only: bool,
    pub(crate) documentation: Option<String>,
}

/// `broker` and `cluster` are dynamic defaults. `file` is the broker's startup configuration.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Source {
    Topic,
    Broker,
    Cluster,
    File,
    Default,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SettingsChange {
    /// Null returns a setting to its default. Values may have units, such as `90d`, `forever` or `2GiB`.
    pub(crate) settings: BTreeMap<String, Option<String>>,
    /// Checks the change and reports its effect, but does not apply it.
    pub(crate) dry_run: Option<bool>,
    /// Must be true if the change lowers the retention or starts compaction. Otherwise the status is 409.
    pub(crate) accept_removal: Option<bool>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct SettingsEffect {
    /// Set in a dry run, if the change lowers the retention or deletes the tiered records.
    pub(crate) removal: Option<Removal>,
    /// Whether compaction starts to remove the older values of each key.
    pub(crate) starts_compaction: bool,
    /// What each changed setting can remove.
    pub(crate) warnings: Vec<String>,
    /// The advice and the fees that `strandline configs set` prints after the change.
    pub(crate) notes: Vec<String>,
}

/// What the new retention would remove now. Retention removes whole segments.
#[derive(Serialize, Deserialize, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Removal {
    /// The number of offsets.
    pub(crate) records: i64,
    pub(crate) bytes: u64,
    /// The number of offsets before the change.
    pub(crate) of_records: i64,
    /// The newest timestamp that is removed.
    pub(crate) until_ms: Option<i64>,
    /// For how long the change can be undone. 0 if it is final.
    pub(crate) undo_window_ms: i64,
}

/// A change that can be undone.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct UndoEntry {
    pub(crate) id: String,
    pub(crate) topic: String,
    pub(crate) cause: UndoCause,
    /// The cause in the words of `strandline undelete`.
    pub(crate) change: &'static str,
    /// What a restore does, including the settings that it changes.
    pub(crate) effect: String,
    pub(crate) since_ms: i64,
    /// The end of the undo window.
    pub(crate) until_ms: i64,
    /// The number of offsets that can return. A deleted topic can also have newer ones. Null if the bucket did not respond in time.
    pub(crate) records: Option<i64>,
}

/// The records of a compacted topic return as a second topic, which needs a new name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum UndoCause {
    Deletion,
    Compaction,
    LoweredRetention,
    LoweredRetentionOfCompacted,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct UndoRequest {
    pub(crate) id: String,
    /// Restores a topic under this name instead of its old one.
    pub(crate) name: Option<String>,
    /// Restores a deleted topic even if its newest records are lost, as `--accept-loss` does.
    pub(crate) accept_loss: Option<bool>,
}

impl From<IndexReport> for TopicIndex {
    fn from(report: IndexReport) -> Self {
        Self {
            fields: report.fields,
            records: report.records,
            indexed_records: report.indexed_records,
            since_ms: report.since_ms,
            bytes: report.bytes,
            problem: report.problem,
            summary: report.summary,
        }
    }
}

impl Removal {
    pub(crate) fn add(&mut self, other: &Self) {
        self.records += other.records;
        self.bytes += other.bytes;
        self.of_records += other.of_records;
        self.until_ms = self.until_ms.max(other.until_ms);
    }
}
