//! Describes the transactions that a log has open, so that their coordinators can recognise them.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::{Pool, PoolError};
use strandline_log::{Log, LogError};
use strandline_records::BatchHeader;
use strandline_tiering::TieringError;
use strandline_types::{Offset, OpenTransaction};

use crate::partition::chain::Chain;

/// The search for markers covers this many offsets after a transaction's first record, and goes back in such steps.
const WINDOW: Offset = 10_000;
/// In each tier, the searches for previous markers take no further step after this many bytes.
const SEARCH_BYTES: usize = 256 << 20;
const READ_BYTES: usize = 1 << 20;

/// Returns the open transactions, except those of an import. Each had not ended at `unfinished_ms`.
///
/// With an error of the store, they may be mistaken for earlier transactions of their producers.
pub async fn open_transactions(
    io: &Pool,
    log: &Arc<Log>,
    chain: &Chain,
    unfinished_ms: i64,
) -> Result<(Vec<OpenTransaction>, Option<TieringError>), PoolError> {
    let local = Arc::clone(log);
    let mut all = io.run(move || search_log(&local, unfinished_ms)).await?;
    let searched = search_chain(chain, log.log_start_offset(), &mut all).await;
    // As with unreadable batches, waiting brings no lost object back.
    let outage = searched
        .err()
        .filter(|error| !error.is_gone() && !error.is_corruption());
    Ok((all.into_iter().map(|search| search.open).collect(), outage))
}

struct Search {
    open: OpenTransaction,
    /// Set if the producer's previous marker is below the local log, which starts here.
    below: Option<Offset>,
}

/// Continues the searches in the bucket, down to `start`.
async fn search_chain(
    chain: &Chain,
    start: Offset,
    all: &mut [Search],
) -> Result<(), TieringError> {
    let mut budget = SEARCH_BYTES;
    while let Some(end) = all.iter().filter_map(|search| search.below).max()
        && end > start
        && budget > 0
    {
        let remote = chain.open().await?;
        let from = start.max(end - WINDOW);
        let mut at = from;
        let mut markers = Vec::new();
        while at < end {
            let read = remote
                .reader()
                .read_range(at..end, READ_BYTES, true)
                .await?;
            budget = budget.saturating_sub(read.size_in_bytes);
            let bytes = read.parts.concat();
            let mut rest = bytes.as_slice();
            while let Ok(header) = BatchHeader::parse(rest) {
                rest = rest.get(header.size_in_bytes()..).unwrap_or_default();
                markers.extend(header.attributes.is_control().then_some(header));
            }
            at = if read.end_offset > at {
                read.end_offset
            } else {
                end
            };
        }
        for search in all.iter_mut() {
            let Some(below) = search.below else { continue };
            let found = markers.iter().rfind(|marker| {
                marker.producer_id == search.open.producer_id && marker.base_offset < below
            });
            search.open.previous_marker_ms = found.map(|marker| marker.max_timestamp);
            search.below = found.is_none().then_some(below.min(from));
        }
    }
    Ok(())
}

/// Blocks.
fn search_log(log: &Log, unfinished_ms: i64) -> Vec<Search> {
    let mut all = Vec::new();
    let mut budget = SEARCH_BYTES;
    for (producer_id, entry) in log.producers().entries() {
        let first_offset = entry.current_txn_first_offset;
        if first_offset < 0 || producer_id >= strandline_log::IMPORTED_PRODUCER {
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
        let below = find_markers(log, &mut open, &mut budget).ok().flatten();
        all.push(Search { open, below });
    }
    all.sort_by_key(|search| search.open.first_offset);
    all
}

/// Returns the offset below which the search must continue in the bucket.
fn find_markers(
    log: &Log,
    open: &mut OpenTransaction,
    budget: &mut usize,
) -> Result<Option<Offset>, LogError> {
    let first_offset = open.first_offset;
    let mut is_first = false;
    let _ = headers(log, first_offset..first_offset + WINDOW, |header| {
        if header.base_offset == first_offset {
            open.written_ms = header.max_timestamp;
            is_first = header.base_sequence == 0;
        } else if header.attributes.is_control() {
            open.later_marker_ms = Some(header.max_timestamp);
        }
    });
    let mut end = first_offset;
    while end > log.local_log_start_offset() {
        let mut found = None;
        headers(log, end - WINDOW..end, |header| {
            *budget = budget.saturating_sub(header.size_in_bytes());
            if header.attributes.is_control()
                && header.producer_id == open.producer_id
                && header.base_offset < end
            {
                found = Some(header.max_timestamp);
            }
        })?;
        if found.is_some() || *budget == 0 {
            open.previous_marker_ms = found;
            return Ok(None);
        }
        end -= WINDOW;
    }
    open.previous_marker_ms = (is_first && log.local_log_start_offset() == 0).then_some(0);
    Ok((!is_first).then(|| first_offset.min(log.local_log_start_offset())))
}

fn headers(
    log: &Log,
    offsets: Range<Offset>,
    mut each: impl FnMut(&BatchHeader),
) -> Result<(), LogError> {
    let mut at = offsets.start.max(log.local_log_start_offset());
    let end = log.log_end_offset();
    while at < offsets.end.min(end) {
        let read = log.reader().read(at, READ_BYTES, end, true)?;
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
