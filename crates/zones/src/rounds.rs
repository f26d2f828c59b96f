//! Lets a leader read for all its followers at about the same time, so that they share an upload. Rules: Z-3.
//!
//! **Cancellation**: a round does not wait for a follower whose [`Turn`] was dropped.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::BrokerId;
use tokio::sync::{Notify, watch};

pub(crate) const INTERVAL: Duration = Duration::from_millis(250);
/// How long a round waits for a late follower.
pub(crate) const GRACE: Duration = Duration::from_millis(50);

/// The rounds of one leader. Each ends with a `T` that is made of its responses.
#[derive(Debug)]
pub(crate) struct Rounds<T> {
    clock: Clock,
    state: Mutex<State<T>>,
    has_begun: Notify,
}

#[derive(Debug)]
struct State<T> {
    due_at: Instant,
    /// The followers that have asked for a turn since the last round began.
    expected: HashSet<BrokerId>,
    /// The followers whose last response was full.
    lagging: HashSet<BrokerId>,
    last: Weak<Round<T>>,
    /// Whether the last round has a response. One that all have left does not count.
    is_used: bool,
}

#[derive(Debug)]
struct Round<T> {
    closes_at: Instant,
    gathering: watch::Sender<Gathering>,
    result: OnceLock<Arc<T>>,
}

#[derive(Debug, Default)]
struct Gathering {
    joined: HashSet<BrokerId>,
    missing: HashSet<BrokerId>,
    responses: Vec<Bytes>,
    is_closed: bool,
}

/// A follower's place in a round.
#[derive(Debug)]
pub(crate) struct Turn<T> {
    round: Arc<Round<T>>,
    follower: BrokerId,
}

impl<T> Rounds<T> {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            state: Mutex::new(State {
                due_at: clock.instant(),
                expected: HashSet::new(),
                lagging: HashSet::new(),
                last: Weak::new(),
                is_used: false,
            }),
            has_begun: Notify::new(),
            clock,
        }
    }

    /// Waits for a round that a follower with unread records can join.
    pub(crate) async fn turn(&self, follower: BrokerId) -> Turn<T> {
        loop {
            let has_begun = self.has_begun.notified();
            match self.try_join(follower) {
                Ok(round) => return Turn { round, follower },
                Err(due_at) => _ = self.clock.timeout_at(due_at, has_begun).await,
            }
        }
    }

    /// Makes a round due as soon as this follower returns.
    pub(crate) fn hurry(&self, follower: BrokerId) {
        self.state.lock().lagging.insert(follower);
    }

    /// Fails with the time of the next round.
    fn try_join(&self, follower: BrokerId) -> Result<Arc<Round<T>>, Instant> {
        let mut state = self.state.lock();
        let now = self.clock.instant();
        let is_lagging = state.lagging.remove(&follower);
        state.expected.insert(follower);
        if let Some(round) = state.last.upgrade().filter(|round| round.admit(follower)) {
            return Ok(round);
        }
        if now < state.due_at && state.is_used && !is_lagging {
            return Err(state.due_at);
        }
        let round = Arc::new(Round {
            closes_at: now + GRACE,
            gathering: watch::Sender::new(Gathering {
                joined: HashSet::from([follower]),
                missing: std::mem::replace(&mut state.expected, HashSet::from([follower])),
                ..Gathering::default()
            }),
            result: OnceLock::new(),
        });
        state.due_at = now + INTERVAL;
        state.last = Arc::downgrade(&round);
        state.is_used = false;
        self.has_begun.notify_waiters();
        Ok(round)
    }

    /// Adds a response to its round, and waits for the others. One follower's call then runs
    /// `close`. Returns that result, and the index of this response. One that comes too late is closed alone.
    pub(crate) async fn gather(
        &self,
        turn: Turn<T>,
        response: Bytes,
        close: impl FnOnce(Vec<Bytes>) -> T,
    ) -> (Arc<T>, usize) {
        self.state.lock().is_used = true;
        let round = Arc::clone(&turn.round);
        let mut index = None;
        round.gathering.send_modify(|gathering| {
            index = (!gathering.is_closed).then_some(gathering.responses.len());
            gathering.responses.extend(index.map(|_| response.clone()));
        });
        drop(turn);
        let Some(index) = index else {
            return (Arc::new(close(vec![response])), 0);
        };
        let mut changes = round.gathering.subscribe();
        let is_complete =
            changes.wait_for(|gathering| gathering.missing.is_empty() || gathering.is_closed);
        drop(self.clock.timeout_at(round.closes_at, is_complete).await);
        let result = round.result.get_or_init(|| {
            let mut responses = Vec::new();
            round.gathering.send_modify(|gathering| {
                responses = std::mem::take(&mut gathering.responses);
                gathering.is_closed = true;
            });
            Arc::new(close(responses))
        });
        (Arc::clone(result), index)
    }
}

impl<T> Round<T> {
    fn admit(&self, follower: BrokerId) -> bool {
        self.gathering.send_if_modified(|gathering| {
            let is_admitted = !gathering.is_closed && gathering.joined.insert(follower);
            gathering.missing.extend(is_admitted.then_some(follower));
            is_admitted
        })
    }
}

impl<T> Turn<T> {
    pub(crate) fn follower(&self) -> BrokerId {
        self.follower
    }
}

impl<T> Drop for Turn<T> {
    fn drop(&mut self) {
        let leave = |gathering: &mut Gathering| gathering.missing.remove(&self.follower);
        self.round.gathering.send_if_modified(leave);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns when the follower's round closed, in ms, and its number of responses.
    async fn fetch(
        rounds: &Rounds<usize>,
        id: i32,
        after_ms: u64,
        began: Instant,
    ) -> (u128, usize) {
        rounds.clock.sleep(Duration::from_millis(after_ms)).await;
        let turn = rounds.turn(BrokerId(id)).await;
        let (count, _) = rounds
            .gather(turn, Bytes::new(), |responses| responses.len())
            .await;
        (rounds.clock.since(began).as_millis(), *count)
    }

    // Z-3
    #[tokio::test(start_paused = true)]
    async fn followers_share_a_round_and_wait_briefly_for_a_late_one() {
        let rounds = &Rounds::new(Clock::system());
        let began = rounds.clock.instant();
        let both = |first, second| {
            futures::future::join(
                fetch(rounds, 1, first, began),
                fetch(rounds, 2, second, began),
            )
        };
        assert_eq!(fetch(rounds, 1, 0, began).await, (0, 1));
        assert_eq!(both(10, 100).await, ((250, 2), (250, 2)));
        assert_eq!(both(10, 280).await, ((530, 2), (530, 2)));
        // Follower 2 hangs. Only one round waits for it.
        assert_eq!(fetch(rounds, 1, 0, began).await, (800, 1));
        assert_eq!(fetch(rounds, 1, 0, began).await, (1000, 1));
        rounds.hurry(BrokerId(1));
        assert_eq!(both(20, 10).await, ((1020, 2), (1020, 2)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_or_cancelled_read_holds_back_no_other_follower() {
        let rounds = &Rounds::new(Clock::system());
        let began = rounds.clock.instant();
        let slow = rounds.turn(BrokerId(2)).await;
        assert_eq!(fetch(rounds, 1, 0, began).await, (50, 1));
        let alone = rounds
            .gather(slow, Bytes::new(), |responses| responses.len() + 10)
            .await;
        assert_eq!((*alone.0, alone.1), (11, 0));
        let cancelled = async { drop(rounds.turn(BrokerId(2)).await) };
        let (first, ()) = tokio::join!(fetch(rounds, 1, 0, began), cancelled);
        assert!(first <= (300, 1), "{first:?}");
    }
}
