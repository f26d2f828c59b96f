//! Decides when a directory saves resume points, and for which logs. Does no I/O.
//!
//! A log enters the schedule with a write, so an idle log costs nothing.

use std::ops::ControlFlow;
use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::{Clock, Next, Wakeup};

use crate::dir_log::DirLog;

/// A round follows a write after at most this time.
const MAX_DELAY: Duration = Duration::from_secs(10);
/// A round is due when one log has written this much.
const MAX_LOG_BYTES: u64 = 16 << 20;
/// A round is due when all logs together have written a share of this run's bytes, within these limits.
/// A start thus reads a small part of small logs too, and a long load has few rounds.
const MIN_ROUND_BYTES: u64 = 1 << 20;
const MAX_ROUND_BYTES: u64 = 64 << 20;
const ROUND_DIVISOR: u64 = 32;

/// The logs that have written since the last round.
#[derive(Debug)]
pub(crate) struct ResumeSchedule {
    clock: Clock,
    /// Bytes written since the last round.
    new_bytes: AtomicU64,
    /// The value of `new_bytes` at which the next round is due.
    round_bytes: AtomicU64,
    next: Mutex<NextRound>,
    pub(crate) changed: Wakeup,
}

#[derive(Debug, Default)]
struct NextRound {
    logs: Vec<Weak<dyn DirLog>>,
    /// `None` while no log waits.
    due: Option<Instant>,
    /// Bytes that the earlier rounds have covered.
    earlier_bytes: u64,
    is_stopped: bool,
}

impl ResumeSchedule {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            new_bytes: AtomicU64::new(0),
            round_bytes: AtomicU64::new(MIN_ROUND_BYTES),
            next: Mutex::default(),
            changed: Wakeup::default(),
        }
    }

    /// Adds a log to the next round.
    pub(crate) fn add(&self, log: Weak<dyn DirLog>) {
        let mut next = self.next.lock();
        next.logs.push(log);
        if next.due.is_none() {
            next.due = Some(self.clock.instant() + MAX_DELAY);
            self.changed.wake();
        }
    }

    /// Counts a write of a log that had written `log_bytes` since its last round.
    pub(crate) fn count(&self, log_bytes: u64, bytes: u64) {
        let reaches = |before: u64, limit: u64| before < limit && limit <= before + bytes;
        let all_bytes = self.new_bytes.fetch_add(bytes, Ordering::AcqRel);
        let round_bytes = self.round_bytes.load(Ordering::Acquire);
        if reaches(all_bytes, round_bytes) || reaches(log_bytes, MAX_LOG_BYTES) {
            self.next.lock().due = Some(self.clock.instant());
            self.changed.wake();
        }
    }

    /// Returns the logs of the round that is due, or else what the saver must do.
    pub(crate) fn begin_round(&self) -> ControlFlow<Next, Vec<Weak<dyn DirLog>>> {
        let mut next = self.next.lock();
        if next.is_stopped {
            return ControlFlow::Break(Next::End);
        }
        if next
            .due
            .take_if(|due| *due <= self.clock.instant())
            .is_none()
        {
            return ControlFlow::Break(Next::Wait(next.due));
        }
        next.earlier_bytes += self.new_bytes.swap(0, Ordering::AcqRel);
        let share = next.earlier_bytes / ROUND_DIVISOR;
        let round_bytes = share.clamp(MIN_ROUND_BYTES, MAX_ROUND_BYTES);
        self.round_bytes.store(round_bytes, Ordering::Release);
        ControlFlow::Continue(std::mem::take(&mut next.logs))
    }

    pub(crate) fn stop(&self) {
        self.next.lock().is_stopped = true;
        self.changed.wake();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::Log;

    impl ResumeSchedule {
        fn is_due(&self) -> bool {
            let due = self.next.lock().due;
            due.is_some_and(|due| due <= self.clock.instant())
        }
    }

    #[test]
    fn a_write_is_followed_by_one_round_and_then_by_none() {
        let schedule = ResumeSchedule::new(Clock::system());
        assert_eq!(schedule.next.lock().due, None);
        schedule.add(Weak::<Log>::new());
        schedule.count(0, MIN_ROUND_BYTES - 1);
        assert!(schedule.next.lock().due.is_some() && !schedule.is_due());
        schedule.count(0, 1);
        assert!(schedule.is_due());
        assert_eq!(schedule.begin_round().continue_value().unwrap().len(), 1);
        assert_eq!(schedule.next.lock().due, None);
    }

    #[test]
    fn the_bytes_between_rounds_are_limited_per_log_and_in_total() {
        let schedule = ResumeSchedule::new(Clock::system());
        schedule.count(0, 1 << 40);
        assert!(schedule.begin_round().is_continue());
        schedule.count(0, MAX_LOG_BYTES - 1);
        assert!(!schedule.is_due());
        schedule.count(MAX_LOG_BYTES - 1, 1);
        assert!(schedule.is_due());
        assert!(schedule.begin_round().is_continue());
        for _ in 0..MAX_ROUND_BYTES >> 20 {
            assert!(!schedule.is_due());
            schedule.count(0, 1 << 20);
        }
        assert!(schedule.is_due());
    }
}
