//! Deletes the segments that local retention has expired (L-5, L-30…L-33, S-20).

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::{ArrivalGrace, Offset};

use crate::error::LogError;
use crate::invariants::Removal;
use crate::janitor::Task;
use crate::local_log::{LocalLog, LogState, Status};
use crate::log::start::LogStart;
use crate::replay::{self, Extent};
use crate::retention::{self, LogFacts, SegmentFacts};
use crate::segment::{Segment, SegmentFile};
use crate::swap_steps::DELETED;
use crate::tombstones::Tombstones;
use crate::{producer_snapshot, sys};

/// The result of a local retention pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RetentionOutcome {
    /// Number of deleted segments.
    pub deleted_segments: usize,
    /// Their size in bytes.
    pub deleted_bytes: u64,
    /// The active segment was sealed so that it can be uploaded (L-5), or can expire (H-16).
    pub rolled: bool,
    /// Log start offset afterwards.
    pub log_start_offset: Offset,
    /// Local log start offset afterwards.
    pub local_log_start_offset: Offset,
}

/// The kind of a retention pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// May roll the active segment.
    Full,
    Sealed,
    /// Like `Sealed`, but ignores the local retention of a tiered log.
    Forced,
}

/// Deletes the oldest local segments of a log.
#[derive(Debug)]
pub struct LogRetention {
    local: Arc<LocalLog>,
    start: Arc<LogStart>,
    tombstones: Arc<Tombstones>,
    /// Segments whose files could not be renamed. The next pass retries them.
    failed_deletions: Mutex<Vec<Segment>>,
    grace: Mutex<ArrivalGrace>,
}

impl LogRetention {
    pub(crate) fn new(
        local: Arc<LocalLog>,
        start: Arc<LogStart>,
        tombstones: Arc<Tombstones>,
    ) -> Self {
        Self {
            local,
            start,
            tombstones,
            failed_deletions: Mutex::default(),
            grace: Mutex::default(),
        }
    }

    /// Takes the exceptions from the grace after an arrival (H-16). The log's settings have its window.
    pub fn set_grace(&self, grace: ArrivalGrace) {
        *self.grace.lock() = grace;
    }

    /// Runs one pass of local retention. A tiered log only deletes segments up to
    /// `highest_offset_in_remote_storage` (inclusive). Pass only an offset whose upload is
    /// committed in a manifest (S-20).
    ///
    /// Blocks, because it waits for the writer and writes checkpoints.
    pub fn apply(
        &self,
        now_ms: i64,
        highest_offset_in_remote_storage: Option<Offset>,
    ) -> Result<RetentionOutcome, LogError> {
        self.retain(now_ms, highest_offset_in_remote_storage, Pass::Full)
    }

    /// Like [`LogRetention::apply`], but never rolls the active segment of a tiered log (L-5). Use
    /// it for frequent passes, which would otherwise create small segments.
    pub fn apply_to_sealed(
        &self,
        now_ms: i64,
        highest_offset_in_remote_storage: Option<Offset>,
    ) -> Result<RetentionOutcome, LogError> {
        self.retain(now_ms, highest_offset_in_remote_storage, Pass::Sealed)
    }

    /// Deletes a tiered log's sealed segments below `end`, regardless of the local retention. Their
    /// records are lost unless they are in the bucket. The log start offset does not change.
    pub fn delete_local_below(
        &self,
        end: Offset,
        now_ms: i64,
    ) -> Result<RetentionOutcome, LogError> {
        self.retain(now_ms, Some(end - 1), Pass::Forced)
    }

    fn retain(
        &self,
        now_ms: i64,
        highest_offset_in_remote_storage: Option<Offset>,
        pass: Pass,
    ) -> Result<RetentionOutcome, LogError> {
        let mut outcome = RetentionOutcome::default();
        let tiered_end =
            highest_offset_in_remote_storage.map_or(0, |offset| offset.saturating_add(1));
        let _only_pass = self.local.lock_segments();
        let (failed_deletions, folder) = {
            let mut state = self.local.lock_state();
            self.local.check_open(&state)?;
            let mut failed_deletions = std::mem::take(&mut *self.failed_deletions.lock());
            failed_deletions.sort_unstable_by_key(|s| s.base_offset);
            (failed_deletions, self.local.use_folder_locked(&mut state))
        };
        self.remove(failed_deletions, &mut outcome)?;
        drop(folder);
        // Only detach the segments under the lock. Their files are renamed later, because that may
        // need a flush.
        let (removed, _folder) = {
            let mut state = self.local.lock_state();
            self.local.check_open(&state)?;
            let mut plan = self.plan(&state, now_ms, highest_offset_in_remote_storage, pass);
            if state.cleaning().is_swapping {
                plan.delete = 0; // leave these segments to the next pass
            }
            outcome.rolled = pass == Pass::Full
                && plan.roll_active
                && self.local.roll_if_not_empty(&mut state, now_ms);
            let removed = if plan.delete == state.segments().len() {
                // L-5: all segments are due, so first roll a new, empty one.
                self.local.roll_if_not_empty(&mut state, now_ms);
                let base = state.segments().active().base_offset;
                self.local.wait_until(&mut state, |s| {
                    s.status() != Status::Open
                        || s.queue().is_waiting_for_space
                        || s.writer_base() >= base
                })?;
                self.local.check_open(&state)?;
                // Count again: segments may have been removed, merged or added while the lock was
                // released.
                let ends = state.segments().iter().skip(1).map(|s| s.base_offset);
                // On a full disk, the writer may not have completed the roll.
                let due = ends
                    .take_while(|end| *end <= base.min(state.writer_base()))
                    .count();
                // If a swap or the tiering has started, leave the segments to the next pass.
                let due = if state.cleaning().is_swapping || state.config().remote {
                    0
                } else {
                    due
                };
                self.detach_segments(&mut state, due, tiered_end, pass)?
            } else {
                self.detach_segments(&mut state, plan.delete, tiered_end, pass)?
            };
            (removed, self.local.use_folder_locked(&mut state))
        };
        outcome.log_start_offset = self.local.offsets.log_start();
        outcome.local_log_start_offset = self.local.offsets.local_log_start();
        self.remove(removed, &mut outcome)?;
        Ok(outcome)
    }

    /// Schedules the files of removed segments for deletion. On error, the next pass retries.
    fn remove(
        &self,
        segments: Vec<Segment>,
        outcome: &mut RetentionOutcome,
    ) -> Result<(), LogError> {
        if segments.is_empty() {
            return Ok(());
        }
        if let Err(error) = self.mark_deleted(&segments) {
            self.failed_deletions.lock().extend(segments);
            return Err(error);
        }
        outcome.deleted_segments += segments.len();
        outcome.deleted_bytes += segments.iter().map(|s| s.size).sum::<u64>();
        Ok(())
    }

    fn plan(
        &self,
        state: &LogState,
        now_ms: i64,
        highest_offset_in_remote_storage: Option<Offset>,
        pass: Pass,
    ) -> retention::RetentionPlan {
        let offsets = self.local.offsets.view();
        let active = state.segments().active().base_offset;
        let facts = state
            .segments()
            .with_ends(offsets.log_end)
            .map(|(s, next_offset)| SegmentFacts {
                next_offset,
                size: s.size,
                largest_timestamp: s.largest_timestamp(),
                modified_ms: s.modified_ms,
                first_append_ms: s.first_append_ms,
                is_active: s.base_offset == active,
            });
        let facts: Vec<_> = facts.collect();
        let mut log = LogFacts {
            // Unless the segments are tiered, their deletion would make a hidden start final.
            log_start: match state.config().tiers_before_deletion() {
                true => offsets.log_start,
                false => self.start.stored_offset(),
            },
            high_watermark: offsets.high_watermark.min(offsets.written_end),
            highest_offset_in_remote_storage,
            grace: *self.grace.lock(),
        };
        let mut config = state.config().clone();
        // K-4: the chain may have records whose tombstones this log lacks. Only the whole log can replace it.
        let tiered_end =
            highest_offset_in_remote_storage.map_or(0, |offset| offset.saturating_add(1));
        if config.compact
            && self.tombstones.removed_end() > tiered_end
            && !self.start.depends_on_bucket()
        {
            log.highest_offset_in_remote_storage = None;
        }
        if pass == Pass::Forced {
            if !config.remote {
                return retention::RetentionPlan::default();
            }
            // Copies can also leave a log whose uploads have stopped.
            config.remote_copy_disabled = false;
        }
        if self.local.dir().reserve.is_full() || pass == Pass::Forced {
            // Free space by deleting the segments that are already in the bucket.
            config.local_retention_ms = 0;
            config.local_retention_bytes = 0;
        }
        if config.remote && config.remote_copy_disabled && self.start.depends_on_bucket() {
            // A deletion here would take the older records in the bucket with it, whatever their age.
            config.retention_ms = -1;
        }
        let mut plan = retention::plan(facts.into_iter(), &log, &config, now_ms);
        // The writer may still be writing a rolled segment.
        let at_writer = state
            .segments()
            .iter()
            .take_while(|s| s.base_offset < state.writer_base())
            .count();
        if plan.delete > at_writer && at_writer + 1 < state.segments().len() {
            plan.delete = at_writer;
        }
        plan
    }

    /// Removes the first `count` segments from the log, and advances the start offsets (L-32).
    fn detach_segments(
        &self,
        state: &mut LogState,
        count: usize,
        tiered_end: Offset,
        pass: Pass,
    ) -> Result<Vec<Segment>, LogError> {
        if count == 0 {
            return Ok(Vec::new());
        }
        let first_kept = state.segments().iter().nth(count).map(|s| s.base_offset);
        let Some(first_kept) = first_kept else {
            return Ok(Vec::new());
        };
        let is_copy = state.config().tiers_before_deletion() || pass == Pass::Forced;
        let offsets = self.local.offsets.view();
        let limits = Removal {
            high_watermark: offsets.high_watermark,
            first_untiered: is_copy.then(|| tiered_end.max(offsets.log_start)),
        };
        let removed = state.remove_below(first_kept, &limits);
        let removed = removed.map_err(|violation| self.local.halt(state, &violation))?;
        if is_copy {
            self.start.raise_local_log_start(first_kept);
        } else {
            self.start.raise_log_start(state, first_kept);
        }
        self.local.dir().note_change();
        Ok(removed)
    }

    /// Rebuilds the snapshot at the `end` of `segments` if a power loss has destroyed it.
    fn repair_snapshot(&self, segments: &[Segment], end: Offset) -> Result<(), LogError> {
        let (path, None) = replay::read_snapshot(&self.local.folder(), end)? else {
            return Ok(());
        };
        let ends = segments.iter().skip(1).map(|s| s.base_offset).chain([end]);
        let extents: Vec<_> = segments
            .iter()
            .zip(ends)
            .map(|(segment, end)| Extent::of(segment, end))
            .collect();
        let producers = replay::producers_before(&self.local.folder(), &extents, end)?;
        sys::replace_file(&path, &producer_snapshot::encode(&producers), true)
    }

    /// Renames the files of `segments` and schedules their removal (L-32).
    fn mark_deleted(&self, segments: &[Segment]) -> Result<(), LogError> {
        let (is_remote, delay_ms, first_kept) = {
            let state = self.local.lock_state();
            let config = state.config();
            let first_kept = state.segments().first_base();
            (config.remote, config.file_delete_delay_ms, first_kept)
        };
        if is_remote {
            // L-26: without this checkpoint, recovery would take the first local segment as the
            // start of the whole log.
            self.start.write_checkpoint()?;
        } else if self.start.may_be_checkpointed() {
            // Recovery would take an outdated start for the start of tiered records.
            match self.start.write_checkpoint() {
                Err(error) if error.is_disk_full() => {} // the deletion frees space
                written => written?,
            }
        }
        if let Err(error) = self.repair_snapshot(segments, first_kept) {
            tracing::warn!(partition = %self.local.partition, %error, once = tracing::field::Empty, "cannot rebuild a lost producer snapshot: a restart may forget idle producers");
        }
        // P-60: flush the snapshot first. Once a producer's batches are deleted, its state can only
        // be recovered from the snapshot.
        self.local.files.flush_if_exists(
            &SegmentFile::ProducerSnapshot.path(&self.local.folder(), first_kept),
        )?;
        let mut paths = Vec::new();
        for segment in segments {
            for kind in SegmentFile::ALL {
                let path = kind.path(&self.local.folder(), segment.base_offset);
                let target =
                    kind.path_with_suffix(&self.local.folder(), segment.base_offset, DELETED);
                match sys::rename(&path, &target) {
                    Ok(()) => paths.push(target),
                    Err(e) if e.kind() == std::io::ErrorKind::NotFound => {
                        // An earlier pass may have renamed the file and then failed.
                        paths.extend(target.try_exists().unwrap_or(false).then_some(target));
                    }
                    Err(e) => return Err(LogError::io("rename", path, e)),
                }
            }
        }
        self.local.files.flush_folder()?;
        let bases: Vec<Offset> = segments.iter().map(|s| s.base_offset).collect();
        let is_deleted = |base| bases.binary_search(&base).is_ok();
        {
            // The deletion is durable now. Until here, the log start offset had to stay in the
            // checkpoint, because a power loss could have brought the segments back.
            let mut state = self.local.lock_state();
            state.end_deletions(is_deleted);
            self.local.dir().note_change();
        }
        self.local.files.evict(is_deleted);
        self.local
            .dir()
            .janitor
            .add(Task::RemoveFiles(paths), delay_ms);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
