//! Replays stored batches to rebuild producer state and leader epochs (L-23, L-24, P-60).

use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use strandline_types::Offset;

use crate::error::LogError;
use crate::index::{IndexEntry, search_file};
use crate::offset_index::OffsetEntry;
use crate::producer_snapshot;
use crate::producer_state::ProducerState;
use crate::scan::{BatchWalk, FileBatch};
use crate::segment::{Segment, SegmentFile};
use crate::sys;
use crate::transaction_index::AbortedTransaction;

/// Read buffer size for a replay.
const WINDOW_BYTES: usize = 64 * 1024;
/// Maximum size of a marker batch that is parsed.
const MARKER_BYTES: usize = 4096;

/// The written part of a segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    pub(crate) base: Offset,
    pub(crate) size: u64,
    /// End offset (exclusive).
    pub(crate) end: Offset,
}

impl Extent {
    pub(crate) fn of(segment: &Segment, end: Offset) -> Self {
        Self {
            base: segment.base_offset,
            size: segment.written_size,
            end,
        }
    }
}

/// Calls `visit` for each batch whose last offset is at least `from`. Fails if a file is unreadable
/// or corrupt.
pub(crate) fn walk_from(
    folder: &Path,
    extents: &[Extent],
    from: Offset,
    visit: impl FnMut(&BatchWalk<'_>, &FileBatch) -> io::Result<()>,
) -> Result<(), LogError> {
    walk(folder, extents, from..Offset::MAX, visit)
}

/// Calls `visit` for each batch whose last offset is in `offsets`.
fn walk(
    folder: &Path,
    extents: &[Extent],
    offsets: Range<Offset>,
    mut visit: impl FnMut(&BatchWalk<'_>, &FileBatch) -> io::Result<()>,
) -> Result<(), LogError> {
    let from = offsets.start;
    let mut next = from;
    for extent in extents
        .iter()
        .filter(|e| e.end > from && e.base < offsets.end && e.size > 0)
    {
        let path = SegmentFile::Log.path(folder, extent.base);
        let file = sys::open(&path, false).map_err(|e| LogError::io("open", path.clone(), e))?;
        let begin = index_position(folder, extent, from, &file);
        let mut walk = BatchWalk::new(&file, begin, extent.size, WINDOW_BYTES);
        while let Some(batch) = walk.next().map_err(|e| e.in_file(&path))? {
            let header = &batch.header;
            if offsets.contains(&header.last_offset()) {
                visit(&walk, &batch).map_err(|e| LogError::io("read", path.clone(), e))?;
            }
            // A damaged offset must not end the walk early.
            if header.base_offset == next && header.next_offset() == offsets.end {
                return Ok(());
            }
            next = header.next_offset();
        }
    }
    Ok(())
}

/// Returns the position of an indexed batch before `from`, at which a scan can start. Returns 0 if
/// the index is missing or wrong. The scan is then slower but still correct.
pub(crate) fn index_position(folder: &Path, extent: &Extent, from: Offset, log: &File) -> u64 {
    if from <= extent.base {
        return 0;
    }
    let offset_of = |e: &OffsetEntry| extent.base.saturating_add(i64::from(e.relative_offset));
    let find = || -> io::Result<Option<OffsetEntry>> {
        let index = sys::open(&SegmentFile::OffsetIndex.path(folder, extent.base), false)?;
        let count = u32::try_from(index.metadata()?.len() / OffsetEntry::BYTES as u64);
        search_file(&index, count.unwrap_or(0), |e| offset_of(e) < from)
    };
    let Ok(Some(entry)) = find() else { return 0 };
    let position = u64::from(entry.position);
    match BatchWalk::new(log, position, extent.size.max(position), 0).next() {
        Ok(Some(batch)) if batch.header.last_offset() == offset_of(&entry) => position,
        _ => 0,
    }
}

/// Replays one batch into `producers`. Returns the transaction that it aborts, if any.
pub(crate) fn replay_batch(
    producers: &mut ProducerState,
    walk: &BatchWalk<'_>,
    batch: &FileBatch,
) -> io::Result<Option<AbortedTransaction>> {
    let mut failed = None;
    let read_batch = || {
        walk.read_batch(batch, MARKER_BYTES).unwrap_or_else(|e| {
            failed = Some(e);
            None
        })
    };
    let aborted = producers.replay(&batch.header, read_batch);
    failed.map_or(Ok(aborted), Err)
}

/// Rebuilds the producer state at `at` by replaying the log from `snapshot` and its offset.
pub(crate) fn producers_at(
    folder: &Path,
    extents: &[Extent],
    snapshot: Option<(ProducerState, Offset)>,
    at: Offset,
) -> Result<ProducerState, LogError> {
    let first = extents.first().map_or(at, |e| e.base);
    let (mut producers, from) = snapshot.unwrap_or_else(|| (ProducerState::default(), first));
    if from < at {
        walk(folder, extents, from..at, |walk, batch| {
            replay_batch(&mut producers, walk, batch).map(drop)
        })?;
    }
    Ok(producers)
}

/// Rebuilds the producer state at `at` from the latest valid snapshot at or below it and the
/// segments in `before`.
pub(crate) fn producers_before(
    folder: &Path,
    before: &[Extent],
    at: Offset,
) -> Result<ProducerState, LogError> {
    let mut snapshot = None;
    for offset in snapshot_offsets(folder)?.into_iter().rev() {
        if offset <= at
            && let (_, Some(state)) = read_snapshot(folder, offset)?
        {
            snapshot = Some((state, offset));
            break;
        }
    }
    producers_at(folder, before, snapshot, at)
}

/// Returns the offsets of the snapshots in a directory, ascending.
pub(crate) fn snapshot_offsets(folder: &Path) -> Result<Vec<Offset>, LogError> {
    let fail = |e| LogError::io("list", folder, e);
    let mut offsets = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(fail)? {
        let name = entry.map_err(fail)?.file_name();
        if let Some((offset, SegmentFile::ProducerSnapshot)) =
            name.to_str().and_then(SegmentFile::parse)
        {
            offsets.push(offset);
        }
    }
    offsets.sort_unstable();
    Ok(offsets)
}

/// Reads the snapshot at `offset`. Returns its path and its state, which is `None` if the file is
/// missing or corrupt.
pub(crate) fn read_snapshot(
    folder: &Path,
    offset: Offset,
) -> Result<(PathBuf, Option<ProducerState>), LogError> {
    let path = SegmentFile::ProducerSnapshot.path(folder, offset);
    let state = sys::read_if_exists(&path)?.and_then(|bytes| producer_snapshot::decode(&bytes));
    Ok((path, state))
}
