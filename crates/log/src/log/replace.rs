//! Swaps a cleaned segment for its source segments while the log is in use (L-45, L-47).
//!
//! **Consistency**: a reader sees either the old segments or the new one. The new segment reuses
//! the file names of the first old one, but has a different incarnation number. After opening a
//! file by name, a reader therefore checks that the incarnation is unchanged.
//!
//! **Crash safety**: see [`swap_steps`].

use std::fs;
use std::path::{Path, PathBuf};

use strandline_types::Offset;

use super::{Log, Status};
use crate::error::LogError;
use crate::janitor::Task;
use crate::segment::{Segment, SegmentFile, SegmentId};
use crate::sys;

pub(crate) const CLEANED: &str = ".cleaned";
pub(crate) const SWAP: &str = ".swap";
pub(crate) const DELETED: &str = ".deleted";

/// The files of a cleaned segment. The log file is last, because renaming it completes the swap.
pub(crate) const CLEANED_KINDS: [SegmentFile; 4] = [
    SegmentFile::OffsetIndex,
    SegmentFile::TimeIndex,
    SegmentFile::TransactionIndex,
    SegmentFile::Log,
];

/// One step of a swap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SwapStep {
    Rename {
        from: PathBuf,
        to: PathBuf,
        /// The file must exist. Optional files may be absent or already renamed.
        is_needed: bool,
    },
    /// Makes all earlier renames durable.
    SyncFolder,
    /// Makes the new segment visible to readers. The swap can only be cancelled before this step.
    Publish,
}

/// Returns the steps that replace all `old` segments with the cleaned segment at `old[0]`.
///
/// After a crash, startup undoes the swap if a `.cleaned` file remains (L-25). If only `.swap`
/// files remain, it removes the replaced segments and completes the renames.
///
/// The renames happen in stages, and a power loss may keep only some renames of a stage. Each stage
/// is therefore flushed before the next starts. Startup then finds either all old segments or the
/// complete new one.
pub(crate) fn swap_steps(folder: &Path, old: &[Offset]) -> Vec<SwapStep> {
    let Some(base) = old.first().copied() else {
        return Vec::new();
    };
    let rename = |kind: SegmentFile, base, from: &str, to: &str| {
        let path = |mark| kind.path_with_suffix(folder, base, mark);
        SwapStep::Rename {
            from: path(from),
            to: path(to),
            is_needed: to != DELETED && kind != SegmentFile::TransactionIndex,
        }
    };
    let mut steps = Vec::new();
    steps.extend(CLEANED_KINDS.map(|kind| rename(kind, base, CLEANED, SWAP)));
    steps.extend([SwapStep::SyncFolder, SwapStep::Publish]);
    for replaced in old.iter().copied() {
        // The producer snapshot at `base` is still valid.
        let kinds = SegmentFile::ALL.into_iter();
        let gone = kinds.filter(|k| *k != SegmentFile::ProducerSnapshot || replaced != base);
        steps.extend(gone.map(|kind| rename(kind, replaced, "", DELETED)));
    }
    steps.push(SwapStep::SyncFolder);
    steps.extend(CLEANED_KINDS.map(|kind| rename(kind, base, SWAP, "")));
    steps.push(SwapStep::SyncFolder);
    steps
}

/// Renames a file. Returns false if it is optional and missing.
pub(crate) fn rename(from: &Path, to: &Path, is_needed: bool) -> Result<bool, LogError> {
    match sys::rename(from, to) {
        Ok(()) => Ok(true),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound && !is_needed => Ok(false),
        Err(e) => Err(LogError::io("rename", from, e)),
    }
}

impl Log {
    /// Replaces `old` with `new`, whose `.cleaned` files must be flushed.
    ///
    /// Returns false and does nothing if retention deleted an old segment or the topic is no longer
    /// compacted. After an error, the state on disk is unknown.
    pub(crate) fn replace_segments(
        &self,
        old: &[SegmentId],
        new: Segment,
    ) -> Result<bool, LogError> {
        if !self.begin_swap(old)? {
            return Ok(false);
        }
        let done = self.swap(old, new);
        let mut state = self.state.lock();
        state.cleaning.is_swapping = false;
        self.wake_waiters(&state);
        drop(state);
        done.map(|()| true)
    }

    fn begin_swap(&self, old: &[SegmentId]) -> Result<bool, LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        if !state.config.is_compacted_locally() || !state.segments.has(old) {
            return Ok(false);
        }
        state.cleaning.is_swapping = true;
        Ok(true)
    }

    fn swap(&self, old: &[SegmentId], new: Segment) -> Result<(), LogError> {
        let bases: Vec<Offset> = old.iter().map(|id| id.base_offset).collect();
        let mut deleted = Vec::new();
        for step in swap_steps(&self.folder(), &bases) {
            match step {
                SwapStep::Rename {
                    from,
                    to,
                    is_needed,
                } => {
                    let is_done = self.dir().with_handles_and_space(
                        || !self.is_deleted(),
                        || rename(&from, &to, is_needed),
                    )?;
                    if is_done
                        && to
                            .as_os_str()
                            .as_encoded_bytes()
                            .ends_with(DELETED.as_bytes())
                    {
                        deleted.push(to);
                    }
                }
                SwapStep::SyncFolder => self.sync_names()?,
                SwapStep::Publish => self.publish(old, new.clone())?,
            }
        }
        let delay_ms = {
            let mut state = self.state.lock();
            if let Some(segment) = state.segments.at_mut(new.base_offset) {
                segment.has_swap_suffix = false;
            }
            state.config.file_delete_delay_ms
        };
        self.evict_files(|base| bases.contains(&base));
        self.dir().janitor.add(Task::RemoveFiles(deleted), delay_ms);
        Ok(())
    }

    /// Flushes the directory. Waits for a file handle, because a partial swap cannot be undone.
    fn sync_names(&self) -> Result<(), LogError> {
        self.dir()
            .with_handles(|| self.names().flush_folder(&self.dir().files))
    }

    fn publish(&self, old: &[SegmentId], mut new: Segment) -> Result<(), LogError> {
        let end = {
            let mut state = self.state.lock();
            self.check_open(&state)?;
            state.cleaning.swaps += 1;
            new.incarnation = state.cleaning.swaps;
            new.has_swap_suffix = true;
            let base = new.base_offset;
            if !state.segments.replace(old, new) {
                let reason = "segments were removed during a swap";
                return Err(LogError::corrupt(&*self.folder(), reason));
            }
            self.dir().note_change();
            let next = state.segments.floor(base).and_then(|(_, next)| next);
            next.unwrap_or(base)
        };
        // Evict the cleaned range from memory. Otherwise a consumer could read aborted records that
        // the transaction index no longer lists (F-31).
        self.tail.drop_below(end, &self.dir().tail);
        Ok(())
    }

    /// Opens a file of a sealed segment. Also fails with [`LogError::is_not_found`] if the segment
    /// was replaced: see [`Log::is_replaced`].
    pub(crate) fn open_segment_file(
        &self,
        segment: SegmentId,
        kind: SegmentFile,
    ) -> Result<std::sync::Arc<fs::File>, LogError> {
        let key = self.file_key(segment, kind);
        let files = &self.dir().files;
        files.with_eviction(|| {
            if let Some(file) = files.get(key) {
                return Ok(file);
            }
            let _paths = self.hold_paths();
            let file = self.open_by_name(segment, kind, self.has_swap_suffix(segment))?;
            // After a move, nothing would remove this file from the old directory's cache.
            if key != self.file_key(segment, kind) || !std::ptr::eq(files, &self.dir().files) {
                return Ok(file.into());
            }
            Ok(files.put(key, file))
        })
    }

    /// Opens a segment file. Tries the `.swap` name first if `has_swap_suffix` is set. Works even
    /// if the swap has completed since the caller read that flag.
    fn open_by_name(
        &self,
        segment: SegmentId,
        kind: SegmentFile,
        has_swap_suffix: bool,
    ) -> Result<fs::File, LogError> {
        let path = kind.path(&self.folder(), segment.base_offset);
        let fail = |e| LogError::io("open", path.clone(), e);
        if has_swap_suffix {
            let swap = kind.path_with_suffix(&self.folder(), segment.base_offset, SWAP);
            match sys::open(&swap, false) {
                // Check again: the file could belong to the next swap, which is not published yet.
                Ok(file) if self.has_swap_suffix(segment) => return Ok(file),
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(fail(e)),
                _ => {} // already renamed to its final name
            }
        }
        let file = sys::open(&path, false).map_err(fail)?;
        if self.is_replaced(segment) {
            return Err(fail(std::io::ErrorKind::NotFound.into()));
        }
        Ok(file)
    }

    fn has_swap_suffix(&self, segment: SegmentId) -> bool {
        let mut state = self.state.lock();
        let found = state.segments.at_mut(segment.base_offset);
        found.is_some_and(|s| s.id() == segment && s.has_swap_suffix)
    }

    /// Returns true if the cleaner has replaced this segment.
    pub(crate) fn is_replaced(&self, segment: SegmentId) -> bool {
        let state = self.state.lock();
        let found = state.segments.floor(segment.base_offset);
        state.status == Status::Open && found.is_some_and(|(s, _)| s.id() != segment)
    }
}

#[cfg(test)]
mod tests;
