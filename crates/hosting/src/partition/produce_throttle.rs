//! Throttles producers to the rates that the replicas' disks allow. `tiering/disk_pressure.rs` sets the rates.
//!
//! Connections wait in arrival order, and small batches pass on credit. A limit expires unless it is
//! renewed, so a follower that dies cannot keep producers waiting.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::BrokerId;

const LIFETIME: Duration = Duration::from_secs(5);
/// A waiting batch notices a higher rate after this time. Unused time also counts up to this long.
const STEP: Duration = Duration::from_millis(50);
/// Until it is renewed, a rate halves this often per second's worth of bytes. So a late renewal cannot
/// fill the disk.
const HALVINGS_PER_S: f64 = 10.0;
/// Beyond this debt, small batches wait too.
const MAX_CREDIT_BYTES: f64 = 4e6;

/// Where a limit comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// The disk of these log directories.
    Disk(Vec<PathBuf>),
    /// A disk of this follower.
    Follower(BrokerId),
}

/// The limits on this broker's producers.
#[derive(Debug, Default)]
pub(crate) struct ProduceThrottle {
    limits: ArcSwap<Vec<Arc<Limit>>>,
    changing: Mutex<()>,
}

/// One rate limit.
#[derive(Debug)]
pub(crate) struct Limit {
    pub(crate) source: Source,
    account: Mutex<Account>,
    queue: tokio::sync::Mutex<()>,
}

/// A token bucket. Its times are monotonic.
#[derive(Debug, Default)]
struct Account {
    bytes_per_s: f64,
    /// A batch passes unless this is negative, so no batch is too large.
    balance: f64,
    /// The bytes that have passed since the renewal.
    spent: f64,
    updated: Duration,
    expires: Duration,
}

impl Account {
    /// Adds what has been earned until now, and returns the current rate.
    fn refill(&mut self, now: Duration) -> f64 {
        let elapsed = now.saturating_sub(std::mem::replace(&mut self.updated, now));
        let paid = (self.spent + self.balance.min(0.0)).max(0.0);
        let rate = self.bytes_per_s * (-HALVINGS_PER_S * paid / self.bytes_per_s.max(1.0)).exp2();
        let earned = |time: Duration| rate * time.as_secs_f64();
        self.balance = (self.balance + earned(elapsed)).min(earned(STEP));
        rate
    }

    /// Charges a batch, or returns when to try again.
    fn charge(&mut self, bytes: usize, now: Duration) -> Option<Duration> {
        let rate = self.refill(now);
        if now >= self.expires {
            return None;
        }
        if self.balance < 0.0 {
            let wait = Duration::try_from_secs_f64(-self.balance / rate);
            return Some(wait.unwrap_or(STEP).clamp(Duration::from_millis(1), STEP));
        }
        self.spend(bytes);
        None
    }

    fn spend(&mut self, bytes: usize) {
        self.balance -= bytes as f64;
        self.spent += bytes as f64;
    }
}

impl ProduceThrottle {
    /// Sets, renews or removes a limit. Also forgets the expired ones.
    pub(crate) fn set(&self, source: Source, bytes_per_s: Option<u64>, now: Duration) {
        let _changing = self.changing.lock();
        let mut limits = Vec::clone(&self.limits.load());
        let known = limits.iter().position(|limit| limit.source == source);
        let limit = known.map_or_else(|| Arc::new(Limit::new(source)), |at| limits.swap_remove(at));
        {
            let mut account = limit.account.lock();
            account.bytes_per_s = bytes_per_s.unwrap_or(0) as f64;
            account.spent = -account.balance.min(0.0);
            account.expires = bytes_per_s.map_or(Duration::ZERO, |_| now + LIFETIME);
        }
        limits.push(limit);
        limits.retain(|limit| limit.account.lock().expires > now);
        self.limits.store(Arc::new(limits));
    }

    /// Returns the limits, if there are any.
    pub(crate) fn limits(&self) -> Option<Arc<Vec<Arc<Limit>>>> {
        let limits = self.limits.load();
        (!limits.is_empty()).then(|| Arc::clone(&limits))
    }
}

impl Limit {
    fn new(source: Source) -> Self {
        Self {
            source,
            account: Mutex::default(),
            queue: tokio::sync::Mutex::default(),
        }
    }

    /// Charges a small batch without waiting. Returns `false` if the debt is too high for that.
    pub(crate) fn pass_on_credit(&self, bytes: usize, now: Duration) -> bool {
        let mut account = self.account.lock();
        account.refill(now);
        let has_credit = account.balance > -MAX_CREDIT_BYTES;
        if has_credit {
            account.spend(bytes);
        }
        has_credit
    }

    /// Waits until a batch may pass, or until `is_over`.
    pub(crate) async fn pass(&self, bytes: usize, clock: &Clock, is_over: impl Fn() -> bool) {
        let _first = self.queue.lock().await;
        let charge = || self.account.lock().charge(bytes, clock.monotonic());
        while let Some(wait) = charge().filter(|_| !is_over()) {
            clock.sleep(wait).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn batches_pass_at_the_rate_until_the_limit_expires() {
        let produce_throttle = ProduceThrottle::default();
        let clock = Clock::system();
        let source = || Source::Follower(BrokerId(2));
        produce_throttle.set(source(), Some(1000), clock.monotonic());
        let limits = produce_throttle.limits().unwrap();
        let began = clock.instant();
        for _ in 0..300 {
            produce_throttle.set(source(), Some(1000), clock.monotonic());
            limits[0].pass(10, &clock, || false).await;
        }
        assert!((2.9..3.4).contains(&clock.since(began).as_secs_f64()));
        let renewed = clock.instant();
        let mut passed = 0;
        while clock.since(renewed) < LIFETIME - STEP {
            limits[0].pass(10, &clock, || false).await;
            passed += 10;
        }
        assert!(
            (400..600).contains(&passed),
            "{passed} bytes without a renewal"
        );
        for _ in 0..100 {
            limits[0].pass(1000, &clock, || false).await;
        }
        assert!(clock.since(renewed) <= LIFETIME + 2 * STEP);
        produce_throttle.set(source(), Some(1), clock.monotonic());
        produce_throttle.set(source(), None, clock.monotonic());
        assert!(produce_throttle.limits().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn small_batches_pass_a_waiting_one_up_to_the_credit() {
        let produce_throttle = ProduceThrottle::default();
        let clock = Clock::system();
        produce_throttle.set(Source::Disk(Vec::new()), Some(1), clock.monotonic());
        let limit = &produce_throttle.limits().unwrap()[0];
        limit.pass(1_000_500, &clock, || false).await;
        let mut waiting = std::pin::pin!(limit.pass(1_000_000, &clock, || false));
        assert!(futures::FutureExt::now_or_never(&mut waiting).is_none());
        let passed = (0..9999).take_while(|_| limit.pass_on_credit(1000, clock.monotonic()));
        assert_eq!(passed.count(), 3000);
    }
}
