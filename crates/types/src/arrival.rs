//! The rule that records stay for a while after their arrival, whatever their timestamps. Rules: H-16.

use crate::Offset;

/// How long records are safe from expiry by time after they arrive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ArrivalGrace {
    /// The undo window, or 0 if the rule is off. A shorter retention replaces it.
    pub window_ms: i64,
    /// The records below this offset have had their grace. It applies to arrival times in the
    /// future, which a wrong clock has written.
    pub settled_end: Offset,
    /// The records that get no grace, because an undo window protects them or has been purged.
    pub exempt: Option<Exempt>,
}

/// The records that a log had when its retention was lowered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exempt {
    /// The time of that change.
    pub until_ms: i64,
    /// The log's end at that time, or 0 if it is unknown. It covers the records that were uploaded later.
    pub end_offset: Offset,
}

impl Exempt {
    fn covers(self, segment: SegmentTimes) -> bool {
        segment.arrival_ms <= self.until_ms || segment.next_offset <= self.end_offset
    }
}

/// The times of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentTimes {
    /// The timestamp of its newest record.
    pub timestamp: i64,
    /// Its last write on a disk, or its first commit in the bucket.
    pub arrival_ms: i64,
    /// The offset after it.
    pub next_offset: Offset,
}

/// The last write of a leader's segment, as it tells a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentArrival {
    /// The offset after the segment.
    pub end_offset: Offset,
    /// The time since that write. An age needs no agreement between the brokers' clocks.
    pub age_ms: i64,
}

impl ArrivalGrace {
    /// Lets records expire by their timestamps alone.
    pub const NONE: Self = Self::of(0);

    /// Returns the grace for this undo window, without exceptions.
    pub const fn of(window_ms: i64) -> Self {
        Self {
            window_ms,
            settled_end: 0,
            exempt: None,
        }
    }

    /// Returns the length of the grace. A `retention_ms` of -1 means no limit.
    pub fn length_ms(self, retention_ms: i64) -> i64 {
        match retention_ms {
            ..0 => self.window_ms,
            _ => self.window_ms.min(retention_ms),
        }
    }

    /// Returns the time from which `retention_ms` counts for a segment: its timestamp, or a later
    /// time if its grace ends later than its retention.
    pub fn retention_start_ms(self, segment: SegmentTimes, retention_ms: i64, now_ms: i64) -> i64 {
        let is_exempt = self.exempt.is_some_and(|exempt| exempt.covers(segment))
            || segment.arrival_ms > now_ms && segment.next_offset <= self.settled_end;
        if self.window_ms <= 0 || retention_ms < 0 || is_exempt {
            return segment.timestamp;
        }
        let lead_ms = retention_ms - self.length_ms(retention_ms);
        let by_arrival_ms = segment.arrival_ms.saturating_sub(lead_ms);
        segment.timestamp.max(by_arrival_ms)
    }

    /// Returns the greatest age at arrival with which a segment may be joined to others. An older
    /// one expires by its arrival, which a join would renew.
    pub fn max_joined_age_ms(self, retention_ms: i64) -> i64 {
        if self.window_ms <= 0 || retention_ms < 0 {
            return i64::MAX;
        }
        // With a retention near the window, punctual records expire by their arrival too.
        (retention_ms - self.length_ms(retention_ms)).max(retention_ms / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRACE: ArrivalGrace = ArrivalGrace::of(100);

    fn expiry_ms(grace: ArrivalGrace, timestamp: i64, retention_ms: i64, now_ms: i64) -> i64 {
        let segment = SegmentTimes {
            timestamp,
            arrival_ms: 5000,
            next_offset: 10,
        };
        grace.retention_start_ms(segment, retention_ms, now_ms) + retention_ms
    }

    // H-16
    #[test]
    fn old_records_stay_for_the_window_or_a_shorter_retention() {
        assert_eq!(expiry_ms(GRACE, 0, 700, 5000), 5100);
        assert_eq!(expiry_ms(GRACE, 0, 30, 5000), 5030);
        assert_eq!(expiry_ms(GRACE, 4500, 700, 5000), 5200);
        assert_eq!(expiry_ms(ArrivalGrace::NONE, 0, 700, 5000), 700);
    }

    #[test]
    fn an_arrival_in_the_future_counts_only_until_its_records_have_settled() {
        let settled = |settled_end| ArrivalGrace {
            settled_end,
            ..GRACE
        };
        assert_eq!(expiry_ms(settled(9), 0, 700, 1000), 5100);
        assert_eq!(expiry_ms(settled(10), 0, 700, 1000), 700);
        assert_eq!(expiry_ms(settled(10), 0, 700, 5000), 5100);
    }

    #[test]
    fn an_undo_window_replaces_the_grace_only_of_earlier_arrivals() {
        let since = |until_ms, end_offset| ArrivalGrace {
            exempt: Some(Exempt {
                until_ms,
                end_offset,
            }),
            ..GRACE
        };
        assert_eq!(expiry_ms(since(5000, 0), 0, 700, 5000), 700);
        assert_eq!(expiry_ms(since(4999, 9), 0, 700, 5000), 5100);
        assert_eq!(expiry_ms(since(4999, 10), 0, 700, 5000), 700);
    }
}
