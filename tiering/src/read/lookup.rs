//! Finds records by timestamp in the cold tier. Rules: O-5, O-9, S-16.

use bytes::Bytes;
use strandline_log::TimestampedOffset;
use strandline_records::{
    Batch, BatchError, BatchHeader, Compression, MAX_LOOKUP_BYTES, RecordPosition,
    first_record_at_or_after, max_timestamp_record,
};
use strandline_types::{NO_TIMESTAMP, Offset};

use super::cutoff::Cutoff;
use super::fetcher::Fetcher;
use super::reader::SegmentReader;
use super::reader_chunks::ReaderChunks;
use super::seek::Target;
use super::segment::SegmentRef;
use crate::error::TieringError;
use crate::key::PartitionKeys;
use crate::manifest::{ManifestView, SegmentEntry};

/// Returns the first record at or after offset `from` with a timestamp at or above `timestamp`, if
/// any.
pub(crate) async fn offset_for_timestamp(
    fetcher: &Fetcher,
    keys: &PartitionKeys,
    view: &ManifestView,
    timestamp: i64,
    from: Offset,
) -> Result<Option<TimestampedOffset>, TieringError> {
    let mut from = from;
    while let Some(entry) = view.segment_for_timestamp(timestamp, from).await? {
        let next = entry.next_offset();
        let segment = fetcher.segment(keys, entry);
        let chunks = &mut ReaderChunks::default();
        let cutoff = &Cutoff::default();
        let start = fetcher
            .seek(&segment, Target::Timestamp(timestamp, from), 0, chunks)
            .await?;
        let mut reader = SegmentReader::new(fetcher, &segment, chunks, cutoff, start);
        let fits = |header: &BatchHeader| {
            header.max_timestamp >= timestamp && header.last_offset() >= from
        };
        while let Some((header, bytes)) = reader.next_batch(fits).await? {
            let found = search_batch(&segment, &header, bytes, move |batch| {
                let found = first_record_at_or_after(batch, timestamp, from, MAX_LOOKUP_BYTES);
                or_from_header(batch, found, |header| {
                    RecordPosition::first_from_header(header, from)
                })
            });
            let found = found.await?;
            if found.is_some() {
                return Ok(found);
            }
        }
        // Try the next segment. In this segment, a batch header overstated its maximum timestamp or
        // all matching records are before `from`.
        from = next;
    }
    Ok(None)
}

/// Returns the first record with the greatest timestamp, ignoring offsets below `from`. Returns
/// `None` if no record has a timestamp.
pub(crate) async fn max_timestamp(
    fetcher: &Fetcher,
    keys: &PartitionKeys,
    view: &ManifestView,
    from: Offset,
) -> Result<Option<TimestampedOffset>, TieringError> {
    let first = view.segment_for_offset(from).await?;
    let partial = first.filter(|entry| entry.base_offset < from && !entry.is_gap());
    let whole_from = partial.as_ref().map_or(from, SegmentEntry::next_offset);
    let greatest = view.segment_with_max_timestamp(whole_from).await?;
    let later = greatest
        .as_ref()
        .map_or(NO_TIMESTAMP, |entry| entry.max_timestamp);
    // The first segment's maximum may belong to a deleted record, so only a search can confirm it.
    let best = match partial.filter(|entry| entry.max_timestamp >= later) {
        Some(entry) => max_timestamp_in_segment(fetcher, keys, entry, from).await?,
        None => None,
    };
    let so_far = best.map_or(NO_TIMESTAMP, |found| found.timestamp);
    match greatest.filter(|entry| entry.max_timestamp > so_far) {
        Some(entry) => max_timestamp_in_segment(fetcher, keys, entry, from).await,
        None => Ok(best),
    }
}

/// Returns a segment's first record with the greatest timestamp, ignoring offsets below `from`.
async fn max_timestamp_in_segment(
    fetcher: &Fetcher,
    keys: &PartitionKeys,
    entry: SegmentEntry,
    from: Offset,
) -> Result<Option<TimestampedOffset>, TieringError> {
    let segment = fetcher.segment(keys, entry);
    let greatest = segment.entry.max_timestamp;
    let chunks = &mut ReaderChunks::default();
    let start = fetcher
        .seek(&segment, Target::Timestamp(greatest, from), 0, chunks)
        .await?;
    let found = scan_for_max_timestamp(fetcher, &segment, chunks, start, from).await?;
    if segment.entry.base_offset >= from || found.is_some_and(|found| found.timestamp >= greatest) {
        return Ok(found);
    }
    // No remaining record has the segment's maximum, so the records that the seek skipped matter.
    let first = fetcher.tail(&segment).await?.position_for_offset(from);
    if first == start {
        return Ok(found);
    }
    scan_for_max_timestamp(fetcher, &segment, chunks, first, from).await
}

/// Like [`max_timestamp_in_segment`], but ignores the batches before `start`.
async fn scan_for_max_timestamp(
    fetcher: &Fetcher,
    segment: &SegmentRef,
    chunks: &mut ReaderChunks,
    start: u64,
    from: Offset,
) -> Result<Option<TimestampedOffset>, TieringError> {
    let greatest = segment.entry.max_timestamp;
    let is_whole = segment.entry.base_offset >= from;
    let cutoff = &Cutoff::default();
    let mut reader = SegmentReader::new(fetcher, segment, chunks, cutoff, start);
    let mut best: Option<TimestampedOffset> = None;
    loop {
        let so_far = best.map_or(NO_TIMESTAMP, |found| found.timestamp);
        // If the segment starts at or after `from`, the record is in the first batch with the
        // segment's maximum timestamp.
        let least = if is_whole { greatest } else { so_far + 1 };
        let fits =
            |header: &BatchHeader| header.max_timestamp >= least && header.last_offset() >= from;
        let Some((header, bytes)) = reader.next_batch(fits).await? else {
            return Ok(best);
        };
        let found = search_batch(segment, &header, bytes, move |batch| {
            let found = max_timestamp_record(batch, from, MAX_LOOKUP_BYTES);
            or_from_header(batch, found, RecordPosition::max_timestamp_from_header)
        });
        let found = found.await?;
        best = found.filter(|f| f.timestamp > so_far).or(best);
        if is_whole || best.is_some_and(|found| found.timestamp >= greatest) {
            return Ok(best);
        }
    }
}

/// Returns the result of a search within `batch`. If the records could not be decoded, derives a
/// result from the batch header instead, as the local log does.
fn or_from_header(
    batch: &Batch,
    found: Result<Option<RecordPosition>, BatchError>,
    from_header: impl FnOnce(&BatchHeader) -> RecordPosition,
) -> Option<RecordPosition> {
    let header = batch.header();
    found.unwrap_or_else(|error| {
        tracing::warn!(base_offset = header.base_offset, %error, "cannot decode the records of a tiered batch; the timestamp lookup uses the batch header instead");
        Some(from_header(&header))
    })
}

/// Maximum size of a batch that is searched on the async worker. Larger or compressed batches are
/// searched on a blocking thread, so that they do not delay connections.
const INLINE_BYTES: usize = 16 << 10;

/// Searches one batch with `find`.
async fn search_batch(
    segment: &SegmentRef,
    header: &BatchHeader,
    bytes: Bytes,
    find: impl FnOnce(&Batch) -> Option<RecordPosition> + Send + 'static,
) -> Result<Option<TimestampedOffset>, TieringError> {
    let is_small = bytes.len() <= INLINE_BYTES;
    let is_plain = header.attributes.compression() == Ok(Compression::None);
    let search = move || Batch::from_bytes(bytes).map(|batch| find(&batch));
    let found = if is_small && is_plain {
        search()
    } else {
        strandline_env::spawn_blocking(search)
            .await
            .map_err(|_| TieringError::Cancelled)?
    };
    let found = found.map_err(|error| {
        let why = format!("batch at {}: {error}", header.base_offset);
        TieringError::corrupt(&segment.key, why)
    })?;
    Ok(found.map(|record| TimestampedOffset {
        offset: record.offset,
        timestamp: record.timestamp,
        leader_epoch: header.partition_leader_epoch,
    }))
}
