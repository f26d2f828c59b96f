//! Splits a stream of bytes into whole batches.

use bytes::BytesMut;
use strandline_records::{BATCH_HEAD_BYTES, Batch, BatchError, BatchHeader};

#[derive(Debug, Default)]
pub(crate) struct BatchSplitter(BytesMut);

impl BatchSplitter {
    /// Returns the batches that `bytes` complete. `left_bytes` is the size of the rest of the stream.
    pub(crate) fn push(&mut self, bytes: &[u8], left_bytes: u64) -> Result<Vec<Batch>, BatchError> {
        self.0.extend_from_slice(bytes);
        let mut batches = Vec::new();
        while !self.0.is_empty() && (self.0.len() >= BATCH_HEAD_BYTES || left_bytes == 0) {
            let have = self.0.len();
            let need = BatchHeader::parse(&self.0)?.size_in_bytes();
            if need as u64 > have as u64 + left_bytes {
                return Err(BatchError::Truncated { have, need });
            }
            if need > have {
                break;
            }
            batches.push(Batch::from_bytes(self.0.split_to(need).freeze())?);
        }
        Ok(batches)
    }
}
