//! Starts, ends and looks up the leader epochs of an open log (R-9, O-21, L-23).

use std::sync::Arc;

use strandline_types::{LeaderEpoch, Offset};

use crate::error::LogError;
use crate::leader_epochs::{EpochEnd, LeaderEpochs};
use crate::local_log::LocalLog;

/// The leader epochs of a log.
#[derive(Debug)]
pub struct LogEpochs {
    local: Arc<LocalLog>,
}

impl LogEpochs {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self { local }
    }

    /// Starts a leader epoch at the log end offset. Appends with earlier epochs are then
    /// rejected.
    ///
    /// The checkpoint is written only with the next append, because startup drops an epoch without
    /// records anyway (L-23). Moving the leaders of idle partitions therefore needs no disk I/O.
    pub fn begin_leadership(&self, epoch: LeaderEpoch) -> Result<(), LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        state
            .epochs_mut()
            .begin_leadership(epoch, self.local.offsets.log_end());
        Ok(())
    }

    /// Ends the leadership of `epoch`. Appends with this or an earlier epoch are then rejected.
    pub fn end_leadership(&self, epoch: LeaderEpoch) {
        let mut state = self.local.lock_state();
        state.epochs_mut().end_leadership(epoch);
    }

    /// Removes trailing epochs without records. A follower gets its epochs from the leader.
    pub fn forget_empty(&self) {
        let mut state = self.local.lock_state();
        if state
            .epochs_mut()
            .forget_empty(self.local.offsets.log_end())
        {
            self.local.push_epochs(&mut state);
        }
    }

    /// Returns the newest leader epoch.
    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.local.lock_state().epochs().history.latest()
    }

    /// Returns all leader epochs since the log start offset.
    pub fn history(&self) -> LeaderEpochs {
        self.local.lock_state().epochs().history.clone()
    }

    /// Returns the leader epoch in which `offset` was, or will be, written.
    pub fn epoch_for_offset(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.local
            .lock_state()
            .epochs()
            .history
            .epoch_for_offset(offset)
    }

    /// Returns the end offset of `epoch` (O-21).
    pub fn end_offset_for(&self, epoch: LeaderEpoch) -> EpochEnd {
        let state = self.local.lock_state();
        state
            .epochs()
            .history
            .end_offset_for(epoch, self.local.offsets.log_end())
    }

    /// Restores earlier leader epochs from the remote tier. After a power loss, the checkpoint may
    /// have been rebuilt from local batches only (S-13).
    pub fn restore(&self, older: &LeaderEpochs) -> Result<(), LogError> {
        let mut state = self.local.lock_state();
        self.local.check_open(&state)?;
        if state.epochs_mut().history.complete_with(older) {
            self.local.push_epochs(&mut state);
        }
        Ok(())
    }
}
