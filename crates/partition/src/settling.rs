//! Finds the offsets that have been in a log for their grace, without a wall clock. Rules: H-16.
//!
//! A wrong clock can store an arrival time far in the future. Its records must still expire.

use strandline_types::Offset;

/// The log's end at two earlier moments.
#[derive(Debug, Clone, Copy, Default)]
pub struct Settling {
    settled_end: Offset,
    /// The end that settles next, and the monotonic time at which the log had it.
    next: Option<(Offset, i64)>,
}

impl Settling {
    /// Returns the offset below which all records are at least `grace_ms` old. With regular calls,
    /// it passes each record within twice that time.
    pub fn observe(&mut self, log_end: Offset, grace_ms: i64, monotonic_ms: i64) -> Offset {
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
}
