//! Truncates the records that a follower's leader lacks, and saves the committed ones first. Rules: H-5.
//!
//! **Crash safety**: a truncation first durably lowers the recovery point. It then removes
//! segments, newest first, and finally truncates one file. A crash therefore leaves a prefix of the
//! old log, which the next startup checks from the recovery point. An error during these steps
//! takes the log directory offline.
//!
//! New records then reuse the offsets, and may reach the disk before other changes do. So the
//! truncation first makes lowered checkpoints and the removal of producer snapshots durable. Indexes
//! and leader epochs need no flush, because recovery checks them against the batches.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use strandline_types::Offset;

use crate::error::LogError;
use crate::folder_names::marked_name;
use crate::loader::{self, LoadRequest};
use crate::local_log::{Loaded, LocalLog, LogState, Status};
use crate::log::flusher::LogFlusher;
use crate::log::start::LogStart;
use crate::log_parts::LogParts;
use crate::scan::BatchWalk;
use crate::segment::SegmentFile;
use crate::stop_summary::StopSummary;
use crate::{partition_metadata, replay, sys};

/// A truncation waits for this much free space, because it writes indexes and checkpoints.
const TRUNCATION_BYTES: u64 = 256 << 10;

/// Buffer size for reading batch headers.
const WINDOW_BYTES: usize = 4096;

/// The position at which to truncate.
struct TruncationPoint {
    /// Base offset of the segment that becomes the last one.
    base: Offset,
    /// Bytes to keep in that segment.
    position: u64,
    /// Base offsets of the segments after it.
    later: Vec<Offset>,
}

/// Removes records from the end of a log.
#[derive(Debug)]
pub struct LogTruncator {
    local: Arc<LocalLog>,
    start: Arc<LogStart>,
    flusher: Arc<LogFlusher>,
}

impl LogTruncator {
    pub(crate) fn new(
        local: Arc<LocalLog>,
        start: Arc<LogStart>,
        flusher: Arc<LogFlusher>,
    ) -> Self {
        Self {
            local,
            start,
            flusher,
        }
    }

    /// Removes the batch that holds `offset` and all later batches. Returns the new log end offset.
    /// Blocks on disk I/O, and reads and appends fail until it returns.
    ///
    /// Fails and leaves the log unchanged if `offset` is below the local log start offset, the disk
    /// is full, or a batch at that position is corrupt. I/O errors take the log directory offline.
    pub fn truncate_to(&self, offset: Offset) -> Result<Offset, LogError> {
        // Another program may have taken the released reserve. A failure halfway would cost the directory.
        let has_no_room = crate::reserve::space(&self.local.dir().path)
            .is_some_and(|(_, free)| free < TRUNCATION_BYTES);
        let _no_retention = self.local.lock_segments();
        let _folder = {
            let mut state = self.local.lock_state();
            self.local.check_open(&state)?;
            let offsets = self.local.offsets.view();
            if offset >= offsets.log_end {
                return Ok(offsets.log_end);
            }
            if offset < offsets.local_log_start {
                return Err(offsets.out_of_range(offset));
            }
            self.local.wait_until(&mut state, |s| {
                let is_idle = s.queue().is_done();
                s.status() != Status::Open || s.queue().is_waiting_for_space || is_idle
            })?;
            self.local.check_open(&state)?;
            if state.queue().is_waiting_for_space || has_no_room {
                return Err(LogError::DiskFull(Arc::clone(&self.local.dir().path)));
            }
            state.set_status(Status::Truncating);
            // Wait for cleaner rounds and flushes that still use the files. A round stops as soon
            // as it sees the new status.
            if let Err(fault) = self.local.wait_until(&mut state, |s| s.folder_users() == 0) {
                state.set_status(Status::Open);
                return Err(fault);
            }
            self.local.use_folder_locked(&mut state)
        };
        let cut = self.find_truncation_point(offset);
        let is_damaged = matches!(cut, Err(LogError::Corrupt { .. }));
        let parts = cut.and_then(|cut| self.truncate_files(offset, &cut));
        let truncated = parts.and_then(|parts| self.install_durably(parts));
        if let Err(error) = &truncated
            && !is_damaged
            && !matches!(error, LogError::Closed)
        {
            // Do not hold the lock here: `fail` locks every log, including this one.
            self.local.dir().fail(error.clone());
        }
        let mut state = self.local.lock_state();
        state.set_status(Status::Open);
        self.local.wake_waiters(&state);
        self.local.renew_resume_point(&state);
        let flush_ms = state.config().flush_ms;
        drop(state);
        // Reschedule, because flushes are skipped during a truncation.
        self.flusher.schedule_flush(flush_ms);
        truncated
    }

    /// Saves the segments with records from `from` on, and returns their new directory. The log stays
    /// as it is. The caller must not append, and may then truncate the log at `truncated_at`. Blocks.
    ///
    /// The directory is built under a name that startup removes, and renamed once it is flushed.
    pub fn copy_aside(&self, from: Offset, truncated_at: Offset) -> Result<PathBuf, LogError> {
        let _no_retention = self.local.lock_segments();
        self.flusher.flush_appended()?;
        let _folder = self.local.use_folder()?;
        let segments: Vec<_> = {
            let state = self.local.lock_state();
            let ends = state.segments().with_ends(self.local.offsets.log_end());
            let wanted = ends.filter(|(_, end)| *end > from);
            wanted
                .map(|(segment, end)| segment.base_offset..end)
                .collect()
        };
        let marked = |mark| {
            self.local
                .dir()
                .path
                .join(marked_name(&self.local.partition, mark))
        };
        let draft = marked("delete");
        let target = marked("stray");
        let saved = (|| {
            sys::create_dir(&draft).map_err(|e| LogError::io("create", &*draft, e))?;
            partition_metadata::write(&draft, self.local.topic_id)?;
            sys::sync_path(&draft.join(partition_metadata::FILE_NAME))?;
            for (at, offsets) in segments.iter().enumerate() {
                // A link needs no space, but would share later changes of the file.
                let may_change = at + 1 == segments.len()
                    || (offsets.start..=offsets.end).contains(&truncated_at);
                let path = |folder| SegmentFile::Log.path(folder, offsets.start);
                save(&path(&self.local.folder()), &path(&draft), may_change)?;
            }
            sys::sync_folder(&draft)?;
            sys::rename(&draft, &target).map_err(|e| LogError::io("rename", &*draft, e))?;
            sys::sync_parent(&target)
        })();
        if saved.is_err() {
            // If this fails, the next startup removes the directory.
            let _ = sys::remove_dir_all(&draft);
        }
        saved.map(|()| target)
    }

    fn truncate_files(&self, offset: Offset, cut: &TruncationPoint) -> Result<LogParts, LogError> {
        let TruncationPoint {
            base,
            position,
            later,
        } = cut;
        self.local.forget_resume_point()?;
        if offset < self.local.offsets.recovery_point() {
            self.local.offsets.flushed(offset.min(*base));
            self.local.dir().note_change();
            self.local.dir().write_recovery_checkpoint()?;
        }
        self.local.tail.clear(&self.local.dir().tail);
        loader::remove_segments(&self.local.folder(), later)?;
        // Removing the indexes makes the loader scan the segment and rebuild them.
        for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
            sys::remove_if_exists(&kind.path(&self.local.folder(), *base))?;
        }
        loader::truncate_segment(&self.local.folder(), *base, *position)?;
        let (config, cleaned_to) = {
            let state = self.local.lock_state();
            (state.config().clone(), state.cleaning().cleaned_to)
        };
        let parts = loader::load(LoadRequest {
            partition: self.local.partition.clone(),
            topic_id: self.local.topic_id,
            folder: self.local.folder(),
            config,
            // The process did not crash, so no written data is missing.
            is_clean: true,
            power_was_lost: false,
            // The replica stays in the ISR, so the loader must not remove any further records.
            may_truncate: false,
            is_strict: false,
            stop_summary: &StopSummary::default(),
            resume_point: None,
            recovery_point: self.local.offsets.recovery_point(),
            is_recovery_point_known: true,
            log_start: Some(self.start.stored_offset()),
            high_watermark: Some(self.local.offsets.high_watermark()),
            cleaned_to: cleaned_to.map(|to| to.min(offset)),
            recovered: &AtomicUsize::default(),
        })?;
        self.local.files.entries().epochs_written();
        Ok(parts)
    }

    fn find_truncation_point(&self, offset: Offset) -> Result<TruncationPoint, LogError> {
        let extents = self.local.extents();
        let at = extents.partition_point(|extent| extent.base <= offset);
        let (kept, later) = extents.split_at(at);
        let Some(extent) = kept.last() else {
            return Err(LogError::corrupt(
                &*self.local.folder(),
                "no segment holds the offset",
            ));
        };
        let path = SegmentFile::Log.path(&self.local.folder(), extent.base);
        let file = sys::open(&path, false).map_err(|e| LogError::io("read", &path, e))?;
        let begin = replay::index_position(&self.local.folder(), extent, offset, &file);
        let mut walk = BatchWalk::new(&file, begin, extent.size, WINDOW_BYTES);
        let position = loop {
            match walk.next() {
                Ok(Some(batch)) if batch.header.last_offset() < offset => {}
                Ok(Some(batch)) => break batch.position,
                Ok(None) => break extent.size,
                Err(error) => return Err(error.in_file(path)),
            }
        };
        Ok(TruncationPoint {
            base: extent.base,
            position,
            later: later.iter().map(|extent| extent.base).collect(),
        })
    }

    /// Installs the reloaded state, and writes the checkpoints if one of their offsets fell.
    fn install_durably(&self, parts: LogParts) -> Result<Offset, LogError> {
        let mut state = self.local.lock_state();
        let has_fallen = parts.offsets.high_watermark < self.local.offsets.high_watermark()
            || parts.recovery_point < self.local.offsets.recovery_point()
            || parts.cleaned_to < state.cleaning().cleaned_to;
        let end = self.install(&mut state, parts)?;
        drop(state);
        if has_fallen {
            self.local.dir().write_checkpoints()?;
        }
        Ok(end)
    }

    /// Replaces the in-memory state with the reloaded state. Returns the log end offset.
    fn install(&self, state: &mut LogState, parts: LogParts) -> Result<Offset, LogError> {
        let LogParts {
            segments,
            mut producers,
            epochs,
            mut offsets,
            recovery_point,
            cleaned_to,
            ..
        } = parts;
        offsets.last_stable = producers.last_stable_offset(offsets.high_watermark);
        self.local.files.evict_all();
        let loaded = Loaded {
            segments,
            producers,
            epochs,
            cleaned_to,
        };
        state
            .reload(loaded, offsets.log_end)
            .map_err(|violation| self.local.halt(state, &violation))?;
        self.local.offsets.truncated(&offsets, recovery_point);
        self.local
            .tail
            .set_written_end(offsets.written_end, &self.local.dir().tail);
        self.local.dir().note_change();
        Ok(offsets.log_end)
    }
}

fn save(from: &Path, to: &Path, must_copy: bool) -> Result<(), LogError> {
    if must_copy || fs::hard_link(from, to).is_err() {
        fs::copy(from, to).map_err(|e| LogError::io("copy", from, e))?;
    }
    sys::sync_path(to)
}
