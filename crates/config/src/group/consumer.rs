//! The settings of consumer groups: the broker's, and those that a single group can override.
//!
//! Rules: D-37, N-25, N-30.

use std::collections::BTreeMap;

use crate::def::{Setting, boolean, int, list, one_of, same};
use crate::group::limits::Limits;
use crate::reader::settings;

settings! {
    /// The broker's settings for consumer groups. Field names omit the `group.consumer.` prefix.
    pub struct ConsumerGroupSettings from CONSUMER_GROUP_SETTINGS;

    "How long a member of a consumer group may send no heartbeat before it is removed, in ms."
    session_timeout_ms: i32 = int("group.consumer.session.timeout.ms", "45000").at_least(1).default_of(CONSUMER_OVERRIDES);
    "Minimum session timeout of a consumer group, in ms."
    min_session_timeout_ms: i32 = int("group.consumer.min.session.timeout.ms", "45000").at_least(1).keeps_data();
    "Maximum session timeout of a consumer group, in ms."
    max_session_timeout_ms: i32 = int("group.consumer.max.session.timeout.ms", "60000").at_least(1).keeps_data();
    "Time between the heartbeats of a member of a consumer group, in ms. A member learns of a new assignment at its next heartbeat."
    heartbeat_interval_ms: i32 = int("group.consumer.heartbeat.interval.ms", "5000").at_least(1).default_of(CONSUMER_OVERRIDES);
    "Minimum heartbeat interval of a consumer group, in ms."
    min_heartbeat_interval_ms: i32 = int("group.consumer.min.heartbeat.interval.ms", "5000").at_least(1).keeps_data();
    "Maximum heartbeat interval of a consumer group, in ms."
    max_heartbeat_interval_ms: i32 = int("group.consumer.max.heartbeat.interval.ms", "15000").at_least(1).keeps_data();
    "Minimum time between two assignments of a consumer group, in ms. Changes within that time share one assignment."
    assignment_interval_ms: i32 = int("group.consumer.assignment.interval.ms", "1000").at_least(0).dynamic().default_of(CONSUMER_OVERRIDES);
    "Minimum assignment interval of a consumer group, in ms."
    min_assignment_interval_ms: i32 = int("group.consumer.min.assignment.interval.ms", "0").at_least(0).keeps_data();
    "Maximum assignment interval of a consumer group, in ms."
    max_assignment_interval_ms: i32 = int("group.consumer.max.assignment.interval.ms", "15000").at_least(0).keeps_data();
    "Maximum number of members in a consumer group."
    max_size: i32 = int("group.consumer.max.size", "2147483647").at_least(1).keeps_data();
    "The assignors that members can choose with `group.remote.assignor`. The first one is the default."
    assignors: Vec<String> = list("group.consumer.assignors", "uniform,range").check("LIST of uniform, range, not empty", is_assignor_list).keeps_data();
    "Which conversions are allowed while a group has members. `upgrade` turns a classic group into a consumer group, and `downgrade` turns it back."
    migration_policy: String = one_of("group.consumer.migration.policy", "bidirectional", &["bidirectional", "upgrade", "downgrade", "disabled"]).keeps_data();
    "How often the regular expression of a subscription is matched again without a reason, in ms. A new topic or a change of the ACLs always causes a new match."
    regex_refresh_interval_ms: i32 = int("group.consumer.regex.refresh.interval.ms", "600000").at_least(10_000).keeps_data();
    "The group protocols that clients may use. Without `consumer`, the broker refuses `group.protocol=consumer`. `share` and `streams` have no effect."
    rebalance_protocols: Vec<String> = list("group.coordinator.rebalance.protocols", "classic,consumer,streams").check("LIST of classic, consumer, share, streams, with classic", is_protocol_list).keeps_data();
}

fn is_protocol_list(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let mut names = text.split(',').map(str::trim);
    let is_known = |name| matches!(name, "classic" | "consumer" | "share" | "streams");
    names.clone().all(is_known) && names.any(|name| name == "classic")
}

fn is_assignor_list(text: &str) -> bool {
    let mut names = text.split(',');
    names.all(|name| matches!(short_name(name.trim()), "uniform" | "range"))
}

/// Kafka also accepts the class names of its assignors.
fn short_name(assignor: &str) -> &str {
    match assignor.strip_prefix("org.apache.kafka.coordinator.group.assignor.") {
        Some("UniformAssignor") => "uniform",
        Some("RangeAssignor") => "range",
        _ => assignor,
    }
}

/// The settings of one group. The first ones have the order of [`ConsumerGroupSettings::limits`].
pub(crate) const CONSUMER_OVERRIDES: &[Setting] = &[
    int("consumer.session.timeout.ms", "45000")
        .at_least(1)
        .inherits(&[same("group.consumer.session.timeout.ms")])
        .keeps_data()
        .doc("Session timeout of the group's members, in ms."),
    int("consumer.heartbeat.interval.ms", "5000")
        .at_least(1)
        .inherits(&[same("group.consumer.heartbeat.interval.ms")])
        .keeps_data()
        .doc("Heartbeat interval of the group's members, in ms."),
    int("consumer.assignment.interval.ms", "1000")
        .at_least(0)
        .inherits(&[same("group.consumer.assignment.interval.ms")])
        .keeps_data()
        .doc("Minimum time between two assignments of the group, in ms."),
    boolean("consumer.assignor.offload.enable", "true")
        .inherits(&[same("group.consumer.assignor.offload.enable")])
        .keeps_data()
        .doc("Has no effect. Strandline does not have this thread pool."),
];

impl ConsumerGroupSettings {
    /// Returns `true` unless `group.coordinator.rebalance.protocols` turns consumer groups off.
    pub fn are_allowed(&self) -> bool {
        let mut protocols = self.rebalance_protocols.iter();
        protocols.any(|name| name.eq_ignore_ascii_case("consumer"))
    }

    /// Returns the short names of the assignors.
    pub fn assignor_names(&self) -> impl Iterator<Item = &str> {
        self.assignors.iter().map(|name| short_name(name))
    }

    /// Returns the session timeout, the heartbeat interval and the assignment interval of a group.
    /// An override outside this broker's limits counts as the nearest limit.
    pub fn of_group(&self, overrides: Option<&BTreeMap<String, String>>) -> [i32; 3] {
        self.limits().values(overrides)
    }

    pub(crate) fn limits(&self) -> Limits<3> {
        let session = self.min_session_timeout_ms..=self.max_session_timeout_ms;
        let heartbeat = self.min_heartbeat_interval_ms..=self.max_heartbeat_interval_ms;
        let assignment = self.min_assignment_interval_ms..=self.max_assignment_interval_ms;
        Limits {
            settings: CONSUMER_OVERRIDES,
            bounded: [
                (self.session_timeout_ms, session),
                (self.heartbeat_interval_ms, heartbeat),
                (self.assignment_interval_ms, assignment),
            ],
        }
    }
}
