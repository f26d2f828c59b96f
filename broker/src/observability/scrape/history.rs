//! The metrics of the states that protect history, and wait for time or for an operator.

use strandline_hosting::history;
use strandline_telemetry::{Labels, Page};

use crate::broker::Broker;

/// A mirror can fill thousands of topics at once.
const MAX_LATE_TOPICS: usize = 100;

pub(super) fn write(page: &mut Page, broker: &Broker) {
    let image = broker.metadata.image();
    page.gauge(
        &["strandline_restore_waiting_partitions"],
        "Partitions on this broker that are offline because logs were lost",
        broker.replicas.waiting_for_restore().len(),
    );
    page.gauge(
        &["strandline_undo_entries"],
        "Deleted topics and lowered retentions whose records the bucket still has",
        image.undo().windows().count(),
    );
    let late = history::late_topics(&broker.replicas);
    let late = late.iter().take(MAX_LATE_TOPICS);
    page.gauges(
        &["strandline_past_retention_age_seconds"],
        "Greatest age at arrival of a topic's recent records that were already past its retention",
        late.map(|(topic, age_ms)| (Labels::of("topic", topic), age_ms / 1000)),
    );
    let longest = image.default_retention();
    page.gauge(
        &["strandline_shorter_retention_brokers"],
        "Brokers whose default retention is shorter than the one that applies",
        image
            .default_retentions()
            .filter(|retention| Some(retention.1) != longest)
            .count(),
    );
}
