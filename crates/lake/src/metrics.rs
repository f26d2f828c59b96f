//! The metrics of tables. A topic has series only while this broker works on its table.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_telemetry::metric_set;
use strandline_tiering::TopicLabel;

type Counters = Family<TopicLabel, Counter>;
type Gauges = Family<TopicLabel, Gauge>;

metric_set! {
    /// The metrics of a broker's tables.
    pub struct LakeMetrics {
        /// Rows added to the table.
        pub(crate) rows: Counters = "strandline_table_rows_total",
        /// Rows whose key or value did not fit the columns.
        pub(crate) misfits: Counters = "strandline_table_misfits_total",
        /// Offsets that were deleted before their conversion or are unreadable.
        pub(crate) skipped_offsets: Counters = "strandline_table_skipped_offsets_total",
        /// Bytes of converted batches.
        pub(crate) source_bytes: Counters = "strandline_table_source_bytes_total",
        /// Bytes of written files, including merged files.
        pub(crate) written_bytes: Counters = "strandline_table_written_bytes_total",
        /// Merges of small files.
        pub(crate) merges: Counters = "strandline_table_merges_total",
        /// Files that were written again.
        pub(crate) repaired_files: Counters = "strandline_table_repaired_files_total",
        /// Committed Iceberg snapshots.
        pub(crate) snapshots: Counters = "strandline_table_snapshots_total",
        /// Failed updates of the Iceberg table.
        pub catalog_errors: Counters = "strandline_table_catalog_errors_total",
        /// Failed steps of the table.
        pub errors: Counters = "strandline_table_errors_total",
        /// Committed offsets that are not in the table yet.
        pub lag_offsets: Gauges = "strandline_table_lag_offsets",
        /// Age of the oldest append that is not in the table yet, without the history. With Iceberg, it counts up to the commit.
        pub lag_seconds: Gauges = "strandline_table_lag_seconds",
        /// Bytes of the table's current files.
        pub bytes: Gauges = "strandline_table_bytes",
        /// Rows of lost files whose records have left the log.
        pub lost_rows: Gauges = "strandline_table_lost_rows",
    }
}

impl LakeMetrics {
    /// Creates the series of a topic, so that their first increase is visible.
    pub fn add_topic(&self, topic: &TopicLabel) {
        for counters in self.counters() {
            counters.get_or_create(topic).inc_by(0);
        }
    }

    /// Removes the series of a topic.
    pub fn remove_topic(&self, topic: &TopicLabel) {
        for counters in self.counters() {
            counters.remove(topic);
        }
        for gauges in [
            &self.lag_offsets,
            &self.lag_seconds,
            &self.lost_rows,
            &self.bytes,
        ] {
            gauges.remove(topic);
        }
    }

    fn counters(&self) -> [&Counters; 10] {
        [
            &self.rows,
            &self.misfits,
            &self.skipped_offsets,
            &self.source_bytes,
            &self.written_bytes,
            &self.merges,
            &self.repaired_files,
            &self.errors,
            &self.snapshots,
            &self.catalog_errors,
        ]
    }
}
