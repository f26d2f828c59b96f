//! Replaces the wrong entries of an open segment's offset index. Rules: H-14, L-21.
//!
//! **Crash safety**: the repair is not flushed. Readers compare each entry with its batch, so they repeat it.

use std::fs::File;
use std::io;

use crate::corruption::BatchRange;
use crate::error::LogError;
use crate::index::{IndexEntry, decode_all};
use crate::leader_epochs::LeaderEpochs;
use crate::local_log::LocalLog;
use crate::offset_index::OffsetEntry;
use crate::replay::Extent;
use crate::scan::{BatchWalk, FileBatch};
use crate::segment::{SegmentFile, SegmentId};
use crate::sys;

const WINDOW_BYTES: usize = 64 << 10;

/// Replaces `wrong` and the wrong entries next to it. Returns `false` if the batches are damaged instead,
/// or the segments are changing. Blocks.
pub(super) fn repair(
    local: &LocalLog,
    id: SegmentId,
    wrong: OffsetEntry,
) -> Result<bool, LogError> {
    let Some(_no_truncation) = local.try_lock_segments() else {
        return Ok(false);
    };
    let mut extents = local.written_extents().into_iter();
    let Some((_, extent)) = extents.find(|(segment, _)| *segment == id) else {
        return Ok(false);
    };
    let (count, epochs) = {
        let state = local.lock_state();
        local.check_open(&state)?;
        let segment = state.segments().floor(extent.base);
        let count = segment.map_or(0, |(segment, _)| segment.offset_index.file_len());
        (count, state.epochs().history.clone())
    };
    let batches = Batches {
        file: &*local.open_segment_file(id, SegmentFile::Log)?,
        extent,
        epochs: &epochs,
    };
    let index = local.open_segment_file(id, SegmentFile::OffsetIndex)?;
    let path = || SegmentFile::OffsetIndex.path(&local.folder(), extent.base);
    let repaired = rewrite(&index, count as usize, wrong, &batches);
    repaired.map_err(|e| LogError::io("repair", path(), e))
}

fn rewrite(
    index: &File,
    count: usize,
    wrong: OffsetEntry,
    batches: &Batches<'_>,
) -> io::Result<bool> {
    let mut bytes = vec![0; count * OffsetEntry::BYTES];
    sys::read_up_to(index, &mut bytes, 0)?;
    let entries: Vec<OffsetEntry> = decode_all(&bytes).unwrap_or_default();
    let Some(at) = entries.iter().position(|entry| *entry == wrong) else {
        return Ok(false);
    };
    let right = |at: usize| Some((at, batches.of(entries[at])?));
    if right(at).is_some() {
        return Ok(false);
    }
    let before = (0..at).rev().find_map(right);
    let after = (at + 1..entries.len()).find_map(right);
    let slots = before.map_or(0, |(at, _)| at + 1)..after.map_or(entries.len(), |(at, _)| at);
    let between = batches.between(before.map(|found| found.1), after.map(|found| found.1))?;
    if between.len() < slots.len() {
        return Ok(false);
    }
    // Any batches in the right order make a valid index.
    let mut new = Vec::new();
    for slot in 1..=slots.len() {
        between[slot * between.len() / slots.len() - 1].encode(&mut new);
    }
    sys::write_all_at(index, &new, (slots.start * OffsetEntry::BYTES) as u64)?;
    Ok(true)
}

/// The written batches of a segment.
struct Batches<'a> {
    file: &'a File,
    extent: Extent,
    epochs: &'a LeaderEpochs,
}

impl Batches<'_> {
    /// Returns the batch that confirms the entry.
    fn of(&self, entry: OffsetEntry) -> Option<FileBatch> {
        let mut walk = BatchWalk::new(self.file, entry.position.into(), self.extent.size, 0);
        let batch = walk.next().ok()??;
        (self.entry_of(&batch) == Some(entry)).then_some(batch)
    }

    fn entry_of(&self, batch: &FileBatch) -> Option<OffsetEntry> {
        let relative = batch.header.last_offset().checked_sub(self.extent.base)?;
        Some(OffsetEntry {
            relative_offset: relative.try_into().ok()?,
            position: batch.position.try_into().ok()?,
        })
    }

    /// Returns an entry for each batch between these two, or none if a batch is damaged.
    fn between(
        &self,
        before: Option<FileBatch>,
        after: Option<FileBatch>,
    ) -> io::Result<Vec<OffsetEntry>> {
        let Extent { base, size, end } = self.extent;
        let bytes =
            before.map_or(0, |batch| batch.end())..after.map_or(size, |batch| batch.position);
        let first_offset = before.map_or(base, |batch| batch.header.next_offset());
        let range = BatchRange {
            file: self.file,
            bytes: bytes.clone(),
            offsets: first_offset..after.map_or(end, |batch| batch.header.base_offset),
            epochs: self.epochs,
        };
        if range.first_damage()?.is_some() {
            return Ok(Vec::new());
        }
        let mut walk = BatchWalk::new(self.file, bytes.start, bytes.end, WINDOW_BYTES);
        Ok(std::iter::from_fn(|| self.entry_of(&walk.next().ok()??)).collect())
    }
}
