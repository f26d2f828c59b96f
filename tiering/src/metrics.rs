//! Metrics of the cold tier.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::prices::Prices;

/// Label of the per-topic metrics.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct TopicLabel {
    /// Name of the topic.
    pub topic: String,
}

impl TopicLabel {
    /// Creates the label.
    pub fn of(topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
        }
    }
}

#[derive(Debug, Default)]
struct TopicState {
    partitions: usize,
    bytes: i64,
}

/// The tier's metrics; cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct TieringMetrics {
    /// Bytes that cold reads fetched from the bucket.
    pub cold_fetch_bytes: Counter,
    /// Chunks found in memory or on disk, or already being fetched.
    pub cache_hits: Counter,
    /// Chunks that had to be fetched.
    pub cache_misses: Counter,
    /// Bytes of batches in the bucket.
    pub tiered_bytes: Family<TopicLabel, Gauge>,
    /// Monthly fee for the tiered bytes.
    storage_cost: Family<TopicLabel, Gauge<f64, AtomicU64>>,
    byte_month_price: f64,
    /// The number of open partitions and their tiered bytes, by topic.
    open: Arc<Mutex<HashMap<String, TopicState>>>,
    /// Segments committed.
    pub uploaded_segments: Family<TopicLabel, Counter>,
    /// Bytes of batches committed.
    pub uploaded_bytes: Family<TopicLabel, Counter>,
    /// Uploads that failed.
    pub upload_errors: Family<TopicLabel, Counter>,
    /// Segments that retention removed.
    pub expired_segments: Family<TopicLabel, Counter>,
    /// Cold reads of partitions.
    pub cold_reads: Counter,
    /// Cold reads that failed.
    pub cold_read_errors: Counter,
    /// Completed sweeps of partitions.
    pub sweeps: Counter,
    /// Unreferenced objects that were scheduled for deletion.
    pub swept_objects: Counter,
    /// Unfinished uploads that were aborted.
    pub aborted_uploads: Counter,
    /// Partitions in the bucket that the metadata does not know.
    pub unknown_partitions: Gauge,
    /// Bytes of local segments that were deleted before their upload.
    pub dropped_bytes: Counter,
    /// Partitions that refuse records because they cannot upload.
    pub refusing_partitions: Gauge,
}

impl TieringMetrics {
    /// Records that a partition of `topic` was opened, which enables the topic's metrics.
    pub(crate) fn opened(&self, topic: &str) {
        let mut open = self.open.lock();
        open.entry(topic.to_owned()).or_default().partitions += 1;
    }

    /// Adjusts a topic's tiered bytes by `change`.
    pub(crate) fn count_bytes(&self, topic: &str, change: i64) {
        if let Some(open) = self.open.lock().get_mut(topic) {
            open.bytes += change;
            let gauge = self.tiered_bytes.get_or_create(&TopicLabel::of(topic));
            gauge.set(open.bytes);
            let cost = self.storage_cost.get_or_create(&TopicLabel::of(topic));
            cost.set(open.bytes as f64 * self.byte_month_price);
        }
    }

    /// Records that a partition was closed. Closing the last partition removes the topic's metrics.
    pub(crate) fn closed(&self, topic: &str) {
        let mut all = self.open.lock();
        let Some(open) = all.get_mut(topic) else {
            return;
        };
        open.partitions = open.partitions.saturating_sub(1);
        if open.partitions > 0 {
            return;
        }
        all.remove(topic);
        let label = TopicLabel::of(topic);
        self.tiered_bytes.remove(&label);
        self.storage_cost.remove(&label);
        self.uploaded_segments.remove(&label);
        self.uploaded_bytes.remove(&label);
        self.upload_errors.remove(&label);
        self.expired_segments.remove(&label);
    }

    /// Creates the metrics and registers them under their full names (`strandline_…`).
    pub fn register(registry: &mut Registry, prices: &Prices) -> Self {
        let m = Self {
            byte_month_price: prices.byte_month(),
            ..Self::default()
        };
        registry.register(
            "strandline_topic_storage_cost_per_month",
            "Monthly fee for the tiered bytes, in the currency of the price list",
            m.storage_cost.clone(),
        );
        Self::register_counts(m, registry)
    }

    fn register_counts(m: Self, registry: &mut Registry) -> Self {
        let counters = [
            (
                "cold_fetch_bytes",
                "Bytes that cold reads fetched from the bucket",
                &m.cold_fetch_bytes,
            ),
            (
                "cache_hits",
                "Chunks found in the chunk cache or already being fetched",
                &m.cache_hits,
            ),
            (
                "cache_misses",
                "Chunks that had to be fetched from the bucket",
                &m.cache_misses,
            ),
            (
                "cold_reads",
                "Reads of a partition's cold tier",
                &m.cold_reads,
            ),
            (
                "cold_read_errors",
                "Reads of a partition's cold tier that failed",
                &m.cold_read_errors,
            ),
        ];
        for (name, help, counter) in counters {
            registry.register(format!("strandline_{name}"), help, counter.clone());
        }
        let families = [
            (
                "uploaded_segments",
                "Segments committed to the bucket",
                &m.uploaded_segments,
            ),
            (
                "uploaded_bytes",
                "Bytes of batches committed to the bucket",
                &m.uploaded_bytes,
            ),
            (
                "upload_errors",
                "Uploads of segments that failed",
                &m.upload_errors,
            ),
            (
                "expired_segments",
                "Segments that retention removed",
                &m.expired_segments,
            ),
        ];
        for (name, help, family) in families {
            registry.register(format!("strandline_{name}"), help, family.clone());
        }
        registry.register(
            "strandline_tiered_bytes",
            "Bytes of batches in the bucket, by topic",
            m.tiered_bytes.clone(),
        );
        m.register_upkeep(registry);
        m
    }

    fn register_upkeep(&self, registry: &mut Registry) {
        for (name, help, counter) in [
            ("sweeps", "Completed sweeps of partitions", &self.sweeps),
            (
                "swept_objects",
                "Unreferenced objects that were scheduled for deletion",
                &self.swept_objects,
            ),
            (
                "aborted_uploads",
                "Unfinished uploads that were aborted",
                &self.aborted_uploads,
            ),
            (
                "dropped_bytes",
                "Bytes of local segments that were deleted before their upload",
                &self.dropped_bytes,
            ),
        ] {
            registry.register(format!("strandline_{name}"), help, counter.clone());
        }
        for (name, help, gauge) in [
            (
                "unknown_bucket_partitions",
                "Partitions in the bucket that the metadata does not know",
                &self.unknown_partitions,
            ),
            (
                "refusing_partitions",
                "Partitions that refuse records because they cannot upload",
                &self.refusing_partitions,
            ),
        ] {
            registry.register(format!("strandline_{name}"), help, gauge.clone());
        }
    }
}
