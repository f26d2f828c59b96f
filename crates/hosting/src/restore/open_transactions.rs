//! Describes the transactions that a log has open, so that their coordinators can recognise them.

use std::ops::Range;

use strandline_log::{Log, LogError};
use strandline_records::BatchHeader;
use strandline_types::{Offset, OpenTransaction};

/// The search for markers covers this many offsets after a transaction's first record, and goes back in such steps.
const WINDOW: Offset = 10_000;
/// A log's searches for previous markers take only their first step after this many bytes.
const SEARCH_BYTES: usize = 256 << 20;
const READ_BYTES: usize = 1 << 20;

/// Returns the open transactions, except those of an import. Each had not ended at `unfinished_ms`. Blocks.
pub fn open_transactions(log: &Log, unfinished_ms: i64) -> Vec<OpenTransaction> {
    let (mut all, mut budget) = (Vec::new(), SEARCH_BYTES);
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
        // Unreadable batches only leave less evidence.
        let _ = find_markers(log, &mut open, &mut budget);
        all.push(open);
    }
    all.sort_by_key(|it| it.first_offset);
    all
}

fn find_markers(log: &Log, open: &mut OpenTransaction, budget: &mut usize) -> Result<(), LogError> {
    let (first_offset, mut is_first) = (open.first_offset, false);
    let later = headers(log, first_offset..first_offset + WINDOW, |it| {
        if it.base_offset == first_offset {
            (open.written_ms, is_first) = (it.max_timestamp, it.base_sequence == 0);
        } else if it.attributes.is_control() {
            open.later_marker_ms = Some(it.max_timestamp);
        }
    });
    let mut end = first_offset;
    while end > log.local_log_start_offset() {
        let mut found = None;
        headers(log, end - WINDOW..end, |it| {
            *budget = budget.saturating_sub(it.size_in_bytes());
            if it.attributes.is_control()
                && it.producer_id == open.producer_id
                && it.base_offset < end
            {
                found = Some(it.max_timestamp);
            }
        })?;
        if found.is_some() || *budget == 0 {
            open.previous_marker_ms = found;
            return later;
        }
        end -= WINDOW;
    }
    open.previous_marker_ms = (is_first && log.local_log_start_offset() == 0).then_some(0);
    later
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
