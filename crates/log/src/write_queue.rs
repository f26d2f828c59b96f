//! The queue that decides which log a directory's writer serves next (L-27).
//!
//! A log that was idle (a *new* log) has priority over logs that already had a turn, so a small
//! producer does not wait for a large one. To prevent starvation, at most [`MAX_NEW_IN_A_ROW`] new
//! logs are served in a row while other logs wait.
//!
//! Waking the writer costs more than writing an offset commit. While commits arrive concurrently,
//! the idle writer therefore *lingers*: commits do not wake it for up to [`LINGER`]. Any other
//! append wakes it at once.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use strandline_env::Clock;
use strandline_types::CONSUMER_OFFSETS_TOPIC;

use crate::log::Log;
use crate::reserve::SPACE_RETRY;

/// Maximum consecutive turns for new logs while other logs are waiting.
const MAX_NEW_IN_A_ROW: usize = 16;
/// How long the idle writer collects offset commits.
const LINGER: Duration = Duration::from_micros(400);

/// Logs with pending writes. Each log appears at most once, which bounds the queue.
pub(crate) struct WriteQueue {
    clock: Clock,
    inner: Mutex<Queued<Arc<Log>>>,
    ready: Condvar,
}

struct Queued<T> {
    /// Logs that were idle before.
    new: VecDeque<T>,
    /// Logs that had a turn and have more to write.
    requeued: VecDeque<T>,
    /// Number of consecutive turns given to new logs.
    new_in_a_row: usize,
    /// Logs that hit a full disk. They are retried at `retry_at`.
    delayed: Vec<T>,
    retry_at: Option<Instant>,
    /// Offset commits written since the writer was last idle.
    commits: usize,
    is_lingering: bool,
    is_stopped: bool,
}

impl<T> Default for Queued<T> {
    fn default() -> Self {
        Self {
            new: VecDeque::new(),
            requeued: VecDeque::new(),
            new_in_a_row: 0,
            delayed: Vec::new(),
            retry_at: None,
            commits: 0,
            is_lingering: false,
            is_stopped: false,
        }
    }
}

impl<T> Queued<T> {
    fn pop(&mut self) -> Option<T> {
        if self.new_in_a_row < MAX_NEW_IN_A_ROW
            && let Some(log) = self.new.pop_front()
        {
            self.new_in_a_row += 1;
            return Some(log);
        }
        self.new_in_a_row = 0;
        self.requeued.pop_front().or_else(|| self.new.pop_front())
    }

    /// Adds a log that was idle. Returns `true` if the writer must be woken.
    fn push(&mut self, log: T, is_commit: bool) -> bool {
        self.new.push_back(log);
        !(is_commit && self.is_lingering)
    }

    /// Decides whether the idle writer lingers. A lone client that waits for each commit gains
    /// nothing from that.
    fn start_lingering(&mut self) -> bool {
        self.is_lingering = std::mem::take(&mut self.commits) > 1;
        self.is_lingering
    }
}

fn stores_commits(log: &Log) -> bool {
    log.partition().topic.as_str() == CONSUMER_OFFSETS_TOPIC
}

impl WriteQueue {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            inner: Mutex::default(),
            ready: Condvar::new(),
        }
    }

    /// Adds a log that was not waiting.
    pub(crate) fn push(&self, log: Arc<Log>) {
        let is_commit = stores_commits(&log);
        if self.inner.lock().push(log, is_commit) {
            self.ready.notify_one();
        }
    }

    /// Records that the writer has written `batches` batches to `log`.
    pub(crate) fn record_write(&self, log: &Log, batches: usize) {
        if stores_commits(log) {
            self.inner.lock().commits += batches;
        }
    }

    /// Requeues a log after its turn. Only the writer may call this, because it wakes no thread.
    pub(crate) fn requeue(&self, log: Arc<Log>) {
        self.inner.lock().requeued.push_back(log);
    }

    /// Requeues a log after a delay, when the disk may have space again.
    pub(crate) fn retry_later(&self, log: Arc<Log>) {
        let mut inner = self.inner.lock();
        inner.delayed.push(log);
        let until = self.clock.after(SPACE_RETRY);
        inner.retry_at.get_or_insert(until);
    }

    /// Waits for the next log. Returns `None` after [`WriteQueue::stop`].
    pub(crate) fn pop(&self) -> Option<Arc<Log>> {
        let mut inner = self.inner.lock();
        loop {
            if inner.is_stopped {
                return None;
            }
            if inner.retry_at.is_some_and(|at| at <= self.clock.instant()) {
                inner.retry_at = None;
                let delayed = std::mem::take(&mut inner.delayed);
                inner.requeued.extend(delayed);
            }
            if let Some(log) = inner.pop() {
                return Some(log);
            }
            let until = match inner.start_lingering() {
                true => Some(self.clock.after(LINGER)),
                false => inner.retry_at,
            };
            match until {
                None => self.ready.wait(&mut inner),
                Some(at) => {
                    self.clock.wait_until(&self.ready, &mut inner, at);
                }
            }
            inner.is_lingering = false;
        }
    }

    /// Returns the number of waiting logs.
    pub(crate) fn len(&self) -> usize {
        let inner = self.inner.lock();
        inner.new.len() + inner.requeued.len()
    }

    pub(crate) fn stop(&self) {
        let mut inner = self.inner.lock();
        inner.is_stopped = true;
        inner.new.clear();
        inner.requeued.clear();
        inner.delayed.clear();
        self.ready.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_logs_have_priority_without_starving_busy_logs() {
        let mut queue = Queued::default();
        queue.requeued.extend(["large", "larger"]);
        queue.new.push_back("small");
        assert_eq!(queue.pop(), Some("small"));
        assert_eq!(queue.pop(), Some("large"));

        queue.new.extend([""; 2 * MAX_NEW_IN_A_ROW]);
        let served: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(served.len(), 2 * MAX_NEW_IN_A_ROW + 1);
        assert_eq!(
            served.iter().position(|log| *log == "larger"),
            Some(MAX_NEW_IN_A_ROW)
        );
    }

    #[test]
    fn only_concurrent_commits_let_the_writer_linger_and_other_appends_wake_it() {
        let mut queue = Queued {
            commits: 1,
            ..Queued::default()
        };
        assert!(!queue.start_lingering());
        assert!(queue.push("commit", true));

        queue.commits = 2;
        assert!(queue.start_lingering());
        assert!(!queue.push("commit", true));
        assert!(queue.push("record", false));

        // Without further commits, the next wait has no timeout. Every append must end it.
        assert!(!queue.start_lingering());
        assert!(queue.push("commit", true));
    }
}
