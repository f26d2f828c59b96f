//! The metrics of tables. A topic has series only while this broker works on its table.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use strandline_tiering::TopicLabel;

type Counters = Family<TopicLabel, Counter>;
type Gauges = Family<TopicLabel, Gauge>;

/// The metrics of a broker's tables.
#[derive(Debug, Clone, Default)]
pub struct LakeMetrics {
    pub(crate) rows: Counters,
    pub(crate) misfits: Counters,
    pub(crate) skipped_offsets: Counters,
    pub(crate) source_bytes: Counters,
    pub(crate) written_bytes: Counters,
    pub(crate) merges: Counters,
    pub(crate) repaired_files: Counters,
    pub(crate) snapshots: Counters,
    /// Failed updates of the catalogue.
    pub catalog_errors: Counters,
    /// Failed steps.
    pub errors: Counters,
    /// Offsets that await their conversion.
    pub lag_offsets: Gauges,
    /// The age of the oldest new append without its rows.
    pub lag_seconds: Gauges,
    /// Rows that cannot be repaired.
    pub lost_rows: Gauges,
}

impl LakeMetrics {
    /// Creates the metrics in `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        for (name, help, counters) in metrics.counters() {
            registry.register(format!("strandline_table_{name}"), help, counters.clone());
        }
        for (name, help, gauges) in metrics.gauges() {
            registry.register(format!("strandline_table_{name}"), help, gauges.clone());
        }
        metrics
    }

    /// Creates the series of a topic, so that their first increase is visible.
    pub fn add_topic(&self, topic: &TopicLabel) {
        for (_, _, counters) in self.counters() {
            counters.get_or_create(topic).inc_by(0);
        }
    }

    /// Removes the series of a topic.
    pub fn remove_topic(&self, topic: &TopicLabel) {
        for (_, _, counters) in self.counters() {
            counters.remove(topic);
        }
        for (_, _, gauges) in self.gauges() {
            gauges.remove(topic);
        }
    }

    fn gauges(&self) -> [(&'static str, &'static str, &Gauges); 3] {
        [
            (
                "lag_offsets",
                "Committed offsets that are not in the table yet",
                &self.lag_offsets,
            ),
            (
                "lag_seconds",
                "Age of the oldest append that is not in the table yet, without the history",
                &self.lag_seconds,
            ),
            (
                "lost_rows",
                "Rows of lost files whose records have left the log",
                &self.lost_rows,
            ),
        ]
    }

    fn counters(&self) -> Vec<(&'static str, &'static str, &Counters)> {
        vec![
            ("rows", "Rows added to the table", &self.rows),
            (
                "misfits",
                "Rows whose key or value did not fit the columns",
                &self.misfits,
            ),
            (
                "skipped_offsets",
                "Offsets that were deleted before their conversion or are unreadable",
                &self.skipped_offsets,
            ),
            (
                "source_bytes",
                "Bytes of converted batches",
                &self.source_bytes,
            ),
            (
                "written_bytes",
                "Bytes of written files, including merged files",
                &self.written_bytes,
            ),
            ("merges", "Merges of small files", &self.merges),
            (
                "repaired_files",
                "Files that were written again",
                &self.repaired_files,
            ),
            ("errors", "Failed steps of the table", &self.errors),
            ("snapshots", "Committed Iceberg snapshots", &self.snapshots),
            (
                "catalog_errors",
                "Failed updates of the Iceberg table",
                &self.catalog_errors,
            ),
        ]
    }
}
