//! Follower operations: appending the leader's batches and truncating divergent records.
//!
//! **Crash safety**: a truncation first durably lowers the recovery point. It then removes
//! segments, newest first, and finally truncates one file. A crash therefore leaves a prefix of the
//! old log, which the next startup checks from the recovery point. An error during these steps
//! takes the log directory offline.
//!
//! New records then reuse the offsets, and may reach the disk before other changes do. So the
//! truncation first makes lowered checkpoints and the removal of producer snapshots durable. Indexes
//! and leader epochs need no flush, because recovery checks them against the batches.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use strandline_records::{Batch, EndTransactionMarker};
use strandline_types::{LeaderEpoch, Offset};

use super::append::{Appended, DETACH_BELOW_BYTES};
use super::{Log, LogParts, Status};
use crate::error::{AppendError, LogError};
use crate::loader::{self, LoadRequest};
use crate::replay::{self, Extent};
use crate::reserve::Urgency;
use crate::scan::BatchWalk;
use crate::segment::SegmentFile;
use crate::stop_summary::StopSummary;
use crate::sys;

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

impl Log {
    /// Appends a batch with the leader's offsets and epoch. Fails without appending if the batch is
    /// corrupt or starts below the log end offset.
    pub fn append_as_follower(
        &self,
        mut batch: Batch,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        batch.verify_crc()?;
        if batch.body().len() < DETACH_BELOW_BYTES {
            batch.detach_body();
        }
        let header = batch.header();
        let marker = if header.attributes.is_control() {
            EndTransactionMarker::of_batch(&batch)?
        } else {
            None
        };
        let dir;
        let appended = {
            let mut state = self.state.lock();
            // Load it once, and under the lock, which a move also takes.
            dir = self.dir();
            self.check_open_in(&dir, &state)?;
            dir.check_room(|| {
                // The marker comes after the leader's other records.
                let is_awaited = state.producers.open_transactions().count > 0;
                self.urgency_of(&header)
                    .or(is_awaited.then_some(Urgency::Progress))
            })?;
            let end = self.log_end_offset();
            if header.last_offset_delta < 0 || header.base_offset < end {
                let base = header.base_offset;
                return Err(AppendError::InvalidBatch(format!(
                    "the leader's batch begins at offset {base}, but the log ends at {end}"
                )));
            }
            self.append_locked(&dir, &mut state, batch, &header, marker, now_ms)
        };
        dir.tail.enforce();
        Ok(appended)
    }

    /// Ends the leadership of `epoch`. Appends with this or an earlier epoch are then rejected.
    pub fn end_leadership(&self, epoch: LeaderEpoch) {
        let mut state = self.state.lock();
        state.min_leader_epoch = state.min_leader_epoch.max(epoch.saturating_add(1));
    }

    /// Removes the batch that holds `offset` and all later batches. Returns the new log end offset.
    /// Blocks on disk I/O, and reads and appends fail until it returns.
    ///
    /// Fails and leaves the log unchanged if `offset` is below the local log start offset, the disk
    /// is full, or a batch at that position is corrupt. I/O errors take the log directory offline.
    pub fn truncate_to(&self, offset: Offset) -> Result<Offset, LogError> {
        // Another program may have taken the released reserve. A failure halfway would cost the directory.
        let has_no_room = crate::reserve::space(&self.dir().path)
            .is_some_and(|(_, free)| free < TRUNCATION_BYTES);
        let _no_retention = self.retention_lock.lock();
        let _folder = {
            let mut state = self.state.lock();
            self.check_open(&state)?;
            let offsets = self.offsets.view();
            if offset >= offsets.log_end {
                return Ok(offsets.log_end);
            }
            if offset < offsets.local_log_start {
                return Err(offsets.out_of_range(offset));
            }
            self.wait_until(&mut state, |s| {
                let is_idle = s.queue.is_done();
                s.status != Status::Open || s.queue.is_waiting_for_space || is_idle
            })?;
            self.check_open(&state)?;
            if state.queue.is_waiting_for_space || has_no_room {
                return Err(LogError::DiskFull(Arc::clone(&self.dir().path)));
            }
            state.status = Status::Truncating;
            // Wait for cleaner rounds and flushes that still use the files. A round stops as soon
            // as it sees the new status.
            if let Err(fault) = self.wait_until(&mut state, |s| s.folder_users == 0) {
                state.status = Status::Open;
                return Err(fault);
            }
            self.use_folder_locked(&mut state)
        };
        let cut = self.find_truncation_point(offset);
        let is_damaged = matches!(cut, Err(LogError::Corrupt { .. }));
        let parts = cut.and_then(|cut| self.truncate_files(offset, &cut));
        let truncated = parts.and_then(|parts| self.install_durably(parts));
        if let Err(error) = &truncated
            && !is_damaged
        {
            // Do not hold the lock here: `fail` locks every log, including this one.
            self.dir().fail(error.clone());
        }
        let mut state = self.state.lock();
        state.status = Status::Open;
        self.wake_waiters(&state);
        let flush_ms = state.config.flush_ms;
        drop(state);
        // Reschedule, because flushes are skipped during a truncation.
        self.schedule_flush(flush_ms);
        truncated
    }

    fn truncate_files(&self, offset: Offset, cut: &TruncationPoint) -> Result<LogParts, LogError> {
        let TruncationPoint {
            base,
            position,
            later,
        } = cut;
        if offset < self.recovery_point() {
            self.offsets.flushed(offset.min(*base));
            self.dir().note_change();
            self.persist_recovery_point()?;
        }
        self.tail.clear(&self.dir().tail);
        loader::remove_segments(&self.folder(), later)?;
        // Removing the indexes makes the loader scan the segment and rebuild them.
        for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
            sys::remove_if_exists(&kind.path(&self.folder(), *base))?;
        }
        loader::truncate_segment(&self.folder(), *base, *position)?;
        let (config, cleaned_to) = {
            let state = self.state.lock();
            (state.config.clone(), state.cleaning.cleaned_to)
        };
        let parts = loader::load(LoadRequest {
            partition: self.partition.clone(),
            topic_id: self.topic_id,
            folder: self.folder(),
            config,
            // The process did not crash, so no written data is missing.
            is_clean: true,
            power_was_lost: false,
            // The replica stays in the ISR, so the loader must not remove any further records.
            may_truncate: false,
            is_strict: false,
            stop_summary: &StopSummary::default(),
            recovery_point: self.recovery_point(),
            is_recovery_point_known: true,
            log_start: Some(self.stored_start_offset()),
            high_watermark: Some(self.high_watermark()),
            cleaned_to: cleaned_to.map(|to| to.min(offset)),
            recovered: &AtomicUsize::default(),
        })?;
        self.names().epochs_written();
        Ok(parts)
    }

    fn find_truncation_point(&self, offset: Offset) -> Result<TruncationPoint, LogError> {
        let extents: Vec<Extent> = {
            let state = self.state.lock();
            let ends = state.segments.with_ends(self.log_end_offset());
            ends.map(Extent::of).collect()
        };
        let at = extents.partition_point(|extent| extent.base <= offset);
        let (kept, later) = extents.split_at(at);
        let Some(extent) = kept.last() else {
            return Err(LogError::corrupt(
                &*self.folder(),
                "no segment holds the offset",
            ));
        };
        let path = SegmentFile::Log.path(&self.folder(), extent.base);
        let file = sys::open(&path, false).map_err(|e| LogError::io("read", &path, e))?;
        let begin = replay::index_position(&self.folder(), extent, offset, &file);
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
        let mut state = self.state.lock();
        let has_fallen = parts.offsets.high_watermark < self.high_watermark()
            || parts.recovery_point < self.recovery_point()
            || parts.cleaned_to < state.cleaning.cleaned_to;
        let end = self.install(&mut state, parts);
        drop(state);
        if has_fallen {
            self.dir().write_checkpoints()?;
        }
        Ok(end)
    }

    /// Replaces the in-memory state with the reloaded state. Returns the log end offset.
    fn install(&self, state: &mut super::LogState, parts: LogParts) -> Offset {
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
        state.writer_base = segments.active().base_offset;
        self.evict_all_files();
        state.segments = segments;
        state.producers = producers;
        state.epochs = epochs;
        state.cleaning.cleaned_to = cleaned_to;
        state.unwritten_aborts.clear();
        state.is_changed = true;
        self.offsets.truncated(&offsets, recovery_point);
        self.tail
            .set_written_end(offsets.written_end, &self.dir().tail);
        self.dir().note_change();
        offsets.log_end
    }
}
