//! Reads and verifies the batches that a cut uploads, and remembers where it found damage.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_cut::CutError;
use strandline_cut::plan::Refusal;
use strandline_env::{Pool, yield_on_any_thread};
use strandline_hosting::LedPartition;
use strandline_log::{FetchPart, Log, LogError, LogRead};
use strandline_types::{LeaderEpoch, Offset};

use crate::participant::error::SaveError;

const READ_BYTES: usize = 4 << 20;
/// Other threads can run after this many bytes were read or checked.
const STEP_BYTES: usize = 256 << 10;

/// Reads the first batches of `range`. If the first is damaged, asks for its repair.
pub(super) async fn read(
    partition: &LedPartition,
    range: Range<Offset>,
    io: &Pool,
) -> Result<Batches, SaveError> {
    let log = Arc::clone(partition.log());
    let from = range.start;
    let read = io.run(move || read_log(&log, range)).await;
    let read = read.map_err(|_| CutError::Cancelled)?;
    if read.is_ok() {
        partition.with_saved(|saved| saved.damaged_at.take_if(|at| *at == from));
    }
    if let Err(SaveError::Log(LogError::Corrupt { .. })) = &read {
        partition.report_damage(from..from + 1);
        partition.with_saved(|saved| saved.damaged_at = Some(from));
    }
    read
}

/// Batches, their offsets, and the epoch of the last one.
type Batches = (Bytes, Range<Offset>, LeaderEpoch);

/// Returns the first batches of `range`. Blocks.
pub(super) fn read_log(log: &Log, range: Range<Offset>) -> Result<Batches, SaveError> {
    let from = range.start.max(log.local_log_start_offset());
    let mut read = log.reader().read_checked(from, READ_BYTES, range.end)?;
    verify_tail(log, &read)?;
    let bytes = read.join(STEP_BYTES, yield_on_any_thread)?;
    let batches = read.batches()?;
    let Some(first) = batches.first() else {
        return Err(Refusal::DELETED.into());
    };
    let Some(last) = batches.last() else {
        return Err(Refusal::DELETED.into());
    };
    let offsets = from.min(first.header().base_offset)..last.header().next_offset();
    Ok((bytes, offsets, last.header().partition_leader_epoch))
}

/// Checks the batches that come from memory. The log's checker covers only those of the files.
fn verify_tail(log: &Log, read: &LogRead) -> Result<(), LogError> {
    let mut checked = 0;
    for part in &read.parts {
        let FetchPart::Batch(batch) = part else {
            continue;
        };
        batch.verify_crc().map_err(|error| LogError::Corrupt {
            path: log.folder().to_path_buf(),
            reason: error.to_string(),
        })?;
        checked += batch.size_in_bytes();
        if checked >= STEP_BYTES {
            checked = 0;
            yield_on_any_thread();
        }
    }
    Ok(())
}
