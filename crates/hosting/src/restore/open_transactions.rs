//! Describes the transactions that a log has open, so that their coordinators can recognise them.

use std::ops::Range;

use strandline_log::{Log, LogError};
use strandline_records::BatchHeader;
use strandline_types::{Offset, OpenTransaction};

/// The search for markers covers this many offsets before and after a transaction's first record.
const WINDOW: Offset = 10_000;
const READ_BYTES: usize = 1 << 20;

/// Returns the open transactions, except those of an import. Each had not ended at `unfinished_ms`. Blocks.
pub fn open_transactions(log: &Log, unfinished_ms: i64) -> Vec<OpenTransaction> {
    let mut all = Vec::new();
    for (producer_id, entry) in log.producers() {
        let first_offset = entry.current_txn_first_offset;
        if first_offset < 0 || producer_id >= Log::IMPORTED_PRODUCER {
            continue;
        }
        let mut open = OpenTransaction {
            producer_id,
            epoch: entry.epoch,
            first_offset,
            written_ms: entry.last_timestamp,
            unfinished_ms,
            ..OpenTransaction::default()
        };
        let read = headers(log, first_offset - WINDOW..first_offset + WINDOW, |it| {
            if it.base_offset == first_offset {
                open.written_ms = it.max_timestamp;
            } else if it.attributes.is_control() && it.base_offset > first_offset {
                open.later_marker_ms = Some(it.max_timestamp);
            } else if it.attributes.is_control() && it.producer_id == producer_id {
                open.previous_marker_ms = Some(it.max_timestamp);
            }
        });
        if read.is_err() {
            // A later marker of this producer may be in the part that was not read.
            open.previous_marker_ms = None;
        }
        all.push(open);
    }
    all.sort_by_key(|it| it.first_offset);
    all
}

fn headers(
    log: &Log,
    offsets: Range<Offset>,
    mut each: impl FnMut(&BatchHeader),
) -> Result<(), LogError> {
    let (mut at, end) = (
        offsets.start.max(log.local_log_start_offset()),
        log.log_end_offset(),
    );
    while at < offsets.end.min(end) {
        let read = log.read(at, READ_BYTES, end, true)?;
        for batch in read.batches()? {
            each(&batch.header());
        }
        if read.end_offset <= at {
            break;
        }
        at = read.end_offset;
    }
    Ok(())
}
