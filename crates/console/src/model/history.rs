//! The types of time lines and replays.

use serde::{Deserialize, Serialize};
use strandline_reports::cost::{Bill, Period, Prices};

use crate::model::lists::{Freshness, Paging};
use crate::model::storage::{Cost, Storage};
use crate::model::topics::Topic;

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct History {
    pub(crate) topics: Vec<Topic>,
    pub(crate) paging: Paging,
    pub(crate) freshness: Freshness,
    /// The sum of the matching topics on all pages.
    pub(crate) storage: Storage,
    pub(crate) cost: Cost,
    /// The number of matching topics that these sums cover only in part.
    pub(crate) incomplete_topics: usize,
    /// The monthly fees that belong to no topic, mainly of the cuts. Null without DESCRIBE on the cluster.
    pub(crate) shared_fees: Option<f64>,
    /// The cost of the whole cluster, whichever topics match. Null with `topic`, and without DESCRIBE on the cluster.
    pub(crate) bill: Option<Bill>,
    pub(crate) prices: Prices,
    pub(crate) period: Period,
    /// The share of cold chunks that came from the cache, from 0 to 1.
    pub(crate) cache_hit_ratio: Option<f64>,
    /// The clients that have read the matching topics from the bucket in the last 30 seconds.
    pub(crate) replays: Vec<Replay>,
    /// The reads of the matching topics from the bucket, by principal, since the brokers started.
    pub(crate) readers: Vec<Reader>,
}

#[derive(Serialize, Deserialize, Clone)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Replay {
    pub(crate) topic: String,
    pub(crate) principal: String,
    pub(crate) client_id: String,
    pub(crate) started_ms: i64,
    pub(crate) last_read_ms: i64,
    pub(crate) bytes: u64,
    pub(crate) bytes_per_second: u64,
    /// The timestamp of the records that it read last.
    pub(crate) position_ms: Option<i64>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Reader {
    pub(crate) principal: String,
    pub(crate) bytes: u64,
    /// Its share of the topics' fees for GET requests so far.
    pub(crate) fees: f64,
}

/// The bytes of a topic in equal steps of time, oldest first. Empty for a topic without records.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Timeline {
    pub(crate) bins: Vec<Bin>,
    /// The number of partitions whose leader did not report.
    pub(crate) missing_partitions: usize,
}

/// The records of a segment count as evenly spread over its timestamps.
#[derive(Serialize, Deserialize, Clone, Copy, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Bin {
    pub(crate) from_ms: i64,
    pub(crate) to_ms: i64,
    pub(crate) only_bucket_bytes: u64,
    pub(crate) both_bytes: u64,
    pub(crate) only_disk_bytes: u64,
}
