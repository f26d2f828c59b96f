//! Derives a segment's aborted transactions from its markers, to check its `.txnindex`. Rules: H-15.

use std::collections::HashMap;
use std::fs::File;
use std::path::Path;

use strandline_records::EndTransactionMarker;
use strandline_types::{Offset, ProducerId};

use crate::error::LogError;
use crate::replay::{self, Extent};
use crate::scan::{BatchWalk, FileBatch};
use crate::segment::SegmentFile;
use crate::transaction_index::AbortedTransaction;

const WINDOW_BYTES: usize = 64 << 10;
const MARKER_BYTES: usize = 4096;

/// What a segment's batches say about its aborted transactions.
#[derive(Debug, Default)]
pub(crate) struct Markers {
    aborts: Vec<Abort>,
    /// Whether compaction may have removed the first records of a transaction, or the state at the
    /// segment's start is lost. The index then knows more than the batches.
    is_partial: bool,
}

#[derive(Debug)]
struct Abort {
    producer_id: ProducerId,
    offset: Offset,
    /// The offsets at which its transaction can begin.
    first: std::ops::RangeInclusive<Offset>,
    derived: Option<AbortedTransaction>,
}

impl Markers {
    /// Replays the headers of the last of `extents`, which `file` has. Blocks.
    pub(crate) fn read(folder: &Path, extents: &[Extent], file: &File) -> Result<Self, LogError> {
        let Some((extent, before)) = extents.split_last() else {
            return Ok(Self::default());
        };
        let path = SegmentFile::Log.path(folder, extent.base);
        let mut producers = replay::producers_before(folder, before, extent.base)?;
        let has_state = extent.base == 0 || replay::read_snapshot(folder, extent.base)?.1.is_some();
        let mut found = Self::default();
        let mut next = extent.base;
        // Each producer's last marker, and its first record after that.
        let mut seen: HashMap<ProducerId, (Offset, Option<Offset>)> = HashMap::new();
        let mut walk = BatchWalk::new(file, 0, extent.size, WINDOW_BYTES);
        while let Some(batch) = walk.next().map_err(|e| e.in_file(&path))? {
            let header = &batch.header;
            found.is_partial |= header.base_offset != next
                || i64::from(header.record_count) != header.next_offset() - header.base_offset;
            next = header.next_offset();
            if !header.attributes.is_transactional() {
                continue;
            }
            let fail = |e| LogError::io("read", &*path, e);
            let derived = replay::replay_batch(&mut producers, &walk, &batch).map_err(fail)?;
            let producer_id = header.producer_id;
            let offset = header.last_offset();
            let known = seen.entry(producer_id).or_insert((-1, None));
            if !header.attributes.is_control() {
                known.1.get_or_insert(header.base_offset);
                continue;
            }
            let (marker, record) = std::mem::replace(known, (offset, None));
            if is_abort(&walk, &batch).map_err(fail)? {
                let first = marker + 1..=record.unwrap_or(offset);
                found.aborts.push(Abort {
                    producer_id,
                    offset,
                    first,
                    derived,
                });
            }
        }
        found.is_partial |= !has_state;
        Ok(found)
    }

    /// Returns the right entries. A stored one counts only where the batches cannot tell.
    pub(crate) fn correct(&self, stored: &[AbortedTransaction]) -> Vec<AbortedTransaction> {
        let entry = |abort: &Abort| {
            let at = stored.binary_search_by_key(&abort.offset, |entry| entry.last_offset);
            let own = at.ok().and_then(|at| stored.get(at)).filter(|entry| {
                let stable = abort
                    .derived
                    .map_or(abort.offset + 1, |derived| derived.last_stable_offset);
                entry.producer_id == abort.producer_id
                    && abort.first.contains(&entry.first_offset)
                    && (0..=stable).contains(&entry.last_stable_offset)
            });
            own.filter(|_| self.is_partial).copied().or(abort.derived)
        };
        self.aborts.iter().filter_map(entry).collect()
    }
}

fn is_abort(walk: &BatchWalk<'_>, batch: &FileBatch) -> std::io::Result<bool> {
    let whole = walk.read_batch(batch, MARKER_BYTES)?;
    let marker = whole.and_then(|batch| EndTransactionMarker::of_batch(&batch).ok()?);
    Ok(marker.is_some_and(|marker| !marker.committed))
}
