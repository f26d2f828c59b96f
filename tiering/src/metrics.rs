//! Metrics of the cold tier.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_telemetry::metric_set;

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
    bytes: StoredBytes,
}

/// The size of what a partition or a topic has in the bucket.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct StoredBytes {
    pub(crate) batches: i64,
    pub(crate) runs: i64,
}

metric_set! {
    /// The tier's metrics; cheap to clone.
    pub struct TieringMetrics {
        /// Bytes that cold reads fetched from the bucket.
        pub cold_fetch_bytes: Counter = "strandline_cold_fetch_bytes_total",
        /// Chunks found in the chunk cache or already being fetched.
        pub cache_hits: Counter = "strandline_cache_hits_total",
        /// Chunks that had to be fetched from the bucket.
        pub cache_misses: Counter = "strandline_cache_misses_total",
        /// Bytes of batches in the bucket, by topic.
        pub tiered_bytes: Family<TopicLabel, Gauge> = "strandline_tiered_bytes",
        /// Bytes of the runs of search indexes in the bucket, by topic.
        index_bytes: Family<TopicLabel, Gauge> = "strandline_tiered_index_bytes",
        /// Monthly fee for the tiered batches and their index, in the currency of the price list.
        storage_cost: Family<TopicLabel, Gauge<f64, AtomicU64>> = "strandline_topic_storage_cost_per_month",
        /// Segments committed to the bucket.
        pub uploaded_segments: Family<TopicLabel, Counter> = "strandline_uploaded_segments_total",
        /// Bytes of batches committed to the bucket.
        pub uploaded_bytes: Family<TopicLabel, Counter> = "strandline_uploaded_bytes_total",
        /// Uploads of segments that failed.
        pub upload_errors: Family<TopicLabel, Counter> = "strandline_upload_errors_total",
        /// Segments that retention removed.
        pub expired_segments: Family<TopicLabel, Counter> = "strandline_expired_segments_total",
        /// Reads of a partition's cold tier.
        pub cold_reads: Counter = "strandline_cold_reads_total",
        /// Reads of a partition's cold tier that failed.
        pub cold_read_errors: Counter = "strandline_cold_read_errors_total",
        /// Completed sweeps of partitions.
        pub sweeps: Counter = "strandline_sweeps_total",
        /// Unreferenced objects that were scheduled for deletion.
        pub swept_objects: Counter = "strandline_swept_objects_total",
        /// Unfinished uploads that were aborted.
        pub aborted_uploads: Counter = "strandline_aborted_uploads_total",
        /// Partitions in the bucket that the metadata does not know.
        pub unknown_partitions: Gauge = "strandline_unknown_bucket_partitions",
        /// Bytes of local segments that were deleted before their upload.
        pub dropped_bytes: Counter = "strandline_dropped_bytes_total",
        /// Partitions that refuse records because they cannot upload.
        pub refusing_partitions: Gauge = "strandline_refusing_partitions",
    }
    with {
        byte_month_price: f64,
        /// The number of open partitions and their tiered bytes, by topic.
        open: Arc<Mutex<HashMap<String, TopicState>>>,
    }
}

impl TieringMetrics {
    /// Records that a partition of `topic` was opened, which enables the topic's metrics.
    pub(crate) fn opened(&self, topic: &str) {
        let mut open = self.open.lock();
        open.entry(topic.to_owned()).or_default().partitions += 1;
    }

    /// Replaces one partition's share of a topic's bytes.
    pub(crate) fn count_bytes(&self, topic: &str, before: StoredBytes, after: StoredBytes) {
        if let Some(open) = self.open.lock().get_mut(topic) {
            let label = TopicLabel::of(topic);
            let bytes = &mut open.bytes;
            bytes.batches += after.batches - before.batches;
            bytes.runs += after.runs - before.runs;
            self.tiered_bytes.get_or_create(&label).set(bytes.batches);
            // A topic without an index has no such series.
            if after.runs != before.runs {
                self.index_bytes.get_or_create(&label).set(bytes.runs);
            }
            let cost = (bytes.batches as f64 + bytes.runs as f64) * self.byte_month_price;
            self.storage_cost.get_or_create(&label).set(cost);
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
        self.index_bytes.remove(&label);
        self.storage_cost.remove(&label);
        self.uploaded_segments.remove(&label);
        self.uploaded_bytes.remove(&label);
        self.upload_errors.remove(&label);
        self.expired_segments.remove(&label);
    }

    /// Sets the price from which the storage cost follows.
    pub(crate) fn with_prices(mut self, prices: &Prices) -> Self {
        self.byte_month_price = prices.byte_month();
        self
    }
}
