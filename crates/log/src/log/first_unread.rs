//! Finds the timestamp of the first batch that a consumer has not read, for the lag in time.

use strandline_records::{BATCH_HEAD_BYTES, BatchHeader};
use strandline_types::Offset;

use super::Log;
use crate::error::LogError;
use crate::fetch::{FetchPart, FileSlice};

/// Limits the work for a long run of markers and aborted batches.
const MAX_SKIPPED_BATCHES: usize = 64;

impl Log {
    /// Returns the maximum timestamp of the first batch in `from..upper` that has records for a
    /// consumer. Reads only batch headers and indexes, and may block.
    ///
    /// Skips markers and aborted batches. A consumer that has read everything often commits an
    /// offset before them.
    pub fn first_unread_timestamp(
        &self,
        mut from: Offset,
        upper: Offset,
    ) -> Result<Option<i64>, LogError> {
        let mut skipped = 0;
        while let Some(header) = self.header_at(from, upper)? {
            if skipped == MAX_SKIPPED_BATCHES || self.is_for_consumers(&header)? {
                return Ok(Some(header.max_timestamp));
            }
            (from, skipped) = (header.last_offset() + 1, skipped + 1);
        }
        Ok(None)
    }

    fn header_at(&self, offset: Offset, upper: Offset) -> Result<Option<BatchHeader>, LogError> {
        let bytes = match self.read(offset, 1, upper, true)?.parts.into_iter().next() {
            None => return Ok(None),
            Some(FetchPart::Batch(batch)) => return Ok(Some(batch.header())),
            Some(FetchPart::Bytes(bytes)) => bytes,
            Some(FetchPart::File(slice)) => {
                let len = BATCH_HEAD_BYTES.min(slice.len);
                let read = FileSlice { len, ..slice }.read();
                read.map_err(|e| LogError::io("read", "segment", e))?
            }
        };
        let header = BatchHeader::parse(&bytes);
        let header = header.map_err(|e| LogError::corrupt("segment", e.to_string()))?;
        Ok(Some(header))
    }

    fn is_for_consumers(&self, header: &BatchHeader) -> Result<bool, LogError> {
        let at = header.base_offset;
        if header.attributes.is_control() || header.record_count == 0 {
            return Ok(false);
        }
        if !header.attributes.is_transactional() || !self.may_have_aborted_from(at) {
            return Ok(true);
        }
        let aborted = self.aborted_transactions(at, at + 1)?;
        Ok(aborted.iter().all(|a| a.producer_id != header.producer_id))
    }
}
