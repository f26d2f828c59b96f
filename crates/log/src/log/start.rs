//! Moves the start offsets of a log, and checkpoints them (L-26, L-32, S-13).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use strandline_types::Offset;

use crate::config::LogConfig;
use crate::dir_log::Flush;
use crate::error::LogError;
use crate::janitor::Task;
use crate::local_log::{LocalLog, LogState};
use crate::log::hidden_start::HiddenStart;

/// Where a log starts, on the disk and in the bucket.
#[derive(Debug)]
pub struct LogStart {
    local: Arc<LocalLog>,
    is_known: AtomicBool,
    hidden_start: HiddenStart,
    /// After a crash, the stored start would be at least this offset, unless it was lowered since.
    saved: AtomicI64,
    is_save_scheduled: AtomicBool,
}

impl LogStart {
    pub(crate) fn new(local: Arc<LocalLog>, is_known: bool, hidden_start: Option<Offset>) -> Self {
        Self {
            saved: AtomicI64::new(hidden_start.unwrap_or(local.offsets.log_start())),
            is_save_scheduled: AtomicBool::new(false),
            local,
            is_known: AtomicBool::new(is_known),
            hidden_start: HiddenStart::new(hidden_start),
        }
    }

    /// Returns false if a tiered log lost its log start checkpoint. The log start offset then
    /// equals the local one until [`LogStart::restore`] corrects it (L-26).
    pub fn is_known(&self) -> bool {
        self.is_known.load(Ordering::Acquire)
    }

    /// Returns the offset below which the records were deleted. It is below the log start offset
    /// only if the bucket has records that this log does not serve.
    pub fn stored_offset(&self) -> Offset {
        let hidden = self.hidden_start.get();
        hidden
            .unwrap_or(Offset::MAX)
            .min(self.local.offsets.log_start())
    }

    /// Returns the offset below which retention or DeleteRecords has removed the records. It is below
    /// the log start offset only if this broker does not serve the tiered records.
    pub fn retained_offset(&self) -> Offset {
        let stored = self.stored_offset();
        let served = self.local.offsets.log_start();
        match stored < served {
            true => stored.max(self.local.config().hidden_below).min(served),
            false => served,
        }
    }

    /// Returns `true` if the log's oldest records are only in the bucket.
    pub fn depends_on_bucket(&self) -> bool {
        self.stored_offset() < self.local.offsets.local_log_start()
    }

    /// Raises the log start offset to `offset` for DeleteRecords and returns the new value. Never
    /// lowers it. Retention removes the files later.
    ///
    /// Fails if `offset` is negative or above the high watermark.
    pub fn delete_records_to(&self, offset: Offset) -> Result<Offset, LogError> {
        let offsets = self.local.offsets.view();
        if offset > offsets.high_watermark || offset < 0 {
            return Err(offsets.out_of_range(offset));
        }
        self.advance_to(offset)
    }

    /// Raises the log start offset to follow remote retention or the leader, and returns the new
    /// value. Also raises the local log start offset if necessary. Never lowers either.
    pub fn advance_to(&self, offset: Offset) -> Result<Offset, LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        self.raise_log_start(&mut state, offset.min(self.local.offsets.log_end()));
        Ok(self.local.offsets.log_start())
    }

    /// Lowers a tiered log's start offset to the start of the remote tier if the checkpoint was
    /// lost (L-26). Does not change the local log start offset. If tiering is off, lowers only
    /// [`LogStart::stored_offset`].
    pub fn restore(&self, offset: Offset) -> Result<(), LogError> {
        let state = self.local.lock_state();
        self.local.check_open(&state)?;
        if (0..self.stored_offset()).contains(&offset) {
            match state.config().remote {
                true => self.start_tiered_at(offset, state.config()),
                false => self.hidden_start.set(Some(offset)),
            }
        }
        self.is_known.store(true, Ordering::Release);
        self.local.dir().note_change();
        Ok(())
    }

    /// Checkpoints the log start offset now. Without this call, a crash before the next periodic
    /// checkpoint would bring back the previous offset. Blocks.
    pub fn persist(&self) -> Result<(), LogError> {
        let _same_dir = self.local.files.hold_paths();
        self.write_checkpoint()
    }

    /// Like [`LogStart::persist`], but leaves it to the periodic checkpoint while the starts of many logs move.
    pub fn persist_soon(&self) -> Result<(), LogError> {
        match self.local.dir().has_time_for_checkpoint() {
            true => self.persist(),
            false => Ok(()),
        }
    }

    /// Returns the offset to which a crash could take the start back, if that is lower.
    pub fn offset_after_crash(&self) -> Option<Offset> {
        Some(self.saved.load(Ordering::Acquire)).filter(|saved| *saved < self.stored_offset())
    }

    /// Has the directory's background thread checkpoint the start. Returns `false` if there is nothing to save.
    pub fn persist_in_background(&self) -> bool {
        let is_unsaved = self.offset_after_crash().is_some();
        if is_unsaved && !self.is_save_scheduled.swap(true, Ordering::AcqRel) {
            let dir = self.local.dir();
            let task = Task::Flush(self.local.owner.clone(), Flush::Start);
            dir.janitor.add_at(task, dir.plan_early_checkpoint());
        }
        is_unsaved
    }

    /// Does what [`LogStart::persist_in_background`] has scheduled. The caller retries a failure.
    pub(crate) fn run_scheduled_save(&self) -> Result<(), LogError> {
        self.persist()?;
        self.is_save_scheduled.store(false, Ordering::Release);
        Ok(())
    }

    /// Writes the directory's log start checkpoint, unless that already has this start. Blocks.
    pub(crate) fn write_checkpoint(&self) -> Result<(), LogError> {
        let stored = self.stored_offset();
        let entry = || self.checkpoint_entry(&self.local.lock_state());
        self.local
            .dir()
            .write_log_start_checkpoint(self.local.number, entry)?;
        self.saved.store(stored, Ordering::Release);
        Ok(())
    }

    /// Returns `false` if the checkpoint on disk is known to have no start offset for this log.
    pub(crate) fn may_be_checkpointed(&self) -> bool {
        self.local
            .dir()
            .may_list_log_start(self.local.number, &self.local.partition)
    }

    /// Returns the offset for the checkpoint, if it may differ from the base offset of the first segment
    /// on disk.
    pub(crate) fn checkpoint_entry(&self, state: &LogState) -> Option<Offset> {
        let log_start = self.local.offsets.log_start();
        let is_needed = if state.config().remote {
            // L-26: the next start would trust a guess, and retention would then delete the tiered
            // records below it.
            self.is_known()
        } else {
            !state.deleting().is_empty() || log_start > state.segments().first_base()
        };
        self.hidden_start.get().or(is_needed.then_some(log_start))
    }

    /// Sets the start of a tiered log, which must not be above the current one. The caller holds the lock.
    pub(crate) fn start_tiered_at(&self, stored: Offset, config: &LogConfig) {
        let served = stored.max(config.hidden_below.min(self.local.offsets.log_end()));
        // Lock-free readers must never see a stored start above `stored`.
        self.hidden_start.set(Some(stored));
        if served <= self.local.offsets.log_start() {
            self.local.offsets.lower_log_start(served);
        } else {
            let local = served.max(self.local.offsets.local_log_start());
            self.local.offsets.advance_local_log_start(local);
            self.local.offsets.advance_log_start(served);
        }
        self.hidden_start.set((stored < served).then_some(stored));
    }

    /// Raises both start offsets. Never lowers either.
    pub(crate) fn raise_log_start(&self, state: &mut LogState, offset: Offset) {
        // The checkpoint may have followed a start that was lowered.
        self.saved.fetch_min(self.stored_offset(), Ordering::AcqRel);
        self.raise_local_log_start(offset);
        let log_start = self.local.offsets.log_start();
        if self.hidden_start.raise(offset, log_start) || offset > log_start {
            self.local.offsets.advance_log_start(offset.max(log_start));
            self.local.dir().note_change();
            if state.epochs_mut().history.truncate_from_start(offset) {
                self.local.push_epochs(state);
            }
        }
    }

    pub(crate) fn raise_local_log_start(&self, offset: Offset) {
        if offset > self.local.offsets.local_log_start() {
            self.local.offsets.advance_local_log_start(offset);
        }
    }
}
