//! Computes the gauges for sizes and transactions. They are only computed when metrics are
//! scraped, so an idle broker does no work for them.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_hosting::Partition;

use crate::broker::Broker;
use crate::observability::metrics::{StateLabel, TopicLabel};

/// Extra time for writing markers before a transaction counts as late, as in `kafka-transactions.sh
/// find-hanging`.
const LATE_SLACK_MS: i64 = 5 * 60 * 1000;

pub(crate) fn signed(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}

/// Updates all gauges and removes those of deleted topics.
pub(crate) fn refresh(broker: &Broker) {
    let sizes = &broker.metrics.sizes;
    let now_ms = broker.clock.now_ms();
    let mut log_bytes: HashMap<String, u64> = HashMap::new();
    let partitions = broker.replicas.led();
    for partition in partitions.iter().chain(&broker.replicas.followed()) {
        let topic = partition.id.topic.to_string();
        *log_bytes.entry(topic).or_default() += partition.log.size_in_bytes();
    }
    sizes.log_bytes.clear();
    for (topic, bytes) in log_bytes {
        sizes
            .log_bytes
            .get_or_create(&TopicLabel { topic })
            .set(signed(bytes));
    }
    broker.cleaner.refresh();
    sizes
        .offline_log_dirs
        .set(signed(broker.log_dirs.offline_count() as u64));
    sizes
        .full_log_dirs
        .set(signed(broker.log_dirs.full_count() as u64));
    let strays = broker.log_dirs.strays();
    sizes.stray_folders.set(signed(strays.folders));
    sizes.stray_bytes.set(signed(strays.bytes));
    sizes
        .tail_bytes
        .set(signed(broker.tail.used_bytes() as u64));
    refresh_transactions(broker, &partitions, now_ms);
    sizes
        .fetch_sessions
        .set(signed(broker.sessions.len() as u64));
    broker.network.refresh_metrics();
}

fn refresh_transactions(broker: &Broker, partitions: &[Arc<Partition>], now_ms: i64) {
    let gauges = &broker.metrics.transactions;
    gauges.ids.clear();
    for (state, count) in broker.transactions.state_counts() {
        let state = state.as_str();
        gauges
            .ids
            .get_or_create(&StateLabel { state })
            .set(signed(count as u64));
    }
    gauges
        .longest_seconds
        .set(broker.transactions.longest_open_ms() / 1000);
    let max_ms = i64::from(broker.config.get().settings.transaction_max_timeout_ms);
    let late_before = now_ms.saturating_sub(max_ms + LATE_SLACK_MS);
    let mut open: HashMap<String, u64> = HashMap::new();
    let mut late = 0;
    for partition in partitions {
        let transactions = partition.log.open_transactions();
        if transactions.count > 0 {
            *open.entry(partition.id.topic.to_string()).or_default() += transactions.count;
            late += u64::from(transactions.oldest_append_ms < late_before);
        }
    }
    gauges.open.clear();
    for (topic, count) in open {
        gauges
            .open
            .get_or_create(&TopicLabel { topic })
            .set(signed(count));
    }
    gauges.late_partitions.set(signed(late));
    let without_marker = broker.markers.late.partitions();
    gauges.without_marker.set(signed(without_marker as u64));
}
