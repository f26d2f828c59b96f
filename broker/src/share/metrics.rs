//! The metrics of this broker's share partitions.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_share::Tally;
use strandline_telemetry::MetricsRegistry;

#[derive(Debug)]
pub(super) struct ShareMetrics {
    records: Family<[(&'static str, &'static str); 1], Counter>,
    pub(super) sessions: Gauge,
    pub(super) partitions: Gauge,
    pub(super) buffer_bytes: Gauge,
    pub(super) dead_letters: Counter,
    pub(super) dead_letter_errors: Counter,
}

impl ShareMetrics {
    pub(super) fn register(registry: &MetricsRegistry) -> Self {
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        let counter = |name, help| registry.register(name, help, Counter::default());
        let this = Self {
            records: registry.register(
                "strandline_share_records_total",
                "Records of share groups, by what happened to them",
                Family::default(),
            ),
            sessions: gauge("strandline_share_sessions", "Open share sessions"),
            partitions: gauge("strandline_share_partitions", "Share partitions in memory"),
            buffer_bytes: gauge(
                "strandline_share_buffer_bytes",
                "Memory of the next batches of share partitions",
            ),
            dead_letters: counter(
                "strandline_share_dead_letters_total",
                "Records written to dead-letter topics",
            ),
            dead_letter_errors: counter(
                "strandline_share_dead_letter_errors_total",
                "Failed attempts to write dead letters",
            ),
        };
        this.count(Tally::default());
        this
    }

    pub(super) fn count(&self, tally: Tally) {
        for (event, count) in [
            ("delivered", tally.delivered),
            ("accepted", tally.accepted),
            ("released", tally.released),
            ("rejected", tally.rejected),
            ("timed_out", tally.timed_out),
            ("exhausted", tally.exhausted),
            ("deleted", tally.deleted),
        ] {
            self.records
                .get_or_create(&[("event", event)])
                .inc_by(count.unsigned_abs());
        }
    }
}
