//! Resolves topic settings, and converts them into log settings and batch validation options.

use strandline_config::{BrokerConfig, CompressionType, Overrides, TopicConfig, TopicKind};
use strandline_log::LogConfig;
use strandline_metadata::Image;
use strandline_records::{CheckDepth, Compression, TargetCompression, ValidateOptions};
use strandline_tiering::MergeLimits;
use strandline_types::{TopicName, size_or_zero};

/// With this, a log that has many segments adds only six per hour.
const CROWDED_SEGMENT_MS: i64 = 600_000;
/// By default, local retention looks at an active segment only this often.
const RETENTION_CHECK_MS: i64 = 300_000;

/// Returns a topic's settings on this node.
pub fn topic_config(image: &Image, name: &TopicName, config: &BrokerConfig) -> TopicConfig {
    let none = Overrides::new();
    let overrides = image.configs().topic(name).map_or(&none, |map| map);
    TopicConfig::resolve_stored(overrides, config, TopicKind::of(name)).0
}

/// Returns the log settings for a topic.
pub fn log_config(topic: &TopicConfig, producer_id_expiration_ms: i64) -> LogConfig {
    let unsigned = |n: i32| u32::try_from(n).unwrap_or(0);
    LogConfig {
        hidden_below: 0,
        segment_bytes: u64::from(unsigned(topic.segment_bytes)),
        segment_ms: topic.segment_ms,
        segment_jitter_ms: topic.segment_jitter_ms,
        index_interval_bytes: unsigned(topic.index_interval_bytes),
        segment_index_bytes: unsigned(topic.segment_index_bytes),
        retention_ms: topic.retention_ms,
        retention_bytes: topic.retention_bytes,
        arrival_window_ms: 0,
        local_retention_ms: topic.local_retention_ms,
        local_retention_bytes: topic.local_retention_bytes,
        min_expired_roll_bytes: 0,
        crowded_segment_ms: crowded_segment_ms(topic),
        remote: topic.remote_storage_enable,
        remote_copy_disabled: topic.remote_log_copy_disable,
        delete: topic.cleanup_policy.delete,
        compact: topic.cleanup_policy.compact,
        rolls_early: false,
        is_importing: false,
        min_cleanable_dirty_ratio: topic.min_cleanable_dirty_ratio,
        min_compaction_lag_ms: topic.min_compaction_lag_ms,
        max_compaction_lag_ms: topic.max_compaction_lag_ms,
        delete_retention_ms: topic.delete_retention_ms,
        file_delete_delay_ms: topic.file_delete_delay_ms,
        flush_messages: topic.flush_messages,
        flush_ms: topic.flush_ms,
        producer_id_expiration_ms,
    }
}

/// A longer segment must not keep its records on the disk or in the bucket for much longer.
fn crowded_segment_ms(topic: &TopicConfig) -> i64 {
    let span_ms = MergeLimits::span_ms(topic.segment_ms, topic.retention().ms);
    let longest_ms = span_ms
        .min(CROWDED_SEGMENT_MS)
        .min(topic.max_compaction_lag_ms);
    match topic.local_retention_ms {
        ..0 => longest_ms,
        local_ms => longest_ms.min(local_ms.max(RETENTION_CHECK_MS)),
    }
}

/// Returns the options for validating batches produced to a topic.
pub(crate) fn validate_options(topic: &TopicConfig, full_check: bool) -> ValidateOptions {
    let codec = |compression, level| TargetCompression::Codec { compression, level };
    ValidateOptions {
        max_message_bytes: size_or_zero(topic.max_message_bytes),
        compacted: topic.cleanup_policy.compact,
        timestamp_type: topic.message_timestamp_type,
        before_max_ms: topic.message_timestamp_before_max_ms,
        after_max_ms: topic.message_timestamp_after_max_ms,
        compression: match topic.compression_type {
            CompressionType::Producer => TargetCompression::Producer,
            CompressionType::Uncompressed => codec(Compression::None, None),
            CompressionType::Gzip => codec(
                Compression::Gzip,
                Some(topic.compression_gzip_level).filter(|level| *level > 0),
            ),
            CompressionType::Snappy => codec(Compression::Snappy, None),
            CompressionType::Lz4 => codec(Compression::Lz4, Some(topic.compression_lz4_level)),
            CompressionType::Zstd => codec(Compression::Zstd, Some(topic.compression_zstd_level)),
        },
        max_decompressed_bytes: size_or_zero(topic.max_decompressed_message_bytes),
        check: if full_check {
            CheckDepth::Full
        } else {
            CheckDepth::HeaderOnly
        },
        allow_control: false,
    }
}
