//! Metrics of the network layer.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use strandline_env::huge_pages;
use strandline_telemetry::metric_set;

metric_set! {
    /// Metrics of client connections.
    pub struct NetworkMetrics {
        /// Bytes received in requests.
        bytes_in: Counter = "strandline_network_received_bytes_total",
        /// Client connections that are open.
        pub(crate) connections: Gauge = "strandline_connections",
        /// Memory used by the requests and responses of all connections.
        pub(crate) request_memory: Gauge = "strandline_request_memory_bytes",
        /// Connections closed because the client stalled while other requests waited for memory.
        pub(crate) stalled_connections: Counter = "strandline_stalled_connections_closed_total",
        /// Connections closed because too many were open.
        pub(crate) refused_connections: Counter = "strandline_connections_refused_total",
        /// Delays of new connections that exceeded a creation rate.
        pub(crate) throttled_connections: Counter = "strandline_connections_throttled_total",
    }
}

impl NetworkMetrics {
    pub(crate) fn bytes_in(&self, bytes: usize) {
        self.bytes_in.inc_by(bytes as u64);
        huge_pages::moved(bytes);
    }
}
