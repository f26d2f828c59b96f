//! Reads the `.txnindex` files of an open log, and rebuilds a damaged one from the markers. Rules: F-31, H-15.
//!
//! The files have no checksum. The log keeps one in memory, and compares the entries of an earlier
//! run with the markers before their first use.
//!
//! **Crash safety**: the next run checks a partly rewritten file like any other.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::Offset;

use crate::abort_check::Markers;
use crate::corruption::CorruptRange;
use crate::error::LogError;
use crate::local_log::{LocalLog, LogState};
use crate::log::checker::LogChecker;
use crate::replay::{self, Extent};
use crate::segment::{Segment, SegmentFile, SegmentId};
use crate::sys;
use crate::transaction_index::{self, AbortSum, AbortedTransaction};

/// A segment's aborted transactions at one moment.
#[derive(Debug, Clone)]
struct AbortIndex {
    id: SegmentId,
    sum: AbortSum,
    may_have_aborts: bool,
    /// The log end offset at that moment.
    log_end: Offset,
    unwritten: Vec<AbortedTransaction>,
    files: FilesVersion,
}

/// Changes when the cleaner, a truncation or a move replaces files of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FilesVersion {
    swaps: u32,
    generation: u64,
}

/// The aborted transactions of the local segments of a log.
#[derive(Debug)]
pub struct AbortIndexes {
    local: Arc<LocalLog>,
    checker: LogChecker,
    /// Held while an index is compared with the markers.
    check_lock: Mutex<()>,
}

impl AbortIndexes {
    pub(crate) fn new(local: Arc<LocalLog>, checker: LogChecker) -> Self {
        Self {
            local,
            checker,
            check_lock: Mutex::new(()),
        }
    }

    /// Returns true if a read starting at `from` may include aborted transactions. Otherwise the
    /// caller can skip [`AbortIndexes::aborted_transactions`]. Does no I/O.
    pub fn may_have_aborted_from(&self, from: Offset) -> bool {
        let state = self.local.lock_state();
        !state.unwritten_aborts().is_empty()
            || state.segments().from(from).any(|s| s.may_have_aborts())
    }

    /// Returns the local aborted transactions that overlap `[from, to)`, ordered by first offset.
    /// May block on reading `.txnindex` files.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        to: Offset,
    ) -> Result<Vec<AbortedTransaction>, LogError> {
        let mut found = Vec::new();
        while !self.collect_aborted(from, to, &mut found)? {
            found.clear(); // entries may have moved between files
        }
        found.sort_by_key(|a| (a.first_offset, a.last_offset));
        Ok(found)
    }

    /// Returns the transactions whose abort markers the corrupt range has damaged. Blocks.
    pub fn aborts_in(&self, corrupt: &CorruptRange) -> Result<Vec<AbortedTransaction>, LogError> {
        let mut all = self.aborted_transactions(corrupt.damage.from, corrupt.damage.to)?;
        all.retain(|aborted| corrupt.offsets().contains(&aborted.last_offset));
        Ok(all)
    }

    /// Checks the indexes of these offsets that no reader has checked, including missing ones. Blocks.
    pub(crate) fn check_aborts(&self, offsets: Range<Offset>) -> Result<(), LogError> {
        let all = self.abort_indexes(offsets)?.into_iter();
        let mut unchecked = all.filter(|index| !index.sum.is_checked);
        unchecked.try_for_each(|index| self.check_index(index.id))
    }

    /// Collects aborted transactions. Returns false if the cleaner, a truncation or a move changed
    /// the files in the meantime, because the result may then be incomplete.
    fn collect_aborted(
        &self,
        from: Offset,
        to: Offset,
        found: &mut Vec<AbortedTransaction>,
    ) -> Result<bool, LogError> {
        for index in self.abort_indexes(from..Offset::MAX)? {
            if self.is_after_transactions(&index, to)? {
                break;
            }
            let Some(entries) = self.read_aborts(&index)? else {
                return Ok(false);
            };
            if transaction_index::collect(&entries, from, to, found) {
                break;
            }
        }
        Ok(true)
    }

    /// Returns the indexes of the segments with some of `offsets`.
    fn abort_indexes(&self, offsets: Range<Offset>) -> Result<Vec<AbortIndex>, LogError> {
        let state = self.local.lock_state();
        self.local.check_open(&state)?;
        let log_end = self.local.offsets.log_end();
        let files = self.files_now(&state);
        let segments = state.segments().with_ends(log_end);
        let segments = segments.filter(|(segment, end)| {
            *end > offsets.start
                && segment.base_offset < offsets.end
                && (segment.has_aborts || !segment.aborts.is_checked)
        });
        let index = |(segment, end): (&Segment, Offset)| AbortIndex {
            id: segment.id(),
            sum: segment.aborts,
            may_have_aborts: segment.may_have_aborts(),
            log_end,
            unwritten: (state.unwritten_aborts().iter().copied())
                .filter(|abort| (segment.base_offset..end).contains(&abort.last_offset))
                .collect(),
            files,
        };
        Ok(segments.map(index).collect())
    }

    fn files_now(&self, state: &LogState) -> FilesVersion {
        FilesVersion {
            swaps: state.cleaning().swaps,
            generation: self.local.files.generation(),
        }
    }

    /// Returns `true` if the index would need a check, but all transactions before `offset` have ended
    /// in earlier segments.
    fn is_after_transactions(&self, index: &AbortIndex, offset: Offset) -> Result<bool, LogError> {
        let base = index.id.base_offset;
        if !index.may_have_aborts || index.sum.is_checked || base < offset {
            return Ok(false);
        }
        let (_, state) = replay::read_snapshot(&self.local.folder(), base)?;
        Ok(state.is_some_and(|state| {
            state
                .open_producers()
                .all(|(_, producer)| producer.current_txn_first_offset >= offset)
        }))
    }

    /// Returns a segment's entries, or `None` if the caller must start again, because the files have changed.
    fn read_aborts(&self, index: &AbortIndex) -> Result<Option<Vec<AbortedTransaction>>, LogError> {
        if !index.may_have_aborts {
            return Ok(Some(Vec::new()));
        }
        let (entries, is_unchanged) = self.stored_aborts(index)?;
        if !is_unchanged || !index.sum.is_checked {
            return self.check_index(index.id).map(|()| None);
        }
        Ok(self.is_current(index)?.then_some(entries))
    }

    /// Also returns whether the entries match their checksum.
    fn stored_aborts(
        &self,
        index: &AbortIndex,
    ) -> Result<(Vec<AbortedTransaction>, bool), LogError> {
        let path =
            || SegmentFile::TransactionIndex.path(&self.local.folder(), index.id.base_offset);
        let file = self
            .local
            .open_segment_file(index.id, SegmentFile::TransactionIndex);
        let mut entries = match file.and_then(|file| transaction_index::read_file(&file, path)) {
            Err(LogError::Corrupt { .. }) => return Ok((Vec::new(), false)),
            Err(error) if error.is_not_found() => Vec::new(),
            entries => entries?,
        };
        entries.retain(|entry| entry.last_offset < index.log_end);
        // The writer may have written some of these since.
        let last = entries.last().map(|entry| entry.last_offset);
        entries.extend(
            index
                .unwritten
                .iter()
                .filter(|entry| Some(entry.last_offset) > last),
        );
        let is_unchanged = index.sum.matches(&entries);
        Ok((entries, is_unchanged))
    }

    /// Returns `false` if retention, the cleaner, a truncation or a move has changed the segment's files.
    fn is_current(&self, index: &AbortIndex) -> Result<bool, LogError> {
        let state = self.local.lock_state();
        self.local.check_open(&state)?;
        let now = state.segments().floor(index.id.base_offset);
        Ok(self.files_now(&state) == index.files
            && now.is_some_and(|found| found.0.id() == index.id))
    }

    /// Compares an index with the markers, and rewrites it if it is wrong.
    fn check_index(&self, id: SegmentId) -> Result<(), LogError> {
        let _alone = self.check_lock.lock();
        loop {
            let base = id.base_offset;
            let Some(index) = self
                .abort_indexes(base..base + 1)?
                .pop()
                .filter(|index| index.id == id)
            else {
                return Ok(());
            };
            let right = match self.right_aborts(&index) {
                _ if !self.is_current(&index)? => return Ok(()),
                right => right?,
            };
            let is_sealed = {
                let mut state = self.local.lock_state();
                if let Some(segment) = state.segment_mut(base).filter(|_| right.is_none()) {
                    segment.aborts.is_checked = true;
                }
                base < state.writer_base() && index.unwritten.is_empty()
            };
            match right {
                None => return Ok(()),
                Some((end, entries)) if is_sealed && self.ends_at(base, end) => {
                    return self.rewrite_aborts(&index, &entries);
                }
                // The writer appends to the file of its segment.
                Some(_) => self.seal(base)?,
            }
        }
    }

    fn ends_at(&self, base: Offset, end: Offset) -> bool {
        let state = self.local.lock_state();
        state
            .segments()
            .floor(base)
            .is_some_and(|found| found.1 == Some(end))
    }

    /// Returns `None` if the index is right. Otherwise returns the right entries below an offset.
    fn right_aborts(
        &self,
        index: &AbortIndex,
    ) -> Result<Option<(Offset, Vec<AbortedTransaction>)>, LogError> {
        let (mut stored, is_unchanged) = self.stored_aborts(index)?;
        if is_unchanged && index.sum.is_checked {
            return Ok(None);
        }
        let all = self
            .local
            .written_extents()
            .into_iter()
            .map(|entry| entry.1);
        let extents: Vec<Extent> = all
            .filter(|extent| extent.base <= index.id.base_offset)
            .collect();
        let extent = extents.last().copied().ok_or(LogError::Closed)?;
        let file = self.local.open_segment_file(index.id, SegmentFile::Log)?;
        let markers = {
            let _same_folder = self.local.files.hold_paths();
            Markers::read(&self.local.folder(), &extents, &file)
        };
        let known_end = extent.end.min(index.log_end);
        let below =
            |all: &[AbortedTransaction]| all.partition_point(|abort| abort.last_offset < known_end);
        stored.truncate(below(&stored));
        let right = markers.map(|markers| markers.correct(&stored));
        if is_unchanged
            && right
                .as_ref()
                .is_ok_and(|entries| entries.get(..below(entries)) == Some(&stored))
        {
            return Ok(None);
        }
        // A damaged batch must not change an intact index.
        let corrupt_ranges = self.checker.corruption_in(index.id, extent)?;
        match (
            corrupt_ranges
                .into_iter()
                .find(|corrupt| !corrupt.is_about_epoch()),
            right,
        ) {
            (None, Ok(right)) => Ok(Some((extent.end, right))),
            (Some(_), _) | (_, Err(LogError::Corrupt { .. })) if is_unchanged => Ok(None),
            (Some(corrupt), _) => Err(LogError::corrupt(corrupt.path, corrupt.damage.reason)),
            (None, Err(error)) => Err(error),
        }
    }

    /// Waits until the writer has left the segment at `base`.
    fn seal(&self, base: Offset) -> Result<(), LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        if state.segments().active().base_offset == base {
            self.local
                .roll_if_not_empty(&mut state, self.local.dir().clock.now_ms());
        }
        self.local.wait_until(&mut state, |state| {
            let queue = state.queue();
            state.writer_base() > base
                || queue.is_done()
                || queue.is_waiting_for_space
                || queue.is_parked
        })?;
        (state.writer_base() > base)
            .then_some(())
            .ok_or(LogError::Closed)
    }

    fn rewrite_aborts(
        &self,
        index: &AbortIndex,
        entries: &[AbortedTransaction],
    ) -> Result<(), LogError> {
        // A truncation holds this lock while it waits for the cleaner, which may be the caller.
        let _no_truncation = self.local.try_lock_segments().ok_or(LogError::Closed)?;
        if !self.is_current(index)? {
            return Ok(());
        }
        let kind = SegmentFile::TransactionIndex;
        let base = index.id.base_offset;
        let file = match self.local.open_segment_file(index.id, kind) {
            Err(e) if e.is_not_found() && !self.local.lock_state().cleaning().is_swapping => {
                self.local.files.open(base, kind, true)?
            }
            file => file?,
        };
        let path = kind.path(&self.local.folder(), base);
        let bytes: Vec<u8> = entries
            .iter()
            .flat_map(AbortedTransaction::encode)
            .collect();
        sys::write_all_at(&file, &bytes, 0)
            .and_then(|()| sys::set_len(&file, bytes.len() as u64))
            .and_then(|()| sys::sync_data(&file))
            .map_err(|e| LogError::io("repair", &*path, e))?;
        let mut state = self.local.lock_state();
        if let Some(segment) = state
            .segment_mut(base)
            .filter(|segment| segment.id() == index.id)
        {
            segment.aborts = AbortSum::of(entries);
            segment.has_aborts = !entries.is_empty();
        }
        drop(state);
        tracing::warn!(partition = %self.local.partition, path = %path.display(), "repaired a damaged index of aborted transactions from the markers in the log");
        Ok(())
    }
}
