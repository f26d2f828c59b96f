//! Scans the records of a batch for lengths, offsets, timestamps and null fields, without copying
//! payloads (P-28…P-35).
//!
//! Compressed records are streamed through a buffer, so memory use does not grow with the batch.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use std::ops::ControlFlow;

use strandline_types::{Offset, TimestampType};

use crate::batch::{Batch, BatchHeader};
use crate::codec::Compression;
use crate::compression::Decoder;
use crate::error::{BatchError, RecordFault};
use crate::varint::{MAX_VARINT_BYTES, MAX_VARLONG_BYTES};
use crate::walk::raw_head::RawHead;

mod lookup;
mod quick;
pub(crate) mod raw_head;
mod source;

pub use lookup::{
    MAX_LOOKUP_BYTES, RecordPosition, first_record_at_or_after, max_timestamp_record,
};
use source::{DecoderSource, SliceSource, Source};
pub(crate) use source::{NoSink, Sink};

/// Maximum size of a record's head: its length, attributes, timestamp delta and offset delta.
const MAX_HEAD_BYTES: usize = MAX_VARINT_BYTES + 1 + MAX_VARLONG_BYTES + MAX_VARINT_BYTES;

/// The metadata of one record, without its payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordHead {
    /// Position in the batch, from 0.
    pub index: i32,
    /// Offset in the partition.
    pub offset: Offset,
    /// Offset relative to the batch's base offset.
    pub offset_delta: i32,
    /// Timestamp in ms, or -1 for none. With `LogAppendTime` it is the batch's timestamp.
    pub timestamp: i64,
    /// Key size in bytes, or `None` for null.
    pub key_size: Option<usize>,
    /// Value size in bytes, or `None` for null.
    pub value_size: Option<usize>,
    /// Number of headers.
    pub header_count: i32,
}

/// Calls `visit` for each record of `batch`. If `visit` returns `Break`, the walk stops without
/// checking the remaining records.
///
/// Fails if decompression fails or would exceed `max_decompressed_bytes`. Also fails for a
/// malformed record, an offset outside the batch, or bytes after the last record.
pub fn walk(
    batch: &Batch,
    max_decompressed_bytes: usize,
    mut visit: impl FnMut(&RecordHead) -> ControlFlow<()>,
) -> Result<(), BatchError> {
    let header = batch.header();
    walk_body(
        &header,
        batch.body(),
        max_decompressed_bytes,
        &mut NoSink,
        |head| {
            if (0..=header.last_offset_delta).contains(&head.offset_delta) {
                Ok(visit(head))
            } else {
                Err(RecordFault::OffsetDelta(head.offset_delta).at(head.index))
            }
        },
    )
}

/// Walks records that may be compressed, until `visit` returns `Break` or an error. Does not
/// validate offset deltas.
pub(crate) fn walk_body(
    header: &BatchHeader,
    body: &[u8],
    max_decompressed_bytes: usize,
    sink: &mut impl Sink,
    visit: impl FnMut(&RecordHead) -> Result<ControlFlow<()>, BatchError>,
) -> Result<(), BatchError> {
    match header.attributes.compression()? {
        Compression::None => walk_source(header, SliceSource(body), sink, visit),
        codec => {
            let decoder = Decoder::new(codec, body, max_decompressed_bytes)?;
            let source = DecoderSource::new(decoder);
            walk_source(header, source, sink, visit)
        }
    }
}

fn walk_source<K: Sink>(
    header: &BatchHeader,
    mut source: impl Source,
    sink: &mut K,
    mut visit: impl FnMut(&RecordHead) -> Result<ControlFlow<()>, BatchError>,
) -> Result<(), BatchError> {
    if header.record_count < 0 {
        return Err(BatchError::RecordCount(header.record_count));
    }
    for index in 0..header.record_count {
        let quick = if K::NEEDS_INPUT {
            None
        } else {
            quick_record(header, &mut source, index)
        };
        let head = match quick {
            Some(head) => head,
            None => {
                walk_record(header, &mut source, sink, index).map_err(|error| error.at(index))?
            }
        };
        if visit(&head)?.is_break() {
            return Ok(());
        }
    }
    if !source.peek(1)?.is_empty() {
        return Err(BatchError::TrailingBytes {
            records: header.record_count,
        });
    }
    Ok(())
}

/// An error while reading one record.
enum WalkError {
    Record(RecordFault),
    Batch(BatchError),
}

impl WalkError {
    fn at(self, index: i32) -> BatchError {
        match self {
            Self::Record(fault) => fault.at(index),
            Self::Batch(error) => error,
        }
    }
}

impl From<RecordFault> for WalkError {
    fn from(fault: RecordFault) -> Self {
        Self::Record(fault)
    }
}

impl From<BatchError> for WalkError {
    fn from(error: BatchError) -> Self {
        Self::Batch(error)
    }
}

/// Reads a record on the fast path. If the record needs the slow path, returns `None` without
/// consuming input.
#[inline(always)]
fn quick_record(header: &BatchHeader, source: &mut impl Source, index: i32) -> Option<RecordHead> {
    let quick = quick::read(source.buffered())?;
    let timestamp = record_timestamp(header, quick.raw.timestamp_delta).ok()?;
    source.advance(quick.size);
    Some(RecordHead {
        index,
        offset: header
            .base_offset
            .wrapping_add(i64::from(quick.raw.offset_delta)),
        offset_delta: quick.raw.offset_delta,
        timestamp,
        key_size: quick.key_size,
        value_size: quick.value_size,
        header_count: 0,
    })
}

fn walk_record<S: Source, K: Sink>(
    header: &BatchHeader,
    source: &mut S,
    sink: &mut K,
    index: i32,
) -> Result<RecordHead, WalkError> {
    let (raw, size) = RawHead::read(source.peek(MAX_HEAD_BYTES)?)?;
    source.advance(size.all);
    sink.head(index, &raw)?;
    let left = (raw.length as usize).checked_sub(size.all - size.length_field);
    let left = left.ok_or(RecordFault::LengthMismatch(raw.length))?;
    let mut fields = Fields {
        source,
        sink,
        left,
        length: raw.length,
    };
    let key_size = fields.field()?;
    let value_size = fields.field()?;
    let header_count = fields.varint()?;
    if header_count < 0 {
        return Err(RecordFault::HeaderCount(header_count).into());
    }
    // Each header has at least two bytes, so the record's length bounds the loop.
    for _ in 0..header_count {
        if fields.field()?.is_none() {
            return Err(RecordFault::HeaderKey(-1).into());
        }
        fields.field()?;
    }
    if fields.left != 0 {
        return Err(RecordFault::LengthMismatch(raw.length).into());
    }
    Ok(RecordHead {
        index,
        offset: header.base_offset.wrapping_add(i64::from(raw.offset_delta)),
        offset_delta: raw.offset_delta,
        timestamp: record_timestamp(header, raw.timestamp_delta)?,
        key_size,
        value_size,
        header_count,
    })
}

/// Returns a record's timestamp in ms. With `LogAppendTime` it is the batch's timestamp (O-5).
pub(crate) fn record_timestamp(header: &BatchHeader, delta: i64) -> Result<i64, RecordFault> {
    let own = header
        .base_timestamp
        .checked_add(delta)
        .ok_or(RecordFault::Timestamp(delta))?;
    Ok(match header.attributes.timestamp_type() {
        TimestampType::CreateTime => own,
        TimestampType::LogAppendTime => header.max_timestamp,
    })
}

/// Reads the fields after a record's head.
struct Fields<'a, S, K> {
    source: &'a mut S,
    sink: &'a mut K,
    /// Bytes of the record that are left.
    left: usize,
    length: i32,
}

impl<S: Source, K: Sink> Fields<'_, S, K> {
    #[inline]
    fn take(&mut self, count: usize) -> Result<(), RecordFault> {
        self.left = self
            .left
            .checked_sub(count)
            .ok_or(RecordFault::LengthMismatch(self.length))?;
        Ok(())
    }

    #[inline]
    fn varint(&mut self) -> Result<i32, WalkError> {
        let bytes = self.source.peek(MAX_VARINT_BYTES)?;
        let (value, used) = crate::varint::read_varint(bytes)?;
        self.sink.bytes(bytes.get(..used).unwrap_or_default())?;
        self.source.advance(used);
        self.take(used)?;
        Ok(value)
    }

    /// Skips a length-prefixed field. Returns its size, or `None` for null.
    #[inline]
    fn field(&mut self) -> Result<Option<usize>, WalkError> {
        let size = self.varint()?;
        let Ok(count) = usize::try_from(size) else {
            let null = size == -1;
            return if null {
                Ok(None)
            } else {
                Err(RecordFault::FieldLength(size).into())
            };
        };
        self.take(count)?;
        if self.source.skip(count, self.sink)? {
            Ok(Some(count))
        } else {
            Err(RecordFault::Truncated.into())
        }
    }
}

#[cfg(test)]
mod tests;
