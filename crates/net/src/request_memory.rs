//! The memory that requests and responses of all connections share: `queued.max.request.bytes`.
//!
//! A request has its share before its bytes are read, and what a fetch takes from the bucket before it is fetched.
//! What does not fit waits in the order in which it came. Each connection has [`FREE_BYTES`] for nothing, so that
//! small requests never wait: heartbeats, metadata, most fetches and many produces. Unusually large ones have a part
//! of the memory, and a line, of their own: a few clients with requests of 100 MB hold up no usual one.
//!
//! Nothing that has a share waits for another one without a limit, so each share comes back, unless its client
//! stands still: it sends no more of its request, or takes no more of its responses. Such a connection is closed
//! while others wait for memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use strandline_env::Clock;
use strandline_wire::Api;
use tokio::sync::{Mutex, Notify};

/// What a connection may have in memory without a share.
pub const FREE_BYTES: usize = 64 << 10;
/// A client that moves less than [`LEAST_PROGRESS`] in this time stands still.
const PATIENCE: Duration = Duration::from_secs(5);
const LEAST_PROGRESS: usize = 64 << 10;
/// More than clients send or fetch at once with their defaults.
const LARGE_BYTES: usize = 2 << 20;

/// The memory of all connections.
#[derive(Debug)]
pub struct RequestMemory {
    /// An eighth of it, for requests between brokers alone.
    brokers: Arc<Budget>,
    /// Three eighths.
    large: Arc<Budget>,
    /// Half.
    usual: Arc<Budget>,
    demand: Arc<Demand>,
    clock: Clock,
}

/// Those who wait for memory.
#[derive(Debug, Default)]
struct Demand {
    waiting: AtomicUsize,
    /// Told when one more waits.
    grew: Notify,
}

impl Demand {
    fn is_there(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }
}

impl RequestMemory {
    /// `bytes`: 0 or less is no limit.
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
                line: Mutex::new(()),
                freed: Notify::new(),
                demand: Arc::clone(&demand),
            })
        };
        Self {
            brokers: budget(eighth),
            large: budget(3 * eighth),
            usual: budget(4 * eighth),
            demand,
            clock,
        }
    }

    /// Waits for a share for a request.
    pub(crate) async fn for_request(&self, api: Option<Api>, bytes: usize) -> Share {
        // Brokers that wait for each other must not wait for the memory of the requests that they hold: a producer with
        // acks=all is answered after the followers' next fetch. Clients send Fetch and AddPartitionsToTxn, too, and they
        // are as small.
        let is_between_brokers = bytes <= LARGE_BYTES
            && matches!(
                api,
                Some(Api::Fetch | Api::WriteTxnMarkers | Api::AddPartitionsToTxn)
            );
        let budget = if is_between_brokers {
            &self.brokers
        } else {
            self.of_clients(bytes)
        };
        budget.take(bytes).await
    }

    fn of_clients(&self, bytes: usize) -> &Arc<Budget> {
        if bytes > LARGE_BYTES {
            &self.large
        } else {
            &self.usual
        }
    }

    /// Waits until `until` for a share for what a response will hold.
    pub async fn for_response(&self, bytes: usize, until: Instant) -> Option<Share> {
        let share = self.of_clients(bytes).take(bytes);
        self.clock.timeout_at(until, share).await.ok()
    }

    /// A share for a response, if there is one now.
    pub fn try_for_response(&self, bytes: usize) -> Option<Share> {
        let budget = self.of_clients(bytes);
        if budget.has_line() {
            return None;
        }
        budget.try_take(bytes)
    }

    /// A share for a response that is there already: it counts, and others wait for it.
    pub(crate) fn for_made_response(&self, bytes: usize) -> Share {
        let budget = self.of_clients(bytes);
        budget.used.fetch_add(bytes as u64, Ordering::Relaxed);
        Share::new(budget, bytes)
    }

    /// Bytes in use.
    pub fn used_bytes(&self) -> u64 {
        let used = |budget: &Budget| budget.used.load(Ordering::Relaxed);
        used(&self.brokers) + used(&self.large) + used(&self.usual)
    }

    /// Returns when a client has stood still for long while its connection holds memory and others wait.
    pub(crate) async fn wanted_from(&self, progress: &Progress, holds_memory: impl Fn() -> bool) {
        let mut look = progress.since + PATIENCE;
        loop {
            self.clock.sleep_until(look).await;
            let mut grew = std::pin::pin!(self.demand.grew.notified());
            grew.as_mut().enable();
            if !self.demand.is_there() {
                grew.await;
            }
            if holds_memory() {
                return;
            }
            look = self.clock.after(PATIENCE);
        }
    }
}

/// Since when a client stands still.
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

    /// Counts bytes that came from the client, or went to it.
    pub(crate) fn moved(&mut self, bytes: usize) {
        self.bytes += bytes;
        if self.bytes >= LEAST_PROGRESS {
            (self.since, self.bytes) = (self.clock.instant(), 0);
        }
    }
}

#[derive(Debug)]
struct Budget {
    limit: u64,
    used: AtomicU64,
    /// Those in the line, and at its head.
    waiting: AtomicUsize,
    line: Mutex<()>,
    /// Told when a share comes back and somebody waits.
    freed: Notify,
    demand: Arc<Demand>,
}

impl Budget {
    fn try_take(self: &Arc<Self>, bytes: usize) -> Option<Share> {
        let fits = |used: u64| {
            let next = used.saturating_add(bytes as u64);
            // What is larger than all of it has it alone.
            (next <= self.limit || used == 0).then_some(next)
        };
        let taken = self
            .used
            .fetch_update(Ordering::SeqCst, Ordering::SeqCst, fits);
        taken.is_ok().then(|| Share::new(self, bytes))
    }

    fn has_line(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }

    async fn take(self: &Arc<Self>, bytes: usize) -> Share {
        if !self.has_line()
            && let Some(share) = self.try_take(bytes)
        {
            return share;
        }
        let _waits = Waits::begin(self);
        let _first = self.line.lock().await;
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
struct Waits<'b>(&'b Budget);

impl<'b> Waits<'b> {
    fn begin(budget: &'b Budget) -> Self {
        // In one order with the return of a share: either that sees this wait, or this wait sees its bytes.
        budget.waiting.fetch_add(1, Ordering::SeqCst);
        budget.demand.waiting.fetch_add(1, Ordering::SeqCst);
        budget.demand.grew.notify_waiters();
        Self(budget)
    }
}

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::SeqCst);
        self.0.demand.waiting.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Memory that is in use; it comes back when this is dropped.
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

    /// Makes it what is needed, now that this is known. More is there at once, as it is in use already.
    pub fn resize(&mut self, bytes: usize) {
        if let Some(more) = bytes.checked_sub(self.bytes) {
            self.budget.used.fetch_add(more as u64, Ordering::Relaxed);
            self.bytes = bytes;
        } else {
            self.give_back(self.bytes - bytes);
        }
    }

    fn give_back(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.budget.used.fetch_sub(bytes as u64, Ordering::SeqCst);
        if self.budget.has_line() {
            self.budget.freed.notify_waiters();
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.give_back(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const MIB: usize = 1 << 20;

    #[tokio::test]
    async fn what_does_not_fit_waits_in_order_until_a_share_comes_back() {
        let memory = RequestMemory::new(8 << 20, Clock::system());
        let first = memory.for_request(None, 2 * MIB).await;
        let mut second = memory.for_request(None, 2 * MIB).await;
        let mut more = std::pin::pin!(memory.for_request(None, 2 * MIB));
        let mut less = std::pin::pin!(memory.for_request(None, MIB));
        assert!(more.as_mut().now_or_never().is_none());
        second.resize(MIB);
        // There is room for it, but it is not its turn.
        assert!(less.as_mut().now_or_never().is_none());
        assert!(memory.try_for_response(1).is_none());

        drop(first);
        let more = more.now_or_never().unwrap();
        let less = less.now_or_never().unwrap();
        drop((second, more, less));
        assert_eq!(memory.used_bytes(), 0);
    }

    #[tokio::test]
    async fn usual_requests_and_those_between_brokers_do_not_wait_behind_large_ones() {
        let memory = RequestMemory::new(8 << 20, Clock::system());
        let _large = memory.for_request(Some(Api::Produce), 100 * MIB).await;
        let larger = memory.for_request(Some(Api::Produce), 3 * MIB);
        assert!(larger.now_or_never().is_none());
        let _usual = memory.for_request(Some(Api::Produce), 2 * MIB).await;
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
    async fn a_client_that_stands_still_must_go_when_others_wait_and_not_before() {
        let memory = RequestMemory::new(8 << 20, Clock::system());
        let _held = [1, 2, 3].map(|_| memory.for_made_response(2 * MIB));
        let progress = Progress::new(&Clock::system());
        let clock = Clock::system();
        let until = |seconds| clock.after(Duration::from_secs(seconds));
        let wanted = memory.wanted_from(&progress, || true);
        assert!(clock.timeout_at(until(600), wanted).await.is_err());

        let began = clock.instant();
        let mut slow = Progress::new(&Clock::system());
        let waits = memory.for_response(1, until(600));
        let wanted = async {
            clock.sleep(PATIENCE / 2).await;
            slow.moved(LEAST_PROGRESS);
            memory.wanted_from(&progress, || true).await;
            assert_eq!(clock.since(began), PATIENCE / 2);
            memory.wanted_from(&slow, || true).await;
        };
        tokio::select! {
            _ = waits => panic!("there is no memory"),
            () = wanted => assert_eq!(clock.since(began), PATIENCE / 2 + PATIENCE),
        }
    }
}
