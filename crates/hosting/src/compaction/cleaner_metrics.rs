//! Metrics of log compaction.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use strandline_log::{CleanReport, CleanerStatus};
use strandline_telemetry::metric_set;

type FloatGauge = Gauge<f64, AtomicU64>;

metric_set! {
    /// Compaction metrics, equivalent to Kafka's `LogCleaner` and `LogCleanerManager` metrics.
    pub struct CleanerMetrics {
        /// Completed cleaner runs.
        runs: Counter = "strandline_log_cleaner_runs_total",
        /// Bytes read by the cleaner, which reads the dirty part of a log twice.
        read_bytes: Counter = "strandline_log_cleaner_read_bytes_total",
        /// Bytes written to cleaned segments.
        written_bytes: Counter = "strandline_log_cleaner_written_bytes_total",
        /// Bytes of the old segments that the cleaner replaced.
        replaced_bytes: Counter = "strandline_log_cleaner_replaced_bytes_total",
        /// Duration of the last cleaner run.
        last_seconds: FloatGauge = "strandline_log_cleaner_last_run_seconds",
        /// Utilization of the deduplication buffer in the last run, 0 to 1.
        map_utilization: FloatGauge = "strandline_log_cleaner_buffer_utilization_ratio",
        /// Highest dirty ratio of any compacted log, 0 to 1.
        max_dirty_ratio: FloatGauge = "strandline_log_cleaner_max_dirty_ratio",
        /// Longest compaction delay beyond max.compaction.lag.ms.
        max_delay_seconds: Gauge = "strandline_log_cleaner_max_compaction_delay_seconds",
        /// Partitions whose cleaning failed.
        uncleanable_partitions: Gauge = "strandline_log_cleaner_uncleanable_partitions",
        /// Partitions whose compaction is due, and waits for their table.
        pub(crate) held_partitions: Gauge = "strandline_log_cleaner_partitions_awaiting_table",
        /// Dirty bytes in partitions whose cleaning failed.
        uncleanable_bytes: Gauge = "strandline_log_cleaner_uncleanable_bytes",
    }
}

impl CleanerMetrics {
    /// Records a completed cleaner run.
    pub fn cleaned(&self, report: &CleanReport, took_ms: i64) {
        self.runs.inc();
        self.read_bytes.inc_by(report.read_bytes);
        self.written_bytes.inc_by(report.written_bytes);
        self.replaced_bytes.inc_by(report.replaced_bytes);
        self.last_seconds.set(took_ms as f64 / 1000.0);
        self.map_utilization.set(report.map_utilization);
    }

    pub(crate) fn set_status(&self, status: &CleanerStatus) {
        let signed = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
        self.max_dirty_ratio.set(status.max_dirty_ratio);
        self.max_delay_seconds
            .set(status.max_compaction_delay_ms / 1000);
        self.uncleanable_partitions
            .set(signed(status.uncleanable_partitions as u64));
        self.uncleanable_bytes.set(signed(status.uncleanable_bytes));
    }
}
