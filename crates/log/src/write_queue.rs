//! The queue that decides which log a directory's writers serve next (L-27).
//!
//! A log that was idle (a *new* log) has priority over logs that already had a turn, so a small
//! producer does not wait for a large one. To prevent starvation, at most [`MAX_NEW_IN_A_ROW`] new
//! logs are served in a row while other logs wait.
//!
//! Waking the writer costs more than writing an offset commit. While commits arrive concurrently,
//! the idle writer therefore *lingers*: commits do not wake it for up to [`LINGER`]. Any other
//! append wakes it at once.

mod borrowed_turns;
mod writer_pool;

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::{Clock, Next, Parallelism, Wakeup};
use strandline_types::{CONSUMER_OFFSETS_TOPIC, TopicPartition};

use crate::dir_log::DirLog;
use crate::reserve::SPACE_RETRY;
use borrowed_turns::BorrowedTurns;
use writer_pool::{LONG_TURN, Wake, WriterPool};

/// Maximum consecutive turns for new logs while other logs are waiting.
const MAX_NEW_IN_A_ROW: usize = 16;
/// How long the idle writer collects offset commits.
const LINGER: Duration = Duration::from_micros(400);

/// After a turn of this length, the log's next turn is expected to be long too.
const SLOW_TURN: Duration = Duration::from_millis(20);

/// Logs with pending writes. Each log appears at most once, which bounds the queue.
pub(crate) struct WriteQueue {
    clock: Clock,
    inner: Mutex<Queued<Arc<dyn DirLog>>>,
    /// Wakes an idle writer.
    pub(crate) ready: Wakeup,
    /// Wakes the standby.
    pub(crate) standby: Wakeup,
}

/// A writer's exclusive use of one log.
pub(crate) struct Turn {
    pub(crate) log: Arc<dyn DirLog>,
    began: Instant,
}

/// What a writer did before it looks at the queue.
pub(crate) enum WriterState {
    Starting,
    Writing(Turn),
    Idle,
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
    pool: WriterPool,
    borrowed: BorrowedTurns,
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
            pool: WriterPool::default(),
            borrowed: BorrowedTurns::default(),
        }
    }
}

impl<T> Queued<T> {
    fn is_empty(&self) -> bool {
        self.new.is_empty() && self.requeued.is_empty()
    }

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

fn stores_commits(partition: &TopicPartition) -> bool {
    partition.topic.as_str() == CONSUMER_OFFSETS_TOPIC
}

impl WriteQueue {
    pub(crate) fn new(clock: Clock) -> Self {
        let mut queued = Queued::default();
        queued.pool.max_extra = Parallelism::get().log_writers - 1;
        Self {
            clock,
            inner: Mutex::new(queued),
            ready: Wakeup::default(),
            standby: Wakeup::default(),
        }
    }

    /// Adds a log that was not waiting.
    pub(crate) fn push(&self, log: Arc<dyn DirLog>) {
        let is_commit = stores_commits(log.partition());
        let mut inner = self.inner.lock();
        if !inner.is_stopped && inner.push(log, is_commit) {
            let wake = self.call(&mut inner);
            drop(inner);
            self.wake(wake);
        }
    }

    /// Gives the calling thread the turn of a log that was not waiting. If the disk has been slow, it adds the
    /// log to the queue instead.
    pub(crate) fn borrow_turn(&self, log: Arc<dyn DirLog>) -> Option<Turn> {
        let began = self.clock.instant();
        let mut inner = self.inner.lock();
        if !inner.is_stopped && inner.borrowed.try_begin(began) {
            return Some(Turn { log, began });
        }
        drop(inner);
        self.push(log);
        None
    }

    /// Ends a borrowed turn, and calls a writer for the work that it has left.
    pub(crate) fn return_turn(&self, turn: Turn) {
        let now = self.clock.instant();
        let took = now.saturating_duration_since(turn.began);
        turn.log.set_slow(took >= SLOW_TURN);
        let mut inner = self.inner.lock();
        inner.borrowed.end(took, now);
        let wake = if inner.is_stopped {
            Wake::Standby
        } else if inner.retry_at.is_some() {
            // An idle writer does not know of the retry yet.
            inner.pool.call(|| now)
        } else {
            self.call(&mut inner)
        };
        drop(inner);
        self.wake(wake);
    }

    /// Returns `true` while a borrowed turn runs. After [`WriteQueue::stop`], its end wakes the standby.
    pub(crate) fn has_borrowed_turns(&self) -> bool {
        self.inner.lock().borrowed.running > 0
    }

    fn call(&self, inner: &mut Queued<Arc<dyn DirLog>>) -> Wake {
        inner.pool.observe(inner.new.len() + inner.requeued.len());
        match inner.is_empty() {
            true => Wake::Nothing,
            false => inner.pool.call(|| self.clock.instant()),
        }
    }

    fn wake(&self, wake: Wake) {
        match wake {
            Wake::Nothing => {}
            Wake::Writer => self.ready.wake(),
            Wake::Standby => self.standby.wake(),
        }
    }

    /// Lets other logs pass, because the writer of the log with this number is about to wait for the disk.
    pub(crate) fn let_others_pass(&self, log_number: u64) {
        let mut inner = self.inner.lock();
        inner.pool.release(log_number);
        self.wake(self.call(&mut inner));
    }

    /// Records that the writer has written `batches` batches to `partition`.
    pub(crate) fn record_write(&self, partition: &TopicPartition, batches: usize) {
        if stores_commits(partition) {
            self.inner.lock().commits += batches;
        }
    }

    /// Requeues a log at the end of its turn. Only the holder of the turn may call this, because it wakes no thread.
    pub(crate) fn requeue(&self, log: Arc<dyn DirLog>) {
        self.inner.lock().requeued.push_back(log);
    }

    /// Requeues a log after a delay, when the disk may have space again.
    pub(crate) fn retry_later(&self, log: Arc<dyn DirLog>) {
        let mut inner = self.inner.lock();
        inner.delayed.push(log);
        let until = self.clock.after(SPACE_RETRY);
        inner.retry_at.get_or_insert(until);
    }

    /// Ends a writer's last turn or wait. Returns its next turn, or else whether it must wait or end.
    pub(crate) fn next_turn(&self, state: WriterState) -> ControlFlow<Next, Turn> {
        let now = self.clock.instant();
        let was_idle = matches!(state, WriterState::Idle);
        // This drops the log outside the lock.
        let last = match state {
            WriterState::Writing(Turn { log, began }) => {
                log.set_slow(now.saturating_duration_since(began) >= SLOW_TURN);
                Some(log.number())
            }
            WriterState::Starting | WriterState::Idle => None,
        };
        let mut inner = self.inner.lock();
        match last {
            Some(log) => inner.pool.release(log),
            None => inner.pool.is_called = false,
        }
        if was_idle {
            inner.pool.idle -= 1;
            inner.is_lingering = false;
        }
        if inner.is_stopped {
            return ControlFlow::Break(Next::End);
        }
        let log = self.take(&mut inner, now);
        self.wake(self.call(&mut inner));
        if let Some(log) = log {
            return ControlFlow::Continue(Turn { log, began: now });
        }
        if inner.retry_at.is_none() && inner.pool.retire() {
            return ControlFlow::Break(Next::End);
        }
        inner.pool.idle += 1;
        ControlFlow::Break(Next::Wait(match inner.start_lingering() {
            true => Some(now + LINGER),
            false => inner.retry_at,
        }))
    }

    /// Takes the next log, unless another writer will soon be free for it.
    fn take(&self, inner: &mut Queued<Arc<dyn DirLog>>, now: Instant) -> Option<Arc<dyn DirLog>> {
        if inner.retry_at.take_if(|at| *at <= now).is_some() {
            inner.requeued.extend(inner.delayed.drain(..));
        }
        inner.pool.observe(inner.new.len() + inner.requeued.len());
        if !inner.pool.may_start(|| self.clock.instant()) {
            return None;
        }
        let log = inner.pop()?;
        if !log.is_slow() {
            inner.pool.start_short(log.number(), now);
        }
        Some(log)
    }

    /// Checks on turns that delay other logs. Continues if the standby must start a writer.
    /// `was_watching` says whether its last wait had a time limit.
    pub(crate) fn check_turns(&self, was_watching: bool) -> ControlFlow<Next> {
        let mut inner = self.inner.lock();
        if inner.is_stopped {
            return ControlFlow::Break(Next::End);
        }
        if was_watching {
            inner.pool.is_watching = false;
            // The standby must not wake itself, or it would never wait.
            if self.call(&mut inner) == Wake::Writer {
                self.ready.wake();
            }
        }
        if std::mem::take(&mut inner.pool.has_vacancy) {
            return ControlFlow::Continue(());
        }
        let until = inner.pool.is_watching.then(|| self.clock.after(LONG_TURN));
        ControlFlow::Break(Next::Wait(until))
    }

    /// Records that a new writer could not be started.
    pub(crate) fn cancel_writer(&self) {
        let pool = &mut self.inner.lock().pool;
        pool.writers -= 1;
        pool.is_called = false;
        pool.is_watching = true;
    }

    /// Returns the number of logs that wait or are being written.
    pub(crate) fn len(&self) -> usize {
        let inner = self.inner.lock();
        inner.new.len() + inner.requeued.len() + inner.pool.writers - inner.pool.idle
    }

    pub(crate) fn stop(&self) {
        let mut inner = self.inner.lock();
        inner.is_stopped = true;
        inner.new.clear();
        inner.requeued.clear();
        inner.delayed.clear();
        self.ready.close();
        self.standby.wake();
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
