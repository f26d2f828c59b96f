//! The cluster's health, as the console and `strandline cluster` show it.

use serde::{Deserialize, Serialize};
use strandline_types::BrokerId;

strandline_calls::calls! {
    /// Judges the cluster's health.
    pub CheckHealth(CheckRequest) -> Check, "health_check";
}

/// The content of [`CheckHealth`].
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct CheckRequest {
    /// Whether the nodes must test their connections again, even if the last tests have passed.
    pub must_test_links: bool,
}

/// The reply to [`CheckHealth`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Check {
    /// Whether a finding is critical, or a broker did not report.
    pub has_failed: bool,
    /// Whether a node that has just started can explain a failure.
    pub needs_confirmation: bool,
    /// Those of [`Health`]. Without Describe on the cluster, one finding stands for all faults.
    pub findings: Vec<Finding>,
    /// The offline partitions, including those that have a leader. Without Describe on the cluster, only the caller's.
    pub offline_partitions: usize,
    /// The brokers that run.
    pub live_brokers: Vec<i32>,
    /// The caller's topics that receive records which are past their retention.
    pub late_topics: Vec<String>,
    /// One line for each cause for which new connections between nodes fail.
    pub broken_links: Vec<String>,
}

/// The state of the cluster, and what to do next.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Health {
    /// The severity of the first finding, or `ok`.
    pub status: Severity,
    /// The most urgent one is first.
    pub findings: Vec<Finding>,
    /// The registered brokers.
    pub brokers: Vec<Broker>,
    /// The metadata quorum.
    pub quorum: Quorum,
    /// Without the internal topics.
    pub topics: usize,
    /// With those of the internal topics.
    pub partitions: usize,
    /// The partitions without a leader, and those whose leader's log has failed or waits for a restore.
    pub offline_partitions: usize,
    /// Those with a replica that is not in sync.
    pub under_replicated_partitions: usize,
    /// A rebuild from the bucket restores the state of this time. Null if no cut is known.
    pub recovery_point_ms: Option<i64>,
    /// The time between two cuts. 0 if they are off.
    pub recovery_interval_ms: i64,
    /// The damaged objects, and the damaged ranges of logs, that are not repaired.
    pub damage_findings: usize,
    /// Every broker has finished a pass of the scrub that began at or after this time. Null until then.
    pub scrubbed_ms: Option<i64>,
    /// Null unless the cluster imports from another one, or is its standby.
    pub import: Option<Import>,
    /// When the brokers were asked.
    pub as_of_ms: i64,
}

/// The copy of another cluster.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Import {
    /// The source's bootstrap servers.
    pub source: String,
    /// The number of topics that are being copied.
    pub topics: usize,
    /// The longest time since a partition last had all records of the source.
    pub lag_ms: i64,
}

/// A finding with `ok` is advice, and no fault.
#[derive(Debug, Serialize, Deserialize, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Clients or records are affected, or will be.
    Critical,
    /// The cluster works with less safety.
    Warning,
    /// No action is needed.
    Ok,
}

/// A fault or a risk, with the next action.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Finding {
    /// How urgent it is.
    pub severity: Severity,
    /// What is wrong, as a sentence.
    pub summary: String,
    /// What to do next.
    pub action: String,
    /// A command for that action.
    pub command: Option<String>,
    /// Some of the affected topics.
    pub topics: Vec<String>,
}

/// A registered broker.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Broker {
    /// The `node.id`.
    pub id: i32,
    /// Its advertised host and port.
    pub address: String,
    /// Its `broker.rack`.
    pub rack: Option<String>,
    /// Whether it runs and reports.
    pub state: BrokerState,
    /// The number of partitions that it leads.
    pub leaders: usize,
    /// The number of its replicas.
    pub replicas: usize,
    /// Null if the broker did not report.
    pub version: Option<String>,
    /// The start of its process.
    pub started_ms: Option<i64>,
    /// Empty if the broker did not report.
    pub disks: Vec<Disk>,
    /// Null if it can use the bucket, or did not report.
    pub store_fault: Option<StoreFault>,
}

/// Why a broker cannot use the bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StoreFault {
    /// The bucket's URL, and the endpoint of its store.
    pub location: String,
    /// Whether reads fail.
    pub fails_reads: bool,
    /// Whether writes fail.
    pub fails_writes: bool,
    /// The `outcome` of the requests in the metrics, such as `denied` or `timeout`.
    pub cause: String,
    /// The store's own error, without keys and secrets.
    pub error: String,
    /// The time of the first failure. Null if the bucket has failed its check at the broker's start.
    pub since_ms: Option<i64>,
}

/// A `silent` broker is part of the cluster, but did not report.
#[derive(Debug, Serialize, Deserialize, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum BrokerState {
    /// It runs and reports.
    Up,
    /// It runs, and gets no new replicas.
    Cordoned,
    /// It did not report.
    Silent,
    /// It is stopped or fenced.
    Down,
}

/// A log directory.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Disk {
    /// The directory.
    pub path: String,
    /// The size of its disk.
    pub total_bytes: Option<u64>,
    /// The free space there.
    pub free_bytes: Option<u64>,
    /// `full`, `hanging` or `offline`.
    pub fault: Option<String>,
}

/// The voters that keep the metadata.
#[derive(Debug, Serialize, Deserialize, Clone, Default)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Quorum {
    /// The controller. Null if this broker reaches none.
    pub leader: Option<i32>,
    /// Sorted by id.
    pub voters: Vec<Voter>,
}

/// A member of the quorum.
#[derive(Debug, Serialize, Deserialize, Clone)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Voter {
    /// The `node.id`.
    pub id: i32,
    /// The number of metadata entries that it lacks.
    pub lag: Option<i64>,
    /// Whether the leader has heard from it recently.
    pub is_responding: bool,
}

impl Finding {
    /// Returns a finding without a command and without topics.
    pub fn new(severity: Severity, summary: String, action: &str) -> Self {
        Self {
            severity,
            summary,
            action: action.to_owned(),
            command: None,
            topics: Vec::new(),
        }
    }
}

/// Returns a text such as `brokers 1, 2`.
pub fn brokers(ids: impl IntoIterator<Item = BrokerId>) -> String {
    let ids = Vec::from_iter(ids.into_iter().map(|id| id.to_string()));
    let noun = if ids.len() == 1 { "broker" } else { "brokers" };
    format!("{noun} {}", ids.join(", "))
}
