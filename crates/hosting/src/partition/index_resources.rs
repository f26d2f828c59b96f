//! What the indexes of a broker share: threads, the schema registry and the metrics.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use strandline_env::Background;
use strandline_schemas::CurrentRegistry;
use strandline_telemetry::metric_set;

/// The services that the indexes use.
#[derive(Debug)]
pub struct IndexResources {
    /// The threads that read and hash records.
    pub builders: Background,
    /// The threads that search the recent hashes. A client waits for them.
    pub lookups: Background,
    /// Without it, a key or value that names a schema is undecodable.
    pub registry: CurrentRegistry,
    /// The metrics.
    pub metrics: IndexMetrics,
}

metric_set! {
    /// The metrics of the search indexes of the partitions that this broker leads.
    pub struct IndexMetrics {
        /// Bytes of the batches that were hashed for search indexes.
        pub(crate) hashed_bytes: Counter = "strandline_index_hashed_bytes_total",
        /// Runs of search indexes that were written.
        pub(crate) written_runs: Counter = "strandline_index_written_runs_total",
        /// Memory for the hashes of the records that no run covers yet.
        pub(crate) memory_bytes: Gauge = "strandline_index_memory_bytes",
        /// Offsets of indexed topics that a search must still scan.
        pub(crate) lag_offsets: Gauge = "strandline_index_lag_offsets",
        /// Partitions whose index is paused by a failure.
        pub(crate) paused_partitions: Gauge = "strandline_index_paused_partitions",
    }
}
