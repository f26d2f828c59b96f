//! Finds the records of a log that get no grace after their arrival, or no further one. Rules: H-16.

use strandline_types::{ArrivalGrace, Exempt, Offset};

/// A broker that learns of a lowering after this time does not know where its log ended then.
const NOTICE_MS: i64 = 10_000;

/// The undo window of a lowered retention.
#[derive(Debug, Clone, Copy)]
pub struct Lowering {
    /// When it began.
    pub since_ms: i64,
    /// Whether the change is final.
    pub is_purging: bool,
}

/// What a replica remembers of the exceptions. A restart forgets them, which only prolongs a grace.
#[derive(Debug, Default)]
pub struct GraceExceptions {
    settling: Settling,
    /// The start of the newest window, and the records that were there.
    lowered: Option<(i64, Exempt)>,
    purged: Option<Exempt>,
}

impl GraceExceptions {
    /// Notes the current window. A log that has just been opened passes 0 as its `high_watermark`.
    pub fn follow(&mut self, lowering: Lowering, high_watermark: Offset, now_ms: i64) {
        let Lowering {
            since_ms,
            is_purging,
        } = lowering;
        let known = self.lowered.filter(|(known_ms, _)| *known_ms == since_ms);
        let is_prompt = now_ms.saturating_sub(since_ms) <= NOTICE_MS;
        let new = Exempt {
            until_ms: since_ms.min(now_ms),
            end_offset: if is_prompt { high_watermark } else { 0 },
        };
        let exempt = known.map_or(new, |(_, exempt)| exempt);
        self.lowered = Some((since_ms, exempt));
        if is_purging {
            self.purged = Some(exempt);
        }
    }

    /// Returns the records that the window which began at `since_ms` protects instead of their grace.
    pub fn protected_since(&self, since_ms: i64) -> Option<Exempt> {
        let known = self.lowered.filter(|(known_ms, _)| *known_ms == since_ms);
        known.map(|(_, exempt)| exempt)
    }

    /// Adds the exceptions to the grace of a log with this retention.
    pub fn apply(
        &mut self,
        grace: ArrivalGrace,
        retention_ms: i64,
        log_end: Offset,
        monotonic_ms: i64,
    ) -> ArrivalGrace {
        let lowered = self.lowered.as_mut().map(|(_, exempt)| exempt);
        for exempt in lowered.into_iter().chain(&mut self.purged) {
            // A truncation gives its offsets to new records.
            exempt.end_offset = exempt.end_offset.min(log_end);
        }
        let length_ms = grace.length_ms(retention_ms);
        ArrivalGrace {
            settled_end: self.settling.observe(log_end, length_ms, monotonic_ms),
            exempt: self.purged,
            ..grace
        }
    }
}

/// The log's end at two earlier moments. A wrong clock can store an arrival far in the future, and
/// its records must still expire.
#[derive(Debug, Clone, Copy, Default)]
struct Settling {
    settled_end: Offset,
    /// The end that settles next, and the monotonic time at which the log had it.
    next: Option<(Offset, i64)>,
}

impl Settling {
    /// Returns the offset below which all records are at least `grace_ms` old. With regular calls,
    /// it passes each record within twice that time.
    fn observe(&mut self, log_end: Offset, grace_ms: i64, monotonic_ms: i64) -> Offset {
        let (end, since_ms) = self.next.get_or_insert((log_end, monotonic_ms));
        // A truncation gives its offsets to new records.
        *end = log_end.min(*end);
        if monotonic_ms - *since_ms >= grace_ms {
            self.settled_end = *end;
            self.next = Some((log_end, monotonic_ms));
        }
        self.settled_end = self.settled_end.min(log_end);
        self.settled_end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // H-16
    #[test]
    fn records_settle_after_the_grace_and_not_after_a_truncation() {
        let mut settling = Settling::default();
        let ends = [(10, 0), (20, 99), (30, 100), (5, 150), (40, 200), (40, 300)]
            .map(|(log_end, now_ms)| settling.observe(log_end, 100, now_ms));
        assert_eq!(ends, [0, 0, 10, 5, 5, 40]);
    }

    // H-16
    #[test]
    fn a_purge_exempts_the_offsets_that_the_log_had_at_the_lowering() {
        let purged_end = |noticed_ms, log_end| {
            let mut exceptions = GraceExceptions::default();
            let grace = ArrivalGrace::of(100);
            let window = |is_purging| Lowering {
                since_ms: 1000,
                is_purging,
            };
            exceptions.follow(window(false), 10, noticed_ms);
            assert_eq!(exceptions.apply(grace, 700, 20, 0).exempt, None);
            exceptions.follow(window(true), 20, noticed_ms + 1);
            let exempt = exceptions.apply(grace, 700, log_end, 0).exempt.unwrap();
            assert_eq!(exempt.until_ms, 1000);
            exempt.end_offset
        };
        assert_eq!(purged_end(1001, 20), 10);
        assert_eq!(purged_end(1001, 7), 7);
        assert_eq!(purged_end(60_000, 20), 0);
    }
}
