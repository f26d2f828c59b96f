//! The cheap defaults of a tiered topic. `docs/reference/capacity.md` gives their reasons.

use crate::broker::BrokerConfig;
use crate::table_options::TableFormat;
use crate::topic::inheritance::given;
use crate::topic::{Overrides, TopicConfig, topic_setting};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// With a cut, a scan of the scheduler and a commit to the Iceberg catalogue, a row takes less than five minutes.
const TABLE_DELAY_MS: i64 = 120_000;
/// The default of `local.retention.ms`.
pub(crate) const LOCAL_RETENTION_MS: i64 = HOUR_MS;

/// The values that replace a topic's built-in defaults. `None` leaves a setting as it is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CheapDefaults {
    /// `local.retention.ms`.
    pub local_retention_ms: Option<i64>,
    /// `strandline.tier.max.delay.ms`.
    pub max_delay_ms: Option<i64>,
}

impl CheapDefaults {
    /// Returns the defaults of a topic with these effective settings.
    pub fn of(topic: &TopicConfig, overrides: &Overrides, broker: &BrokerConfig) -> Self {
        let is_uploading = topic.remote_storage_enable && !topic.remote_log_copy_disable;
        // Nothing else would limit the local log of a compacted topic.
        let is_cheap = topic.strandline_tier_cheap_defaults_enable;
        if !(is_cheap || topic.cleanup_policy.compact) || !is_uploading {
            return Self::default();
        }
        let is_set = |name| {
            topic_setting(name)
                .is_some_and(|setting| given(setting, overrides, &broker.layers).is_some())
        };
        let is_shortened = !is_set("local.retention.ms")
            && !is_set("local.retention.bytes")
            && !(0..=LOCAL_RETENTION_MS).contains(&topic.retention_ms);
        // Without cuts, the delay is the recovery point. For a table, it is the freshness.
        let may_wait = broker.strandline.recovery_interval_ms > 0
            && broker.strandline.recovery_untiered_enable;
        let has_table = topic.strandline_table_format != TableFormat::None;
        let is_derived =
            is_cheap && (may_wait || has_table) && !is_set("strandline.tier.max.delay.ms");
        Self {
            local_retention_ms: is_shortened.then_some(LOCAL_RETENTION_MS),
            max_delay_ms: is_derived.then_some(match topic.retention().ms {
                _ if has_table => TABLE_DELAY_MS,
                ..0 => DAY_MS,
                ms => (ms / 7).clamp(HOUR_MS, DAY_MS),
            }),
        }
    }

    /// Returns the value for the topic setting with this name.
    pub(crate) fn get(self, name: &str) -> Option<i64> {
        match name {
            "local.retention.ms" => self.local_retention_ms,
            "strandline.tier.max.delay.ms" => self.max_delay_ms,
            _ => None,
        }
    }

    pub(crate) fn apply(self, topic: &mut TopicConfig) {
        if let Some(ms) = self.local_retention_ms {
            topic.local_retention_ms = ms;
        }
        if let Some(ms) = self.max_delay_ms {
            topic.strandline_tier_max_delay_ms = ms;
        }
    }
}
