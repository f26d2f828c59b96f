//! Joins adjacent batches, and compresses them with zstd. Rules: K-6.
//!
//! Offsets, timestamps, keys, values, headers, leader epochs and transactions stay as they are. The
//! output is never larger than the input.

use bytes::BytesMut;
use strandline_types::TimestampType;

use crate::batch::{Attributes, BATCH_HEAD_BYTES, Batch, BatchHeader};
use crate::codec::Compression;
use crate::compact::DecompressedBatch;
use crate::compression::compress;
use crate::error::BatchError;

/// A batch with more bytes of records stays as it is.
const MAX_DECOMPRESSED_BYTES: usize = 16 << 20;
/// A smaller batch does not shrink alone.
const MIN_BYTES: usize = 128;

/// How batches are recompressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recompression {
    /// Maximum size of a joined batch, before and after its compression.
    pub max_batch_bytes: usize,
    /// The level of zstd.
    pub level: i32,
}

/// Recompresses the consecutive batches of one partition.
#[derive(Debug)]
pub struct Recompressor {
    options: Recompression,
    /// The batches that will become one.
    originals: Vec<Batch>,
    /// Their records, relative to the first batch.
    records: Vec<u8>,
}

impl Recompressor {
    /// Creates a recompressor.
    pub fn new(options: Recompression) -> Self {
        Self {
            options,
            originals: Vec::new(),
            records: Vec::new(),
        }
    }

    /// Takes the next batch, and appends finished ones to `out`. Fails if its checksum is wrong,
    /// because a new checksum would hide that.
    pub fn push(&mut self, batch: Batch, out: &mut BytesMut) -> Result<(), BatchError> {
        batch.verify_crc()?;
        let header = batch.header();
        let is_plain = header.record_count > 0
            && !header.attributes.is_control()
            && !header.attributes.has_delete_horizon();
        let open = is_plain
            .then(|| DecompressedBatch::new(batch.clone(), MAX_DECOMPRESSED_BYTES).ok())
            .flatten();
        let records = open
            .as_ref()
            .and_then(|batch| self.joining(batch))
            .or_else(|| {
                self.flush(out);
                open.as_ref()?.rebased(&header)
            });
        match records {
            Some(records) => {
                self.records.extend_from_slice(&records);
                self.originals.push(batch);
            }
            None => put(&batch, out),
        }
        Ok(())
    }

    /// Appends the remaining batches to `out`.
    pub fn flush(&mut self, out: &mut BytesMut) {
        match self.joined() {
            Some(batch) => put(&batch, out),
            None => self.originals.iter().for_each(|batch| put(batch, out)),
        }
        self.originals.clear();
        self.records.clear();
    }

    /// Returns the records of `next` if they can join the earlier ones.
    fn joining(&self, next: &DecompressedBatch) -> Option<Vec<u8>> {
        let first = self.originals.first()?.header();
        let last = self.originals.last()?.header();
        let room = self
            .options
            .max_batch_bytes
            .checked_sub(BATCH_HEAD_BYTES + self.records.len())?;
        let header = next.batch().header();
        let fits = header.base_offset == last.next_offset() && are_alike(&first, &header);
        fits.then(|| next.rebased(&first))?
            .filter(|records| records.len() <= room)
    }

    /// Returns `None` if the originals are better.
    fn joined(&self) -> Option<Batch> {
        let first = self.originals.first()?.header();
        let last = self.originals.last()?.header();
        let old = first.attributes;
        let is_alone = self.originals.len() == 1;
        if is_alone
            && (self.records.len() < MIN_BYTES || old.compression() == Ok(Compression::Zstd))
        {
            return None;
        }
        let compressed =
            compress(Compression::Zstd, Some(self.options.level), &self.records).ok()?;
        let (codec, body) = match compressed.len() < self.records.len() {
            true => (Compression::Zstd, compressed),
            false => (Compression::None, self.records.clone()),
        };
        let headers = self.originals.iter().map(Batch::header);
        let mut header = BatchHeader {
            attributes: Attributes::new(codec, old.timestamp_type(), old.is_transactional(), false),
            last_offset_delta: i32::try_from(last.last_offset().wrapping_sub(first.base_offset))
                .ok()?,
            max_timestamp: headers.clone().map(|header| header.max_timestamp).max()?,
            record_count: headers.map(|header| header.record_count).sum(),
            ..first
        };
        if !is_alone && !old.is_transactional() {
            // A replica takes the state of the producers from the segment's snapshot.
            header.producer_id = -1;
            header.producer_epoch = -1;
            header.base_sequence = -1;
        }
        let original_bytes = self.originals.iter().map(Batch::size_in_bytes).sum();
        Some(Batch::build(&header, body.into()))
            .filter(|batch| batch.size_in_bytes() < original_bytes)
    }
}

/// Returns `true` if one header can describe the records of both batches.
fn are_alike(a: &BatchHeader, b: &BatchHeader) -> bool {
    let shared = |header: &BatchHeader| {
        let is_append_time = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
        (
            header.partition_leader_epoch,
            header
                .attributes
                .is_transactional()
                .then_some((header.producer_id, header.producer_epoch)),
            is_append_time.then_some(header.max_timestamp),
            header.base_timestamp < 0,
        )
    };
    // Some clients decode a record's timestamp delta into 32 bits.
    shared(a) == shared(b) && a.base_timestamp.abs_diff(b.base_timestamp) < 1 << 30
}

fn put(batch: &Batch, out: &mut BytesMut) {
    out.extend_from_slice(batch.head());
    out.extend_from_slice(batch.body());
}
