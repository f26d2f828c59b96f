//! Compacts one batch: filters its records, sets its delete horizon, or empties it (L-41…L-44).
//!
//! Offsets, sequences and epochs do not change. Records are normally copied byte for byte. A delete
//! horizon is stored in the base timestamp field, so setting a horizon also recomputes the records'
//! timestamp deltas.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

pub(crate) mod select;

use bytes::Bytes;
use strandline_types::{NO_TIMESTAMP, Offset, TimestampType};

use crate::batch::{Attributes, Batch, BatchHeader};
use crate::codec::Compression;
use crate::compression::{compress, decompress};
use crate::error::{BatchError, RecordFault};
use crate::varint::{
    put_varint, put_varlong, take_field, take_varint, take_varlong, varint_len, varlong_len,
};

/// A batch together with its decompressed records.
#[derive(Debug)]
pub struct DecompressedBatch {
    batch: Batch,
    records: Bytes,
}

/// The fields of a record that compaction needs.
#[derive(Debug, Clone, Copy)]
pub struct KeyedRecord<'a> {
    /// Offset in the partition.
    pub offset: Offset,
    /// Key, `None` for null.
    pub key: Option<&'a [u8]>,
    /// False for a tombstone.
    pub has_value: bool,
}

/// The time from which retained tombstones or a marker may be removed (L-43).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeleteHorizon {
    /// The time in ms.
    pub at_ms: i64,
    /// True if the batch is a marker whose transaction has no records left. The horizon is then set
    /// even without a tombstone.
    pub is_for_marker: bool,
}

/// The result of compacting a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Compacted {
    /// The batch is kept as it is.
    Unchanged,
    /// This batch replaces the original.
    Rewritten(Batch),
    /// No record remains. See [`Batch::emptied`].
    Nothing,
}

/// A record's bytes and its parsed fields.
struct RecordSlice<'a> {
    keyed: KeyedRecord<'a>,
    attributes: u8,
    offset_delta: i32,
    /// The record's own timestamp, regardless of the batch's timestamp type.
    timestamp: i64,
    /// Byte position of the record's length field in the decompressed records.
    begin: usize,
    end: usize,
    /// The encoded key, value and headers.
    payload: &'a [u8],
    /// The end of the payload: the number of headers, and the headers.
    headers: &'a [u8],
}

impl DecompressedBatch {
    /// Decompresses a batch. Fails if the data is corrupt, exceeds `max_decompressed_bytes`, or has
    /// a negative record count.
    pub fn new(batch: Batch, max_decompressed_bytes: usize) -> Result<Self, BatchError> {
        let header = batch.header();
        if header.record_count < 0 {
            return Err(BatchError::RecordCount(header.record_count));
        }
        let records = match header.attributes.compression()? {
            Compression::None => batch.body().clone(),
            // An empty batch may name a codec but has no compressed frame.
            _ if header.record_count == 0 => Bytes::new(),
            codec => decompress(codec, batch.body(), max_decompressed_bytes)?.into(),
        };
        Ok(Self { batch, records })
    }

    /// Returns the original batch.
    pub fn batch(&self) -> &Batch {
        &self.batch
    }

    /// Calls `visit` for each record. Fails if a record is malformed or if bytes follow the last
    /// record.
    pub fn each(&self, mut visit: impl FnMut(&KeyedRecord<'_>)) -> Result<(), BatchError> {
        self.walk(|record| {
            visit(&record.keyed);
            Ok(())
        })
    }

    fn walk<'s>(
        &'s self,
        mut visit: impl FnMut(&RecordSlice<'s>) -> Result<(), BatchError>,
    ) -> Result<(), BatchError> {
        let header = self.batch.header();
        let mut at = 0;
        for index in 0..header.record_count {
            let record = read(&header, &self.records, at).map_err(|fault| fault.at(index))?;
            at = record.end;
            visit(&record)?;
        }
        if at < self.records.len() {
            return Err(BatchError::TrailingBytes {
                records: header.record_count,
            });
        }
        Ok(())
    }

    /// Keeps only the records for which `keep` returns true.
    ///
    /// Pass `horizon` only if the batch has no delete horizon yet. The horizon is stored if a
    /// tombstone remains or `is_for_marker` is set. Fails like [`DecompressedBatch::each`], or if
    /// compression fails.
    pub fn compact(
        &self,
        mut keep: impl FnMut(&KeyedRecord<'_>) -> bool,
        horizon: Option<DeleteHorizon>,
    ) -> Result<Compacted, BatchError> {
        let header = self.batch.header();
        let mut kept = Kept::default();
        self.walk(|record| {
            if keep(&record.keyed) {
                kept.add(record);
            }
            Ok(())
        })?;
        if kept.count == 0 {
            return Ok(Compacted::Nothing);
        }
        let horizon = horizon.filter(|h| kept.needs_horizon(h));
        if kept.count == header.record_count && horizon.is_none() {
            return Ok(Compacted::Unchanged);
        }
        let mut new = BatchHeader {
            record_count: kept.count,
            ..header
        };
        if header.attributes.timestamp_type() == TimestampType::CreateTime {
            new.max_timestamp = kept.max_timestamp;
        }
        let body = match horizon {
            None => self.copy(&kept),
            Some(horizon) => {
                new.base_timestamp = horizon.at_ms;
                new.attributes = header.attributes.with_delete_horizon();
                self.copy_relative_to(horizon.at_ms, &kept)?
            }
        };
        let body = match header.attributes.compression()? {
            Compression::None => body,
            codec => compress(codec, None, &body)?,
        };
        Ok(Compacted::Rewritten(Batch::build(&new, body.into())))
    }

    /// Returns the part of the batch from `offset` on, which must be one of its offsets. Fails like
    /// [`DecompressedBatch::compact`].
    pub fn starting_at(&self, offset: Offset) -> Result<Batch, BatchError> {
        let header = self.batch.header();
        let skipped = offset
            .saturating_sub(header.base_offset)
            .min(header.last_offset_delta.into())
            .max(0) as i32;
        let mut kept = Kept::default();
        let mut body = Vec::new();
        self.walk(|record| {
            if record.offset_delta < skipped {
                return Ok(());
            }
            kept.add(record);
            let offset_delta = record.offset_delta - skipped;
            RecordSlice {
                offset_delta,
                ..*record
            }
            .put_relative_to(header.base_timestamp, &mut body)
        })?;
        let mut new = BatchHeader {
            base_offset: header.base_offset.wrapping_add(skipped.into()),
            last_offset_delta: header.last_offset_delta - skipped,
            record_count: kept.count,
            ..header
        };
        if header.base_sequence >= 0 {
            new.base_sequence = header.base_sequence.wrapping_add(skipped) & i32::MAX;
        }
        if kept.count == 0 {
            return Ok(Batch::build(&new, Bytes::new()).emptied());
        }
        if header.attributes.timestamp_type() == TimestampType::CreateTime {
            new.max_timestamp = kept.max_timestamp;
        }
        let body = match header.attributes.compression()? {
            Compression::None => body,
            codec => compress(codec, None, &body)?,
        };
        Ok(Batch::build(&new, body.into()))
    }

    /// Returns the records as they are encoded in a batch with the base offset and timestamp of `first`.
    /// Returns `None` if a record is malformed, or too far from these.
    pub(crate) fn rebased(&self, first: &BatchHeader) -> Option<Vec<u8>> {
        let mut out = Vec::with_capacity(self.records.len() + 16);
        let too_far = || BatchError::TooLarge {
            max: i32::MAX as usize,
        };
        let walked = self.walk(|record| {
            record
                .timestamp
                .checked_sub(first.base_timestamp)
                .ok_or_else(too_far)?;
            let offset_delta = i32::try_from(record.keyed.offset.wrapping_sub(first.base_offset))
                .map_err(|_| too_far())?;
            RecordSlice {
                offset_delta,
                ..*record
            }
            .put_relative_to(first.base_timestamp, &mut out)
        });
        walked.ok().map(|()| out)
    }

    fn copy(&self, kept: &Kept) -> Vec<u8> {
        let pieces: Vec<_> = kept
            .runs
            .iter()
            .filter_map(|(from, to)| self.records.get(*from..*to))
            .collect();
        pieces.concat()
    }

    /// Copies the kept records with timestamp deltas relative to `base`.
    fn copy_relative_to(&self, base: i64, kept: &Kept) -> Result<Vec<u8>, BatchError> {
        let header = self.batch.header();
        let mut out = Vec::with_capacity(self.records.len());
        for (mut at, to) in kept.runs.iter().copied() {
            while at < to {
                let record = read(&header, &self.records, at).map_err(|fault| fault.at(0))?;
                record.put_relative_to(base, &mut out)?;
                at = record.end;
            }
        }
        Ok(out)
    }
}

impl RecordSlice<'_> {
    fn put_relative_to(&self, base: i64, out: &mut Vec<u8>) -> Result<(), BatchError> {
        let delta = self.timestamp.wrapping_sub(base); // the caller has ruled out an overflow
        let head = 1 + varlong_len(delta) + varint_len(self.offset_delta);
        let max = i32::MAX as usize;
        let length = i32::try_from(head + self.payload.len());
        put_varint(out, length.map_err(|_| BatchError::TooLarge { max })?);
        out.push(self.attributes);
        put_varlong(out, delta);
        put_varint(out, self.offset_delta);
        out.extend_from_slice(self.payload);
        Ok(())
    }
}

/// The records to keep.
#[derive(Default)]
struct Kept {
    /// Byte ranges of the kept records. Adjacent records share a range.
    runs: Vec<(usize, usize)>,
    count: i32,
    min_timestamp: i64,
    max_timestamp: i64,
    has_tombstone: bool,
}

impl Kept {
    fn add(&mut self, record: &RecordSlice<'_>) {
        match self.runs.last_mut() {
            Some(last) if last.1 == record.begin => last.1 = record.end,
            _ => self.runs.push((record.begin, record.end)),
        }
        let time = record.timestamp;
        (self.min_timestamp, self.max_timestamp) = match self.count {
            0 => (time, time),
            _ => (self.min_timestamp.min(time), self.max_timestamp.max(time)),
        };
        self.count += 1;
        self.has_tombstone |= !record.keyed.has_value;
    }

    /// Returns true if the horizon should be set. The horizon replaces the base timestamp, so it is
    /// not set if a record's timestamp delta would then overflow.
    fn needs_horizon(&self, horizon: &DeleteHorizon) -> bool {
        let delta_fits = |time: i64| time.checked_sub(horizon.at_ms).is_some();
        (self.has_tombstone || horizon.is_for_marker)
            && delta_fits(self.min_timestamp)
            && delta_fits(self.max_timestamp)
    }
}

/// Parses the record at position `begin` of the decompressed records.
fn read<'a>(
    header: &BatchHeader,
    records: &'a [u8],
    begin: usize,
) -> Result<RecordSlice<'a>, RecordFault> {
    let mut after = records.get(begin..).unwrap_or_default();
    let length = take_varint(&mut after)?;
    let size = usize::try_from(length).map_err(|_| RecordFault::Length(length))?;
    let mut rest = after.split_off(..size).ok_or(RecordFault::Truncated)?;
    let attributes = *rest
        .split_off_first()
        .ok_or(RecordFault::LengthMismatch(length))?;
    let delta = take_varlong(&mut rest)?;
    let timestamp = header
        .base_timestamp
        .checked_add(delta)
        .ok_or(RecordFault::Timestamp(delta))?;
    let offset_delta = take_varint(&mut rest)?;
    if !(0..=header.last_offset_delta).contains(&offset_delta) {
        return Err(RecordFault::OffsetDelta(offset_delta));
    }
    let payload = rest;
    let key = take_field(&mut rest)?;
    let has_value = take_field(&mut rest)?.is_some();
    Ok(RecordSlice {
        keyed: KeyedRecord {
            offset: header.base_offset.wrapping_add(i64::from(offset_delta)),
            key,
            has_value,
        },
        attributes,
        offset_delta,
        timestamp,
        begin,
        end: records.len() - after.len(),
        payload,
        headers: rest,
    })
}

impl Batch {
    /// Returns the batch without its records. The empty batch preserves the producer's last
    /// sequence and the last offset (L-42).
    pub fn emptied(&self) -> Self {
        let header = self.header();
        let old = header.attributes;
        let attributes = Attributes::new(
            Compression::None,
            old.timestamp_type(),
            old.is_transactional(),
            old.is_control(),
        );
        let empty = BatchHeader {
            attributes,
            base_timestamp: NO_TIMESTAMP,
            record_count: 0,
            ..header
        };
        Self::build(&empty, Bytes::new())
    }
}

#[cfg(test)]
mod tests;
