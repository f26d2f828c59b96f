//! The metrics of the recovery catalogue.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use strandline_config::LiveConfig;
use strandline_env::Clock;
use strandline_telemetry::MetricsRegistry;

#[derive(Debug)]
pub(super) struct ExportMetrics {
    /// The start of this process, until it takes part in a cut.
    pub(super) recovery_point_ms: Arc<AtomicI64>,
    pub(super) started_ms: i64,
    pub(super) cuts: Counter,
    pub(super) failures: Counter,
    pub(super) bytes: Counter,
    pub(super) kept_cuts: Gauge,
}

/// Computes the recovery point's age at each scrape.
#[derive(Debug)]
struct Age {
    recovery_point_ms: Arc<AtomicI64>,
    config: Arc<LiveConfig>,
    clock: Clock,
}

impl ExportMetrics {
    pub(super) fn register(
        registry: &MetricsRegistry,
        config: &Arc<LiveConfig>,
        clock: &Clock,
    ) -> Self {
        let started_ms = clock.now_ms();
        let recovery_point_ms = Arc::new(AtomicI64::new(started_ms));
        registry.register_collector(Box::new(Age {
            recovery_point_ms: Arc::clone(&recovery_point_ms),
            config: Arc::clone(config),
            clock: clock.clone(),
        }));
        let counter = |name, help| registry.register(name, help, Counter::default());
        Self {
            recovery_point_ms,
started_ms,
            cuts: counter(
                "strandline_recovery_cuts",
                "Cuts that this broker has committed to the recovery catalogue",
            ),
            failures: counter(
                "strandline_recovery_failures",
                "Attempts of this broker to take a cut that failed",
            ),
            bytes: counter(
                "strandline_recovery_exported_bytes",
                "Bytes of batches that this broker has exported",
            ),
            kept_cuts: registry.register(
                "strandline_recovery_kept_cuts",
                "Cuts that stay because later ones lack some of their records. Only the exporter counts them",
                Gauge::default(),
            ),
        }
    }

    pub(super) fn recovery_point_ms(&self) -> i64 {
        self.recovery_point_ms.load(Ordering::Relaxed)
    }
}

impl Collector for Age {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        let config = self.config.get();
        if config.strandline.recovery_interval_ms == 0
            || !config.settings.remote_log_storage_system_enable
        {
            return Ok(());
        }
        let age_ms = self.clock.now_ms() - self.recovery_point_ms.load(Ordering::Relaxed);
        let gauge = ConstGauge::new(age_ms.max(0) as f64 / 1000.0);
        let name = "strandline_recovery_point_age_seconds";
        let help = "Age of the state that a rebuild from the bucket would restore.";
        gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)
    }
}
