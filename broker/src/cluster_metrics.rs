//! Metrics about this node's view of the cluster, refreshed on each scrape.

use prometheus_client::metrics::gauge::Gauge;
use strandline_metadata::Metadata;
use strandline_telemetry::MetricsRegistry;

/// Equivalents of Kafka's controller metrics.
#[derive(Debug)]
pub(crate) struct ClusterMetrics {
    active_controller: Gauge,
    brokers: Gauge,
    fenced_brokers: Gauge,
    metadata_offset: Gauge,
}

impl ClusterMetrics {
    pub(crate) fn register(registry: &MetricsRegistry) -> Self {
        let this = Self {
            active_controller: Gauge::default(),
            brokers: Gauge::default(),
            fenced_brokers: Gauge::default(),
            metadata_offset: Gauge::default(),
        };
        registry.register(
            "strandline_active_controller",
            "1 if this node leads the metadata quorum",
            this.active_controller.clone(),
        );
        registry.register(
            "strandline_active_brokers",
            "Brokers that are part of the cluster",
            this.brokers.clone(),
        );
        registry.register(
            "strandline_fenced_brokers",
            "Registered brokers that the controller has fenced",
            this.fenced_brokers.clone(),
        );
        registry.register(
            "strandline_metadata_offset",
            "Offset of the newest metadata on this node",
            this.metadata_offset.clone(),
        );
        this
    }

    pub(crate) fn refresh(&self, metadata: &Metadata) {
        let image = metadata.image();
        let (mut active, mut fenced) = (0, 0);
        for broker in image.cluster().brokers() {
            *(if broker.fenced {
                &mut fenced
            } else {
                &mut active
            }) += 1;
        }
        self.active_controller
            .set(i64::from(metadata.is_controller()));
        self.brokers.set(active);
        self.fenced_brokers.set(fenced);
        self.metadata_offset.set(image.offset());
    }
}
