//! Validates and corrects a producer's batch before the leader appends it (P-5, P-20…P-22,
//! P-24…P-36, P-42). A batch is accepted or rejected as a whole.
//!
//! The log checks sequences, transactions and the segment size, because it holds that state.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use std::ops::ControlFlow;

use bytes::Bytes;
use strandline_types::TimestampType;

use crate::batch::{Batch, BatchHeader, Compression};
use crate::error::BatchError;
use crate::walk::{NoSink, walk_body};

mod envelope;
mod findings;
mod reject;
mod rewrite;

use findings::Findings;
pub use reject::{RejectKind, RejectedBatch};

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

/// Validates the `records` of one partition in a Produce request. They must be exactly one batch.
/// The result has its final timestamps, codec and checksum; the log sets the offset and leader
/// epoch. `now_ms` is the wall-clock time.
///
/// Records that are neither changed nor recompressed are shared with the input, not copied.
pub fn validate_produce(
    records: Bytes,
    options: &ValidateOptions,
    now_ms: i64,
) -> Result<Batch, RejectedBatch> {
    let batch = envelope::single_batch(records)?;
    let header = batch.header();
    let codec = envelope::check(&batch, &header, options)?;
    let target = target_codec(&header, codec, options);
    let may_skip = options.check == CheckDepth::HeaderOnly
        && codec != Compression::None
        && codec == target
        && !options.compacted;
    if may_skip {
        findings::check_header_time(&header, options, now_ms)?;
        return Ok(with_timestamps(
            batch,
            options,
            header.max_timestamp,
            now_ms,
        ));
    }
    let mut findings = Findings::new(&header, options, now_ms);
    if codec == target {
        let limit = options.max_decompressed_bytes;
        walk_body(&header, batch.body(), limit, &mut NoSink, |head| {
            findings.check_record(head);
            Ok(ControlFlow::Continue(()))
        })?;
        findings.reject_if_invalid()?;
        if findings.offsets_are_consecutive() {
            return Ok(with_timestamps(
                batch,
                options,
                findings.max_timestamp(),
                now_ms,
            ));
        }
        findings = Findings::new(&header, options, now_ms);
    }
    rewrite::rewrite(&batch, target, options, findings, now_ms)
}

/// Returns the codec for storing the batch. Control records are never compressed.
fn target_codec(
    header: &BatchHeader,
    codec: Compression,
    options: &ValidateOptions,
) -> Compression {
    match options.compression {
        TargetCompression::Codec { compression, .. } if !header.attributes.is_control() => {
            compression
        }
        TargetCompression::Codec { .. } | TargetCompression::Producer => codec,
    }
}

/// Sets the batch's final timestamp fields and recomputes the checksum if they changed.
fn with_timestamps(
    mut batch: Batch,
    options: &ValidateOptions,
    max_timestamp: i64,
    now_ms: i64,
) -> Batch {
    let max_timestamp = stored_max_timestamp(options, max_timestamp, now_ms);
    batch.set_timestamps(options.timestamp_type, max_timestamp);
    batch
}

fn stored_max_timestamp(options: &ValidateOptions, max_timestamp: i64, now_ms: i64) -> i64 {
    match options.timestamp_type {
        TimestampType::CreateTime => max_timestamp,
        TimestampType::LogAppendTime => now_ms,
    }
}

impl From<BatchError> for RejectedBatch {
    fn from(error: BatchError) -> Self {
        let kind = match &error {
            BatchError::Truncated { .. }
            | BatchError::Length(_)
            | BatchError::Crc { .. }
            | BatchError::Decompress { .. } => RejectKind::CorruptMessage,
            BatchError::Codec(_) => RejectKind::UnsupportedCompression,
            BatchError::TooLarge { .. } => RejectKind::MessageTooLarge,
            // P-32, P-33, P-5: INVALID_RECORD is not retriable, and resending the same bytes would
            // fail again. No input is known to cause `Compress`, so it needs no error code of its
            // own.
            BatchError::Magic(_)
            | BatchError::DecompressedTooLarge { .. }
            | BatchError::Record { .. }
            | BatchError::TrailingBytes { .. }
            | BatchError::RecordCount(_)
            | BatchError::Compress { .. }
            | BatchError::Empty
            | BatchError::Control(_) => RejectKind::InvalidRecord,
        };
        Self::new(kind, error.to_string())
    }
}

#[cfg(test)]
mod tests;
