//! Decides how many writers of a log directory work at once, without any I/O.
//!
//! One writer is enough while its turns are short, and it costs the fewest wake-ups. So a writer
//! may start a turn only if all other turns are *long*: they have lasted for [`LONG_TURN`], or are
//! expected to wait for the disk. While logs wait for a short turn, the standby checks on it.
//!
//! On a large machine, several short turns may run while many logs wait.

use std::time::{Duration, Instant};

/// A turn that has lasted this long is probably waiting for the disk. A full turn takes about 1 ms.
pub(super) const LONG_TURN: Duration = Duration::from_millis(2);
/// This many slow files can delay the others.
pub(super) const MAX_WRITERS: usize = 64;
/// A writer ends if it has no work, and this many others are idle.
const KEPT_IDLE: usize = 2;

/// The thread that must be woken for the logs that wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wake {
    Nothing,
    Writer,
    Standby,
}

/// The writers of one directory.
#[derive(Debug, Default)]
pub(super) struct WriterPool {
    /// Number of writers, including one that is starting.
    pub(super) writers: usize,
    /// Number of writers that wait for work.
    pub(super) idle: usize,
    /// The log and the start of each running turn, unless it is known to be long.
    short_turns: Vec<(u64, Instant)>,
    /// The most short turns beside the first, and how many of them the waiting logs justify.
    pub(super) max_extra: usize,
    extra: usize,
    /// Whether a writer was woken or started, and has not looked at the queue yet.
    pub(super) is_called: bool,
    /// Whether the standby checks the queue every [`LONG_TURN`].
    pub(super) is_watching: bool,
    /// Whether the standby must start a writer.
    pub(super) has_vacancy: bool,
}

impl WriterPool {
    /// Returns `true` if a writer may start a turn.
    pub(super) fn may_start(&self, now: impl FnOnce() -> Instant) -> bool {
        self.short_turns.len() <= self.extra || {
            let now = now();
            let is_short =
                |turn: &&(u64, Instant)| now.saturating_duration_since(turn.1) < LONG_TURN;
            self.short_turns.iter().filter(is_short).count() <= self.extra
        }
    }

    /// Notes how many logs wait. A few are served faster than another writer wakes.
    pub(super) fn observe(&mut self, waiting: usize) {
        self.extra = (waiting / 2).min(self.max_extra);
    }

    /// Records the start of a turn that is expected to be short.
    pub(super) fn start_short(&mut self, log: u64, now: Instant) {
        // The log may be back in the queue before its last turn has ended.
        self.release(log);
        self.short_turns.push((log, now));
    }

    /// Records that a turn has ended, or will be long.
    pub(super) fn release(&mut self, log: u64) {
        self.short_turns.retain(|(of, _)| *of != log);
    }

    /// Decides which thread takes care of the logs that wait.
    pub(super) fn call(&mut self, now: impl FnOnce() -> Instant) -> Wake {
        if self.is_called {
            return Wake::Nothing;
        }
        if !self.may_start(now) {
            return match std::mem::replace(&mut self.is_watching, true) {
                true => Wake::Nothing,
                false => Wake::Standby,
            };
        }
        if self.idle > 0 {
            self.is_called = true;
            Wake::Writer
        } else if self.writers < MAX_WRITERS {
            self.writers += 1;
            self.is_called = true;
            self.has_vacancy = true;
            Wake::Standby
        } else {
            // The first writer that ends its turn takes the next log.
            Wake::Nothing
        }
    }

    /// Returns `true` if a writer without work should end, and then no longer counts it.
    pub(super) fn retire(&mut self) -> bool {
        let is_spare = self.idle >= KEPT_IDLE + self.max_extra;
        self.writers -= usize::from(is_spare);
        is_spare
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn busy(idle: usize, began: Instant) -> WriterPool {
        let mut pool = WriterPool {
            writers: idle + 1,
            idle,
            ..WriterPool::default()
        };
        pool.start_short(1, began);
        pool
    }

    #[test]
    fn a_short_turn_wakes_the_standby_once_and_no_writer() {
        let now = Instant::now();
        let mut pool = busy(1, now);
        assert_eq!(pool.call(|| now), Wake::Standby);
        assert_eq!(pool.call(|| now + LONG_TURN / 2), Wake::Nothing);
        assert!(!pool.has_vacancy);
        assert_eq!(pool.call(|| now + LONG_TURN), Wake::Writer);
        assert_eq!(pool.call(|| now + LONG_TURN), Wake::Nothing);
    }

    #[test]
    fn many_waiting_logs_get_more_writers_up_to_the_limit() {
        let now = Instant::now();
        let mut pool = WriterPool {
            max_extra: 2,
            ..busy(3, now)
        };
        pool.observe(1);
        assert!(!pool.may_start(|| now));
        pool.observe(100);
        for log in [2, 3] {
            assert!(pool.may_start(|| now));
            pool.start_short(log, now);
        }
        assert!(!pool.may_start(|| now));
    }

    #[test]
    fn only_the_turns_own_log_releases_it() {
        let now = Instant::now();
        let mut pool = busy(0, now);
        pool.release(2);
        assert!(!pool.may_start(|| now));
        pool.release(1);
        assert_eq!(pool.call(|| now), Wake::Standby);
        assert!(pool.has_vacancy);
    }

    #[test]
    fn the_number_of_writers_is_bounded_and_shrinks_again() {
        let mut pool = WriterPool::default();
        for _ in 0..2 * MAX_WRITERS {
            pool.call(Instant::now);
            pool.is_called = false;
        }
        assert_eq!(pool.writers, MAX_WRITERS);
        for _ in 0..MAX_WRITERS {
            pool.idle += usize::from(!pool.retire());
        }
        assert_eq!((pool.writers, pool.idle), (KEPT_IDLE, KEPT_IDLE));
    }
}
