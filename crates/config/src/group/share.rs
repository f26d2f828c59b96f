//! The settings of share groups: the broker's, and those that a single group can override.
//!
//! Rules: D-37.

use std::collections::BTreeMap;

use strandline_types::{IsolationLevel, TopicName};

use crate::data_removal::Direction::{Becomes, Empties};
use crate::data_removal::RemovalKind::EndOfOutput;
use crate::data_removal::when;
use crate::def::{Setting, boolean, int, list, one_of, same, short, string};
use crate::group::limits::Limits;
use crate::group::offset_reset::OffsetReset;
use crate::reader::settings;

settings! {
    /// The broker's settings for share groups. Field names omit the prefixes `group.share.`,
    /// `share.coordinator.` and `errors.`.
    pub struct ShareGroupSettings from SHARE_GROUP_SETTINGS;

    "How long a member of a share group may send no heartbeat before it is removed, in ms."
    session_timeout_ms: i32 = int("group.share.session.timeout.ms", "45000").at_least(1).default_of(SHARE_OVERRIDES);
    "Minimum session timeout of a share group, in ms."
    min_session_timeout_ms: i32 = int("group.share.min.session.timeout.ms", "45000").at_least(1).keeps_data();
    "Maximum session timeout of a share group, in ms."
    max_session_timeout_ms: i32 = int("group.share.max.session.timeout.ms", "60000").at_least(1).keeps_data();
    "Time between the heartbeats of a member of a share group, in ms."
    heartbeat_interval_ms: i32 = int("group.share.heartbeat.interval.ms", "5000").at_least(1).default_of(SHARE_OVERRIDES);
    "Minimum heartbeat interval of a share group, in ms."
    min_heartbeat_interval_ms: i32 = int("group.share.min.heartbeat.interval.ms", "5000").at_least(1).keeps_data();
    "Maximum heartbeat interval of a share group, in ms."
    max_heartbeat_interval_ms: i32 = int("group.share.max.heartbeat.interval.ms", "15000").at_least(1).keeps_data();
    "Maximum number of members in a share group."
    max_size: i32 = int("group.share.max.size", "200").between(1, 1000).keeps_data();
    "The assignor of share groups."
    assignors: Vec<String> = list("group.share.assignors", "simple").check("simple", is_simple_assignor).keeps_data();
    "How long a member of a share group holds a record before it is delivered again, in ms."
    record_lock_duration_ms: i32 = int("group.share.record.lock.duration.ms", "30000").between(1000, 3_600_000).default_of(SHARE_OVERRIDES);
    "Minimum lock duration of a share group, in ms."
    min_record_lock_duration_ms: i32 = int("group.share.min.record.lock.duration.ms", "15000").between(1000, 30_000).keeps_data();
    "Maximum lock duration of a share group, in ms."
    max_record_lock_duration_ms: i32 = int("group.share.max.record.lock.duration.ms", "60000").between(30_000, 3_600_000).keeps_data();
    "Maximum number of deliveries of a record to a share group."
    delivery_count_limit: i32 = int("group.share.delivery.count.limit", "5").between(2, 10).default_of(SHARE_OVERRIDES);
    "Lowest delivery limit that a share group can set."
    min_delivery_count_limit: i32 = int("group.share.min.delivery.count.limit", "2").between(2, 5).keeps_data();
    "Highest delivery limit that a share group can set."
    max_delivery_count_limit: i32 = int("group.share.max.delivery.count.limit", "10").between(5, 25).keeps_data();
    "Maximum number of records of one partition that a share group has in flight."
    partition_max_record_locks: i32 = int("group.share.partition.max.record.locks", "2000").between(100, 10_000).default_of(SHARE_OVERRIDES);
    "Lowest limit of records in flight that a share group can set."
    min_partition_max_record_locks: i32 = int("group.share.min.partition.max.record.locks", "100").between(100, 2000).keeps_data();
    "Highest limit of records in flight that a share group can set."
    max_partition_max_record_locks: i32 = int("group.share.max.partition.max.record.locks", "4000").between(2000, 10_000).keeps_data();
    "Maximum number of share sessions on one broker. A member has one on each broker that it fetches from."
    max_share_sessions: i32 = int("group.share.max.share.sessions", "2000").at_least(1).keeps_data();
    "Number of partitions of `__share_group_state`. Do not change it after the topic is created."
    state_topic_num_partitions: i32 = int("share.coordinator.state.topic.num.partitions", "50").at_least(1).keeps_data();
    "Replication factor of `__share_group_state`. Works like `offsets.topic.replication.factor`."
    state_topic_replication_factor: i16 = short("share.coordinator.state.topic.replication.factor", "3").at_least(1).keeps_data();
    "Minimum number of in-sync replicas for writes to `__share_group_state`, capped at its replication factor."
    state_topic_min_isr: i16 = short("share.coordinator.state.topic.min.isr", "2").at_least(1).keeps_data();
    "Maximum segment size of `__share_group_state`, in bytes. Works like `offsets.topic.segment.bytes`."
    state_topic_segment_bytes: i32 = int("share.coordinator.state.topic.segment.bytes", "104857600").at_least(1_048_576).keeps_data();
    "Whether the broker creates a share group's dead-letter topic if it is missing."
    deadletterqueue_auto_create_topics_enable: bool = boolean("errors.deadletterqueue.auto.create.topics.enable", "false").dynamic().keeps_data();
    "The prefix that the name of a dead-letter topic must have. If it is empty, any name is allowed."
    deadletterqueue_topic_name_prefix: String = string("errors.deadletterqueue.topic.name.prefix", "dlq.").dynamic().keeps_data();
}

/// The effective settings of one share group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareGroupConfig {
    /// `share.session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// `share.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: i32,
    /// `share.record.lock.duration.ms`.
    pub record_lock_duration_ms: i32,
    /// `share.delivery.count.limit`.
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`.
    pub partition_max_record_locks: i32,
    /// `share.auto.offset.reset`.
    pub auto_offset_reset: OffsetReset,
    /// `share.isolation.level`.
    pub isolation_level: IsolationLevel,
    /// `share.renew.acknowledge.enable`.
    pub renew_acknowledge_enable: bool,
    /// `errors.deadletterqueue.topic.name`, or `None` if it is empty.
    pub deadletterqueue_topic_name: Option<TopicName>,
    /// `errors.deadletterqueue.copy.record.enable`.
    pub deadletterqueue_copy_record_enable: bool,
}

const OFFSET_RESET: &str = "share.auto.offset.reset";
const ISOLATION: &str = "share.isolation.level";
const RENEW: &str = "share.renew.acknowledge.enable";
/// The setting that names the dead-letter topic.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
/// The group setting that copies a record into its dead letter.
pub const DEAD_LETTER_COPY: &str = "errors.deadletterqueue.copy.record.enable";
/// The client that chose the dead-letter settings. Only brokers set it, and no description lists it.
pub const DEAD_LETTER_OWNER: &str = "strandline.deadletterqueue.owner";

/// The settings of one group. The first ones have the order of [`ShareGroupSettings::limits`].
pub(crate) const SHARE_OVERRIDES: &[Setting] = &[
    int("share.session.timeout.ms", "45000")
        .at_least(1)
        .inherits(&[same("group.share.session.timeout.ms")])
        .keeps_data()
        .doc("Session timeout of a share group's members, in ms."),
    int("share.heartbeat.interval.ms", "5000")
        .at_least(1)
        .inherits(&[same("group.share.heartbeat.interval.ms")])
        .keeps_data()
        .doc("Heartbeat interval of a share group's members, in ms."),
    int("share.record.lock.duration.ms", "30000")
        .at_least(1000)
        .inherits(&[same("group.share.record.lock.duration.ms")])
        .keeps_data()
        .doc("How long a member holds a record before it is delivered again, in ms."),
    int("share.delivery.count.limit", "5")
        .at_least(2)
        .inherits(&[same("group.share.delivery.count.limit")])
        .keeps_data()
        .doc("Maximum number of deliveries of a record."),
    int("share.partition.max.record.locks", "2000")
        .at_least(100)
        .inherits(&[same("group.share.partition.max.record.locks")])
        .keeps_data()
        .doc("Maximum number of records of one partition in flight."),
    string(OFFSET_RESET, "latest")
        .check("earliest, latest or by_duration:PnDTnHnMn.nS", |text| {
            OffsetReset::parse(text).is_some()
        })
        .keeps_data()
        .doc("Where the group starts in a new subscription. `by_duration:PT1H` is an hour ago."),
    one_of(
        ISOLATION,
        "read_uncommitted",
        &["read_committed", "read_uncommitted"],
    )
    .keeps_data()
    .doc("With `read_committed`, members get no records of open or aborted transactions."),
    boolean(RENEW, "true")
        .keeps_data()
        .doc("Whether members may renew the lock of a record."),
    int("share.assignment.interval.ms", "1000")
        .between(0, 15_000)
        .inherits(&[same("group.share.assignment.interval.ms")])
        .keeps_data()
        .doc("Has no effect. A share group is assigned without a delay."),
    boolean("share.assignor.offload.enable", "true")
        .inherits(&[same("group.share.assignor.offload.enable")])
        .keeps_data()
        .doc("Has no effect. Strandline does not have this thread pool."),
    string(DEAD_LETTER_TOPIC, "")
        .check(
            "empty, or a legal topic name that does not start with __",
            is_dead_letter_topic,
        )
        .removes_data(&[when(Empties, EndOfOutput, "discards failed records")])
        .doc("The topic for records that were rejected or reached the delivery limit."),
    boolean(DEAD_LETTER_COPY, "false")
        .removes_data(&[when(
            Becomes("false"),
            EndOfOutput,
            "can discard failed records",
        )])
        .doc("Whether a dead letter has the record's key and value, besides its position."),
];

impl ShareGroupSettings {
    /// Returns the effective settings of a group. A number outside this broker's limits counts as
    /// the nearest limit.
    pub fn of_group(&self, overrides: Option<&BTreeMap<String, String>>) -> ShareGroupConfig {
        let [session_ms, heartbeat_ms, lock_ms, deliveries, locks] =
            self.limits().values(overrides);
        let text = |name| {
            overrides
                .and_then(|overrides| overrides.get(name))
                .map_or("", |value| value.trim())
        };
        let is = |name, value| text(name).eq_ignore_ascii_case(value);
        ShareGroupConfig {
            session_timeout_ms: session_ms,
            heartbeat_interval_ms: match heartbeat_ms < session_ms {
                true => heartbeat_ms,
                false => (session_ms / 3).max(1),
            },
            record_lock_duration_ms: lock_ms,
            delivery_count_limit: i16::try_from(deliveries).unwrap_or(i16::MAX),
            partition_max_record_locks: locks,
            auto_offset_reset: OffsetReset::parse(text(OFFSET_RESET)).unwrap_or_default(),
            isolation_level: match is(ISOLATION, "read_committed") {
                true => IsolationLevel::ReadCommitted,
                false => IsolationLevel::ReadUncommitted,
            },
            renew_acknowledge_enable: !is(RENEW, "false"),
            deadletterqueue_topic_name: TopicName::new(text(DEAD_LETTER_TOPIC)).ok(),
            deadletterqueue_copy_record_enable: is(DEAD_LETTER_COPY, "true"),
        }
    }

    pub(crate) fn limits(&self) -> Limits<5> {
        let session = self.min_session_timeout_ms..=self.max_session_timeout_ms;
        let heartbeat = self.min_heartbeat_interval_ms..=self.max_heartbeat_interval_ms;
        let lock = self.min_record_lock_duration_ms..=self.max_record_lock_duration_ms;
        let deliveries = self.min_delivery_count_limit..=self.max_delivery_count_limit;
        let locks = self.min_partition_max_record_locks..=self.max_partition_max_record_locks;
        Limits {
            settings: SHARE_OVERRIDES,
            bounded: [
                (self.session_timeout_ms, session),
                (self.heartbeat_interval_ms, heartbeat),
                (self.record_lock_duration_ms, lock),
                (self.delivery_count_limit, deliveries),
                (self.partition_max_record_locks, locks),
            ],
        }
    }
}

fn is_simple_assignor(text: &str) -> bool {
    matches!(
        text,
        "simple" | "org.apache.kafka.coordinator.group.assignor.SimpleAssignor"
    )
}

fn is_dead_letter_topic(text: &str) -> bool {
    text.is_empty() || (!text.starts_with("__") && TopicName::new(text).is_ok())
}
