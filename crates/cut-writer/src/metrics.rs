//! The metrics of the cuts.

use std::sync::atomic::{AtomicI64, Ordering};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use strandline_env::Clock;
use strandline_telemetry::MetricsRegistry;

#[derive(Debug)]
pub(super) struct CutMetrics {
    /// The start of this process, until it takes part in a cut.
    pub(super) recovery_point_ms: AtomicI64,
    pub(super) started_ms: i64,
    pub(super) cuts: Counter,
    pub(super) failures: Counter,
    pub(super) bytes: Counter,
    pub(super) kept_cuts: Gauge,
}

impl CutMetrics {
    pub(super) fn register(registry: &MetricsRegistry, clock: &Clock) -> Self {
        let started_ms = clock.now_ms();
        let counter = |name, help| registry.register(name, help, Counter::default());
        Self {
            recovery_point_ms: AtomicI64::new(started_ms),
            started_ms,
            cuts: counter(
                "strandline_recovery_cuts",
                "Cuts that this broker has committed",
            ),
            failures: counter(
                "strandline_recovery_failures",
                "Attempts of this broker to take a cut that failed",
            ),
            bytes: counter(
                "strandline_recovery_exported_bytes",
                "Bytes of batches that this broker has saved in cuts",
            ),
            kept_cuts: registry.register(
                "strandline_recovery_kept_cuts",
                "Cuts that stay because later ones lack some of their records. Only the cut coordinator counts them",
                Gauge::default(),
            ),
        }
    }

    pub(super) fn recovery_point_ms(&self) -> i64 {
        self.recovery_point_ms.load(Ordering::Relaxed)
    }
}
