//! The metrics registry and its text encoding for Prometheus.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::EncodeMetric;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::{Metric, Registry};

use crate::page::Page;

/// HTTP content type of the output of [`MetricsRegistry::encode`].
pub const METRICS_CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Upper bounds of the latency histogram buckets, in seconds. They cover everything from an
/// in-memory produce to a slow cold read.
pub const LATENCY_BUCKETS: [f64; 16] = [
    0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 30.0,
];

/// The metrics of a process.
///
/// Clones are cheap and share one registry. Register metrics at startup, not on a hot path.
#[derive(Clone, Default)]
pub struct MetricsRegistry(Arc<Mutex<Registry>>);

impl fmt::Debug for MetricsRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MetricsRegistry").finish_non_exhaustive()
    }
}

/// A registry for [`metric_set`](crate::metric_set).
pub trait Registrar {
    /// See [`MetricsRegistry::register`].
    fn add<M: Metric + Clone>(&mut self, name: &str, help: &str, metric: M);
}

impl Registrar for &mut Registry {
    fn add<M: Metric + Clone>(&mut self, name: &str, help: &str, metric: M) {
        // The encoder appends `_total` to counter names.
        let is_counter = matches!(EncodeMetric::metric_type(&metric), MetricType::Counter);
        let short = name.strip_suffix("_total").filter(|_| is_counter);
        self.register(short.unwrap_or(name), help, metric);
    }
}

impl Registrar for &MetricsRegistry {
    fn add<M: Metric + Clone>(&mut self, name: &str, help: &str, metric: M) {
        self.register(name, help, metric);
    }
}

impl MetricsRegistry {
    /// Creates an empty registry.
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers a metric and returns it.
    ///
    /// `name` is the full name, including the unit and a counter's `_total` suffix. `help` is a
    /// phrase without a full stop.
    pub fn register<M: Metric + Clone>(&self, name: &str, help: &str, metric: M) -> M {
        (&mut *self.0.lock()).add(name, help, metric.clone());
        metric
    }

    /// Registers a collector that computes its metrics at each scrape.
    pub fn register_collector(&self, collector: Box<dyn Collector>) {
        self.0.lock().register_collector(collector);
    }

    /// Returns the underlying registry, for crates that register their metrics directly.
    pub fn raw(&self) -> Arc<Mutex<Registry>> {
        Arc::clone(&self.0)
    }

    /// Encodes all metrics as OpenMetrics text.
    pub fn encode(&self) -> Result<String, fmt::Error> {
        self.page().map(Page::finish)
    }

    /// Starts a page with all registered metrics.
    pub fn page(&self) -> Result<Page, fmt::Error> {
        let mut text = String::with_capacity(16 << 10);
        encode_registry(&mut text, &self.0.lock())?;
        Ok(Page::new(text))
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::metrics::counter::Counter;
    use prometheus_client::metrics::family::Family;
    use prometheus_client::metrics::gauge::Gauge;
    use prometheus_client::metrics::histogram::Histogram;

    use super::*;

    #[test]
    fn counters_end_in_total_exactly_once() {
        let registry = MetricsRegistry::new();
        let named: Counter = registry.register("a_total", "A", Counter::default());
        let bare: Counter = registry.register("b", "B", Counter::default());
        let family = Family::<Vec<(String, String)>, Counter>::default();
        let family = registry.register("c_total", "C", family);
        let gauge: Gauge = registry.register("d_total", "D", Gauge::default());
        named.inc();
        bare.inc_by(2);
        family
            .get_or_create(&vec![("op".into(), "get".into())])
            .inc();
        gauge.set(4);
        let text = registry.encode().unwrap();
        for line in [
            "a_total 1",
            "b_total 2",
            "c_total{op=\"get\"} 1",
            "d_total 4",
            "# EOF",
        ] {
            assert!(text.lines().any(|other| other == line), "{line} in\n{text}");
        }
        assert!(!text.contains("_total_total"), "{text}");
        assert!(text.contains("# TYPE a counter"));
    }

    #[test]
    fn latencies_are_a_histogram_in_seconds() {
        let registry = MetricsRegistry::new();
        let histogram = Histogram::new(LATENCY_BUCKETS);
        let histogram = registry.register("strandline_request_duration_seconds", "T", histogram);
        histogram.observe(0.003);
        let text = registry.encode().unwrap();
        assert!(text.contains("strandline_request_duration_seconds_bucket{le=\"0.005\"} 1"));
        assert!(text.contains("strandline_request_duration_seconds_count 1"));
        assert!(LATENCY_BUCKETS.is_sorted());
    }
}
