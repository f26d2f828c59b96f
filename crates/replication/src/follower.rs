//! Decides which records a follower truncates, skips or accepts. Rules: R-10, S-33.

use std::ops::Range;

use strandline_types::{LeaderEpoch, Offset};

/// Where an epoch ends in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochPosition {
    /// The latest epoch in the log that does not exceed the requested epoch, or -1.
    pub epoch: LeaderEpoch,
    /// Offset after the epoch's last record.
    pub end_offset: Offset,
}

/// Returns the offset to truncate a diverging log to. `leader` is the leader's response for the
/// follower's last epoch. `local` is where the epoch from that response ends in the follower's log.
///
/// Each epoch has one leader. So if both logs have the epoch, they match up to the lower of its two
/// end offsets. If the follower lacks the epoch, it removes all later epochs, and the next fetch
/// checks again.
pub fn truncation_offset(leader: EpochPosition, local: EpochPosition) -> Offset {
    if local.epoch == leader.epoch {
        local.end_offset.min(leader.end_offset)
    } else {
        local.end_offset
    }
}

/// Returns `true` if a follower should drop its log and continue after the last tiered record
/// (S-33, KIP-1023). `local` is the range of offsets on the follower's disk.
///
/// Skipping pays off if the follower skips more records than it drops, so a new replica always
/// skips. An electable replica never skips. It has all committed records, which include all tiered
/// records.
pub fn should_skip_tiered(local: Range<Offset>, tiered_end: Offset) -> bool {
    tiered_end - local.end > local.end - local.start
}

/// Returns `true` if a follower may append records of `epoch` while its leader's epoch is
/// `followed_epoch`.
///
/// Records of a later epoch can come from the bucket, or from a leader whose epoch changed during
/// the fetch. The follower must first receive the metadata of that epoch, because it may no longer
/// be a replica.
pub fn may_append(epoch: LeaderEpoch, followed_epoch: LeaderEpoch) -> bool {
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
    fn logs_are_truncated_where_they_diverge() {
        // Epoch 2 is longer on the follower, then longer on the leader.
        assert_eq!(truncation_offset(at(2, 10), at(2, 15)), 10);
        assert_eq!(truncation_offset(at(2, 15), at(2, 10)), 10);
        // The leader has epoch 2, but the follower has only epochs 1 and 3.
        assert_eq!(truncation_offset(at(2, 10), at(1, 7)), 7);
    }
}
