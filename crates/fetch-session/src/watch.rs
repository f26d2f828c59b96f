//! Tells a waiting fetch which of its partitions have changed. Rules: F-6, R-5.

use std::future::poll_fn;
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};

use parking_lot::Mutex;

/// The number by which a fetch knows one of its partitions.
pub type Token = u64;

/// What has happened to a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Records were appended or written, but are not committed yet.
    Appended,
    /// The high watermark has advanced.
    Committed,
    /// Anything else that a reader can see, such as the role or the log start offset.
    Other,
}

/// The changes that end a fetch's wait. [`Change::Other`] always does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interest {
    /// A consumer sees only committed records.
    Committed,
    /// A follower needs new records at once, and gets a new high watermark with its next response.
    Appended,
    /// A follower also needs a new high watermark at once.
    All,
}

/// Collects the changes of the partitions that a fetch watches. Only one fetch may wait at a time.
#[derive(Debug, Default)]
pub struct Watch(Mutex<Changes>);

#[derive(Debug, Default)]
struct Changes {
    tokens: Vec<Token>,
    ends_wait: bool,
    waker: Option<Waker>,
}

impl Watch {
    /// Reports a change of the partition that was registered with `token`, and ends the wait.
    pub fn wake(&self, token: Token) {
        let mut changes = self.0.lock();
        changes.tokens.push(token);
        changes.ends_wait = true;
        let waker = changes.waker.take();
        drop(changes);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Like [`Watch::wake`], but the fetch keeps waiting.
    fn note(&self, token: Token) {
        self.0.lock().tokens.push(token);
    }

    /// Waits for a change. Returns at once if there was one since [`Watch::take_changed`].
    pub async fn changed(&self) {
        let _waiting = Waiting(self);
        poll_fn(|context| {
            let mut changes = self.0.lock();
            if changes.ends_wait {
                return Poll::Ready(());
            }
            changes.waker = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Removes and returns the tokens of the changed partitions. Call this before watching them
    /// again, or the list keeps growing.
    pub fn take_changed(&self) -> Vec<Token> {
        let mut changes = self.0.lock();
        changes.ends_wait = false;
        std::mem::take(&mut changes.tokens)
    }
}

/// Removes the waker when a wait ends. A session outlives its connection, and must not keep that task's memory.
struct Waiting<'w>(&'w Watch);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.0.lock().waker = None;
    }
}

/// The fetches that wait for a partition to change.
#[derive(Debug, Default)]
pub struct Watchers(Mutex<Vec<Watcher>>);

#[derive(Debug)]
struct Watcher {
    watch: Weak<Watch>,
    token: Token,
    interest: Interest,
    /// Whether the watch already has the token, for a change that does not end the wait.
    is_noted: bool,
}

impl Watcher {
    /// Reports a change. Returns `true` if the watcher waits for further ones.
    fn report(&mut self, change: Change) -> bool {
        if (self.interest, change) == (Interest::Committed, Change::Appended) {
            return true;
        }
        let Some(watch) = self.watch.upgrade() else {
            return false;
        };
        let may_wait = (self.interest, change) == (Interest::Appended, Change::Committed);
        if !may_wait {
            watch.wake(self.token);
        } else if !std::mem::replace(&mut self.is_noted, true) {
            watch.note(self.token);
        }
        may_wait
    }
}

impl Watchers {
    /// Wakes `watch` once with `token`, at the next change of its `interest`.
    pub fn add(&self, watch: &Arc<Watch>, token: Token, interest: Interest) {
        let watchers = &mut *self.0.lock();
        // A fetch registers again after every wake-up. If another partition woke the fetch, it is
        // still on this list.
        let is_same = |known: &&mut Watcher| std::ptr::eq(known.watch.as_ptr(), Arc::as_ptr(watch));
        if let Some(known) = watchers.iter_mut().find(is_same) {
            known.token = token;
            known.interest = interest;
            known.is_noted = false;
            return;
        }
        if watchers.len() == watchers.capacity() {
            watchers.retain(|known| known.watch.strong_count() > 0);
        }
        watchers.push(Watcher {
            watch: Arc::downgrade(watch),
            token,
            interest,
            is_noted: false,
        });
    }

    /// Reports a change to the fetches that it concerns.
    pub fn report(&self, change: Change) {
        self.0.lock().retain_mut(|watcher| watcher.report(change));
    }

    /// Wakes all waiting fetches.
    pub fn wake(&self) {
        self.report(Change::Other);
    }

    /// Returns `true` if a consumer waits for the partition's next records.
    pub fn has_consumer(&self) -> bool {
        let is_consumer = |watcher: &Watcher| {
            watcher.interest == Interest::Committed && watcher.watch.strong_count() > 0
        };
        self.0.lock().iter().any(is_consumer)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Context, Wake};

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns how often the changes wake a waiting fetch, and the tokens that it then finds.
    fn observe(interest: Interest, changes: &[Change]) -> (usize, Vec<Token>) {
        let watchers = Watchers::default();
        let watch = Arc::default();
        watchers.add(&watch, 1, interest);
        watchers.add(&watch, 7, interest);
        let wakes = Arc::new(Wakes::default());
        let waker = Waker::from(Arc::clone(&wakes));
        let mut changed = pin!(watch.changed());
        let context = &mut Context::from_waker(&waker);
        assert!(changed.as_mut().poll(context).is_pending());
        changes.iter().for_each(|change| watchers.report(*change));
        let count = wakes.0.load(Ordering::Relaxed);
        assert_eq!(changed.poll(context).is_ready(), count > 0);
        (count, watch.take_changed())
    }

    #[test]
    fn a_consumer_sleeps_until_the_commit() {
        let appends = [Change::Appended; 2];
        assert_eq!(observe(Interest::Committed, &appends), (0, vec![]));
        let commits = [Change::Appended, Change::Committed, Change::Committed];
        assert_eq!(observe(Interest::Committed, &commits), (1, vec![7]));
    }

    //
    #[test]
    fn a_follower_finds_a_commit_without_being_woken() {
        let commits = [Change::Committed; 3];
        assert_eq!(observe(Interest::Appended, &commits), (0, vec![7]));
        let then_append = [Change::Committed, Change::Appended];
        assert_eq!(observe(Interest::Appended, &then_append).0, 1);
        assert_eq!(observe(Interest::All, &commits), (1, vec![7]));
    }

    #[test]
    fn any_other_change_wakes_each_fetch_once() {
        for interest in [Interest::Committed, Interest::Appended, Interest::All] {
            assert_eq!(observe(interest, &[Change::Other; 2]), (1, vec![7]));
        }
    }

    #[test]
    fn a_change_before_the_wait_ends_it() {
        let watch = Watch::default();
        let context = &mut Context::from_waker(Waker::noop());
        watch.wake(0);
        assert!(pin!(watch.changed()).poll(context).is_ready());
        watch.take_changed();
        assert!(pin!(watch.changed()).poll(context).is_pending());
    }

    #[test]
    fn an_idle_partition_forgets_closed_fetches() {
        let watchers = Watchers::default();
        for _ in 0..100 {
            watchers.add(&Arc::default(), 0, Interest::Committed);
        }
        assert!(watchers.0.lock().len() <= 4);
        assert!(!watchers.has_consumer());
    }
}
