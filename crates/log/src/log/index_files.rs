//! Writes a segment's buffered index entries to its index files.

use strandline_types::Offset;

use crate::error::LogError;
use crate::index::{Index, IndexBytes, IndexEntry};
use crate::local_log::LocalLog;
use crate::segment::{Segment, SegmentFile};
use crate::sys;

/// Writes a segment's buffered index entries below `end`.
pub(crate) fn write_indexes(log: &LocalLog, base: Offset, end: Offset) -> Result<(), LogError> {
    let limit = u32::try_from(end.saturating_sub(base)).unwrap_or(u32::MAX);
    let (offsets, times) = {
        let mut state = log.lock_state();
        let Some(segment) = state.segment_mut(base) else {
            return Ok(());
        };
        (
            segment
                .offset_index
                .encode_buffered(|e| e.relative_offset < limit),
            segment
                .time_index
                .encode_buffered(|e| e.relative_offset < limit),
        )
    };
    write_index(log, base, SegmentFile::OffsetIndex, &offsets, |s| {
        &mut s.offset_index
    })?;
    write_index(log, base, SegmentFile::TimeIndex, &times, |s| {
        &mut s.time_index
    })
}

fn write_index<E: IndexEntry>(
    log: &LocalLog,
    base: Offset,
    kind: SegmentFile,
    entries: &IndexBytes,
    index: impl FnOnce(&mut Segment) -> &mut Index<E>,
) -> Result<(), LogError> {
    let file = log.files.open(base, kind, true)?;
    sys::write_all_at(&file, &entries.bytes, entries.position)
        .map_err(|e| LogError::io("write", kind.path(&log.folder(), base), e))?;
    if let Some(segment) = log.lock_state().segment_mut(base) {
        index(segment).written(entries.count);
    }
    Ok(())
}

/// Completes the indexes of a segment. The flusher releases its preallocated blocks
/// later, because waiting for the device here would stall the log's appends.
pub(crate) fn seal_files(log: &LocalLog, base: Offset) -> Result<(), LogError> {
    write_indexes(log, base, Offset::MAX)?;
    let (offset_bytes, time_bytes) = {
        let mut state = log.lock_state();
        let Some(segment) = state.segment_mut(base) else {
            return Ok(());
        };
        (
            segment.offset_index.encode_buffered(|_| false).end(),
            segment.time_index.encode_buffered(|_| false).end(),
        )
    };
    let sizes = [
        (SegmentFile::OffsetIndex, offset_bytes),
        (SegmentFile::TimeIndex, time_bytes),
    ];
    for (kind, size) in sizes {
        let file = log.files.open(base, kind, true)?;
        let trim = || match file.metadata()?.len() {
            len if len == size => Ok(()),
            _ => sys::set_len(&file, size),
        };
        trim().map_err(|e| LogError::io("trim", kind.path(&log.folder(), base), e))?;
    }
    Ok(())
}
