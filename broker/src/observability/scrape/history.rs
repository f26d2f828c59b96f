//! The metrics of the states that protect history, and wait for time or for an operator.

use strandline_cut_writer::unprotected_topics;
use strandline_hosting::late_topics;
use strandline_telemetry::{Labels, Page};

use crate::broker::Broker;

/// A mirror can fill thousands of topics at once.
const MAX_LATE_TOPICS: usize = 100;

pub(super) fn write(page: &mut Page, broker: &Broker) {
    write_recovery(page, broker);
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
    let late = late_topics(&broker.replicas);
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

/// Writes what a rebuild from the bucket would lose.
fn write_recovery(page: &mut Page, broker: &Broker) {
    let cut_ms = broker.cuts.cut_ms();
    let topics = unprotected_topics(&broker.host(), cut_ms);
    let now_ms = broker.clock.now_ms();
    let age = |since_ms: i64| now_ms.saturating_sub(since_ms).max(0) as f64 / 1000.0;
    let labelled = topics.iter().map(|(topic, loss)| {
        let labels = Labels::of("topic", topic).and("reason", loss.exposure.name());
        (labels, loss)
    });
    page.gauges(
        &["strandline_unprotected_records"],
        "Records of a topic that the cuts leave out, so that a rebuild from the bucket would lose them",
        labelled.clone().map(|(labels, loss)| (labels, loss.records)),
    );
    page.gauges(
        &["strandline_unprotected_age_seconds"],
        "Age of the oldest of these records",
        labelled.map(|(labels, loss)| (labels, age(loss.since_ms))),
    );
    let config = broker.config.get();
    if config.strandline.recovery_interval_ms == 0
        || !config.settings.remote_log_storage_system_enable
    {
        return;
    }
    page.gauge(
        &["strandline_recovery_cut_age_seconds"],
        "Age of the newest cut that has all partitions",
        age(cut_ms),
    );
    let delayed = topics
        .values()
        .filter(|loss| loss.exposure.delays_recovery_point());
    page.gauge(
        &["strandline_recovery_point_age_seconds"],
        "Age of the state that a rebuild from the bucket would restore",
        age(delayed.map(|loss| loss.since_ms).fold(cut_ms, i64::min)),
    );
}
