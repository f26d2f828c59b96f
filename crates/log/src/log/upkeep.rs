//! Segment rolling, DeleteRecords and local retention (L-5, L-30…L-33, S-20).

use strandline_types::Offset;

use super::replace::DELETED;
use super::{Log, LogState, Status};
use crate::error::LogError;
use crate::janitor::Task;
use crate::leader_epochs::LeaderEpochs;
use crate::producer_snapshot;
use crate::replay::{self, Extent};
use crate::retention::{self, LogFacts, SegmentFacts};
use crate::segment::{Segment, SegmentFile};
use crate::sys;

/// The result of a local retention pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RetentionOutcome {
    /// Number of deleted segments.
    pub deleted_segments: usize,
    /// Their size in bytes.
    pub deleted_bytes: u64,
    /// The active segment was sealed so that it can be uploaded (L-5).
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

impl Log {
    /// Rolls the active segment unless it is empty. Returns true if it rolled.
    pub fn roll(&self, now_ms: i64) -> Result<bool, LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        Ok(self.roll_if_not_empty(&mut state, now_ms))
    }

    /// Rolls the active segment if it has records below `offset`. Returns true if it rolled.
    pub fn roll_below(&self, offset: Offset, now_ms: i64) -> Result<bool, LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        let is_due = state.segments.active().base_offset < offset;
        Ok(is_due && self.roll_if_not_empty(&mut state, now_ms))
    }

    pub(super) fn roll_if_not_empty(&self, state: &mut LogState, now_ms: i64) -> bool {
        let due = state.segments.active().size > 0;
        if due {
            self.roll_locked(state, self.log_end_offset(), now_ms);
        }
        due
    }

    /// Raises the log start offset to `offset` for DeleteRecords and returns the new value. Never
    /// lowers it. Retention removes the files later.
    ///
    /// Fails if `offset` is negative or above the high watermark.
    pub fn delete_records_to(&self, offset: Offset) -> Result<Offset, LogError> {
        let offsets = self.offsets.view();
        if offset > offsets.high_watermark || offset < 0 {
            return Err(offsets.out_of_range(offset));
        }
        self.set_log_start_offset(offset)
    }

    /// Raises the log start offset to follow remote retention or the leader, and returns the new
    /// value. Also raises the local log start offset if necessary. Never lowers either.
    pub fn set_log_start_offset(&self, offset: Offset) -> Result<Offset, LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        self.raise_log_start(&mut state, offset.min(self.log_end_offset()));
        Ok(self.log_start_offset())
    }

    /// Lowers a tiered log's start offset to the start of the remote tier if the checkpoint was
    /// lost (L-26). Does not change the local log start offset. If tiering is off, lowers only
    /// [`Log::stored_start_offset`].
    pub fn restore_log_start_offset(&self, offset: Offset) -> Result<(), LogError> {
        let state = self.state.lock();
        self.check_open(&state)?;
        if (0..self.stored_start_offset()).contains(&offset) {
            match state.config.remote {
                true => self.start_tiered_at(offset, &state.config),
                false => self.hidden_start.set(Some(offset)),
            }
        }
        self.is_log_start_known
            .store(true, std::sync::atomic::Ordering::Release);
        self.dir().note_change();
        Ok(())
    }

    /// Restores earlier leader epochs from the remote tier. After a power loss, the checkpoint may
    /// have been rebuilt from local batches only (S-13).
    pub fn restore_leader_epochs(&self, older: &LeaderEpochs) -> Result<(), LogError> {
        let mut state = self.state.lock();
        self.check_open(&state)?;
        if state.epochs.complete_with(older) {
            self.push_epochs(&mut state);
        }
        Ok(())
    }

    fn raise_log_start(&self, state: &mut LogState, offset: Offset) {
        self.raise_local_log_start(offset);
        let log_start = self.log_start_offset();
        if self.hidden_start.raise(offset, log_start) || offset > log_start {
            self.offsets.advance_log_start(offset.max(log_start));
            self.dir().note_change();
            if state.epochs.truncate_from_start(offset) {
                self.push_epochs(state);
            }
        }
    }

    fn raise_local_log_start(&self, offset: Offset) {
        if offset > self.offsets.local_log_start() {
            self.offsets.advance_local_log_start(offset);
        }
    }

    /// Runs one pass of local retention. A tiered log only deletes segments up to
    /// `highest_offset_in_remote_storage` (inclusive). Pass only an offset whose upload is
    /// committed in a manifest (S-20).
    ///
    /// Blocks, because it waits for the writer and writes checkpoints.
    pub fn apply_retention(
        &self,
        now_ms: i64,
        highest_offset_in_remote_storage: Option<Offset>,
    ) -> Result<RetentionOutcome, LogError> {
        self.retain(now_ms, highest_offset_in_remote_storage, Pass::Full)
    }

    /// Like [`Log::apply_retention`], but never rolls the active segment of a tiered log (L-5). Use
    /// it for frequent passes, which would otherwise create small segments.
    pub fn apply_retention_to_sealed(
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
        let _only_pass = self.retention_lock.lock();
        let (failed_deletions, folder) = {
            let mut state = self.state.lock();
            self.check_open(&state)?;
            let mut failed_deletions = std::mem::take(&mut state.removed.failed_deletions);
            failed_deletions.sort_unstable_by_key(|s| s.base_offset);
            (failed_deletions, self.use_folder_locked(&mut state))
        };
        self.remove(failed_deletions, &mut outcome)?;
        drop(folder);
        // Only detach the segments under the lock. Their files are renamed later, because that may
        // need a flush.
        let (removed, _folder) = {
            let mut state = self.state.lock();
            self.check_open(&state)?;
            let mut plan = self.plan(&state, now_ms, highest_offset_in_remote_storage, pass);
            if state.cleaning.is_swapping {
                plan.delete = 0; // leave these segments to the next pass
            }
            outcome.rolled = pass == Pass::Full
                && plan.roll_active
                && self.roll_if_not_empty(&mut state, now_ms);
            let removed = if plan.delete == state.segments.len() {
                // L-5: all segments are due, so first roll a new, empty one.
                self.roll_if_not_empty(&mut state, now_ms);
                let base = state.segments.active().base_offset;
                self.wait_until(&mut state, |s| {
                    s.status != Status::Open
                        || s.queue.is_waiting_for_space
                        || s.writer_base >= base
                })?;
                self.check_open(&state)?;
                // Count again: segments may have been removed, merged or added while the lock was
                // released.
                let ends = state.segments.iter().skip(1).map(|s| s.base_offset);
                // On a full disk, the writer may not have completed the roll.
                let due = ends
                    .take_while(|end| *end <= base.min(state.writer_base))
                    .count();
                // If a swap has started, leave the segments to the next pass.
                let due = if state.cleaning.is_swapping { 0 } else { due };
                self.detach_segments(&mut state, due, pass)
            } else {
                self.detach_segments(&mut state, plan.delete, pass)
            };
            (removed, self.use_folder_locked(&mut state))
        };
        outcome.log_start_offset = self.log_start_offset();
        outcome.local_log_start_offset = self.local_log_start_offset();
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
            self.state.lock().removed.failed_deletions.extend(segments);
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
        let offsets = self.offsets.view();
        let active = state.segments.active().base_offset;
        let facts = state
            .segments
            .with_ends(offsets.log_end)
            .map(|(s, next_offset)| SegmentFacts {
                next_offset,
                size: s.size,
                largest_timestamp: s.largest_timestamp(),
                modified_ms: s.modified_ms,
                is_active: s.base_offset == active,
            });
        let facts: Vec<_> = facts.collect();
        let mut log = LogFacts {
            // Unless the segments are tiered, their deletion would make a hidden start final.
            log_start: match state.config.tiers_before_deletion() {
                true => offsets.log_start,
                false => self.stored_start_offset(),
            },
            high_watermark: offsets.high_watermark.min(offsets.written_end),
            highest_offset_in_remote_storage,
        };
        let mut config = state.config.clone();
        // K-4: the chain may have records whose tombstones this log lacks. Only the whole log can replace it.
        let tiered_end = highest_offset_in_remote_storage.map_or(0, |it| it.saturating_add(1));
        if config.compact
            && self.tombstones().removed_end() > tiered_end
            && !self.depends_on_bucket()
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
        if self.is_disk_full() || pass == Pass::Forced {
            // Free space by deleting the segments that are already in the bucket.
            (config.local_retention_ms, config.local_retention_bytes) = (0, 0);
        }
        if config.remote && config.remote_copy_disabled && self.depends_on_bucket() {
            // A deletion here would take the older records in the bucket with it, whatever their age.
            config.retention_ms = -1;
        }
        let mut plan = retention::plan(facts.into_iter(), &log, &config, now_ms);
        // The writer may still be writing a rolled segment.
        let at_writer = state
            .segments
            .iter()
            .take_while(|s| s.base_offset < state.writer_base)
            .count();
        if plan.delete > at_writer && at_writer + 1 < state.segments.len() {
            plan.delete = at_writer;
        }
        plan
    }

    /// Advances the start offsets (L-32), then removes the first `count` segments from the log.
    fn detach_segments(&self, state: &mut LogState, count: usize, pass: Pass) -> Vec<Segment> {
        if count == 0 {
            return Vec::new();
        }
        let first_kept = state.segments.iter().nth(count).map(|s| s.base_offset);
        let Some(first_kept) = first_kept else {
            return Vec::new();
        };
        if state.config.tiers_before_deletion() || pass == Pass::Forced {
            self.raise_local_log_start(first_kept);
        } else {
            self.raise_log_start(state, first_kept);
        }
        let ends = state.segments.with_ends(first_kept).take(count);
        let not_durable = &mut state.removed.not_durable;
        not_durable.extend(ends.map(|(segment, end)| (segment.id(), end)));
        let removed = state.segments.remove_first(count);
        self.dir().note_change();
        removed
    }

    /// Rebuilds the snapshot at the `end` of `segments` if a power loss has destroyed it.
    fn repair_snapshot(&self, segments: &[Segment], end: Offset) -> Result<(), LogError> {
        let (path, None) = replay::read_snapshot(&self.folder(), end)? else {
            return Ok(());
        };
        let ends = segments.iter().skip(1).map(|s| s.base_offset).chain([end]);
        let extents: Vec<_> = segments.iter().zip(ends).map(Extent::of).collect();
        let producers = replay::producers_before(&self.folder(), &extents, end)?;
        sys::replace_file(&path, &producer_snapshot::encode(&producers), true)
    }

    /// Renames the files of `segments` and schedules their removal (L-32).
    fn mark_deleted(&self, segments: &[Segment]) -> Result<(), LogError> {
        let (is_remote, delay_ms, first_kept) = {
            let state = self.state.lock();
            let config = &state.config;
            let first_kept = state.segments.first_base();
            (config.remote, config.file_delete_delay_ms, first_kept)
        };
        if is_remote {
            // L-26: without this checkpoint, recovery would take the first local segment as the
            // start of the whole log.
            self.dir().write_log_start_checkpoint(self)?;
        } else if self.dir().may_list_log_start(self) {
            // Recovery would take an outdated start for the start of tiered records.
            match self.dir().write_log_start_checkpoint(self) {
                Err(error) if error.is_disk_full() => {} // the deletion frees space
                written => written?,
            }
        }
        if let Err(error) = self.repair_snapshot(segments, first_kept) {
            tracing::warn!(partition = %self.partition, %error, "cannot rebuild a lost producer snapshot: a restart may forget idle producers");
        }
        // P-60: flush the snapshot first. Once a producer's batches are deleted, its state can only
        // be recovered from the snapshot.
        self.names().flush_if_exists(
            &self.dir().files,
            &SegmentFile::ProducerSnapshot.path(&self.folder(), first_kept),
        )?;
        let mut paths = Vec::new();
        for segment in segments {
            for kind in SegmentFile::ALL {
                let path = kind.path(&self.folder(), segment.base_offset);
                let target = kind.path_with_suffix(&self.folder(), segment.base_offset, DELETED);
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
        self.names().flush_folder(&self.dir().files)?;
        let bases: Vec<Offset> = segments.iter().map(|s| s.base_offset).collect();
        let is_deleted = |base| bases.binary_search(&base).is_ok();
        {
            // The deletion is durable now. Until here, the log start offset had to stay in the
            // checkpoint, because a power loss could have brought the segments back.
            let mut state = self.state.lock();
            let not_durable = &mut state.removed.not_durable;
            not_durable.retain(|(segment, _)| !is_deleted(segment.base_offset));
            self.dir().note_change();
        }
        self.evict_files(is_deleted);
        self.dir().janitor.add(Task::RemoveFiles(paths), delay_ms);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};
    use std::time::Duration;

    use parking_lot::Mutex;
    use strandline_records::{BatchBuilder, Compression};
    use strandline_types::{BrokerId, TimestampType, TopicId, TopicName, TopicPartition};

    use super::*;
    use crate::cleaner::LogCleaner;
    use crate::cleaner::options::CleanerOptions;
    use crate::config::LogConfig;
    use crate::loader;
    use crate::log_dir::{LogDir, LogDirOptions};
    use crate::tail::TailBudget;
    use crate::tests::batches::BatchSpec;

    fn until(done: impl Fn() -> bool) {
        while !done() {
            std::thread::yield_now();
        }
    }

    // L-5, L-30, L-32
    #[test]
    fn retention_stops_waiting_for_a_roll_when_the_log_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let config = LogConfig {
            retention_bytes: 0,
            ..LogConfig::default()
        };
        let log = dir
            .create_log(partition, TopicId::random(), config)
            .unwrap();
        // Block the writer until `busy` is dropped.
        let (busy, writer) = mpsc::channel::<()>();
        let writer = Mutex::new(writer);
        log.set_on_written(Box::new(move |written| {
            if written.is_ok() {
                let _ = writer.lock().recv();
            }
        }));
        log.append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
        until(|| log.written_end_offset() == 1);
        log.set_high_watermark(1);
        let begin = |work: fn(&Log) -> bool| {
            let (done, outcome) = mpsc::channel();
            let log = Arc::clone(&log);
            std::thread::spawn(move || done.send(work(&log)));
            outcome
        };
        let retention = begin(|log| {
            let outcome = log.apply_retention(0, None);
            matches!(outcome, Err(LogError::Deleted(_)))
        });
        until(|| log.lock_state().waiters > 0);
        let deletion = begin(|log| log.delete().is_ok());
        until(|| log.lock_state().queue.items.is_empty());
        drop(busy);
        let long = Duration::from_secs(20);
        assert_eq!(retention.recv_timeout(long), Ok(true));
        assert_eq!(deletion.recv_timeout(long), Ok(true));
    }

    // L-32, L-46
    #[test]
    fn retention_keeps_segments_added_while_it_waited_for_the_writer() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let config = LogConfig {
            compact: true,
            min_cleanable_dirty_ratio: 0.0,
            retention_bytes: 0,
            ..LogConfig::default()
        };
        let log = dir
            .create_log(partition, TopicId::random(), config)
            .unwrap();
        let append = || {
            let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
            batch.append(1000, Some(b"k"), Some(b"v"), &[]).unwrap();
            log.append_as_leader(batch.build().unwrap(), 0, 0)
        };
        for next in 1..3 {
            append().unwrap();
            log.roll(0).unwrap();
            until(|| log.lock_state().writer_base == next);
        }
        // Block the writer after the third batch until `busy` is dropped.
        let (busy, writer) = mpsc::channel::<()>();
        let writer = Mutex::new(writer);
        log.set_on_written(Box::new(move |_| {
            let _ = writer.lock().recv();
        }));
        append().unwrap();
        until(|| log.written_end_offset() == 3);
        log.set_high_watermark(3);
        std::thread::scope(|scope| {
            let retention = scope.spawn(|| log.apply_retention(0, None));
            until(|| log.lock_state().waiters > 0);
            let cleaner = LogCleaner::new(CleanerOptions::default());
            let cleaned = cleaner.clean_dirtiest(&[Arc::clone(&log)], 0);
            assert!(cleaned.report().is_some());
            append().unwrap();
            log.roll(0).unwrap();
            drop(busy);
            let outcome = retention.join().unwrap().unwrap();
            assert_eq!((outcome.deleted_segments, outcome.log_start_offset), (2, 3));
        });
    }

    // L-26, L-32: a power loss may restore the files.
    #[test]
    fn log_start_is_checkpointed_until_segment_deletion_is_durable() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let log = dir.create_log(partition, TopicId::random(), LogConfig::default());
        let log = log.unwrap();
        log.append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
        log.roll(0).unwrap();
        until(|| log.lock_state().writer_base == 1);
        log.set_high_watermark(1);
        log.delete_records_to(1).unwrap();
        let line = || log.checkpoint_offsets().2;
        assert_eq!(line(), Some(1));
        let removed = log.detach_segments(&mut log.lock_state(), 1, Pass::Full);
        assert_eq!(line(), Some(1));
        log.mark_deleted(&removed).unwrap();
        assert_eq!(line(), None);
    }

    // L-26, L-32
    #[test]
    fn crash_after_retention_leaves_no_outdated_start_in_the_checkpoint() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let log = dir.create_log(partition, TopicId::random(), LogConfig::default());
        let log = log.unwrap();
        for _ in 0..2 {
            log.append_as_leader(BatchSpec::default().build(), 0, 0)
                .unwrap();
        }
        log.roll(0).unwrap();
        until(|| log.lock_state().writer_base == 2);
        log.set_high_watermark(2);
        log.delete_records_to(1).unwrap();
        log.persist_log_start().unwrap();
        let removed = log.detach_segments(&mut log.lock_state(), 1, Pass::Full);
        log.mark_deleted(&removed).unwrap();
        let path = folder.path().join(crate::checkpoint::LOG_START);
        assert!(
            std::fs::read_to_string(path)
                .unwrap()
                .ends_with("\nt 0 2\n")
        );
    }

    // L-32
    #[test]
    fn next_retention_pass_retries_failed_deletions() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let config = LogConfig {
            file_delete_delay_ms: 0,
            ..LogConfig::default()
        };
        let log = dir.create_log(partition, TopicId::random(), config);
        let log = log.unwrap();
        for next in 1..4 {
            log.append_as_leader(BatchSpec::default().build(), 0, 0)
                .unwrap();
            log.roll(0).unwrap();
            until(|| log.lock_state().writer_base == next);
        }
        log.set_high_watermark(3);
        let files = || {
            let names = loader::names(&log.folder()).unwrap();
            let is_old = |name: &&String| name.starts_with(&format!("{:020}.", 0));
            names.iter().filter(is_old).count()
        };
        log.delete_records_to(1).unwrap();
        // A directory at the target path makes only the time index's rename fail.
        let path = SegmentFile::TimeIndex.path_with_suffix(&log.folder(), 0, DELETED);
        std::fs::create_dir(&path).unwrap();
        assert!(log.apply_retention(0, None).is_err());
        assert_eq!(log.local_log_start_offset(), 1);
        log.delete_records_to(2).unwrap();
        assert!(log.apply_retention_to_sealed(0, None).is_err());
        assert!(files() > 0 && !log.lock_state().removed.not_durable.is_empty());
        std::fs::remove_dir(path).unwrap();
        let outcome = log.apply_retention_to_sealed(0, None).unwrap();
        assert_eq!(outcome.deleted_segments, 2);
        assert_eq!(log.lock_state().removed.not_durable.len(), 0);
        until(|| files() == 0);
    }

    // X-58, L-32: a recreated topic reuses the paths.
    #[test]
    fn retention_does_not_touch_files_of_a_recreated_log() {
        let folder = tempfile::tempdir().unwrap();
        let options = || LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options()).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let config = LogConfig {
            remote: true,
            local_retention_bytes: 0,
            file_delete_delay_ms: 0,
            ..LogConfig::default()
        };
        let create = || {
            let log = dir.create_log(partition.clone(), TopicId::random(), config.clone());
            let log = log.unwrap();
            log.append_as_leader(BatchSpec::default().build(), 0, 0)
                .unwrap();
            until(|| log.written_end_offset() == 1);
            log.set_high_watermark(1);
            log
        };
        let log = create();
        log.roll(0).unwrap();
        until(|| log.lock_state().writer_base == 1);
        std::thread::scope(|scope| {
            let shared = log.dir();
            let held = shared.hold_checkpoints();
            let retention = scope.spawn(|| log.apply_retention(0, Some(0)));
            until(|| log.segment_count() == 1);
            let recreate = scope.spawn(|| {
                log.delete().unwrap();
                create();
            });
            until(|| recreate.is_finished() || log.lock_state().waiters > 0);
            drop(held);
            assert_eq!(retention.join().unwrap().unwrap().deleted_segments, 1);
            recreate.join().unwrap();
        });
        drop((log, dir));
        let dir = LogDir::open(folder.path(), options()).unwrap();
        let loaded = dir.load_logs(&|_, _| Some(config.clone())).unwrap();
        let log = loaded.logs.first().unwrap();
        let offsets = log.offsets();
        assert_eq!((offsets.local_log_start, offsets.log_end), (0, 1));
    }
}
