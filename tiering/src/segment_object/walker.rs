//! Validates the length, offsets and checksum of each batch before it is uploaded. This repeats the
//! check at produce time (P-22). The input may arrive in pieces of any size.

use strandline_records::{BATCH_HEAD_BYTES, BatchHeader};
use strandline_types::Offset;

/// A complete, validated batch.
#[derive(Debug, Clone, Copy)]
pub(super) struct ValidatedBatch {
    pub(super) header: BatchHeader,
    /// Where the batch begins in the segment.
    pub(super) position: u64,
}

#[derive(Debug)]
pub(super) struct BatchWalker {
    head: [u8; BATCH_HEAD_BYTES],
    head_len: usize,
    current: Option<(BatchHeader, usize, u32)>,
    position: u64,
    next_offset: Offset,
}

/// First byte that the checksum covers.
const CRC_START: usize = 21;

impl BatchWalker {
    pub(super) fn new(base_offset: Offset) -> Self {
        Self {
            head: [0; BATCH_HEAD_BYTES],
            head_len: 0,
            current: None,
            position: 0,
            next_offset: base_offset,
        }
    }

    /// Consumes the next bytes, and calls `each` for every batch that they complete.
    pub(super) fn push(
        &mut self,
        mut bytes: &[u8],
        mut each: impl FnMut(ValidatedBatch),
    ) -> Result<(), String> {
        while !bytes.is_empty() || self.current.as_ref().is_some_and(|(_, left, _)| *left == 0) {
            match self.current.take() {
                None => {
                    let take = (BATCH_HEAD_BYTES - self.head_len).min(bytes.len());
                    let (now, rest) = bytes.split_at(take);
                    self.head[self.head_len..self.head_len + take].copy_from_slice(now);
                    self.head_len += take;
                    bytes = rest;
                    if self.head_len == BATCH_HEAD_BYTES {
                        self.begin()?;
                    }
                }
                Some((header, left, crc)) => {
                    let take = left.min(bytes.len());
                    let (now, rest) = bytes.split_at(take);
                    bytes = rest;
                    let crc = strandline_records::crc32c_append(crc, now);
                    if left > take {
                        self.current = Some((header, left - take, crc));
                    } else {
                        each(self.finish(header, crc)?);
                    }
                }
            }
        }
        Ok(())
    }

    fn begin(&mut self) -> Result<(), String> {
        let at = self.position;
        let header = BatchHeader::parse(&self.head).map_err(|e| format!("at byte {at}: {e}"))?;
        if header.base_offset < self.next_offset || header.last_offset_delta < 0 {
            let base = header.base_offset;
            return Err(format!(
                "at byte {at}: found offset {base}, expected {}",
                self.next_offset
            ));
        }
        let left = header.size_in_bytes() - BATCH_HEAD_BYTES;
        self.current = Some((header, left, crc32c::crc32c(&self.head[CRC_START..])));
        Ok(())
    }

    fn finish(&mut self, header: BatchHeader, crc: u32) -> Result<ValidatedBatch, String> {
        let position = self.position;
        if crc != header.crc {
            let base = header.base_offset;
            return Err(format!(
                "the batch at offset {base}, byte {position}, has a wrong CRC"
            ));
        }
        self.head_len = 0;
        self.position += header.size_in_bytes() as u64;
        self.next_offset = header.next_offset();
        Ok(ValidatedBatch { header, position })
    }

    /// Returns the offset after the last batch. Fails if that batch is incomplete.
    pub(super) fn end(&self) -> Result<Offset, String> {
        if self.head_len != 0 {
            return Err(format!(
                "the last batch, at byte {}, is incomplete",
                self.position
            ));
        }
        Ok(self.next_offset)
    }
}
