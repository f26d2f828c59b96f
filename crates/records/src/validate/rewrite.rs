//! Rewrites a batch with another codec or with corrected offset deltas (P-28, P-42).
//!
//! Records are streamed from the decoder to the encoder. Memory use therefore depends on the size
//! of the new batch and not on the decompressed size.

use std::ops::ControlFlow;

use bytes::Bytes;

use super::envelope;
use super::findings::Findings;
use super::reject::RejectedBatch;
use crate::batch::{Attributes, BATCH_HEAD_BYTES, Batch, BatchHeader};
use crate::codec::Compression;
use crate::compression::Encoder;
use crate::error::{BatchError, RecordFault};
use crate::validate::options::{TargetCompression, ValidateOptions, stored_max_timestamp};
use crate::varint::{put_varint, put_varlong, varint_len};
use crate::walk::raw_head::RawHead;
use crate::walk::{Sink, walk_body};

const CODEC_BITS: i16 = 7;

/// Validates the records of `batch` and re-encodes them with `codec` and offset deltas 0, 1, 2, …
/// The producer id, epoch, sequence and flags are preserved.
pub(super) fn rewrite(
    batch: &Batch,
    codec: Compression,
    options: &ValidateOptions,
    mut findings: Findings,
    now_ms: i64,
) -> Result<Batch, RejectedBatch> {
    let old = batch.header();
    let mut rewriter = Rewriter {
        encoder: Encoder::new(codec, level(options), None)?,
        max: options.max_message_bytes.saturating_sub(BATCH_HEAD_BYTES),
        head: Vec::new(),
    };
    walk_body(
        &old,
        batch.body(),
        options.max_decompressed_bytes,
        &mut rewriter,
        |head| {
            findings.check_record(head);
            Ok(ControlFlow::Continue(()))
        },
    )?;
    findings.reject_if_invalid()?;
    let body = rewriter.encoder.finish()?;
    envelope::check_size(BATCH_HEAD_BYTES + body.len(), options)?;
    let kept = Attributes::new(codec, options.timestamp_type, false, false).0;
    let header = BatchHeader {
        attributes: Attributes(old.attributes.0 & !CODEC_BITS | kept),
        max_timestamp: stored_max_timestamp(options, findings.max_timestamp(), now_ms),
        ..old
    };
    Ok(Batch::build(&header, Bytes::from(body)).with_min_timestamp(&old, findings.min_timestamp()))
}

fn level(options: &ValidateOptions) -> Option<i32> {
    match options.compression {
        TargetCompression::Producer => None,
        TargetCompression::Codec { level, .. } => level,
    }
}

struct Rewriter {
    encoder: Encoder,
    /// Maximum output size in bytes.
    max: usize,
    head: Vec<u8>,
}

impl Sink for Rewriter {
    fn head(&mut self, index: i32, head: &RawHead) -> Result<(), BatchError> {
        // The new offset delta may have a different encoded size, which changes the record length.
        let length = i64::from(head.length) - varint_len(head.offset_delta) as i64
            + varint_len(index) as i64;
        let length =
            i32::try_from(length).map_err(|_| RecordFault::Length(head.length).at(index))?;
        self.head.clear();
        put_varint(&mut self.head, length);
        self.head.push(head.attributes);
        put_varlong(&mut self.head, head.timestamp_delta);
        put_varint(&mut self.head, index);
        self.encoder.write(&self.head)
    }

    fn bytes(&mut self, bytes: &[u8]) -> Result<(), BatchError> {
        self.encoder.write(bytes)?;
        if self.encoder.output_len() > self.max {
            return Err(BatchError::TooLarge {
                max: self.max + BATCH_HEAD_BYTES,
            });
        }
        Ok(())
    }
}
