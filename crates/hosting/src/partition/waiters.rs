//! Tracks the Produce requests that wait for their appends and the Fetch requests that wait for a
//! partition to change.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use strandline_types::Offset;
use tokio::sync::oneshot;

use crate::partition::error::CommitError;
use crate::partition::watch::Watch;

type Outcome = Result<(), CommitError>;

/// How a waiter is notified.
pub(super) enum Wait {
    Channel(oneshot::Sender<Outcome>),
    /// Runs on the thread that advances the offset, and must not block.
    Callback(Box<dyn FnOnce(Outcome) + Send>),
}

impl Wait {
    pub(super) fn end(self, outcome: Outcome) {
        match self {
            // The receiver may be gone.
            Self::Channel(sender) => drop(sender.send(outcome)),
            Self::Callback(callback) => callback(outcome),
        }
    }
}

impl fmt::Debug for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Wait")
    }
}

/// The state that an append must reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// The append is written locally.
    Written,
    /// The append is below the high watermark.
    Committed,
}

#[derive(Debug)]
struct Waiting {
    end_offset: Offset,
    wait: Wait,
}

/// Waiters sorted by offset. Appends arrive in order, so insertion is usually at the end.
#[derive(Debug, Default)]
struct Queue(VecDeque<Waiting>);

impl Queue {
    fn insert(&mut self, waiting: Waiting) {
        let is_before = |w: &Waiting| w.end_offset <= waiting.end_offset;
        let at = self.0.iter().rposition(is_before).map_or(0, |i| i + 1);
        self.0.insert(at, waiting);
    }

    fn take_reached(&mut self, end_offset: Offset) -> impl Iterator<Item = Waiting> {
        let is_reached = |w: &&Waiting| w.end_offset <= end_offset;
        let n = self.0.iter().take_while(is_reached).count();
        self.0.drain(..n)
    }
}

#[derive(Debug, Default)]
struct Lists {
    writes: Queue,
    commits: Queue,
    /// Each watch with its token for this partition.
    fetches: Vec<(Weak<Watch>, u64)>,
}

impl Lists {
    fn insert(&mut self, goal: Goal, end_offset: Offset, wait: Wait) {
        let waiting = Waiting { end_offset, wait };
        match goal {
            Goal::Written => self.writes.insert(waiting),
            Goal::Committed => self.commits.insert(waiting),
        }
    }
}

/// The waiting requests of a partition. Has no overhead while it is empty.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    lists: Mutex<Lists>,
}

impl Waiters {
    /// Returns a receiver that completes when an append reaches `goal`. `end_offset` is exclusive.
    pub(super) fn wait_for(&self, goal: Goal, end_offset: Offset) -> oneshot::Receiver<Outcome> {
        let (sender, receiver) = oneshot::channel();
        let wait = Wait::Channel(sender);
        self.lists.lock().insert(goal, end_offset, wait);
        receiver
    }

    /// Adds a waiter for a leader's append, or returns it if `is_leader` returns `false`.
    ///
    /// `is_leader` runs under the lock, and a broker calls [`Waiters::fail`] after it steps down.
    /// So the records that it then fetches as a follower cannot complete the waiter.
    pub(super) fn add_as_leader(
        &self,
        goal: Goal,
        end_offset: Offset,
        wait: Wait,
        is_leader: impl FnOnce() -> bool,
    ) -> Result<(), Wait> {
        let mut lists = self.lists.lock();
        if !is_leader() {
            return Err(wait);
        }
        lists.insert(goal, end_offset, wait);
        Ok(())
    }

    /// Wakes `watch` once with `token`, at the next change.
    pub(super) fn watch(&self, watch: &Arc<Watch>, token: u64) {
        let fetches = &mut self.lists.lock().fetches;
        if fetches.len() >= 16 && fetches.len().is_power_of_two() {
            fetches.retain(|(known, _)| known.strong_count() > 0);
        }
        // A fetch registers again after every wake-up. If another partition woke the fetch, it is
        // still on this list.
        let is_same = |known: &Weak<Watch>| std::ptr::eq(known.as_ptr(), Arc::as_ptr(watch));
        match fetches.iter_mut().find(|(known, _)| is_same(known)) {
            Some((_, known_token)) => *known_token = token,
            None => fetches.push((Arc::downgrade(watch), token)),
        }
    }

    /// Completes the waiters up to these offsets and wakes all fetches.
    pub(super) fn advance(&self, written_end: Offset, high_watermark: Offset) {
        let (reached, fetches) = {
            let mut lists = self.lists.lock();
            let mut reached: Vec<_> = lists.writes.take_reached(written_end).collect();
            reached.extend(lists.commits.take_reached(high_watermark));
            (reached, std::mem::take(&mut lists.fetches))
        };
        // Notify after releasing the lock.
        end(reached, Ok(()));
        wake(&fetches);
    }

    /// Wakes all waiting fetches.
    pub(super) fn wake_readers(&self) {
        let fetches = std::mem::take(&mut self.lists.lock().fetches);
        wake(&fetches);
    }

    /// Fails the waiting requests. Keeps the callbacks, which need the final outcome of their
    /// appends.
    pub(super) fn fail_requests(&self, error: CommitError) {
        end(
            self.take(|w| matches!(w.wait, Wait::Channel(_))),
            Err(error),
        );
    }

    /// Fails all waiters and wakes all fetches.
    pub(super) fn fail(&self, error: CommitError) {
        end(self.take(|_| true), Err(error));
        self.wake_readers();
    }

    fn take(&self, is_wanted: impl Fn(&Waiting) -> bool) -> Vec<Waiting> {
        let lists = &mut *self.lists.lock();
        let mut wanted = Vec::new();
        for queue in [&mut lists.writes, &mut lists.commits] {
            let all = std::mem::take(&mut queue.0).into_iter();
            let (taken, others): (VecDeque<_>, VecDeque<_>) = all.partition(&is_wanted);
            queue.0 = others;
            wanted.extend(taken);
        }
        wanted
    }
}

fn end(waits: Vec<Waiting>, outcome: Outcome) {
    for waiting in waits {
        waiting.wait.end(outcome);
    }
}

fn wake(fetches: &[(Weak<Watch>, u64)]) {
    for (watch, token) in fetches {
        if let Some(watch) = watch.upgrade() {
            watch.wake(*token);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn commits_complete_in_order_of_offsets_and_only_when_reached() {
        let waiters = Waiters::default();
        let mut late = waiters.wait_for(Goal::Committed, 20);
        let mut early = waiters.wait_for(Goal::Committed, 10);
        waiters.advance(20, 9);
        assert!(early.try_recv().is_err());
        waiters.advance(20, 10);
        assert_eq!(early.try_recv(), Ok(Ok(())));
        assert!(late.try_recv().is_err());
        waiters.fail(CommitError::Storage);
        assert_eq!(late.await, Ok(Err(CommitError::Storage)));
    }

    #[tokio::test]
    async fn write_waiters_complete_before_the_commit() {
        let waiters = Waiters::default();
        let written = waiters.wait_for(Goal::Written, 10);
        let mut committed = waiters.wait_for(Goal::Committed, 10);
        waiters.advance(10, 9);
        assert_eq!(written.await, Ok(Ok(())));
        assert!(committed.try_recv().is_err());
    }

    #[tokio::test]
    async fn full_disk_fails_requests_but_keeps_callbacks() {
        let waiters = Waiters::default();
        let request = waiters.wait_for(Goal::Committed, 10);
        let (sender, coordinator) = oneshot::channel();
        let wait = Wait::Callback(Box::new(move |committed| sender.send(committed).unwrap()));
        waiters
            .add_as_leader(Goal::Committed, 10, wait, || true)
            .unwrap();
        waiters.fail_requests(CommitError::Storage);
        assert_eq!(request.await, Ok(Err(CommitError::Storage)));
        waiters.advance(20, 10);
        assert_eq!(coordinator.await, Ok(Ok(())));
    }

    #[tokio::test]
    async fn a_watcher_is_woken_by_a_change_that_comes_before_it_waits() {
        let waiters = Waiters::default();
        let watch = Arc::default();
        waiters.watch(&watch, 0);
        waiters.advance(20, 1);
        watch.changed().await;
    }

    #[test]
    fn a_watcher_is_woken_once_with_its_latest_token() {
        let waiters = Waiters::default();
        let watch = Arc::default();
        waiters.watch(&watch, 1);
        waiters.watch(&watch, 2);
        waiters.wake_readers();
        waiters.wake_readers();
        assert_eq!(watch.take_changed(), [2]);
    }
}
