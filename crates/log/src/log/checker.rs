//! Checks what a read has found in the files, and repairs the files of an open log. Rules: H-14, H-15.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::Buffer;
use strandline_types::{LeaderEpoch, Offset};

use crate::corruption::{BatchRange, CorruptRange, Damage, Patch};
use crate::error::LogError;
use crate::fetch::{FetchPart, FileSlice, LogRead};
use crate::leader_epochs::LeaderEpochs;
use crate::local_log::LocalLog;
use crate::replay::{self, Extent};
use crate::scan::BatchWalk;
use crate::segment::{SegmentFile, SegmentId};

/// The default distance between two entries of an offset index.
const HEADER_WINDOW_BYTES: usize = 4096;

/// Finds and repairs damage in the segment files of a log.
#[derive(Debug, Clone)]
pub struct LogChecker {
    local: Arc<LocalLog>,
}

impl LogChecker {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self { local }
    }

    /// Checks the file ranges of a read from `start`, which also loads them into the page cache.
    /// Shortens the read to the batches before the first damage, and returns that. Blocks.
    pub fn verify(&self, start: Offset, read: &mut LogRead) -> Result<Option<Damage>, LogError> {
        self.verify_parts(start, read, None)
    }

    /// Like [`LogChecker::verify`]. With a `buffer`, it replaces the file ranges with the bytes that it has
    /// checked, so the caller need not read them again.
    ///
    /// # Panics
    /// Panics if the buffer is smaller than [`LogRead::file_bytes`].
    pub fn verify_into(
        &self,
        start: Offset,
        read: &mut LogRead,
        buffer: Option<Buffer>,
    ) -> Result<Option<Damage>, LogError> {
        let Some(mut buffer) = buffer else {
            return self.verify(start, read);
        };
        let damage = self.verify_parts(start, read, Some(buffer.bytes_mut()))?;
        read.replace_files(&buffer.freeze());
        Ok(damage)
    }

    fn verify_parts(
        &self,
        start: Offset,
        read: &mut LogRead,
        mut buffer: Option<&mut [u8]>,
    ) -> Result<Option<Damage>, LogError> {
        let mut epochs = None;
        let mut size = 0;
        for at in 0..read.parts.len() {
            let (earlier, later) = read.parts.split_at_mut(at + 1);
            let Some(FetchPart::File(slice)) = earlier.last_mut() else {
                break;
            };
            let base = slice.first_header().map(|header| header.base_offset);
            let from = match base {
                Some(base) if at == 0 => self.lower_bound(slice, base, start),
                base => base.unwrap_or(start),
            };
            let end = later
                .first()
                .and_then(FetchPart::first_header)
                .map(|header| header.base_offset);
            let batches = BatchRange {
                file: &slice.file,
                bytes: slice.position..slice.position + slice.len as u64,
                offsets: from..end.unwrap_or(read.end_offset),
                epochs: epochs
                    .get_or_insert_with(|| self.local.lock_state().epochs().history.clone()),
            };
            let found = match &mut buffer {
                Some(buffer) => batches.load(&mut buffer[size..size + slice.len]),
                None => batches.first_damage(),
            };
            if let Some(damage) =
                found.map_err(|e| LogError::io("read", &*self.local.folder(), e))?
            {
                slice.len = (damage.bytes.start - slice.position) as usize;
                let size = size + slice.len;
                let parts = at + usize::from(slice.len > 0);
                read.parts.truncate(parts);
                read.size_in_bytes = size;
                read.end_offset = damage.from.max(start);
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
                .local
                .written_extents()
                .into_iter()
                .rfind(|entry| entry.1.base <= base)?
                .1;
            let from = replay::index_position(&self.local.folder(), &extent, base, &slice.file);
            let mut walk = BatchWalk::new(
                &slice.file,
                from.min(slice.position),
                slice.position,
                HEADER_WINDOW_BYTES,
            );
            let last = std::iter::from_fn(|| walk.next().ok()?).last()?;
            // A damaged batch before the read must not stop it.
            let end = Some(last.header.next_offset()).filter(|end| *end <= start);
            end.filter(|_| last.end() == slice.position)
        };
        // After a gap, a batch is also compared with the next one.
        (base < start)
            .then(previous_end)
            .flatten()
            .unwrap_or(base - 1)
    }

    /// Reads all segments that have some of `offsets`, and returns their corrupt ranges in order. Blocks.
    pub fn find_corruption(&self, offsets: Range<Offset>) -> Result<Vec<CorruptRange>, LogError> {
        let mut all = Vec::new();
        for (segment, extent) in self.local.written_extents() {
            if extent.end > offsets.start && extent.base < offsets.end {
                match self.corruption_in(segment, extent) {
                    // Retention or compaction has removed the segment.
                    Err(error) if error.is_not_found() => {}
                    found => all.extend(found?),
                }
            }
        }
        Ok(all)
    }

    pub(crate) fn corruption_in(
        &self,
        id: SegmentId,
        extent: Extent,
    ) -> Result<Vec<CorruptRange>, LogError> {
        let generation = self.local.files.generation();
        let epochs = self.local.lock_state().epochs().history.clone();
        let file = self.local.open_segment_file(id, SegmentFile::Log)?;
        let path = SegmentFile::Log.path(&self.local.folder(), extent.base);
        let batches = BatchRange {
            file: &file,
            bytes: 0..extent.size,
            offsets: extent.base..extent.end,
            epochs: &epochs,
        };
        let all = batches.all_damage();
        let all = all.map_err(|e| LogError::io("read", &*path, e))?;
        let corrupt = |damage| CorruptRange {
            damage,
            path: path.clone(),
            file: file.clone(),
            epochs: epochs.clone(),
            may_resize: false,
            generation,
        };
        Ok(all.into_iter().map(corrupt).collect())
    }

    /// Overwrites a corrupt range. Fails with [`LogError::Closed`] if the log was truncated or moved since its
    /// discovery. Blocks.
    pub fn patch(&self, corrupt: &CorruptRange, patch: &Patch) -> Result<(), LogError> {
        let _no_truncation = self.local.lock_segments();
        self.local.check_open(&self.local.lock_state())?;
        if corrupt.generation != self.local.files.generation() {
            return Err(LogError::Closed);
        }
        corrupt.write(patch)?;
        // The damage may have prevented the check of the aborted transactions.
        let mut state = self.local.lock_state();
        let base = state
            .segments()
            .floor(corrupt.damage.from)
            .map(|found| found.0.base_offset);
        if let Some(segment) = base.and_then(|base| state.segment_mut(base)) {
            segment.aborts.is_checked = false;
        }
        Ok(())
    }

    /// Rebuilds the epoch history from the batches, if they are consistent among themselves. Returns
    /// `true` if that has changed it. Blocks.
    ///
    /// Unless `is_confirmed`, an epoch counts only if it has several batches.
    pub fn rebuild_epochs(&self, doubted: Offset, is_confirmed: bool) -> Result<bool, LogError> {
        let _no_truncation = self.local.lock_segments();
        let extents: Vec<_> = self
            .local
            .written_extents()
            .into_iter()
            .map(|(_, extent)| extent)
            .collect();
        let mut runs: Vec<EpochRun> = Vec::new();
        replay::walk_from(&self.local.folder(), &extents, 0, |_, batch| {
            let epoch = batch.header.partition_leader_epoch;
            match runs.last_mut().filter(|run| run.epoch == epoch) {
                Some(run) => run.batches += 1,
                None => runs.push(EpochRun {
                    epoch,
                    start_offset: batch.header.base_offset,
                    batches: 1,
                }),
            }
            Ok(())
        })?;
        let Some(first) = runs.first() else {
            return Ok(false);
        };
        let own = runs
            .iter()
            .rfind(|run| run.start_offset <= doubted)
            .unwrap_or(first);
        let is_trusted = is_confirmed || own.batches > 1;
        if !is_trusted || !runs.is_sorted_by_key(|run| run.epoch) {
            return Ok(false);
        }
        let end = extents.last().map_or(0, |extent| extent.end);
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        let old = state.epochs().history.entries().iter();
        let old = old.map(|entry| (entry.epoch, entry.start_offset));
        let earlier = old
            .clone()
            .filter(|(epoch, start)| *epoch <= first.epoch && *start < first.start_offset);
        let found = runs.iter().map(|run| (run.epoch, run.start_offset));
        let later = old.filter(|(_, start)| *start >= end);
        let new = LeaderEpochs::new(earlier.chain(found).chain(later));
        let is_changed = new != state.epochs().history;
        state.epochs_mut().history = new;
        self.local.push_epochs(&mut state);
        Ok(is_changed)
    }
}

/// Consecutive batches with the same leader epoch.
struct EpochRun {
    epoch: LeaderEpoch,
    start_offset: Offset,
    batches: u64,
}
