//! A histogram of latencies that needs no lock, and that can estimate quantiles.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::{MetricType, TypedMetric};

use crate::registry::LATENCY_BUCKETS;

/// The last bucket has no upper bound.
const BUCKETS: usize = LATENCY_BUCKETS.len() + 1;

/// A histogram with [`LATENCY_BUCKETS`]. Clones share the counts.
#[derive(Debug, Clone, Default)]
pub struct Latencies(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    counts: [AtomicU64; BUCKETS],
    /// Nanoseconds would overflow within weeks if many requests wait at once.
    sum_us: AtomicU64,
}

/// The number of observations in each bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LatencyCounts([u64; BUCKETS]);

impl Latencies {
    /// Adds one observation.
    pub fn observe(&self, took: Duration) {
        let seconds = took.as_secs_f64();
        let at = LATENCY_BUCKETS.partition_point(|bound| *bound < seconds);
        self.0.counts[at].fetch_add(1, Relaxed);
        let rounded_us = (seconds * 1e6 + 0.5) as u64;
        self.0.sum_us.fetch_add(rounded_us, Relaxed);
    }

    /// Returns the counts since the start.
    pub fn counts(&self) -> LatencyCounts {
        LatencyCounts(std::array::from_fn(|at| self.0.counts[at].load(Relaxed)))
    }
}

impl LatencyCounts {
    /// Returns the number of observations.
    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    /// Returns the observations that were added after `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        Self(std::array::from_fn(|at| {
            self.0[at].saturating_sub(earlier.0[at])
        }))
    }

    /// Estimates a quantile in seconds, as Prometheus does. Returns 0 without observations.
    pub fn quantile(&self, quantile: f64) -> f64 {
        let mut rank = quantile * self.total() as f64;
        let mut lower = 0.0;
        for (count, upper) in self.0.iter().zip(LATENCY_BUCKETS) {
            let count = *count as f64;
            if rank <= count {
                return lower + (upper - lower) * rank / count.max(1.0);
            }
            rank -= count;
            lower = upper;
        }
        lower
    }
}

impl TypedMetric for Latencies {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for Latencies {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let counts = self.counts();
        let bounds = LATENCY_BUCKETS.into_iter().chain([f64::INFINITY]);
        let buckets: Vec<_> = bounds.zip(counts.0).collect();
        let sum = self.0.sum_us.load(Relaxed) as f64 / 1e6;
        encoder.encode_histogram::<NoLabelSet>(sum, counts.total(), &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MetricsRegistry;

    #[test]
    fn buckets_are_cumulative_and_include_their_bound() {
        let registry = MetricsRegistry::new();
        let latencies = registry.register("t", "T", Latencies::default());
        latencies.observe(Duration::from_millis(500));
        latencies.observe(Duration::from_secs(60));
        let text = registry.encode().unwrap();
        for line in [
            "t_bucket{le=\"0.25\"} 0",
            "t_bucket{le=\"0.5\"} 1",
            "t_bucket{le=\"+Inf\"} 2",
            "t_sum 60.5",
        ] {
            assert!(text.lines().any(|other| other == line), "{line} in\n{text}");
        }
    }

    #[test]
    fn quantiles_cover_only_the_window() {
        let latencies = Latencies::default();
        assert_eq!(latencies.counts().quantile(0.99), 0.0);
        latencies.observe(Duration::from_secs(60));
        let earlier = latencies.counts();
        assert_eq!(earlier.quantile(0.5), 30.0);
        latencies.observe(Duration::from_millis(600));
        assert_eq!(latencies.counts().since(&earlier).quantile(0.5), 0.75);
    }
}
