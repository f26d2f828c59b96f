//! Decides which records a follower truncates, skips or accepts. Rules: H-7, R-10, S-33.

use std::ops::Range;

use strandline_types::{BrokerId, LeaderEpoch, Offset};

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

/// A leader's compacted log that lacks tombstones or markers, as a follower sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanedCopy {
    /// The leader.
    pub leader: BrokerId,
    /// The offset after the last tombstone or marker that the leader has removed.
    pub removed_end: Offset,
    /// When the leader responded.
    pub at_ms: i64,
}

/// How a follower of a compacted log handles a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resumption {
    /// Append the records.
    Append,
    /// The log is empty. It may begin a copy, which inherits the leader's removals.
    BeginCopy,
    /// The log may hold records that a missed tombstone or marker has cancelled.
    StartAgain,
}

/// Decides whether a follower with the offsets `local` may append (H-7). `earlier` is the last
/// response of a copy in progress.
///
/// A copy began after the leader's removals, so it has none of the cancelled records. The leader
/// removes nothing more for as long as the follower fetches within `max_lag_ms`.
pub fn resume_compacted(
    local: Range<Offset>,
    now: CleanedCopy,
    earlier: Option<CleanedCopy>,
    max_lag_ms: i64,
) -> Resumption {
    let is_same_copy = earlier.is_some_and(|copy| {
        copy.leader == now.leader
            && copy.removed_end >= now.removed_end
            && now.at_ms - copy.at_ms <= max_lag_ms
    });
    if local.end >= now.removed_end || is_same_copy {
        Resumption::Append
    } else if local.is_empty() {
        Resumption::BeginCopy
    } else {
        Resumption::StartAgain
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(epoch: LeaderEpoch, end_offset: Offset) -> EpochPosition {
        EpochPosition { epoch, end_offset }
    }

    // H-7
    #[test]
    fn a_follower_below_a_removed_tombstone_copies_again() {
        let seen = |leader, removed_end, at_ms| CleanedCopy {
            leader: BrokerId(leader),
            removed_end,
            at_ms,
        };
        let step = |local, earlier| resume_compacted(local, seen(1, 50, 100), earlier, 30);
        assert_eq!(step(0..50, None), Resumption::Append);
        assert_eq!(step(0..49, None), Resumption::StartAgain);
        assert_eq!(step(7..7, None), Resumption::BeginCopy);
        assert_eq!(step(0..20, Some(seen(1, 50, 90))), Resumption::Append);
        for other in [seen(2, 50, 90), seen(1, 49, 90), seen(1, 50, 60)] {
            assert_eq!(step(0..20, Some(other)), Resumption::StartAgain);
        }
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
