//! Timestamp lookups within a batch: the first record at or after a time, and the record with the
//! maximum timestamp (O-5, O-9).

use std::ops::ControlFlow;

use strandline_types::{NO_TIMESTAMP, Offset};

use super::{RecordHead, walk};
use crate::batch::{Batch, BatchHeader};
use crate::error::BatchError;

/// Maximum decompressed size of a batch that a lookup reads from local or remote storage.
pub const MAX_LOOKUP_BYTES: usize = 256 * 1024 * 1024;

impl RecordHead {
    fn position(&self) -> RecordPosition {
        RecordPosition {
            offset: self.offset,
            timestamp: self.timestamp,
        }
    }
}

/// The result of a timestamp lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordPosition {
    /// Offset of the record.
    pub offset: Offset,
    /// Timestamp of the record in ms.
    pub timestamp: i64,
}

impl RecordPosition {
    /// Approximates the first record at or after `from` using only the header.
    ///
    /// This fallback keeps lookups from failing on a batch whose records are unreadable. Such a
    /// batch was stored without validation or is too large to decompress.
    pub fn first_from_header(header: &BatchHeader, from: Offset) -> Self {
        Self {
            offset: header.base_offset.max(from),
            timestamp: header.max_timestamp,
        }
    }

    /// Approximates the record with the maximum timestamp for a batch whose records are unreadable.
    pub fn max_timestamp_from_header(header: &BatchHeader) -> Self {
        Self {
            offset: header.last_offset(),
            timestamp: header.max_timestamp,
        }
    }
}

/// Returns the first record that is at or after both `timestamp` and the offset `from`, if any
/// (O-5). Fails like [`walk`].
pub fn first_record_at_or_after(
    batch: &Batch,
    timestamp: i64,
    from: Offset,
    max_decompressed_bytes: usize,
) -> Result<Option<RecordPosition>, BatchError> {
    let mut found = None;
    walk(batch, max_decompressed_bytes, |head| {
        if head.timestamp < timestamp || head.offset < from {
            return ControlFlow::Continue(());
        }
        found = Some(head.position());
        ControlFlow::Break(())
    })?;
    Ok(found)
}

/// Returns the first record with the maximum timestamp, ignoring offsets before `from` (O-9).
/// Returns `None` if none of the remaining records has a timestamp. The search stops early if a
/// record's timestamp equals the maximum in the batch header. Fails like [`walk`].
pub fn max_timestamp_record(
    batch: &Batch,
    from: Offset,
    max_decompressed_bytes: usize,
) -> Result<Option<RecordPosition>, BatchError> {
    let header_max = batch.header().max_timestamp;
    let mut found: Option<RecordPosition> = None;
    walk(batch, max_decompressed_bytes, |head| {
        if head.offset < from {
            return ControlFlow::Continue(());
        }
        let so_far = found.map_or(NO_TIMESTAMP, |record| record.timestamp);
        if head.timestamp > so_far {
            found = Some(head.position());
        }
        if head.timestamp == header_max {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    Ok(found)
}
