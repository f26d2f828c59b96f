//! What a follower removes or skips before it continues. Rules: R-10, S-33.

use std::ops::Range;

use strandline_types::{LeaderEpoch, Offset};

/// Where an epoch ends in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochPosition {
    /// The newest epoch of the log that is not above the one asked for; -1 if there is none.
    pub epoch: LeaderEpoch,
    /// Offset after its last record.
    pub end_offset: Offset,
}

/// Where to cut a log that parts ways with the leader's. `leader` is what the leader answered about the last epoch of the
/// follower's log; `local` is where that epoch of the leader ends here.
///
/// Both logs are the same below: they have the epoch in common, and each epoch has one leader, so that the shorter one is a
/// beginning of the other. If the epoch does not exist here, everything from the next one on goes; the next fetch asks again.
pub fn truncation_offset(leader: EpochPosition, local: EpochPosition) -> Offset {
    if local.epoch == leader.epoch {
        local.end_offset.min(leader.end_offset)
    } else {
        local.end_offset
    }
}

/// True if a follower should drop its log and continue at `tiered_end` (S-33, KIP-1023). It should if that skips more records than it
/// drops, so a new replica always does. `local` is the range of offsets on its disk.
///
/// A replica that may be elected never skips: it has all committed records, and only those are tiered.
pub fn should_skip_tiered(local: Range<Offset>, tiered_end: Offset) -> bool {
    tiered_end - local.end > local.end - local.start
}

/// True if a follower may take records of `epoch` into its log while it follows a leader of `followed_epoch`.
///
/// A new epoch can begin between the leader's check of a fetch and its read, and the bucket can be ahead, too. The follower waits for
/// the metadata of that epoch, in which it may no longer be a replica.
pub fn may_take(epoch: LeaderEpoch, followed_epoch: LeaderEpoch) -> bool {
    epoch <= followed_epoch
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(epoch: LeaderEpoch, end_offset: Offset) -> EpochPosition {
        EpochPosition { epoch, end_offset }
    }

    //
    #[test]
    fn logs_are_cut_where_they_part_ways() {
        // Epoch 2 is longer here than at the leader, and the reverse.
        assert_eq!(truncation_offset(at(2, 10), at(2, 15)), 10);
        assert_eq!(truncation_offset(at(2, 15), at(2, 10)), 10);
        // The leader has epoch 2, and this log only 1 and 3.
        assert_eq!(truncation_offset(at(2, 10), at(1, 7)), 7);
    }
}
