//! Metrics and logging.
//!
//! Each crate defines its own metrics and adds them to a shared [`MetricsRegistry`]. `/metrics`
//! serves the output of [`MetricsRegistry::encode`]. Logging uses `tracing` events.

mod registry;
mod throttle;
mod tracing;

pub use self::registry::{LATENCY_BUCKETS, METRICS_CONTENT_TYPE, MetricsRegistry};
pub use self::throttle::Throttle;
pub use self::tracing::{InitError, LineFormat, init_tracing};
