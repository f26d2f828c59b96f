//! The settings of a client metrics subscription (KIP-714).
//!
//! Like Kafka without a telemetry plugin, the broker stores subscriptions and collects no metrics.

use std::collections::BTreeMap;

use crate::def::{Setting, int, list};
use crate::error::ConfigErrors;
use crate::reader::parse_overrides;

pub(crate) const CLIENT_METRICS_SETTINGS: [Setting; 3] = [
    int("interval.ms", "300000")
        .between(100, 3_600_000)
        .keeps_data()
        .doc("Time between two reports of a client, in ms."),
    list("match", "")
        .keeps_data()
        .doc("Selects the clients. Each item is `KEY=REGULAR_EXPRESSION`."),
    list("metrics", "")
        .keeps_data()
        .doc("Prefixes of the names of the metrics. `*` selects all."),
];

/// The properties of a client that `match` can test.
pub const CLIENT_MATCH_KEYS: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Validates the names and types of a subscription's settings.
pub fn validate_client_metrics(overrides: &BTreeMap<String, String>) -> Result<(), ConfigErrors> {
    parse_overrides(&CLIENT_METRICS_SETTINGS, overrides).into_result(())
}
