//! Computes the gauges for sizes and transactions. They are only computed when metrics are
//! scraped, so an idle broker does no work for them.

use std::collections::HashMap;
use std::sync::Arc;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_hosting::Partition;

use crate::broker::Broker;
use crate::observability::metrics::{StateLabel, TopicLabel};

/// Extra time for writing markers before a transaction counts as late, as in `kafka-transactions.sh
/// find-hanging`.
const LATE_SLACK_MS: i64 = 5 * 60 * 1000;

pub(crate) fn signed(n: impl TryInto<i64>) -> i64 {
    n.try_into().unwrap_or(i64::MAX)
}

/// Updates all gauges and removes those of deleted topics.
pub(crate) fn refresh(broker: &Broker) {
    let sizes = &broker.metrics.sizes;
    let now_ms = broker.clock.now_ms();
    let mut log_bytes: HashMap<String, u64> = HashMap::new();
    let mut producers: HashMap<String, u64> = HashMap::new();
    let partitions = broker.replicas.led();
    for partition in partitions.iter().chain(&broker.replicas.followed()) {
        let topic = partition.id.topic.to_string();
        if let count @ 1.. = partition.log.producers().count() {
            *producers.entry(topic.clone()).or_default() += count as u64;
        }
        *log_bytes.entry(topic).or_default() += partition.log.segments().size_in_bytes();
    }
    set_by_topic(&sizes.log_bytes, log_bytes);
    set_by_topic(&broker.metrics.transactions.producers, producers);
    broker.cleaner.refresh();
    let dirs = &broker.log_dirs;
    let strays = broker.log_dirs.strays();
    sizes.offline_log_dirs.set(signed(dirs.offline_count()));
    sizes.full_log_dirs.set(signed(dirs.full_count()));
    sizes.stray_folders.set(signed(strays.folders));
    sizes.stray_bytes.set(signed(strays.bytes));
    sizes.tail_bytes.set(signed(broker.tail.used_bytes()));
    refresh_transactions(broker, &partitions, now_ms);
    sizes.fetch_sessions.set(signed(broker.sessions.count()));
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
            .set(signed(count));
    }
    gauges
        .longest_seconds
        .set(broker.transactions.longest_open_ms() / 1000);
    let max_ms = i64::from(broker.config.get().settings.transaction_max_timeout_ms);
    let late_before = now_ms.saturating_sub(max_ms + LATE_SLACK_MS);
    let mut open: HashMap<String, u64> = HashMap::new();
    let mut late = 0_u64;
    for partition in partitions {
        let transactions = partition.log.producers().open_transactions();
        if transactions.count > 0 {
            *open.entry(partition.id.topic.to_string()).or_default() += transactions.count;
            late += u64::from(transactions.oldest_append_ms < late_before);
        }
    }
    set_by_topic(&gauges.open, open);
    gauges.late_partitions.set(signed(late));
    let without_marker = broker.markers.late.partitions();
    gauges.without_marker.set(signed(without_marker));
}

fn set_by_topic(gauges: &Family<TopicLabel, Gauge>, values: HashMap<String, u64>) {
    gauges.clear();
    for (topic, n) in values {
        gauges.get_or_create(&TopicLabel { topic }).set(signed(n));
    }
}
