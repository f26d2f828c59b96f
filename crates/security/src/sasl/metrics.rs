//! Metrics of SASL logins.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use strandline_telemetry::MetricsRegistry;

pub(super) type Counters = Family<Vec<(&'static str, String)>, Counter>;

/// The metrics of all SASL listeners. Clones share the values.
#[derive(Debug, Clone)]
pub struct SaslMetrics {
    pub(super) logins: Counters,
    pub(super) reauthentications: Counters,
    pub(super) failures: Counters,
    pub(super) expired: Counters,
}

impl SaslMetrics {
    /// Creates and registers the metrics.
    pub fn register(registry: &MetricsRegistry) -> Self {
        let counters = |name, help| registry.register(name, help, Counters::default());
        Self {
            logins: counters("strandline_sasl_logins_total", "Connections that logged in"),
            reauthentications: counters(
                "strandline_sasl_reauthentications_total",
                "Sessions that were renewed on their connection",
            ),
            failures: counters(
                "strandline_sasl_login_failures_total",
                "Failed logins and re-authentications",
            ),
            expired: counters(
                "strandline_sasl_expired_connections_total",
                "Connections closed because their session had expired",
            ),
        }
    }
}
