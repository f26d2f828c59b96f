//! The types of the cluster's health.

use serde::{Deserialize, Serialize};

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Health {
    /// The severity of the first finding, or `ok`.
    pub(crate) status: Severity,
    /// The most urgent one is first.
    pub(crate) findings: Vec<Finding>,
    pub(crate) brokers: Vec<Broker>,
    pub(crate) quorum: Quorum,
    /// Without the internal topics.
    pub(crate) topics: usize,
    /// With those of the internal topics.
    pub(crate) partitions: usize,
    pub(crate) offline_partitions: usize,
    pub(crate) under_replicated_partitions: usize,
    /// A rebuild from the bucket restores the state of this time. Null if no cut is known.
    pub(crate) recovery_point_ms: Option<i64>,
    /// The time between two cuts. 0 if the export is off.
    pub(crate) recovery_interval_ms: i64,
    /// The damaged objects, and the damaged ranges of logs, that are not repaired.
    pub(crate) damage_findings: usize,
    /// Every broker has finished a pass of the scrub that began at or after this time. Null until then.
    pub(crate) scrubbed_ms: Option<i64>,
    /// Null unless the cluster imports from another one, or is its standby.
    pub(crate) import: Option<Import>,
    pub(crate) as_of_ms: i64,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Import {
    /// The source's bootstrap servers.
    pub(crate) source: String,
    /// The number of topics that are being copied.
    pub(crate) topics: usize,
    /// The longest time since a partition last had all records of the source.
    pub(crate) lag_ms: i64,
}

#[derive(Serialize, Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Severity {
    Critical,
    Warning,
    Ok,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Finding {
    pub(crate) severity: Severity,
    /// What is wrong, as a sentence.
    pub(crate) summary: String,
    /// What to do next.
    pub(crate) action: &'static str,
    /// A command for that action.
    pub(crate) command: Option<String>,
    /// Some of the affected topics.
    pub(crate) topics: Vec<String>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Broker {
    pub(crate) id: i32,
    pub(crate) address: String,
    pub(crate) rack: Option<String>,
    pub(crate) state: BrokerState,
    pub(crate) leaders: usize,
    pub(crate) replicas: usize,
    /// Null if the broker did not report.
    pub(crate) version: Option<String>,
    pub(crate) started_ms: Option<i64>,
    pub(crate) disks: Vec<Disk>,
}

/// A `silent` broker is part of the cluster, but did not report.
#[derive(Serialize, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum BrokerState {
    Up,
    Cordoned,
    Silent,
    Down,
}

#[derive(Serialize, Deserialize, Clone)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Disk {
    pub(crate) path: String,
    pub(crate) total_bytes: Option<u64>,
    pub(crate) free_bytes: Option<u64>,
    /// `full`, `hanging` or `offline`.
    pub(crate) fault: Option<String>,
}

#[derive(Serialize, Clone, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Quorum {
    pub(crate) leader: Option<i32>,
    pub(crate) voters: Vec<Voter>,
}

#[derive(Serialize, Clone)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Voter {
    pub(crate) id: i32,
    /// The number of metadata entries that it lacks.
    pub(crate) lag: Option<i64>,
    /// Whether the leader has heard from it recently.
    pub(crate) is_responding: bool,
}
