//! A log's leader epochs in memory: which ones may still append, and when their file is due (R-9, L-23).

use strandline_types::{LeaderEpoch, Offset};

use crate::leader_epochs::LeaderEpochs;

/// The epoch history of an open log. Does no I/O.
#[derive(Debug)]
pub(crate) struct EpochCache {
    pub(crate) history: LeaderEpochs,
    /// Appends with an earlier leader epoch are rejected.
    min_leader_epoch: LeaderEpoch,
    /// The checkpoint may differ from `history` in a last epoch without records.
    has_unsaved_epoch: bool,
}

impl EpochCache {
    pub(crate) fn new(history: LeaderEpochs) -> Self {
        Self {
            history,
            min_leader_epoch: LeaderEpoch::MIN,
            has_unsaved_epoch: false,
        }
    }

    /// Returns `true` if the leadership of `epoch` has ended.
    pub(crate) fn is_fenced(&self, epoch: LeaderEpoch) -> bool {
        epoch < self.min_leader_epoch
    }

    /// Starts `epoch` at `log_end`, and fences the earlier ones. The next batch saves it.
    pub(crate) fn begin_leadership(&mut self, epoch: LeaderEpoch, log_end: Offset) {
        self.min_leader_epoch = self.min_leader_epoch.max(epoch);
        self.has_unsaved_epoch |= self.history.assign(epoch, log_end);
    }

    /// Fences `epoch` and the earlier ones.
    pub(crate) fn end_leadership(&mut self, epoch: LeaderEpoch) {
        self.min_leader_epoch = self.min_leader_epoch.max(epoch.saturating_add(1));
    }

    /// Records the epoch of the next batch. Returns `true` if the checkpoint must precede the batch.
    pub(crate) fn assign(&mut self, epoch: LeaderEpoch, base_offset: Offset) -> bool {
        self.history.assign(epoch, base_offset) || self.has_unsaved_epoch
    }

    /// Removes trailing epochs without records. Returns `true` if the checkpoint must be written now.
    pub(crate) fn forget_empty(&mut self, log_end: Offset) -> bool {
        self.history.truncate_from_end(log_end) && !self.has_unsaved_epoch
    }

    /// Returns the text of the checkpoint, which the caller must write.
    pub(crate) fn take_checkpoint(&mut self) -> Box<str> {
        self.has_unsaved_epoch = false;
        self.history.encode().into_boxed_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    //
    #[test]
    fn an_ended_leadership_stays_fenced() {
        let mut cache = EpochCache::new(LeaderEpochs::default());
        cache.begin_leadership(5, 0);
        assert!(cache.is_fenced(4) && !cache.is_fenced(5));
        cache.end_leadership(5);
        cache.begin_leadership(3, 0);
        assert!(cache.is_fenced(5) && !cache.is_fenced(6));
    }

    // L-23
    #[test]
    fn an_epoch_is_saved_once_and_only_with_its_first_batch() {
        let mut cache = EpochCache::new(LeaderEpochs::default());
        cache.begin_leadership(1, 0);
        assert!(!cache.forget_empty(0), "the file never had this epoch");
        cache.begin_leadership(2, 0);
        assert!(cache.assign(2, 0));
        assert_eq!(&*cache.take_checkpoint(), "0\n1\n2 0\n");
        assert!(!cache.assign(2, 1));
    }
}
