//! The send window of one connection of the latency driver.
//!
//! Like a producer with `linger.ms=0`, it sends each record when it is due. Records that become due
//! while the window is full share the next request.

use std::collections::VecDeque;

use crate::schedule::{Nanos, Schedule};

/// A request in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SentRequest {
    /// Index of the first record. Each connection counts from 0.
    pub(crate) first: u64,
    pub(crate) count: u64,
}

/// One connection's position in the schedule and its requests in flight.
#[derive(Debug)]
pub(crate) struct SendWindow {
    connection: u32,
    schedule: Schedule,
    max_in_flight: usize,
    max_records: u64,
    sent: u64,
    in_flight: VecDeque<SentRequest>,
    /// The time when the window last changed from full to open.
    open_since: Nanos,
}

impl SendWindow {
    /// Creates a window for up to `max_in_flight` requests with up to `max_records` records each.
    pub(crate) fn new(
        connection: u32,
        schedule: Schedule,
        max_in_flight: usize,
        max_records: u64,
    ) -> Self {
        Self {
            connection,
            schedule,
            max_in_flight,
            max_records: max_records.max(1),
            sent: 0,
            in_flight: VecDeque::new(),
            open_since: 0,
        }
    }

    /// Returns the request to send now, if any, and the time since it could first have been sent.
    pub(crate) fn next(&mut self, now: Nanos) -> Option<(SentRequest, Nanos)> {
        let due = self.schedule.due(self.connection, now);
        if self.in_flight.len() >= self.max_in_flight || due <= self.sent {
            return None;
        }
        let first_due = self.schedule.due_at(self.connection, self.sent);
        let late = now.saturating_sub(first_due.max(self.open_since));
        let sent = SentRequest {
            first: self.sent,
            count: (due - self.sent).min(self.max_records),
        };
        self.sent += sent.count;
        self.in_flight.push_back(sent);
        Some((sent, late))
    }

    /// Removes and returns the oldest request in flight.
    pub(crate) fn on_response(&mut self, now: Nanos) -> Option<SentRequest> {
        if self.in_flight.len() == self.max_in_flight {
            self.open_since = now;
        }
        self.in_flight.pop_front()
    }

    /// Returns the latency of each record in a request, measured from its due time. Skips warm-up
    /// records.
    pub(crate) fn latencies(&self, sent: SentRequest, now: Nanos) -> impl Iterator<Item = Nanos> {
        (sent.first..sent.first + sent.count)
            .map(|nth| self.schedule.due_at(self.connection, nth))
            .filter(|due_at| self.schedule.is_measured(*due_at))
            .map(move |due_at| now.saturating_sub(due_at))
    }

    /// Returns the time of the next send, or `None` if the window is full or all records are sent.
    pub(crate) fn next_send_at(&self) -> Option<Nanos> {
        let may_send = self.in_flight.len() < self.max_in_flight && !self.is_all_sent();
        may_send.then(|| self.schedule.due_at(self.connection, self.sent))
    }

    /// Returns whether all records are sent and acknowledged.
    pub(crate) fn is_done(&self) -> bool {
        self.is_all_sent() && self.in_flight.is_empty()
    }

    fn is_all_sent(&self) -> bool {
        self.sent >= self.schedule.total(self.connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a window that sends one record per millisecond: one second of warm-up, then one
    /// measured second.
    fn window(max_in_flight: usize) -> SendWindow {
        let schedule = Schedule::new(1_000_000, 1000, 1, 1, 1);
        SendWindow::new(0, schedule, max_in_flight, 1_000_000)
    }

    const MS: Nanos = 1_000_000;

    #[test]
    fn record_is_sent_when_due() {
        let mut window = window(5);
        assert_eq!(
            window.next(0),
            Some((SentRequest { first: 0, count: 1 }, 0))
        );
        assert_eq!(window.next(MS - 1), None);
        assert_eq!(window.next_send_at(), Some(MS));
        let late = MS + 300;
        assert_eq!(
            window.next(late),
            Some((SentRequest { first: 1, count: 1 }, 300))
        );
    }

    #[test]
    fn stall_adds_latency_to_every_record_due_during_it() {
        let mut window = window(1);
        for nth in 0..1500 {
            assert!(window.next(nth * MS).is_some());
            assert!(window.on_response(nth * MS + 1).is_some());
        }
        // The broker delays the request sent at 1.5 s by 100 ms.
        assert!(window.next(1500 * MS).is_some());
        assert_eq!(window.next(1599 * MS), None);
        assert_eq!(window.next_send_at(), None);
        let stalled = window.on_response(1600 * MS).expect("was sent");
        assert_eq!(
            window.latencies(stalled, 1600 * MS).collect::<Vec<_>>(),
            [100 * MS]
        );
        let (rest, late) = window.next(1600 * MS).expect("is due");
        assert_eq!((rest.count, late), (100, 0));
        let found: Vec<_> = window.latencies(rest, 1601 * MS).collect();
        assert_eq!((found[0], found[99]), (100 * MS, MS));
    }

    #[test]
    fn warm_up_is_not_measured_and_last_response_ends_the_run() {
        let mut window = window(5);
        let (first, _) = window.next(0).expect("is due");
        assert_eq!(window.latencies(first, MS).count(), 0);
        let (rest, _) = window.next(Nanos::MAX).expect("is due");
        assert_eq!(rest.count, 2000);
        assert!(!window.is_done());
        assert!(window.on_response(0).is_some() && window.on_response(0).is_some());
        assert!(window.is_done());
    }
}
