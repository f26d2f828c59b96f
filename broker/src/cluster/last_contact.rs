//! Records when this broker last heard from the other nodes, to notice that it is cut off. Rules: R-25.
//!
//! A partition's leader is *isolated* if its session has expired, and an in-sync follower has stopped
//! fetching. It can then neither commit records nor shrink its ISR, and the follower probably leads.
//! The other nodes may also just be down, so only producers with `acks=all` are sent away.

use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::BrokerId;

/// The controller needs this long to notice an expired session and to move the leaderships, in ms.
const FENCING_MS: i64 = 250;
/// A follower has stopped if its next fetch is this late, in ms.
const LATE_FETCH_MS: i64 = 500;

/// The times of the last contacts, on the monotonic clock.
#[derive(Debug)]
pub(crate) struct LastContact {
    me: BrokerId,
    clock: Clock,
    session_ms: i64,
    fetch_wait_ms: i64,
    session_end_ms: AtomicI64,
    requests_ms: Mutex<HashMap<BrokerId, i64>>,
}

impl LastContact {
    /// Takes `broker.session.timeout.ms` and `replica.fetch.wait.max.ms`.
    pub(crate) fn new(me: BrokerId, session_ms: i64, fetch_wait_ms: i64, clock: Clock) -> Self {
        Self {
            me,
            clock,
            session_ms,
            fetch_wait_ms,
            session_end_ms: AtomicI64::new(i64::MAX),
            requests_ms: Mutex::default(),
        }
    }

    /// Records that the controller has accepted a heartbeat.
    pub(crate) fn note_heartbeat(&self) {
        let end_ms = self.clock.monotonic_ms() + self.session_ms + FENCING_MS;
        self.session_end_ms.store(end_ms, Ordering::Relaxed);
    }

    /// Records a request from a broker.
    pub(crate) fn note_request(&self, from: BrokerId) {
        if from != self.me {
            self.requests_ms
                .lock()
                .insert(from, self.clock.monotonic_ms());
        }
    }

    /// Returns `true` if the controller has probably fenced this broker.
    pub(crate) fn has_session_expired(&self) -> bool {
        let end_ms = self.session_end_ms.load(Ordering::Relaxed);
        end_ms != i64::MAX && self.clock.monotonic_ms() >= end_ms
    }

    /// Returns `true` if a broker has sent nothing for longer than a follower would.
    pub(crate) fn is_silent(&self, id: BrokerId) -> bool {
        let due_ms = self.clock.monotonic_ms() - self.fetch_wait_ms - LATE_FETCH_MS;
        id != self.me
            && self
                .requests_ms
                .lock()
                .get(&id)
                .is_none_or(|at| *at < due_ms)
    }

    /// Returns the probable leader of a partition with this ISR, if this leader is isolated.
    pub(crate) fn successor(&self, isr: &[BrokerId]) -> Option<BrokerId> {
        let silent = || isr.iter().copied().find(|id| self.is_silent(*id));
        self.has_session_expired().then(silent)?
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_leader_is_isolated_only_without_the_controller_and_a_follower() {
        let (clock, time) = Clock::manual(0);
        let isr = [1, 2, 3].map(BrokerId);
        let last_contact = LastContact::new(isr[0], 9000, 500, clock);
        last_contact.note_heartbeat();
        last_contact.note_request(isr[1]);
        time.advance(Duration::from_secs(9));
        assert_eq!(last_contact.successor(&isr), None);
        time.advance(Duration::from_secs(1));
        assert_eq!(last_contact.successor(&isr), Some(isr[1]));
        last_contact.note_request(isr[1]);
        assert_eq!(last_contact.successor(&isr), Some(isr[2]));
        assert_eq!(last_contact.successor(&isr[..2]), None);
        last_contact.note_heartbeat();
        assert_eq!(last_contact.successor(&isr), None);
    }
}
