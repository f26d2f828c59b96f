//! The batches of one read, from either tier.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use strandline_records::{AbortedBatches, BATCH_HEAD_BYTES, Batch, BatchError, BatchHeader};
use strandline_types::Offset;

/// Consecutive whole batches.
#[derive(Debug)]
pub struct BatchRead {
    /// The batches, in offset order.
    pub parts: VecDeque<ReadPart>,
    /// The read has every batch from its first offset up to this one (exclusive).
    pub end_offset: Offset,
    /// The transactions to drop. There are none with `read_uncommitted`.
    pub aborted: AbortedBatches,
}

/// A part of a [`BatchRead`].
#[derive(Debug)]
pub enum ReadPart {
    /// One batch.
    Batch(Arc<Batch>),
    /// Encoded batches. The last one can continue in the next part.
    Bytes(Bytes),
}

impl BatchRead {
    /// Returns the size of the batches that are left.
    pub fn size_in_bytes(&self) -> usize {
        let size = |part: &ReadPart| match part {
            ReadPart::Batch(batch) => batch.size_in_bytes(),
            ReadPart::Bytes(bytes) => bytes.len(),
        };
        self.parts.iter().map(size).sum()
    }

    /// Removes the first batch, and verifies its checksum.
    pub(crate) fn take_batch(&mut self) -> Result<Option<Batch>, BatchError> {
        let is_empty =
            |part: &mut ReadPart| matches!(part, ReadPart::Bytes(bytes) if bytes.is_empty());
        while self.parts.pop_front_if(is_empty).is_some() {}
        let batch = match self.parts.pop_front() {
            None => return Ok(None),
            Some(ReadPart::Batch(batch)) => Arc::unwrap_or_clone(batch),
            Some(ReadPart::Bytes(bytes)) => {
                let bytes = self.extended(bytes, BATCH_HEAD_BYTES)?;
                let size = BatchHeader::parse(&bytes)?.size_in_bytes();
                let mut bytes = self.extended(bytes, size)?;
                let batch = Batch::from_bytes(bytes.split_to(size))?;
                self.parts.push_front(ReadPart::Bytes(bytes));
                batch
            }
        };
        batch.verify_crc().map(|()| Some(batch))
    }

    /// Returns `first`, or a copy that the next parts fill up to `need` bytes.
    fn extended(&mut self, first: Bytes, need: usize) -> Result<Bytes, BatchError> {
        if first.len() >= need {
            return Ok(first);
        }
        let mut all = Vec::with_capacity(need.min(first.len() + self.size_in_bytes()));
        all.extend_from_slice(&first);
        while all.len() < need {
            let have = all.len();
            let Some(ReadPart::Bytes(mut next)) = self.parts.pop_front() else {
                return Err(BatchError::Truncated { have, need });
            };
            let count = next.len().min(need - have);
            all.extend_from_slice(&next[..count]);
            next.advance(count);
            if !next.is_empty() {
                self.parts.push_front(ReadPart::Bytes(next));
            }
        }
        Ok(all.into())
    }
}
