//! Decides when a directory saves resume points, and for which logs. Does no I/O.
//!
//! A log enters the schedule with a write, so an idle log costs nothing.

use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use strandline_env::Clock;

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
    changed: Condvar,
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
            changed: Condvar::new(),
        }
    }

    /// Adds a log to the next round.
    pub(crate) fn add(&self, log: Weak<dyn DirLog>) {
        let mut next = self.next.lock();
        next.logs.push(log);
        if next.due.is_none() {
            next.due = Some(self.clock.instant() + MAX_DELAY);
            self.changed.notify_one();
        }
    }

    /// Counts a write of a log that had written `log_bytes` since its last round.
    pub(crate) fn count(&self, log_bytes: u64, bytes: u64) {
        let reaches = |before: u64, limit: u64| before < limit && limit <= before + bytes;
        let all_bytes = self.new_bytes.fetch_add(bytes, Ordering::AcqRel);
        let round_bytes = self.round_bytes.load(Ordering::Acquire);
        if reaches(all_bytes, round_bytes) || reaches(log_bytes, MAX_LOG_BYTES) {
            self.next.lock().due = Some(self.clock.instant());
            self.changed.notify_one();
        }
    }

    /// Waits until a round is due, and returns its logs. Returns `None` after [`ResumeSchedule::stop`].
    pub(crate) fn wait_for_round(&self) -> Option<Vec<Weak<dyn DirLog>>> {
        let mut next = self.next.lock();
        while !next.is_stopped {
            match next.due {
                None => self.changed.wait(&mut next),
                Some(due) if self.clock.instant() < due => {
                    self.clock.wait_until(&self.changed, &mut next, due);
                }
                Some(_) => {
                    next.due = None;
                    next.earlier_bytes += self.new_bytes.swap(0, Ordering::AcqRel);
                    let share = next.earlier_bytes / ROUND_DIVISOR;
                    let round_bytes = share.clamp(MIN_ROUND_BYTES, MAX_ROUND_BYTES);
                    self.round_bytes.store(round_bytes, Ordering::Release);
                    return Some(std::mem::take(&mut next.logs));
                }
            }
        }
        None
    }

    pub(crate) fn stop(&self) {
        self.next.lock().is_stopped = true;
        self.changed.notify_all();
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
        assert_eq!(schedule.wait_for_round().unwrap().len(), 1);
        assert_eq!(schedule.next.lock().due, None);
    }

    #[test]
    fn the_bytes_between_rounds_are_limited_per_log_and_in_total() {
        let schedule = ResumeSchedule::new(Clock::system());
        schedule.count(0, 1 << 40);
        schedule.wait_for_round();
        schedule.count(0, MAX_LOG_BYTES - 1);
        assert!(!schedule.is_due());
        schedule.count(MAX_LOG_BYTES - 1, 1);
        assert!(schedule.is_due());
        schedule.wait_for_round();
        for _ in 0..MAX_ROUND_BYTES >> 20 {
            assert!(!schedule.is_due());
            schedule.count(0, 1 << 20);
        }
        assert!(schedule.is_due());
    }
}
