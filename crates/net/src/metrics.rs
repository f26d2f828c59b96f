//! Metrics of the network layer.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use strandline_env::huge_pages;
use strandline_telemetry::MetricsRegistry;

/// Metrics of client connections.
#[derive(Debug)]
pub struct NetworkMetrics {
    bytes_in: Counter,
    pub(crate) connections: Gauge,
    pub(crate) request_memory: Gauge,
    pub(crate) stalled_connections: Counter,
    pub(crate) refused_connections: Counter,
    pub(crate) throttled_connections: Counter,
}

impl NetworkMetrics {
    /// Creates and registers the metrics.
    pub fn register(registry: &MetricsRegistry) -> Self {
        let this = Self {
            bytes_in: Counter::default(),
            connections: Gauge::default(),
            request_memory: Gauge::default(),
            stalled_connections: Counter::default(),
            refused_connections: registry.register(
                "strandline_connections_refused_total",
                "Connections closed because too many were open",
                Counter::default(),
            ),
            throttled_connections: registry.register(
                "strandline_connections_throttled_total",
                "Delays of new connections that exceeded a creation rate",
                Counter::default(),
            ),
        };
        registry.register(
            "strandline_network_received_bytes_total",
            "Bytes received in requests",
            this.bytes_in.clone(),
        );
        registry.register(
            "strandline_connections",
            "Client connections that are open",
            this.connections.clone(),
        );
        registry.register(
            "strandline_request_memory_bytes",
            "Memory used by the requests and responses of all connections",
            this.request_memory.clone(),
        );
        registry.register(
            "strandline_stalled_connections_closed_total",
            "Connections closed because the client stalled while other requests waited for memory",
            this.stalled_connections.clone(),
        );
        this
    }

    pub(crate) fn bytes_in(&self, bytes: usize) {
        self.bytes_in.inc_by(bytes as u64);
        huge_pages::moved(bytes);
    }
}
