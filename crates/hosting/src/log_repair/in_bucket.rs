//! Looks for the intact copy of a local corrupt range in the newest cut and in the chain.

use std::ops::Range;
use std::sync::Arc;

use strandline_cut::{Content, CutError, NewestCut};
use strandline_env::Pool;
use strandline_log::{CorruptRange, FetchPart, Fit, LogRead, Refill};
use strandline_partition::work::Key;
use strandline_records::Batch;
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::Offset;

/// A copy must have about the corrupt range's size, so no more than this beyond it is read.
pub(super) const SPARE_BYTES: u64 = 8 << 20;

/// Returns the cut's batches from the corrupt range on, or `None` if it lacks them or is damaged too.
pub(super) async fn of_cut(
    cut: &NewestCut,
    key: Key,
    corrupt: &CorruptRange,
) -> Result<Option<Vec<Batch>>, CutError> {
    let (id, index) = key;
    let offsets = corrupt.offsets();
    let mut batches = Vec::new();
    let mut bytes = 0;
    let pieces = cut
        .get()
        .await?
        .cut
        .log(id, index)
        .map_or(&[][..], |log| &log.pieces);
    let needed = pieces
        .iter()
        .filter(|piece| piece.next_offset > offsets.start && piece.base_offset < offsets.end);
    for piece in needed {
        let mut own = match cut.cut_store.get_piece(piece).await {
            Err(error) if error.is_loss() => return Ok(None),
            read => read?,
        };
        own.retain(|batch| batch.header().last_offset() >= offsets.start);
        bytes += own
            .iter()
            .map(|batch| batch.size_in_bytes() as u64)
            .sum::<u64>();
        batches.extend(own);
        if bytes > corrupt.size_in_bytes() + SPARE_BYTES {
            break;
        }
    }
    Ok(Some(batches).filter(|batches| !batches.is_empty()))
}

/// What the cut offers for a corrupt range that compaction has made smaller than its copy.
pub(super) enum Refilled {
    Ready(Box<Refill>),
    /// The store has failed, or the cut lacks later records so far.
    NotYet,
    Impossible,
}

/// Compacts the cut's records of a corrupt range again. Reads the cut up to the end of the log's compaction.
pub(super) async fn refill(
    cut: &NewestCut,
    key: Key,
    mut refill: Refill,
    offsets: Range<Offset>,
    io: &Pool,
) -> Refilled {
    let (id, index) = key;
    let Ok(newest) = cut.get().await else {
        return Refilled::NotYet;
    };
    let log = newest.cut.log(id, index);
    let Some(log) =
        log.filter(|log| log.content == Content::Compacted && log.end_offset >= offsets.end)
    else {
        return Refilled::Impossible;
    };
    for is_scan in [true, false] {
        for piece in log
            .pieces
            .iter()
            .filter(|piece| piece.next_offset > offsets.start)
        {
            if piece.base_offset >= offsets.end && refill.is_decided() {
                break;
            }
            let batches = match cut.cut_store.get_piece(piece).await {
                Ok(batches) => batches,
                Err(error) if error.is_loss() => return Refilled::Impossible,
                Err(_) => return Refilled::NotYet,
            };
            let step = if is_scan { Refill::scan } else { Refill::take };
            let done = io.run(move || {
                let done = batches
                    .into_iter()
                    .try_for_each(|batch| step(&mut refill, batch));
                done.map(|()| refill)
            });
            match done.await {
                Ok(Ok(done)) => refill = done,
                Ok(Err(_)) => return Refilled::Impossible,
                Err(_) => return Refilled::NotYet,
            }
        }
        if !refill.is_usable() {
            return Refilled::Impossible;
        } else if !refill.is_decided() {
            return Refilled::NotYet;
        }
    }
    Refilled::Ready(Box::new(refill))
}

/// Like [`of_cut`], for the chain.
pub(super) async fn of_chain(
    remote: &Arc<RemotePartition>,
    corrupt: &CorruptRange,
) -> Result<Option<Vec<Batch>>, TieringError> {
    let view = remote.view();
    let offsets = corrupt.offsets();
    // The chain can start within the first batch.
    let mut at = offsets.start.max(view.manifest().log_start_offset);
    let end = offsets.end.min(view.end_offset().unwrap_or(0));
    let mut parts = Vec::new();
    while at < end
        && view.contains(at)
        && (parts.len() as u64) < corrupt.size_in_bytes() + SPARE_BYTES
    {
        let read = async {
            let entry = view.segment_for_offset(at).await?;
            match entry.is_some_and(|entry| !entry.is_gap()) {
                true => remote
                    .reader()
                    .read_range(at..end, 1 << 20, true)
                    .await
                    .map(Some),
                false => Ok(None),
            }
        };
        match read.await {
            Ok(Some(read)) if read.end_offset > at => {
                at = read.end_offset;
                read.parts
                    .iter()
                    .for_each(|part| parts.extend_from_slice(part));
            }
            Err(error) if error.damaged_key().is_none() && !error.is_gone() => return Err(error),
            _ => return Ok(None),
        }
    }
    Ok((!parts.is_empty()).then(|| parse(parts)).flatten())
}

/// Splits bytes into their batches.
pub(super) fn parse(bytes: Vec<u8>) -> Option<Vec<Batch>> {
    let read = LogRead {
        size_in_bytes: bytes.len(),
        parts: vec![FetchPart::Bytes(bytes.into())],
        end_offset: 0,
    };
    read.batches().ok()
}

/// Compares a corrupt range with a copy, on a thread that may block.
pub(super) async fn fit(
    io: &Pool,
    corrupt: &CorruptRange,
    copy: Option<Vec<Batch>>,
) -> Option<Fit> {
    let corrupt = corrupt.clone();
    let copy = copy?;
    io.run(move || corrupt.fit(&copy)).await.ok()
}
