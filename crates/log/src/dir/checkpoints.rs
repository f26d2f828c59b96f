//! Writes the checkpoint files of a log directory when their offsets change.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use strandline_types::{Offset, TopicPartition};

use super::{DirShared, UnloadedOffsets};
use crate::checkpoint::{self, LastWritten, OffsetMap, Written};
use crate::dir_log::{CheckpointOffsets, DirLog};
use crate::error::LogError;
use crate::sys;

/// With this many logs, a checkpoint still fits into a block or two.
const FEW_LOGS: usize = 64;
const EARLY_INTERVAL: Duration = Duration::from_secs(1);
/// Each checkpoint lists all logs, so the pause between two grows with their number.
const PAUSE_PER_LOG: Duration = Duration::from_micros(100);

/// A checkpoint file and the functions that supply its offsets.
struct Checkpoint {
    name: &'static str,
    of_log: fn(CheckpointOffsets) -> Option<Offset>,
    of_unloaded: fn(&UnloadedOffsets) -> &OffsetMap,
}

impl Checkpoint {
    /// Returns the log's number, and its offset in this checkpoint.
    fn entry(&self, log: &dyn DirLog) -> (u64, Option<Offset>) {
        (log.number(), (self.of_log)(log.checkpoint_offsets()))
    }
}

const LOG_START: Checkpoint = Checkpoint {
    name: checkpoint::LOG_START,
    of_log: |offsets| offsets.log_start,
    of_unloaded: |unloaded| &unloaded.log_start,
};
const CLEANED_TO: Checkpoint = Checkpoint {
    name: checkpoint::CLEANED_TO,
    of_log: |offsets| offsets.cleaned_to,
    of_unloaded: |unloaded| &unloaded.cleaned_to,
};
const RECOVERY_POINT: Checkpoint = Checkpoint {
    name: checkpoint::RECOVERY_POINT,
    of_log: |offsets| Some(offsets.recovery_point),
    of_unloaded: |unloaded| &unloaded.recovery,
};
/// All checkpoints, in write order.
const CHECKPOINTS: [Checkpoint; 4] = [
    RECOVERY_POINT,
    LOG_START,
    Checkpoint {
        name: checkpoint::HIGH_WATERMARK,
        of_log: |offsets| Some(offsets.high_watermark),
        of_unloaded: |unloaded| &unloaded.high_watermark,
    },
    CLEANED_TO,
];

impl DirShared {
    /// Flags a change for [`Self::write_checkpoints`]. Call this after each change of a
    /// checkpointed value, under the lock that guards the value.
    pub(crate) fn note_change(&self) {
        // Loading first avoids invalidating the cache line on other CPUs.
        if !self.is_changed.load(Ordering::Relaxed) {
            self.is_changed.store(true, Ordering::Release);
        }
    }

    /// Writes the checkpoints whose content changed: recovery points, log start offsets, high
    /// watermarks and cleaner offsets.
    ///
    /// If nothing changed, no log is visited. This keeps an idle broker with thousands of logs
    /// cheap.
    pub(crate) fn write_checkpoints(&self) -> Result<(), LogError> {
        self.with_logs(|logs, written| {
            // Check under the lock, so that all earlier changes are on disk when this returns, even
            // if another thread wrote them.
            if !self.is_changed.swap(false, Ordering::AcqRel) {
                #[cfg(debug_assertions)]
                self.check_unchanged(logs, written);
                return Ok(());
            }
            logs.extend(self.all_logs());
            let all = CHECKPOINTS
                .iter()
                .try_for_each(|checkpoint| self.write_checkpoint(checkpoint, logs, written));
            if all.is_err() {
                self.mark_checkpoints_stale();
            }
            all
        })
    }

    /// Records that the checkpoints may list a deleted log.
    pub(crate) fn mark_checkpoints_stale(&self) {
        self.note_change();
        self.is_checkpoint_stale.store(true, Ordering::Release);
    }

    /// Writes the checkpoints if they may list a deleted log. Call this before creating a log.
    /// Otherwise, after a crash, the new log could inherit the offsets of a deleted log with the
    /// same name.
    pub(crate) fn write_stale_checkpoints(&self) -> Result<(), LogError> {
        let _one_at_a_time = self.refreshing.lock();
        if self.is_checkpoint_stale.swap(false, Ordering::AcqRel) {
            self.write_checkpoints()?;
            // Make the deletion durable even if no checkpoint changed. Otherwise a power loss could
            // bring the old log back.
            sys::sync_folder(&self.path).inspect_err(|_| self.mark_checkpoints_stale())?;
        }
        Ok(())
    }

    /// Writes the cleaner offset of each log (L-49).
    pub(crate) fn write_cleaner_checkpoint(&self) -> Result<(), LogError> {
        self.write_one(&CLEANED_TO)
    }

    pub(crate) fn write_recovery_checkpoint(&self) -> Result<(), LogError> {
        self.write_one(&RECOVERY_POINT)
    }

    /// Writes the log starts, unless the checkpoint already has that of the log with this number.
    /// `log_start` returns the log's entry, and runs under the checkpoint lock.
    pub(crate) fn write_log_start_checkpoint(
        &self,
        log_number: u64,
        log_start: impl FnOnce() -> Option<Offset>,
    ) -> Result<(), LogError> {
        self.with_logs(|logs, written| {
            let own = (log_number, log_start());
            let last = written.get(LOG_START.name);
            if last.is_some_and(|checkpoint| checkpoint.of_logs.contains(&own)) {
                return Ok(());
            }
            logs.extend(self.all_logs());
            self.write_checkpoint(&LOG_START, logs, written)
        })
    }

    /// Returns `true` if a checkpoint that could wait should be written now. Each write lists all logs,
    /// so a change in many of them would otherwise cost their number squared.
    pub(crate) fn has_time_for_checkpoint(&self) -> bool {
        let is_small = self.logs.read().len() <= FEW_LOGS;
        let mut last = self.early_checkpoint.lock();
        let has_time = is_small || last.is_none_or(|last| self.clock.since(last) >= EARLY_INTERVAL);
        if has_time {
            *last = Some(self.clock.instant());
        }
        has_time
    }

    /// Returns the time of the next checkpoint for which a client may wait. All callers until then share it.
    pub(crate) fn plan_early_checkpoint(&self) -> Instant {
        let now = self.clock.instant();
        let logs = u32::try_from(self.logs.read().len()).unwrap_or(u32::MAX);
        let pause = (PAUSE_PER_LOG * logs).min(EARLY_INTERVAL);
        let mut last = self.early_checkpoint.lock();
        let at = match *last {
            Some(planned) if planned > now => planned,
            Some(last) => now.max(last + pause),
            None => now,
        };
        *last.insert(at)
    }

    /// Returns `false` if the checkpoint on disk is known to have no start offset for this log.
    pub(crate) fn may_list_log_start(&self, log_number: u64, partition: &TopicPartition) -> bool {
        let is_listed =
            |(number, at): &(u64, Option<Offset>)| *number == log_number && at.is_some();
        let written = self.checkpoints.lock();
        let last = written.get(LOG_START.name);
        // A log that has just moved here is still among the unloaded ones.
        let has_moved = |(id, _): &(TopicPartition, Offset)| id == partition;
        last.is_none_or(|last| {
            last.of_logs.iter().any(is_listed) || last.unloaded.iter().any(has_moved)
        })
    }

    fn write_one(&self, checkpoint: &Checkpoint) -> Result<(), LogError> {
        self.with_logs(|logs, written| {
            logs.extend(self.all_logs());
            self.write_checkpoint(checkpoint, logs, written)
        })
    }

    /// Runs `body` under the checkpoint lock. `body` receives an empty list in which to keep its
    /// references to logs.
    fn with_logs(
        &self,
        body: impl FnOnce(&mut Vec<Arc<dyn DirLog>>, &mut LastWritten) -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        // The list must be dropped after the lock is released. Dropping the last reference to a log
        // may drop the directory, which takes the same lock.
        let mut logs = Vec::new();
        // Collect offsets under the lock, so that a later write never stores older offsets.
        let mut written = self.checkpoints.lock();
        self.check_running()?;
        body(&mut logs, &mut written)
    }

    fn write_checkpoint(
        &self,
        checkpoint: &Checkpoint,
        logs: &[Arc<dyn DirLog>],
        written: &mut LastWritten,
    ) -> Result<(), LogError> {
        let of_logs = logs.iter().map(|log| checkpoint.entry(&**log));
        let found = Written {
            of_logs: of_logs.collect(),
            unloaded: entries((checkpoint.of_unloaded)(&self.unloaded.lock())).collect(),
        };
        if written.get(checkpoint.name) == Some(&found) {
            return Ok(());
        }
        let of_logs = logs.iter().zip(&found.of_logs);
        let of_logs = of_logs.filter_map(|(l, (_, at))| Some((l.partition().clone(), (*at)?)));
        // A recreated topic may reuse the name of an unresolved move. A duplicate would spoil the file.
        let unloaded = found.unloaded.iter().cloned();
        let unloaded = unloaded.filter(|(id, _)| logs.iter().all(|log| log.partition() != id));
        let mut all: Vec<_> = of_logs.chain(unloaded).collect();
        // A log start that is too high would delete records.
        let text = match checkpoint.name == checkpoint::LOG_START {
            true => checkpoint::encode_checked(&all),
            false => checkpoint::encode(&mut all),
        };
        let path = self.path.join(checkpoint.name);
        self.files
            .with_eviction(|| sys::replace_file(&path, text.as_bytes(), true))?;
        written.insert(checkpoint.name, found);
        if checkpoint.name == RECOVERY_POINT.name {
            logs.iter().for_each(|log| log.mark_listed());
        }
        Ok(())
    }

    /// Asserts that no change missed its `note_change` call.
    #[cfg(debug_assertions)]
    fn check_unchanged(&self, logs: &mut Vec<Arc<dyn DirLog>>, written: &LastWritten) {
        logs.extend(self.all_logs());
        for checkpoint in &CHECKPOINTS {
            let of_logs = logs.iter().map(|log| checkpoint.entry(&**log));
            let is_current = written
                .get(checkpoint.name)
                .is_some_and(|w| of_logs.eq(w.of_logs.iter().copied()));
            // Check this last, because a change or a fault may have occurred in the meantime.
            let may_differ =
                self.is_changed.load(Ordering::Acquire) || self.check_running().is_err();
            assert!(
                is_current || may_differ,
                "{} changed without a call to note_change",
                checkpoint.name
            );
        }
    }
}

fn entries(map: &OffsetMap) -> impl Iterator<Item = (TopicPartition, Offset)> {
    map.iter()
        .map(|(partition, offset)| (partition.clone(), *offset))
}
