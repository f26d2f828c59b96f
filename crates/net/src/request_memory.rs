//! The memory budget for the requests and responses of all connections
//! (`queued.max.request.bytes`).
//!
//! A request reserves a share of the budget before its bytes are read. A fetch reserves a share
//! before it reads from the bucket. Reservations that do not fit wait in FIFO order. Each
//! connection may use [`FREE_BYTES`] without a share, so small requests never wait: heartbeats,
//! metadata, most fetches and many produce requests. Very large requests have their own budget and
//! queue, so a few requests of 100 MB do not delay normal requests.
//!
//! A request with long lists needs far more memory than its frame. Before it is decoded, it waits for
//! a second share from a budget that serves nothing else.
//!
//! Otherwise a request that already holds a share uses a timeout when it waits for another, so requests
//! cannot deadlock. A client *stalls* if it stops sending or reading, or if it makes a large request
//! wait, such as a fetch with a long timeout. A stalled connection is closed if other requests are
//! waiting for memory. A member that waits for its rebalance is closed only if it blocks them.
//! A request that is queued after a waiting fetch reserves nothing yet.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use strandline_env::Clock;
use strandline_wire::{Api, RequestHeader, entries_bytes};
use tokio::sync::{Mutex, Notify};

/// Bytes that a connection may use without reserving a share.
pub const FREE_BYTES: usize = 64 << 10;
/// A client is stalled if it transfers less than [`MIN_PROGRESS_BYTES`] in this time.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A budget is blocked if it has waiters, and no request gets memory from it for this time.
const BLOCKED_TIME: Duration = Duration::from_secs(1);
const MIN_PROGRESS_BYTES: usize = 64 << 10;
/// Threshold for large requests and responses. Clients with default settings stay below it.
const LARGE_BYTES: usize = 2 << 20;
/// The entries of a request need no share up to this size, which is about 16,000 partitions. So
/// followers do not wait for the long lists of clients.
const FREE_ENTRIES_BYTES: usize = 8 << 20;

/// A request whose response a client can delay for any time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LongPoll {
    /// Usual fetches wait only briefly, so any waiter may end one that has waited long.
    Fetch,
    /// A healthy member may wait long for a rebalance, so only a blocked budget ends its request.
    Rebalance,
}

impl LongPoll {
    pub(crate) fn of(api: Api) -> Option<Self> {
        match api {
            Api::Fetch | Api::ShareFetch => Some(Self::Fetch),
            Api::JoinGroup | Api::SyncGroup => Some(Self::Rebalance),
            _ => None,
        }
    }
}

/// The memory budget of all connections.
#[derive(Debug)]
pub struct RequestMemory {
    /// One eighth of the budget, for requests between brokers.
    brokers: Arc<Budget>,
    /// Three eighths, for large requests and responses.
    large: Arc<Budget>,
    /// One half, for all other requests and responses.
    normal: Arc<Budget>,
    /// Another half, for the work on the entries of long lists.
    entries: Arc<Budget>,
    demand: Arc<Demand>,
    clock: Clock,
}

/// Counts the waiters of all budgets.
#[derive(Debug, Default)]
struct Demand {
    waiting: AtomicUsize,
    /// Notified when a waiter is added.
    waiter_added: Notify,
}

impl Demand {
    fn has_waiters(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }
}

impl RequestMemory {
    /// Creates a budget of `bytes`. A value of 0 or less means no limit.
    pub fn new(bytes: i64, clock: Clock) -> Self {
        let all = u64::try_from(bytes).ok().filter(|all| *all > 0);
        let all = all.unwrap_or(u64::MAX);
        let eighth = all / 8;
        let demand = Arc::new(Demand::default());
        let budget = |limit| {
            Arc::new(Budget {
                limit,
                used: AtomicU64::new(0),
                waiting: AtomicUsize::new(0),
                served: AtomicU64::new(0),
                queue: Mutex::new(()),
                freed: Notify::new(),
                demand: Arc::clone(&demand),
            })
        };
        Self {
            brokers: budget(eighth),
            large: budget(3 * eighth),
            normal: budget(4 * eighth),
            entries: budget(4 * eighth),
            demand,
            clock,
        }
    }

    /// Reserves memory for a request, waiting if necessary.
    pub(crate) async fn for_request(&self, api: Option<Api>, bytes: usize) -> Share {
        // Requests between brokers have their own budget to avoid deadlock. For example, produce
        // requests with acks=all hold their memory until the followers fetch, so those fetches must
        // not wait for the same memory. Fetch and AddPartitionsToTxn requests from clients also use
        // the brokers' budget, but they are small.
        let is_between_brokers = bytes <= LARGE_BYTES
            && matches!(
                api,
                Some(Api::Fetch | Api::WriteTxnMarkers | Api::AddPartitionsToTxn)
            );
        let budget = if is_between_brokers {
            &self.brokers
        } else {
            self.client_budget(bytes)
        };
        budget.take(bytes).await
    }

    /// Reserves memory for the entries of a received request, waiting if necessary. Returns `None` if
    /// they need little.
    pub(crate) async fn for_entries(&self, header: &RequestHeader, body: &[u8]) -> Option<Share> {
        match entries_bytes(header.api, header.version, body) {
            0..=FREE_ENTRIES_BYTES => None,
            bytes => Some(self.entries.take(bytes).await),
        }
    }

    fn client_budget(&self, bytes: usize) -> &Arc<Budget> {
        if bytes > LARGE_BYTES {
            &self.large
        } else {
            &self.normal
        }
    }

    /// Reserves memory for a response. Returns `None` if the deadline `until` passes first.
    pub async fn for_response(&self, bytes: usize, until: Instant) -> Option<Share> {
        let share = self.client_budget(bytes).take(bytes);
        self.clock.timeout_at(until, share).await.ok()
    }

    /// Reserves memory for a response if that is possible without waiting.
    pub fn try_for_response(&self, bytes: usize) -> Option<Share> {
        let budget = self.client_budget(bytes);
        if budget.has_waiters() {
            return None;
        }
        budget.try_take(bytes)
    }

    /// Reserves memory for a response that can also do without. Such responses take at most half of the
    /// budget for large ones, so that they delay no normal request.
    pub(crate) fn try_spare(&self, bytes: usize) -> Option<Share> {
        let budget = &self.large;
        let fits = |used: u64| {
            let next = used.saturating_add(bytes as u64);
            (next <= budget.limit / 2 && !budget.has_waiters()).then_some(next)
        };
        let taken = budget
            .used
            .try_update(Ordering::SeqCst, Ordering::SeqCst, fits);
        taken.is_ok().then(|| Share::new(budget, bytes))
    }

    /// Returns how much memory is left for responses that can do without, and how much they may have in all.
    pub fn spare_bytes(&self) -> (usize, usize) {
        let budget = &self.large;
        let limit = budget.limit / 2;
        let left = limit.saturating_sub(budget.used.load(Ordering::Relaxed));
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        (size(left), size(limit))
    }

    /// Accounts for a response that is already in memory. This may exceed the limit and make other
    /// requests wait.
    pub(crate) fn for_existing_response(&self, bytes: usize) -> Share {
        let budget = self.client_budget(bytes);
        budget.used.fetch_add(bytes as u64, Ordering::Relaxed);
        Share::new(budget, bytes)
    }

    /// Returns the number of bytes in use.
    pub fn used_bytes(&self) -> u64 {
        let used = |budget: &Budget| budget.used.load(Ordering::Relaxed);
        used(&self.brokers) + used(&self.large) + used(&self.normal) + used(&self.entries)
    }

    /// Completes when the client has stalled, its connection holds memory, and other requests wait
    /// for memory.
    pub(crate) async fn wait_for_stall(
        &self,
        progress: &Progress,
        holds_memory: impl Fn() -> bool,
    ) {
        let mut next_check = progress.since + STALL_TIMEOUT;
        loop {
            self.clock.sleep_until(next_check).await;
            let mut waiter_added = std::pin::pin!(self.demand.waiter_added.notified());
            waiter_added.as_mut().enable();
            if !self.demand.has_waiters() {
                waiter_added.await;
            }
            if holds_memory() {
                return;
            }
            next_check = self.clock.after(STALL_TIMEOUT);
        }
    }

    /// Completes when a long poll has held `share` for a long time, and other requests need it.
    pub(crate) async fn wait_until_blocking(&self, share: &Share, kind: LongPoll) {
        let progress = Progress::new(&self.clock);
        let budget = &share.budget;
        loop {
            self.wait_for_stall(&progress, || budget.has_waiters())
                .await;
            if kind == LongPoll::Fetch {
                return;
            }
            let served = budget.served.load(Ordering::Relaxed);
            self.clock.sleep(BLOCKED_TIME).await;
            if budget.has_waiters() && served == budget.served.load(Ordering::Relaxed) {
                return;
            }
        }
    }
}

/// Tracks when a client last made progress.
#[derive(Debug)]
pub(crate) struct Progress {
    clock: Clock,
    since: Instant,
    bytes: usize,
}

impl Progress {
    pub(crate) fn new(clock: &Clock) -> Self {
        Self {
            clock: clock.clone(),
            since: clock.instant(),
            bytes: 0,
        }
    }

    /// Counts bytes received from or sent to the client.
    pub(crate) fn record(&mut self, bytes: usize) {
        self.bytes += bytes;
        if self.bytes >= MIN_PROGRESS_BYTES {
            self.since = self.clock.instant();
            self.bytes = 0;
        }
    }
}

#[derive(Debug)]
struct Budget {
    limit: u64,
    used: AtomicU64,
    /// Number of waiters, including the waiter at the head of the queue.
    waiting: AtomicUsize,
    /// Counts the successful reservations.
    served: AtomicU64,
    queue: Mutex<()>,
    /// Notified when memory is released while there are waiters.
    freed: Notify,
    demand: Arc<Demand>,
}

impl Budget {
    fn try_take(self: &Arc<Self>, bytes: usize) -> Option<Share> {
        let fits = |used: u64| {
            let next = used.saturating_add(bytes as u64);
            // A reservation above the limit succeeds when the budget is otherwise unused.
            (next <= self.limit || used == 0).then_some(next)
        };
        let taken = self
            .used
            .try_update(Ordering::SeqCst, Ordering::SeqCst, fits);
        taken.ok()?;
        self.served.fetch_add(1, Ordering::Relaxed);
        Some(Share::new(self, bytes))
    }

    fn has_waiters(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }

    async fn take(self: &Arc<Self>, bytes: usize) -> Share {
        if !self.has_waiters()
            && let Some(share) = self.try_take(bytes)
        {
            return share;
        }
        let _waiter = Waiter::begin(self);
        let _first = self.queue.lock().await;
        loop {
            let mut freed = std::pin::pin!(self.freed.notified());
            freed.as_mut().enable();
            if let Some(share) = self.try_take(bytes) {
                return share;
            }
            freed.await;
        }
    }
}

/// Counts a waiting request until it is dropped.
struct Waiter<'b>(&'b Budget);

impl<'b> Waiter<'b> {
    fn begin(budget: &'b Budget) -> Self {
        // `SeqCst` prevents a lost wakeup: either the release sees this waiter, or this waiter sees
        // the freed bytes.
        budget.waiting.fetch_add(1, Ordering::SeqCst);
        budget.demand.waiting.fetch_add(1, Ordering::SeqCst);
        budget.demand.waiter_added.notify_waiters();
        Self(budget)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::SeqCst);
        self.0.demand.waiting.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Memory reserved from the budget. Dropping the share releases it.
#[derive(Debug)]
pub struct Share {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Share {
    fn new(budget: &Arc<Budget>, bytes: usize) -> Self {
        Self {
            budget: Arc::clone(budget),
            bytes,
        }
    }

    /// Adjusts the share to the actual size. Growing never waits, because the memory is already in
    /// use.
    pub fn resize(&mut self, bytes: usize) {
        if let Some(more) = bytes.checked_sub(self.bytes) {
            self.budget.used.fetch_add(more as u64, Ordering::Relaxed);
            self.bytes = bytes;
        } else {
            self.release(self.bytes - bytes);
        }
    }

    fn release(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.budget.used.fetch_sub(bytes as u64, Ordering::SeqCst);
        if self.budget.has_waiters() {
            self.budget.freed.notify_waiters();
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.release(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const MIB: usize = 1 << 20;

    #[tokio::test]
    async fn only_a_rebalance_keeps_its_memory_while_the_others_are_served() {
        let (clock, time) = Clock::manual(0);
        let memory = RequestMemory::new(4 << 20, clock);
        let request = || Box::pin(memory.for_request(None, MIB));
        let long_poll = request().await;
        let mut other = request().await;
        let [mut fetch, mut blocking] = [LongPoll::Fetch, LongPoll::Rebalance]
            .map(|kind| Box::pin(memory.wait_until_blocking(&long_poll, kind)));
        assert!(fetch.as_mut().now_or_never().is_none());
        let mut waiter = request();
        assert!(waiter.as_mut().now_or_never().is_none());
        for _ in 0..10 {
            assert!(blocking.as_mut().now_or_never().is_none());
            time.advance(BLOCKED_TIME);
            drop(other);
            other = std::mem::replace(&mut waiter, request()).await;
            assert!(waiter.as_mut().now_or_never().is_none());
        }
        assert!(fetch.now_or_never().is_some());
        assert!(blocking.as_mut().now_or_never().is_none());
        time.advance(BLOCKED_TIME);
        assert!(blocking.now_or_never().is_some());
    }

    #[tokio::test]
    async fn reservations_wait_in_fifo_order_until_memory_is_released() {
        let memory = RequestMemory::new(8 << 20, Clock::system());
        let first = memory.for_request(None, 2 * MIB).await;
        let mut second = memory.for_request(None, 2 * MIB).await;
        let mut more = std::pin::pin!(memory.for_request(None, 2 * MIB));
        let mut less = std::pin::pin!(memory.for_request(None, MIB));
        assert!(more.as_mut().now_or_never().is_none());
        second.resize(MIB);
        // The smaller request would fit, but the larger request is ahead of it.
        assert!(less.as_mut().now_or_never().is_none());
        assert!(memory.try_for_response(1).is_none());

        drop(first);
        let more = more.now_or_never().unwrap();
        let less = less.now_or_never().unwrap();
        drop((second, more, less));
        assert_eq!(memory.used_bytes(), 0);
    }

    #[tokio::test]
    async fn spare_memory_is_limited_and_yields_to_waiters() {
        let memory = RequestMemory::new(16 << 20, Clock::system());
        assert!(memory.try_spare(3 * MIB + 1).is_none());
        let first = memory.try_spare(2 * MIB).unwrap();
        assert!(memory.try_spare(2 * MIB).is_none());
        let mut large = std::pin::pin!(memory.for_request(None, 5 * MIB));
        assert!(large.as_mut().now_or_never().is_none());
        assert!(memory.try_spare(1).is_none());
        drop(first);
        assert!(large.now_or_never().is_some());
    }

    #[tokio::test]
    async fn large_requests_do_not_block_normal_or_inter_broker_requests() {
        let memory = RequestMemory::new(8 << 20, Clock::system());
        let _large = memory.for_request(Some(Api::Produce), 100 * MIB).await;
        let larger = memory.for_request(Some(Api::Produce), 3 * MIB);
        assert!(larger.now_or_never().is_none());
        let _normal = memory.for_request(Some(Api::Produce), 2 * MIB).await;
        let _all = memory.for_request(Some(Api::Produce), 2 * MIB).await;
        let more = memory.for_request(Some(Api::Produce), MIB);
        assert!(more.now_or_never().is_none());
        let oversized = memory.for_request(Some(Api::WriteTxnMarkers), 95 * MIB);
        assert!(oversized.now_or_never().is_none());
        let markers = memory.for_request(Some(Api::WriteTxnMarkers), MIB);
        drop(markers.now_or_never().unwrap());
        let fetch = memory.for_request(Some(Api::Fetch), MIB);
        assert!(fetch.now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_client_is_evicted_only_when_requests_wait_for_memory() {
        let memory = RequestMemory::new(8 << 20, Clock::system());
        let _held = [1, 2, 3].map(|_| memory.for_existing_response(2 * MIB));
        let progress = Progress::new(&Clock::system());
        let clock = Clock::system();
        let until = |seconds| clock.after(Duration::from_secs(seconds));
        let stalled = memory.wait_for_stall(&progress, || true);
        assert!(clock.timeout_at(until(600), stalled).await.is_err());

        let began = clock.instant();
        let mut slow = Progress::new(&Clock::system());
        let waits = memory.for_response(1, until(600));
        let stalled = async {
            clock.sleep(STALL_TIMEOUT / 2).await;
            slow.record(MIN_PROGRESS_BYTES);
            memory.wait_for_stall(&progress, || true).await;
            assert_eq!(clock.since(began), STALL_TIMEOUT / 2);
            memory.wait_for_stall(&slow, || true).await;
        };
        tokio::select! {
            _ = waits => panic!("the reservation must keep waiting"),
            () = stalled => assert_eq!(clock.since(began), STALL_TIMEOUT / 2 + STALL_TIMEOUT),
        }
    }
}
