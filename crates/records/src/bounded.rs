//! Decodes a stored batch within a limit of memory, for the tables and the search indexes.

use std::ops::ControlFlow;

use crate::batch::Batch;
use crate::record::{MIN_HEADER_LIMIT, Records, records};
use crate::walk::walk;

/// A batch that is larger after decompression is skipped.
const MAX_BATCH_BYTES: usize = 256 << 20;
/// A batch up to this size cannot have too many headers, because each takes two bytes.
const HARMLESS_BYTES: usize = 2 * MIN_HEADER_LIMIT;

/// Returns the records, or `None` if the batch is malformed or would need too much memory.
pub fn bounded_records(batch: &Batch) -> Option<Records> {
    if batch.size_in_bytes() <= HARMLESS_BYTES
        && let Ok(records) = records(batch, HARMLESS_BYTES)
    {
        return Some(records);
    }
    let mut most_headers = 0;
    let walked = walk(batch, MAX_BATCH_BYTES, |head| {
        most_headers = head.header_count.max(most_headers);
        ControlFlow::Continue(())
    });
    walked
        .ok()
        .filter(|()| most_headers as usize <= MIN_HEADER_LIMIT)?;
    records(batch, MAX_BATCH_BYTES).ok()
}
