//! An adaptive limit on the number of concurrent requests to the store.
//!
//! On a slow link, many concurrent large requests would all time out and restart endlessly. A
//! timeout or a throttling response therefore halves the limit, and each fast request raises it by
//! one. This resembles TCP congestion control.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::Clock;
use tokio::sync::{Semaphore, SemaphorePermit};

/// The limit is never reduced below this, so that one hanging request cannot block all requests.
const MIN_LIMIT: usize = 2;
/// Requests below this size are fast even on a slow link, so they count for less. The limit rises
/// by one only after `SMALL_PER_INCREASE` such requests.
const LARGE_REQUEST_BYTES: u64 = 64 << 10;
const SMALL_PER_INCREASE: u32 = 16;
/// A request is fast if it takes at most its timeout divided by this.
const FAST_DIVISOR: u32 = 4;

/// Limits the number of requests in flight.
#[derive(Debug)]
pub(crate) struct InFlight {
    permits: Semaphore,
    max: usize,
    state: Mutex<State>,
    clock: Clock,
}

#[derive(Debug)]
struct State {
    limit: usize,
    /// Number of permits in use that must be discarded on release, because the limit was lowered.
    surplus: usize,
    halved: Option<Instant>,
    /// Number of fast small requests since the limit was last raised.
    small: u32,
}

/// Permission for one request to be in flight.
#[derive(Debug)]
pub(crate) struct Slot<'a> {
    owner: &'a InFlight,
    permit: Option<SemaphorePermit<'a>>,
    began: Instant,
}

impl InFlight {
    pub(crate) fn new(max: usize, clock: Clock) -> Self {
        let max = max.max(1);
        let state = State {
            limit: max,
            surplus: 0,
            halved: None,
            small: 0,
        };
        Self {
            permits: Semaphore::new(max),
            max,
            state: Mutex::new(state),
            clock,
        }
    }

    /// Waits for a free slot.
    pub(crate) async fn acquire(&self) -> Slot<'_> {
        // The semaphore is never closed. If it were, the request would run without a permit.
        let permit = self.permits.acquire().await.ok();
        Slot {
            owner: self,
            permit,
            began: self.clock.instant(),
        }
    }

    /// Returns the current limit.
    pub(crate) fn limit(&self) -> usize {
        self.state.lock().limit
    }
}

impl Slot<'_> {
    /// Records that the request transferred `bytes` without timing out.
    pub(crate) fn succeeded(self, bytes: u64, time_limit: Duration) {
        if self.owner.clock.since(self.began) > time_limit / FAST_DIVISOR {
            return;
        }
        let mut state = self.owner.state.lock();
        if state.limit < self.owner.max {
            state.small += 1;
            if bytes < LARGE_REQUEST_BYTES && state.small < SMALL_PER_INCREASE {
                return;
            }
            state.small = 0;
            state.limit += 1;
            if state.surplus > 0 {
                state.surplus -= 1;
            } else {
                self.owner.permits.add_permits(1);
            }
        }
    }

    /// Records that the request timed out or was throttled.
    pub(crate) fn overloaded(self) {
        let mut state = self.owner.state.lock();
        // Concurrent requests tend to fail together, but should halve the limit only once. So
        // ignore requests that started before the last reduction.
        if state.halved.is_some_and(|at| self.began < at) {
            return;
        }
        state.halved = Some(self.owner.clock.instant());
        // Halve the number actually in flight, which may be below the limit.
        let taken = state.limit + state.surplus - self.owner.permits.available_permits();
        let limit = (state.limit.min(taken) / 2).max(MIN_LIMIT.min(self.owner.max));
        let fewer = state.limit.saturating_sub(limit);
        state.limit = limit;
        state.surplus += fewer - self.owner.permits.forget_permits(fewer);
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut state = self.owner.state.lock();
        if state.surplus > 0
            && let Some(permit) = self.permit.take()
        {
            state.surplus -= 1;
            permit.forget();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::unconstrained;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);
    const LARGE: u64 = 8 << 20;

    /// Counts the free slots by acquiring all of them.
    async fn free_slots(owner: &InFlight) -> usize {
        let mut taken = Vec::new();
        while let Some(slot) = futures::FutureExt::now_or_never(unconstrained(owner.acquire())) {
            taken.push(slot);
        }
        taken.len()
    }

    #[tokio::test(start_paused = true)]
    async fn simultaneous_timeouts_halve_the_limit_once() {
        let all = InFlight::new(8, Clock::system());
        let mut taken = Vec::new();
        for _ in 0..8 {
            taken.push(all.acquire().await);
        }
        tokio::time::advance(LIMIT).await;
        taken.into_iter().for_each(Slot::overloaded);
        assert_eq!((all.limit(), free_slots(&all).await), (4, 4));
        tokio::time::advance(LIMIT).await;
        let taken = [
            all.acquire().await,
            all.acquire().await,
            all.acquire().await,
        ];
        tokio::time::advance(LIMIT).await;
        taken.into_iter().for_each(Slot::overloaded);
        assert_eq!((all.limit(), free_slots(&all).await), (2, 2));
        tokio::time::advance(LIMIT).await;
        all.acquire().await.overloaded();
        assert_eq!((all.limit(), free_slots(&all).await), (2, 2));
    }

    #[tokio::test(start_paused = true)]
    async fn overload_halves_the_number_actually_in_flight() {
        let all = InFlight::new(32, Clock::system());
        let mut taken = Vec::new();
        for _ in 0..10 {
            taken.push(all.acquire().await);
        }
        tokio::time::advance(LIMIT).await;
        taken.into_iter().for_each(Slot::overloaded);
        assert_eq!((all.limit(), free_slots(&all).await), (5, 5));
    }

    #[tokio::test(start_paused = true)]
    async fn only_fast_requests_raise_the_limit() {
        let all = InFlight::new(4, Clock::system());
        all.acquire().await.overloaded();
        assert_eq!(free_slots(&all).await, 2);
        let slow = all.acquire().await;
        all.acquire().await.succeeded(100, LIMIT);
        tokio::time::advance(LIMIT / 2).await;
        slow.succeeded(LARGE, LIMIT);
        assert_eq!(free_slots(&all).await, 2);
        all.acquire().await.succeeded(LARGE, LIMIT);
        assert_eq!((all.limit(), free_slots(&all).await), (3, 3));
        for small in 1..=SMALL_PER_INCREASE * 2 {
            all.acquire().await.succeeded(100, LIMIT);
            let want = if small < SMALL_PER_INCREASE { 3 } else { 4 };
            assert_eq!((all.limit(), free_slots(&all).await), (want, want));
        }
    }

    // Dropping a slot, as a cancelled read does, keeps the count correct.
    #[tokio::test(start_paused = true)]
    async fn slots_in_use_are_counted_while_the_limit_changes() {
        let all = InFlight::new(6, Clock::system());
        let mut taken = Vec::new();
        for _ in 0..6 {
            taken.push(all.acquire().await);
        }
        taken.remove(0).overloaded();
        assert_eq!(all.limit(), 3);
        assert_eq!(free_slots(&all).await, 0);
        // Five slots are still in use, two more than the limit. A fast request then releases its
        // slot and raises the limit to four.
        taken.remove(0).succeeded(LARGE, LIMIT);
        assert_eq!((all.limit(), free_slots(&all).await), (4, 0));
        drop(taken);
        assert_eq!(free_slots(&all).await, 4);
        assert_eq!(
            InFlight::new(1, Clock::system())
                .acquire()
                .await
                .owner
                .limit(),
            1
        );
    }
}
