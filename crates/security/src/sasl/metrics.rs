//! Metrics of SASL logins.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use strandline_telemetry::metric_set;

pub(super) type Counters = Family<Vec<(&'static str, String)>, Counter>;

metric_set! {
    /// The metrics of all SASL listeners. Clones share the values.
    pub struct SaslMetrics {
        /// Connections that logged in.
        pub(super) logins: Counters = "strandline_sasl_logins_total",
        /// Sessions that were renewed on their connection.
        pub(super) reauthentications: Counters = "strandline_sasl_reauthentications_total",
        /// Failed logins and re-authentications.
        pub(super) failures: Counters = "strandline_sasl_login_failures_total",
        /// Connections closed because their session had expired.
        pub(super) expired: Counters = "strandline_sasl_expired_connections_total",
    }
}
