//! The settings of the group coordinator.
//!
//! Rules: G-4, G-5, G-60, G-63.

use crate::consumer::Assignor;

/// Settings of the group coordinator. Durations are in ms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`, inclusive.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`, inclusive.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: i64,
    /// `group.max.size`.
    pub max_size: usize,
    /// `offset.metadata.max.bytes`. The record format limits metadata to 32767 bytes.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in ms.
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval_ms: i64,
    /// The memory of the shard's offsets that stay beyond `offsets.retention.minutes` (G-63).
    pub extended_offsets_bytes: usize,
    /// Timeout of a member's first join (G-4). Kafka has no setting for it.
    pub new_member_join_timeout_ms: i64,
    /// `group.consumer.max.size`.
    pub consumer_max_size: usize,
    /// `group.consumer.assignors`. The first one is the default.
    pub assignors: Vec<Assignor>,
    /// Whether `group.consumer.migration.policy` lets a classic group become a consumer group.
    pub may_upgrade: bool,
    /// Whether that policy lets a consumer group become a classic group.
    pub may_downgrade: bool,
    /// `group.consumer.regex.refresh.interval.ms`.
    pub regex_refresh_interval_ms: i64,
    /// `group.share.max.size`.
    pub share_max_size: usize,
}

impl Default for GroupConfig {
    fn default() -> Self {
        Self {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: usize::MAX,
            offset_metadata_max_bytes: 4_096,
            offsets_retention_ms: 10_080 * 60_000,
            offsets_retention_check_interval_ms: 600_000,
            extended_offsets_bytes: usize::MAX,
            new_member_join_timeout_ms: 300_000,
            consumer_max_size: usize::MAX,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            may_upgrade: true,
            may_downgrade: true,
            regex_refresh_interval_ms: 600_000,
            share_max_size: 200,
        }
    }
}
