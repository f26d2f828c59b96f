//! Metrics of TLS handshakes and certificates.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_telemetry::MetricsRegistry;

type Labels = Vec<(&'static str, String)>;

/// The metrics of all listeners. Clones share the values.
#[derive(Debug, Clone)]
pub(super) struct TlsMetrics {
    handshakes: Family<Labels, Counter>,
    failures: Family<Labels, Counter>,
    expiry: Family<Labels, Gauge>,
    reload_failed: Family<Labels, Gauge>,
}

impl TlsMetrics {
    pub(super) fn register(registry: &MetricsRegistry) -> Self {
        Self {
            handshakes: registry.register(
                "strandline_tls_handshakes_total",
                "Completed TLS handshakes",
                Family::default(),
            ),
            failures: registry.register(
                "strandline_tls_handshake_failures_total",
                "Failed TLS handshakes",
                Family::default(),
            ),
            expiry: registry.register(
                "strandline_tls_certificate_expiry_timestamp_seconds",
                "Time at which the listener's certificate expires",
                Family::default(),
            ),
            reload_failed: registry.register(
                "strandline_tls_reload_failed",
                "1 if the listener cannot use its changed key store or trust store",
                Family::default(),
            ),
        }
    }

    pub(super) fn count_handshake(&self, listener: &str) {
        self.handshakes.get_or_create(&labels(listener)).inc();
    }

    pub(super) fn count_failure(&self, listener: &str, reason: &str) {
        let mut labels = labels(listener);
        labels.push(("reason", reason.to_owned()));
        self.failures.get_or_create(&labels).inc();
    }

    pub(super) fn set_certificate(&self, listener: &str, expiry_seconds: i64, has_failed: bool) {
        let labels = labels(listener);
        self.expiry.get_or_create(&labels).set(expiry_seconds);
        self.reload_failed
            .get_or_create(&labels)
            .set(has_failed.into());
    }

    /// Removes the gauges of a closed listener, so that they raise no alerts.
    pub(super) fn remove(&self, listener: &str) {
        self.expiry.remove(&labels(listener));
        self.reload_failed.remove(&labels(listener));
    }
}

fn labels(listener: &str) -> Labels {
    vec![("listener", listener.to_owned())]
}
