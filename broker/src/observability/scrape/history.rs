//! The metrics of the states that protect history, and wait for time or for an operator.

use strandline_telemetry::Page;

use crate::broker::Broker;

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
