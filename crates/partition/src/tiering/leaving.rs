//! Decides how a partition leaves the bucket after its topic's settings have ended tiering.
//! Rules: H-1, H-7.
//!
//! Replicas keep different offsets on their disks, and a new replica starts at the tiered end. So the
//! replica with the oldest records leads, the others copy its log, and then the bucket's copy goes.

use strandline_types::Offset;

/// The start of a replica's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogStarts {
    /// The first offset across both tiers.
    pub stored: Offset,
    /// The first offset on the disk.
    pub local: Offset,
}

/// Another replica of the partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OtherReplica {
    /// `None` if it has not responded, or does not know of the end of tiering yet.
    pub starts: Option<LogStarts>,
    /// Whether its broker runs.
    pub is_alive: bool,
    /// Whether it is in the ISR.
    pub is_in_sync: bool,
}

/// The leader's next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leave {
    /// Keep serving from both tiers.
    Wait,
    /// Let a replica with older records on its disk lead, and copy its log.
    HandOver,
    /// Give up the records that are only in the bucket.
    RaiseStart,
    /// Delete the bucket's copy.
    Purge,
}

/// Returns the leader's next step. `is_confirmed` allows the loss of records that are only in the bucket.
/// `is_short` says that an earlier leader had more on its disk than this one.
pub fn next(own: LogStarts, others: &[OtherReplica], is_confirmed: bool, is_short: bool) -> Leave {
    let in_sync = || others.iter().filter(|other| other.is_in_sync);
    if own.local <= own.stored {
        let is_whole = |other: &OtherReplica| {
            other
                .starts
                .is_some_and(|starts| starts.local <= starts.stored)
        };
        return match in_sync().all(is_whole) {
            true => Leave::Purge,
            false => Leave::Wait,
        };
    }
    let wanted = if is_confirmed {
        own.local - 1
    } else {
        own.stored
    };
    let has_more = |other: &OtherReplica| other.starts.is_some_and(|starts| starts.local <= wanted);
    if in_sync().any(has_more) {
        return Leave::HandOver;
    }
    let is_awaited = |other: &OtherReplica| {
        has_more(other) || other.starts.is_none() && (other.is_alive || is_short)
    };
    match is_confirmed && !others.iter().any(is_awaited) {
        true => Leave::RaiseStart,
        false => Leave::Wait,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn starts(stored: Offset, local: Offset) -> LogStarts {
        LogStarts { stored, local }
    }

    fn in_sync(stored: Offset, local: Offset) -> OtherReplica {
        OtherReplica {
            starts: Some(starts(stored, local)),
            is_alive: true,
            is_in_sync: true,
        }
    }

    const ABSENT: OtherReplica = OtherReplica {
        starts: None,
        is_alive: false,
        is_in_sync: false,
    };

    // H-7
    #[test]
    fn the_bucket_stays_while_an_in_sync_replica_needs_it() {
        let step = |other| next(starts(0, 0), &[other, ABSENT], true, false);
        assert_eq!(step(in_sync(0, 40)), Leave::Wait);
        assert_eq!(step(in_sync(0, 0)), Leave::Purge);
        // Retention on the follower has already removed these records.
        assert_eq!(step(in_sync(40, 40)), Leave::Purge);
    }

    #[test]
    fn a_short_leader_never_truncates_a_longer_replica() {
        let step = |other, is_short| next(starts(0, 40), &[other], true, is_short);
        assert_eq!(step(in_sync(0, 39), false), Leave::HandOver);
        assert_eq!(step(in_sync(0, 40), false), Leave::RaiseStart);
        let catching_up = OtherReplica {
            is_in_sync: false,
            ..in_sync(0, 0)
        };
        assert_eq!(step(catching_up, false), Leave::Wait);
        assert_eq!(step(ABSENT, true), Leave::Wait);
        assert_eq!(step(ABSENT, false), Leave::RaiseStart);
    }

    // H-1
    #[test]
    fn no_record_goes_without_a_confirmation() {
        let step = |other| next(starts(0, 40), &[other], false, false);
        assert_eq!(step(in_sync(0, 10)), Leave::Wait);
        assert_eq!(step(in_sync(0, 0)), Leave::HandOver);
    }
}
