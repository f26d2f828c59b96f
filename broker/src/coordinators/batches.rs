//! Reads a partition of an internal topic from its beginning (G-71).

use bytes::Bytes;
use strandline_coordinator::RecordError;
use strandline_hosting::Partition;
use strandline_log::{FetchPart, LogError};
use strandline_records::{Batch, BatchError, BatchHeader};
use strandline_types::Offset;

/// Maximum size of one read.
const CHUNK_BYTES: usize = 4 << 20;

/// Why a coordinator cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("cannot read the partition: {0}")]
    Log(#[from] LogError),
    #[error("nothing can be read at offset {0}")]
    NoProgress(Offset),
    #[error("cannot read a segment file: {0}")]
    Io(#[from] std::io::Error),
    #[error("cannot decode a batch: {0}")]
    Batch(#[from] BatchError),
    #[error("cannot decode the record at offset {0}: {1}")]
    Record(Offset, RecordError),
}

impl LoadError {
    /// Returns whether the local data is corrupt. Other replicas may still have an intact copy.
    pub(super) fn is_damage(&self) -> bool {
        use BatchError::{Crc, Length, Magic, Truncated};
        let Self::Batch(error) = self else {
            return matches!(self, Self::Log(LogError::Corrupt { .. }));
        };
        matches!(error, Crc { .. } | Length(_) | Magic(_) | Truncated { .. })
    }
}

/// Calls `feed` for every batch in log order. Blocks on disk I/O.
pub(super) fn for_each(
    partition: &Partition,
    feed: impl FnMut(&Batch) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    for_each_from(partition, partition.log.log_start_offset(), feed)
}

/// Like [`for_each`], from the batch with the offset `at`.
pub(super) fn for_each_from(
    partition: &Partition,
    mut at: Offset,
    mut feed: impl FnMut(&Batch) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let mut end = partition.log.log_end_offset();
    while at < end {
        let read = partition.log.reader().read(at, CHUNK_BYTES, end, true)?;
        if read.end_offset <= at {
            // Compaction removed the remaining records below `end` because newer records superseded
            // them. Extend the read to include the newer records (L-47).
            let now = partition.log.log_end_offset();
            if now <= end {
                return Err(LoadError::NoProgress(at));
            }
            end = now;
            continue;
        }
        for part in &read.parts {
            feed_part(part, &mut feed)?;
        }
        at = read.end_offset;
    }
    Ok(())
}

fn feed_part(
    part: &FetchPart,
    feed: &mut impl FnMut(&Batch) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let mut bytes: Bytes = match part {
        FetchPart::Batch(batch) => return feed(batch),
        other => other.to_bytes()?,
    };
    while !bytes.is_empty() {
        let size = BatchHeader::parse(&bytes)?.size_in_bytes();
        if size > bytes.len() {
            return Err(BatchError::Truncated {
                have: bytes.len(),
                need: size,
            }
            .into());
        }
        let batch = Batch::from_bytes(bytes.split_to(size))?;
        batch.verify_crc()?;
        feed(&batch)?;
    }
    Ok(())
}
