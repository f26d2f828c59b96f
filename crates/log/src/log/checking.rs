//! Checks what a read has found in the files, and repairs the files of an open log. Rules: H-14, H-15.

use std::ops::Range;

use strandline_types::Offset;

use super::Log;
use crate::error::LogError;
use crate::fetch::{FetchPart, FileSlice, LogRead};
use crate::flaw::{Damage, Flaw, Patch, Stretch};
use crate::leader_epochs::LeaderEpochs;
use crate::replay::{self, Extent};
use crate::scan::BatchWalk;
use crate::segment::{SegmentFile, SegmentId};

/// The default distance between two entries of an offset index.
const HEADER_WINDOW_BYTES: usize = 4096;

impl Log {
    /// Checks the file ranges of a read from `start`, which also loads them into the page cache.
    /// Shortens the read to the batches before the first damage, and returns that. Blocks.
    pub fn verify(&self, start: Offset, read: &mut LogRead) -> Result<Option<Damage>, LogError> {
        let mut epochs = None;
        let mut size = 0;
        for at in 0..read.parts.len() {
            let (earlier, later) = read.parts.split_at_mut(at + 1);
            let Some(FetchPart::File(slice)) = earlier.last_mut() else {
                break;
            };
            let base = slice.first_header().map(|it| it.base_offset);
            let from = match base {
                Some(base) if at == 0 => self.lower_bound(slice, base, start),
                base => base.unwrap_or(start),
            };
            let end = later
                .first()
                .and_then(FetchPart::first_header)
                .map(|it| it.base_offset);
            let stretch = Stretch {
                file: &slice.file,
                bytes: slice.position..slice.position + slice.len as u64,
                offsets: from..end.unwrap_or(read.end_offset),
                epochs: epochs.get_or_insert_with(|| self.leader_epochs()),
            };
            let found = stretch.first_damage();
            if let Some(damage) = found.map_err(|e| LogError::io("read", &*self.folder(), e))? {
                slice.len = (damage.bytes.start - slice.position) as usize;
                let size = size + slice.len;
                let parts = at + usize::from(slice.len > 0);
                read.parts.truncate(parts);
                (read.size_in_bytes, read.end_offset) = (size, damage.from.max(start));
                return Ok(Some(damage));
            }
            size += slice.len;
        }
        Ok(None)
    }

    /// Returns the offset at which the first batch of a read from `start` can begin. Its own `base`
    /// may be damaged.
    fn lower_bound(&self, slice: &FileSlice, base: Offset, start: Offset) -> Offset {
        if base > start {
            return start;
        }
        let previous_end = || {
            let extent = self
                .written_extents()
                .into_iter()
                .rfind(|it| it.1.base <= base)?
                .1;
            let from = replay::index_position(&self.folder(), &extent, base, &slice.file);
            let mut walk = BatchWalk::new(
                &slice.file,
                from.min(slice.position),
                slice.position,
                HEADER_WINDOW_BYTES,
            );
            let last = std::iter::from_fn(|| walk.next().ok()?).last()?;
            // A damaged batch before the read must not stop it.
            let end = Some(last.header.next_offset()).filter(|it| *it <= start);
            end.filter(|_| last.end() == slice.position)
        };
        // After a gap, a batch is also compared with the next one.
        (base < start)
            .then(previous_end)
            .flatten()
            .unwrap_or(base - 1)
    }

    /// Reads all segments that have some of `offsets`, and returns their flaws in order. Blocks.
    pub fn find_flaws(&self, offsets: Range<Offset>) -> Result<Vec<Flaw>, LogError> {
        let mut all = Vec::new();
        for (segment, extent) in self.written_extents() {
            if extent.end > offsets.start && extent.base < offsets.end {
                match self.flaws_in(segment, extent) {
                    // Retention or compaction has removed the segment.
                    Err(error) if error.is_not_found() => {}
                    found => all.extend(found?),
                }
            }
        }
        Ok(all)
    }

    pub(super) fn flaws_in(&self, id: SegmentId, extent: Extent) -> Result<Vec<Flaw>, LogError> {
        let generation = self.file_generation();
        let epochs = self.leader_epochs();
        let file = self.open_segment_file(id, SegmentFile::Log)?;
        let path = SegmentFile::Log.path(&self.folder(), extent.base);
        let stretch = Stretch {
            file: &file,
            bytes: 0..extent.size,
            offsets: extent.base..extent.end,
            epochs: &epochs,
        };
        let all = stretch.all_damage();
        let all = all.map_err(|e| LogError::io("read", &*path, e))?;
        let flaw = |damage| Flaw {
            damage,
            path: path.clone(),
            file: file.clone(),
            epochs: epochs.clone(),
            may_resize: false,
            generation,
        };
        Ok(all.into_iter().map(flaw).collect())
    }

    /// Overwrites a flaw. Fails with [`LogError::Closed`] if the log was truncated or moved since its
    /// discovery. Blocks.
    pub fn patch(&self, flaw: &Flaw, patch: &Patch) -> Result<(), LogError> {
        let _no_truncation = self.retention_lock.lock();
        self.check_open(&self.state.lock())?;
        if flaw.generation != self.file_generation() {
            return Err(LogError::Closed);
        }
        flaw.write(patch)?;
        // The damage may have prevented the check of the aborted transactions.
        let mut state = self.state.lock();
        let base = state
            .segments
            .floor(flaw.damage.from)
            .map(|it| it.0.base_offset);
        if let Some(segment) = base.and_then(|it| state.segments.at_mut(it)) {
            segment.aborts.is_checked = false;
        }
        Ok(())
    }

    /// Rebuilds the epoch history from the batches, if they are consistent among themselves. Returns
    /// `true` if that has changed it. Blocks.
    ///
    /// Unless `is_confirmed`, an epoch counts only if it has several batches.
    pub fn rebuild_epochs(&self, doubted: Offset, is_confirmed: bool) -> Result<bool, LogError> {
        let _no_truncation = self.retention_lock.lock();
        let extents: Vec<_> = self.written_extents().into_iter().map(|it| it.1).collect();
        // Each epoch with its first offset and its number of batches.
        let mut runs: Vec<(i32, Offset, u64)> = Vec::new();
        replay::walk_from(&self.folder(), &extents, 0, |_, batch| {
            let epoch = batch.header.partition_leader_epoch;
            match runs.last_mut().filter(|it| it.0 == epoch) {
                Some(run) => run.2 += 1,
                None => runs.push((epoch, batch.header.base_offset, 1)),
            }
            Ok(())
        })?;
        let own = runs.iter().rfind(|it| it.1 <= doubted).or(runs.first());
        let is_trusted = own.is_some_and(|it| is_confirmed || it.2 > 1);
        let Some(first) = runs.first() else {
            return Ok(false);
        };
        if !is_trusted || !runs.is_sorted_by_key(|run| run.0) {
            return Ok(false);
        };
        let end = extents.last().map_or(0, |it| it.end);
        let mut state = self.state.lock();
        self.check_open(&state)?;
        let old = state.epochs.entries().iter();
        let old = old.map(|it| (it.epoch, it.start_offset));
        let earlier = old.clone().filter(|it| it.0 <= first.0 && it.1 < first.1);
        let found = runs.iter().map(|it| (it.0, it.1));
        let new = LeaderEpochs::new(earlier.chain(found).chain(old.filter(|it| it.1 >= end)));
        let is_changed = new != state.epochs;
        state.epochs = new;
        self.push_epochs(&mut state);
        Ok(is_changed)
    }

    /// Returns the written part of each segment.
    pub(super) fn written_extents(&self) -> Vec<(SegmentId, Extent)> {
        let state = self.state.lock();
        let end = self.written_end_offset();
        let all = state.segments.with_ends(end);
        all.map(|(segment, next)| (segment.id(), Extent::of((segment, next.min(end)))))
            .collect()
    }
}
