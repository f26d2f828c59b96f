//! Validates the header, size and checksum of a batch (P-5, P-20…P-22, P-24…P-27, P-31).
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use bytes::Bytes;
use strandline_types::TimestampType;

use super::reject::{RejectKind, RejectedBatch};
use crate::batch::{Batch, BatchHeader};
use crate::codec::Compression;
use crate::validate::options::ValidateOptions;

/// Position of the magic byte, which is the same in all format versions.
const MAGIC_AT: usize = 16;

/// Parses exactly one batch of version 2 (P-5, P-22).
pub(super) fn single_batch(records: Bytes) -> Result<Batch, RejectedBatch> {
    if records.is_empty() {
        return Err(RejectedBatch::invalid("the partition's records are empty"));
    }
    // Check the magic first, because older versions have shorter headers.
    if let Some(&magic) = records.get(MAGIC_AT)
        && magic != 2
    {
        let version = i8::from_be_bytes([magic]);
        return Err(crate::BatchError::Magic(version).into());
    }
    let size = BatchHeader::parse(&records)?.size_in_bytes();
    match records.get(size..) {
        Some(rest) if looks_like_a_batch(rest) => Err(RejectedBatch::invalid(
            "a request must contain exactly one batch per partition",
        )),
        // `from_bytes` rejects missing or extra bytes. Either means that the length field is wrong.
        Some(_) | None => Ok(Batch::from_bytes(records)?),
    }
}

fn looks_like_a_batch(bytes: &[u8]) -> bool {
    bytes.get(MAGIC_AT).is_some_and(|magic| *magic <= 2)
}

/// Checks everything except the records. Returns the batch's codec.
pub(super) fn check(
    batch: &Batch,
    header: &BatchHeader,
    options: &ValidateOptions,
) -> Result<Compression, RejectedBatch> {
    if header.base_offset != 0 {
        let offset = header.base_offset;
        return Err(RejectedBatch::invalid(format!(
            "the base offset is {offset}, not 0"
        ))); // P-20
    }
    check_size(batch.size_in_bytes(), options)?;
    batch.verify_crc()?;
    let attributes = header.attributes;
    let codec = attributes.compression()?;
    check_counts(header)?;
    if attributes.is_control() && !options.allow_control {
        return Err(RejectedBatch::invalid(
            "a client may not write control records",
        )); // P-25
    }
    if attributes.has_delete_horizon() {
        return Err(RejectedBatch::invalid(
            "a producer may not set a delete horizon",
        ));
    }
    check_producer(header)?;
    if attributes.timestamp_type() == TimestampType::LogAppendTime {
        let message = "a producer may not set the timestamp type to LogAppendTime";
        return Err(RejectedBatch::new(RejectKind::InvalidTimestamp, message)); // P-31
    }
    Ok(codec)
}

/// Checks a batch size against `max.message.bytes`. Called when the batch arrives and again if the
/// broker rewrites it (P-21).
pub(super) fn check_size(size: usize, options: &ValidateOptions) -> Result<(), RejectedBatch> {
    let max = options.max_message_bytes;
    if size <= max {
        return Ok(());
    }
    let message = format!("the batch has {size} bytes, but max.message.bytes allows {max}");
    Err(RejectedBatch::new(RejectKind::MessageTooLarge, message))
}

/// Checks that the record count is positive and matches the last offset delta (P-24).
fn check_counts(header: &BatchHeader) -> Result<(), RejectedBatch> {
    let count = header.record_count;
    let last = header.last_offset_delta;
    if count > 0 && i64::from(last) + 1 == i64::from(count) {
        return Ok(());
    }
    let message = format!("invalid record count {count} for last offset delta {last}");
    Err(RejectedBatch::invalid(message))
}

/// Checks the producer id, epoch and sequence (P-26, P-27). Markers have no sequence (T-41).
fn check_producer(header: &BatchHeader) -> Result<(), RejectedBatch> {
    if !header.has_producer_id() {
        if header.attributes.is_transactional() {
            return Err(RejectedBatch::invalid(
                "a transactional batch needs a producer id",
            ));
        }
        return Ok(());
    }
    let no_sequence = header.base_sequence < 0 && !header.attributes.is_control();
    if no_sequence || header.producer_epoch < 0 {
        let message = format!(
            "a batch of producer {} has sequence {} and epoch {}, but neither may be negative",
            header.producer_id, header.base_sequence, header.producer_epoch
        );
        return Err(RejectedBatch::invalid(message));
    }
    Ok(())
}
