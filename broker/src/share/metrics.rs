//! The metrics of this broker's share partitions.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_share::Tally;
use strandline_telemetry::metric_set;

metric_set! {
    pub(super) struct ShareMetrics {
        /// Records of share groups, by what happened to them.
        records: Family<[(&'static str, &'static str); 1], Counter> = "strandline_share_records_total",
        /// Open share sessions.
        pub(super) sessions: Gauge = "strandline_share_sessions",
        /// Share partitions in memory.
        pub(super) partitions: Gauge = "strandline_share_partitions",
        /// Memory of the next batches of share partitions.
        pub(super) buffer_bytes: Gauge = "strandline_share_buffer_bytes",
        /// Records written to dead-letter topics.
        pub(super) dead_letters: Counter = "strandline_share_dead_letters_total",
        /// Dead letters that should have a copy of their record, but lack it.
        pub(super) dead_letters_without_record: Counter = "strandline_share_dead_letters_without_record_total",
        /// Failed attempts to write dead letters.
        pub(super) dead_letter_errors: Counter = "strandline_share_dead_letter_errors_total",
    }
}

impl ShareMetrics {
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
