//! Looks for the intact copy of a local flaw in the newest cut and in the chain.

use std::sync::Arc;

use strandline_log::{FetchPart, Fit, Flaw, LogRead};
use strandline_partition::work::Key;
use strandline_records::Batch;
use strandline_recovery::RecoveryError;
use strandline_tiering::{RemotePartition, TieringError};

use crate::restore::newest_cut::NewestCut;

/// A copy must have about the flaw's size, so no more than this beyond it is read.
pub(super) const SPARE_BYTES: u64 = 8 << 20;

/// Returns the cut's batches from the flaw on, or `None` if it lacks them or is damaged too.
pub(super) async fn of_cut(
    cut: &NewestCut,
    (id, index): Key,
    flaw: &Flaw,
) -> Result<Option<Vec<Batch>>, RecoveryError> {
    let (offsets, mut batches, mut bytes) = (flaw.offsets(), Vec::new(), 0);
    let pieces = cut
        .get()
        .await?
        .cut
        .log(id, index)
        .map_or(&[][..], |it| &it.pieces);
    let needed = pieces
        .iter()
        .filter(|it| it.next_offset > offsets.start && it.base_offset < offsets.end);
    for piece in needed {
        let mut own = match cut.catalogue.get_piece(piece).await {
            Err(error) if error.is_loss() => return Ok(None),
            read => read?,
        };
        own.retain(|it| it.header().last_offset() >= offsets.start);
        bytes += own.iter().map(|it| it.size_in_bytes() as u64).sum::<u64>();
        batches.extend(own);
        if bytes > flaw.size_in_bytes() + SPARE_BYTES {
            break;
        }
    }
    Ok(Some(batches).filter(|it| !it.is_empty()))
}

/// Like [`of_cut`], for the chain.
pub(super) async fn of_chain(
    remote: &Arc<RemotePartition>,
    flaw: &Flaw,
) -> Result<Option<Vec<Batch>>, TieringError> {
    let (view, offsets) = (remote.view(), flaw.offsets());
    let (mut at, end) = (
        // The chain can start within the first batch.
        offsets.start.max(view.manifest().log_start_offset),
        offsets.end.min(view.end_offset().unwrap_or(0)),
    );
    let mut parts = Vec::new();
    while at < end && view.contains(at) && (parts.len() as u64) < flaw.size_in_bytes() + SPARE_BYTES
    {
        let read = async {
            let entry = view.segment_for_offset(at).await?;
            match entry.is_some_and(|it| !it.is_gap()) {
                true => remote.read_range(at..end, 1 << 20, true).await.map(Some),
                false => Ok(None),
            }
        };
        match read.await {
            Ok(Some(read)) if read.end_offset > at => {
                at = read.end_offset;
                read.parts.iter().for_each(|it| parts.extend_from_slice(it));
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

/// Compares a flaw with a copy, on a thread that may block.
pub(super) async fn fit(
    io: &strandline_env::Pool,
    flaw: &Flaw,
    copy: Option<Vec<Batch>>,
) -> Option<Fit> {
    let (flaw, copy) = (flaw.clone(), copy?);
    io.run(move || flaw.fit(&copy)).await.ok()
}
