//! Computes when each record of the latency benchmark is due.
//!
//! Due times depend only on the rate, never on responses. A broker stall therefore adds latency to
//! every record that is due during it, which avoids coordinated omission.

/// Nanoseconds since the start of the schedule.
pub(crate) type Nanos = u64;

const SECOND: u128 = 1_000_000_000;

/// The records of all connections, in the order in which they are due.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Schedule {
    rate: u64,
    size: u32,
    connections: u32,
    warm_seconds: u64,
    seconds: u64,
}

impl Schedule {
    /// Creates a schedule for `rate` bytes per second and records of `size` bytes.
    pub(crate) fn new(
        rate: u64,
        size: u32,
        connections: u32,
        warm_seconds: u64,
        seconds: u64,
    ) -> Self {
        Self {
            rate,
            size,
            connections,
            warm_seconds,
            seconds,
        }
    }

    /// Returns when the `nth` record of a connection is due. Both indexes start at 0.
    pub(crate) fn due_at(&self, connection: u32, nth: u64) -> Nanos {
        let index = u128::from(nth) * u128::from(self.connections) + u128::from(connection);
        (index * u128::from(self.size) * SECOND / u128::from(self.rate)) as Nanos
    }

    /// Returns how many records of a connection are due by `now`, including the warm-up.
    pub(crate) fn due(&self, connection: u32, now: Nanos) -> u64 {
        let now = now.min(self.end());
        // `next` counts the records of all connections that are due by `now`.
        let next = (u128::from(now) + 1) * u128::from(self.rate);
        let next = next.div_ceil(u128::from(self.size) * SECOND) as u64;
        let since_first = next.saturating_sub(u64::from(connection));
        since_first.div_ceil(u64::from(self.connections))
    }

    /// Returns the total number of records for a connection.
    pub(crate) fn total(&self, connection: u32) -> u64 {
        self.due(connection, self.end())
    }

    /// Returns whether this due time is after the warm-up.
    pub(crate) fn is_measured(&self, due_at: Nanos) -> bool {
        due_at >= self.warm_seconds * SECOND as Nanos
    }

    /// Returns the end time of the schedule.
    pub(crate) fn end(&self) -> Nanos {
        (self.warm_seconds + self.seconds) * SECOND as Nanos
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_becomes_due_exactly_at_its_due_time() {
        let schedule = Schedule::new(10_000_000, 1000, 7, 1, 2);
        for connection in [0, 3, 6] {
            for nth in [0, 1, 2, 99, 2000] {
                let at = schedule.due_at(connection, nth);
                assert_eq!(schedule.due(connection, at), nth + 1);
                if at > 0 {
                    assert_eq!(schedule.due(connection, at - 1), nth);
                }
            }
        }
    }

    #[test]
    fn connections_add_up_to_the_rate() {
        let schedule = Schedule::new(10_000_000, 1024, 8, 0, 3);
        let sent: u64 = (0..8).map(|c| schedule.total(c)).sum();
        assert_eq!(sent, 30_000_000 / 1024 + 1);
        assert_eq!(schedule.due(3, Nanos::MAX), schedule.total(3));
    }

    #[test]
    fn warm_up_is_not_measured() {
        let schedule = Schedule::new(1_000_000, 1000, 1, 2, 2);
        assert!(!schedule.is_measured(schedule.due_at(0, 1999)));
        assert!(schedule.is_measured(schedule.due_at(0, 2000)));
    }
}
