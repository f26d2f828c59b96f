//! Offset lookups for ListOffsets, in the chain and in the tail. Rules: O-2, O-5, O-9.

use std::cmp::Reverse;
use std::sync::Arc;

use strandline_cut::CutError;
use strandline_hosting::OffsetLookup;
use strandline_records::{
    Batch, MAX_LOOKUP_BYTES, RecordPosition, first_record_at_or_after, max_timestamp_record,
};
use strandline_tiering::TimestampedOffset;
use strandline_types::{IsolationLevel, ListOffsetsTimestamp, Offset};

use crate::error::ReadError;
use crate::read::outline::Slice;
use crate::read::pieces::headers;
use crate::read::view::View;

const NONE: OffsetLookup = OffsetLookup {
    offset: -1,
    timestamp: -1,
    leader_epoch: -1,
};

pub(super) async fn list_offset(
    view: &View,
    wanted: ListOffsetsTimestamp,
    isolation: IsolationLevel,
) -> Result<OffsetLookup, ReadError> {
    let visible = view.visible(isolation);
    let start = visible.log_start_offset;
    let tail_start = view.extent.tail_start;
    let at = |offset| OffsetLookup {
        offset,
        timestamp: -1,
        leader_epoch: view.epochs.epoch_for_offset(offset).unwrap_or(-1),
    };
    let found = match wanted {
        ListOffsetsTimestamp::Latest => return Ok(at(visible.upper)),
        ListOffsetsTimestamp::Earliest => return Ok(at(start)),
        ListOffsetsTimestamp::LatestTiered if tail_start > start => return Ok(at(tail_start - 1)),
        ListOffsetsTimestamp::LatestTiered => None,
        ListOffsetsTimestamp::EarliestPendingUpload if view.chain.is_none() => None,
        ListOffsetsTimestamp::EarliestLocal | ListOffsetsTimestamp::EarliestPendingUpload => {
            return Ok(at(tail_start.max(start)));
        }
        ListOffsetsTimestamp::At(timestamp) => at_time(view, timestamp, start).await?,
        ListOffsetsTimestamp::MaxTimestamp => max_timestamp(view, start).await?,
    };
    let found = found.filter(|position| position.offset < visible.upper);
    Ok(found.map_or(NONE, |position| OffsetLookup {
        timestamp: position.timestamp,
        ..at(position.offset)
    }))
}

async fn at_time(
    view: &View,
    timestamp: i64,
    from: Offset,
) -> Result<Option<RecordPosition>, ReadError> {
    if let Some(chain) = &view.chain
        && let Some(found) = chain.reader().offset_for_timestamp(timestamp, from).await?
    {
        return Ok(Some(position(found)));
    }
    let from = from.max(view.extent.tail_start);
    for slice in view.tail.slices_from(from) {
        if slice.max_timestamp < timestamp {
            continue;
        }
        let first = move |batches: Vec<Batch>| {
            let mut late = batches
                .iter()
                .filter(|batch| batch.header().max_timestamp >= timestamp);
            late.find_map(|batch| {
                first_record_at_or_after(batch, timestamp, from, MAX_LOOKUP_BYTES).unwrap_or_else(
                    |_| Some(RecordPosition::first_from_header(&batch.header(), from)),
                )
            })
        };
        if let Some(found) = search(view, slice, from, first).await? {
            return Ok(Some(found));
        }
    }
    require_whole(view).map(|()| None)
}

async fn max_timestamp(view: &View, from: Offset) -> Result<Option<RecordPosition>, ReadError> {
    require_whole(view)?;
    let mut best = match &view.chain {
        Some(chain) => chain.reader().max_timestamp(from).await?.map(position),
        None => None,
    };
    let from = from.max(view.extent.tail_start);
    let rank = |position: &RecordPosition| (position.timestamp, Reverse(position.offset));
    let mut slices = view.tail.slices_from(from).to_vec();
    // A slice's maximum can belong to a deleted record, so the best slice may not be enough.
    slices.sort_by_key(|slice| Reverse(slice.max_timestamp));
    for slice in &slices {
        if slice.max_timestamp < 0
            || best.as_ref().map(rank)
                >= Some((slice.max_timestamp, Reverse(slice.piece.base_offset)))
        {
            break;
        }
        let newest = move |batches: Vec<Batch>| {
            let each = batches.iter().filter_map(|batch| {
                max_timestamp_record(batch, from, MAX_LOOKUP_BYTES).unwrap_or_else(|_| {
                    Some(RecordPosition::max_timestamp_from_header(&batch.header()))
                })
            });
            each.max_by_key(rank)
        };
        let found = search(view, slice, from, newest).await?;
        best = best.into_iter().chain(found).max_by_key(rank);
    }
    Ok(best)
}

/// Gives `find` the slice's batches that end after `from`. It runs in the background, because it decompresses.
async fn search(
    view: &View,
    slice: &Slice,
    from: Offset,
    find: impl FnOnce(Vec<Batch>) -> Option<RecordPosition> + Send + 'static,
) -> Result<Option<RecordPosition>, ReadError> {
    let bytes = view.pieces.slice(slice.piece).await?;
    let found = view.pieces.background.run("search a piece", async move {
        let later = headers(&bytes).filter(|batch| batch.0.next_offset() > from);
        let batches = later.flat_map(|(header, at)| {
            Batch::from_bytes(bytes.slice(at..at + header.size_in_bytes()))
        });
        find(batches.collect())
    });
    found
        .await
        .ok_or_else(|| Arc::new(CutError::Cancelled).into())
}

fn require_whole(view: &View) -> Result<(), ReadError> {
    match view.extent.has_hole {
        true => Err(ReadError::Missing(view.extent.end_offset)),
        false => Ok(()),
    }
}

fn position(
    TimestampedOffset {
        offset, timestamp, ..
    }: TimestampedOffset,
) -> RecordPosition {
    RecordPosition { offset, timestamp }
}
