//! The topic's settings that decide how a batch is validated and stored.

use strandline_types::TimestampType;

use crate::codec::Compression;

/// The topic and broker settings that control how a batch is validated and stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidateOptions {
    /// `max.message.bytes`: the maximum batch size including the header. The size is checked when
    /// the batch arrives and again if the broker rewrites it.
    pub max_message_bytes: usize,
    /// `cleanup.policy` contains `compact`: every record needs a key.
    pub compacted: bool,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub after_max_ms: i64,
    /// `compression.type` with its level.
    pub compression: TargetCompression,
    /// Maximum decompressed size of a batch's records, in bytes.
    pub max_decompressed_bytes: usize,
    /// How thoroughly a compressed batch is checked.
    pub check: CheckDepth,
    /// Whether control batches are allowed. Set it only for batches from the broker itself.
    pub allow_control: bool,
}

impl Default for ValidateOptions {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            max_message_bytes: 1_048_588,
            compacted: false,
            timestamp_type: TimestampType::CreateTime,
            before_max_ms: i64::MAX,
            after_max_ms: 3_600_000,
            compression: TargetCompression::Producer,
            max_decompressed_bytes: 2_147_483_639,
            check: CheckDepth::Full,
            allow_control: false,
        }
    }
}

/// The codec that a topic stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TargetCompression {
    /// Keep the producer's codec.
    Producer,
    /// Store with this codec. A batch that already uses it is not recompressed, regardless of its
    /// level.
    Codec {
        /// The codec; [`Compression::None`] is `uncompressed`.
        compression: Compression,
        /// The codec's level, `None` for its default.
        level: Option<i32>,
    },
}

/// How thoroughly compressed batches are checked. Uncompressed batches are always checked in full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CheckDepth {
    /// Decompress and walk the records, as Kafka does.
    #[default]
    Full,
    /// Check only the header and the checksum. The records are still checked if the topic is
    /// compacted or the codec changes.
    HeaderOnly,
}

pub(super) fn stored_max_timestamp(
    options: &ValidateOptions,
    max_timestamp: i64,
    now_ms: i64,
) -> i64 {
    match options.timestamp_type {
        TimestampType::CreateTime => max_timestamp,
        TimestampType::LogAppendTime => now_ms,
    }
}
