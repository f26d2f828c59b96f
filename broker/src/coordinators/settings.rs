//! Converts broker settings into the configuration of the coordinators.

use strandline_config::{BrokerConfig, BrokerSettings};
use strandline_group_coordinator::{Assignor, GroupConfig};
use strandline_transaction_coordinator::TransactionConfig;
use strandline_types::{millis_or_zero, size_or_zero};

use crate::coordinators::RetryPolicy;

/// Returns the backoff and time limit for adding partitions while the previous transaction
/// completes (P-71).
pub(crate) fn add_partitions_to_txn_retry(settings: &BrokerSettings) -> RetryPolicy {
    RetryPolicy {
        backoff: millis_or_zero(settings.add_partitions_to_txn_retry_backoff_ms),
        max: millis_or_zero(settings.add_partitions_to_txn_retry_backoff_max_ms),
    }
}

/// Returns the configuration of the transaction coordinators.
pub(crate) fn transaction_config(s: &BrokerSettings) -> TransactionConfig {
    let abort_ms = s.transaction_abort_timed_out_transaction_cleanup_interval_ms;
    let expiry_ms = s.transaction_remove_expired_transaction_cleanup_interval_ms;
    TransactionConfig {
        max_timeout_ms: s.transaction_max_timeout_ms,
        id_expiration_ms: i64::from(s.transactional_id_expiration_ms),
        abort_scan_interval_ms: i64::from(abort_ms),
        expiry_scan_interval_ms: i64::from(expiry_ms),
        ..TransactionConfig::default()
    }
}

/// Returns the configuration of the group coordinators.
pub(crate) fn group_config(config: &BrokerConfig) -> GroupConfig {
    let s = &config.settings;
    let consumer = &config.consumer_groups;
    let assignors = consumer.assignor_names();
    let policy = &*consumer.migration_policy;
    GroupConfig {
        min_session_timeout_ms: s.group_min_session_timeout_ms,
        max_session_timeout_ms: s.group_max_session_timeout_ms,
        initial_rebalance_delay_ms: i64::from(s.group_initial_rebalance_delay_ms),
        max_size: size_or_zero(s.group_max_size),
        offset_metadata_max_bytes: size_or_zero(s.offset_metadata_max_bytes),
        offsets_retention_ms: i64::from(s.offsets_retention_minutes) * 60_000,
        offsets_retention_check_interval_ms: s.offsets_retention_check_interval_ms,
        consumer_max_size: size_or_zero(consumer.max_size),
        assignors: assignors.filter_map(Assignor::from_name).collect(),
        may_upgrade: matches!(policy, "bidirectional" | "upgrade"),
        may_downgrade: matches!(policy, "bidirectional" | "downgrade"),
        regex_refresh_interval_ms: i64::from(consumer.regex_refresh_interval_ms),
        share_max_size: size_or_zero(config.share_groups.max_size),
        ..GroupConfig::default()
    }
}
