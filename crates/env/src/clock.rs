//! The current time, sleeps and timeouts, using either the system clock or a manual clock for
//! tests.
//!
//! This is the only file of the workspace that asks the system for the time. Components get a [`Clock`] through their
//! constructor or their options.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures::future::Either;
use futures::{FutureExt as _, TryFutureExt as _};
use parking_lot::{Condvar, MutexGuard};
use tokio::sync::watch;

/// The duration to wait instead if a deadline would overflow an [`Instant`].
const FAR_FUTURE: Duration = Duration::from_secs(30 * 365 * 24 * 3600);
/// How often a blocked thread polls a manual clock.
const MANUAL_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The deadline passed before the future was ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the deadline has passed")]
pub struct TimedOut;

impl From<TimedOut> for std::io::Error {
    fn from(_: TimedOut) -> Self {
        std::io::ErrorKind::TimedOut.into()
    }
}

/// A clock. Cheap to clone; clones show the same time.
#[derive(Debug, Clone)]
pub struct Clock {
    start: Instant,
    /// `None` for the system clock.
    manual: Option<Arc<ManualState>>,
}

#[derive(Debug)]
struct ManualState {
    wall_ms: AtomicI64,
    /// Time since the clock was created.
    monotonic: watch::Sender<Duration>,
    /// Whether waits also end after their duration has passed in real time.
    has_real_waits: bool,
}

impl Clock {
    /// Returns the system clock, with monotonic time starting now. If a test pauses tokio's time,
    /// the monotonic time pauses too.
    pub fn system() -> Self {
        Self {
            start: system_instant(),
            manual: None,
        }
    }

    /// Creates a clock that only the returned handle advances. Its wall time starts at `start_ms`.
    pub fn manual(start_ms: i64) -> (Self, ManualClock) {
        Self::new_manual(start_ms, false)
    }

    /// Like [`Clock::manual`], but sleeps and timeouts also end after their duration has passed in
    /// real time. Tests of a whole broker need this, because they wait for the broker's background
    /// retries.
    pub fn manual_with_real_waits(start_ms: i64) -> (Self, ManualClock) {
        Self::new_manual(start_ms, true)
    }

    fn new_manual(start_ms: i64, has_real_waits: bool) -> (Self, ManualClock) {
        let manual = Arc::new(ManualState {
            wall_ms: AtomicI64::new(start_ms),
            monotonic: watch::Sender::new(Duration::ZERO),
            has_real_waits,
        });
        let clock = Self {
            start: system_instant(),
            manual: Some(Arc::clone(&manual)),
        };
        (clock, ManualClock(manual))
    }

    /// Returns the wall time in ms since the Unix epoch, for timestamps. It may jump in either
    /// direction.
    pub fn now_ms(&self) -> i64 {
        match &self.manual {
            None => system_wall_ms(),
            Some(manual) => manual.wall_ms.load(Ordering::Acquire),
        }
    }

    /// Returns the time since the clock was created, for durations and deadlines. It never goes
    /// backwards.
    pub fn monotonic(&self) -> Duration {
        match &self.manual {
            None => system_instant().saturating_duration_since(self.start),
            Some(manual) => *manual.monotonic.borrow(),
        }
    }

    /// Returns [`Clock::monotonic`] in whole ms, for logic that counts in ms like Kafka.
    pub fn monotonic_ms(&self) -> i64 {
        i64::try_from(self.monotonic().as_millis()).unwrap_or(i64::MAX)
    }

    /// Returns the monotonic time as an [`Instant`]. Compare it only with instants of the same
    /// clock. Use [`Clock::since`] instead of [`Instant::elapsed`], which reads the system clock.
    pub fn instant(&self) -> Instant {
        match &self.manual {
            None => system_instant(),
            Some(_) => self.start + self.monotonic(),
        }
    }

    /// Returns the time since `began`, or zero if `began` is in the future.
    pub fn since(&self, began: Instant) -> Duration {
        self.instant().saturating_duration_since(began)
    }

    /// Returns the instant `time` from now. On overflow, returns an instant decades from now.
    pub fn after(&self, time: Duration) -> Instant {
        let now = self.instant();
        now.checked_add(time).unwrap_or_else(|| now + FAR_FUTURE)
    }

    /// Waits for `time`.
    pub fn sleep(&self, time: Duration) -> impl Future<Output = ()> + Send + use<> {
        self.sleep_until(self.after(time))
    }

    /// Waits until [`Clock::next_tick`].
    pub fn tick(&self, interval: Duration) -> impl Future<Output = ()> + Send + use<> {
        self.sleep_until(self.next_tick(interval))
    }

    /// Returns the next multiple of `interval` since the clock was created. Periodic loops wait for
    /// it, so that they share the wake-ups of a thread.
    ///
    /// The pause is at least half of the interval, because some loops count their checks to measure
    /// time. On a manual clock, it is the whole interval.
    pub fn next_tick(&self, interval: Duration) -> Instant {
        let now = self.instant();
        let since_start = now.saturating_duration_since(self.start);
        let passed_ns = since_start.as_nanos().checked_rem(interval.as_nanos());
        let passed_ns = passed_ns.filter(|_| self.manual.is_none());
        let passed = Duration::from_nanos(passed_ns.and_then(|ns| ns.try_into().ok()).unwrap_or(0));
        let pause = interval.saturating_sub(passed).max(interval / 2);
        now.checked_add(pause).unwrap_or_else(|| now + FAR_FUTURE)
    }

    /// Waits until `deadline`.
    pub fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> + Send + use<> {
        match &self.manual {
            None => Either::Left(system_sleep_until(deadline)),
            Some(_) => Either::Right(self.manual_sleep_until(deadline)),
        }
    }

    fn manual_sleep_until(
        &self,
        deadline: Instant,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + Sync>> {
        let clock = self.clone();
        let left = deadline.saturating_duration_since(clock.instant());
        Box::pin(async move {
            let Some(manual) = &clock.manual else { return };
            let is_over = |passed: &Duration| clock.start + *passed >= deadline;
            let mut moves = manual.monotonic.subscribe();
            // `wait_for` cannot fail, because `clock` keeps the sender alive.
            let moved = moves.wait_for(is_over).map(drop);
            if manual.has_real_waits {
                tokio::select! {
                    () = moved => {}
                    () = system_sleep_until(system_instant() + left) => {}
                }
            } else {
                moved.await;
            }
        })
    }

    /// Waits at most `time` for `future`.
    pub fn timeout<F: Future>(
        &self,
        time: Duration,
        future: F,
    ) -> impl Future<Output = Result<F::Output, TimedOut>> + use<F> {
        self.timeout_at(self.after(time), future)
    }

    /// Waits for `future` until `deadline`. A future that is immediately ready succeeds even after
    /// the deadline.
    pub fn timeout_at<F: Future>(
        &self,
        deadline: Instant,
        future: F,
    ) -> impl Future<Output = Result<F::Output, TimedOut>> + use<F> {
        if self.manual.is_none() {
            return Either::Left(system_timeout_at(deadline, future).map_err(|_| TimedOut));
        }
        let over = self.manual_sleep_until(deadline);
        // Boxed so that this test-only branch does not enlarge the future in production.
        Either::Right(Box::pin(async move {
            tokio::select! {
                biased;
                output = future => Ok(output),
                () = over => Err(TimedOut),
            }
        }))
    }

    /// Blocks this thread for `time`. Do not call this on an async worker.
    pub fn block_for(&self, time: Duration) {
        if self
            .manual
            .as_ref()
            .is_none_or(|manual| manual.has_real_waits)
        {
            return system_block_for(time);
        }
        let deadline = self.after(time);
        while self.instant() < deadline {
            system_block_for(MANUAL_POLL_INTERVAL);
        }
    }

    /// Blocks this thread until `condvar` is notified or `deadline` has passed. Returns `true` on
    /// timeout. As with any [`Condvar`], spurious wakeups are possible.
    #[expect(clippy::disallowed_methods, reason = "implements the system clock")]
    pub fn wait_until<T>(
        &self,
        condvar: &Condvar,
        guard: &mut MutexGuard<'_, T>,
        deadline: Instant,
    ) -> bool {
        if self.manual.is_none() {
            return condvar.wait_until(guard, deadline).timed_out();
        }
        if self.instant() < deadline {
            condvar.wait_for(guard, MANUAL_POLL_INTERVAL);
        }
        self.instant() >= deadline
    }
}

/// Controls a clock created by [`Clock::manual`].
#[derive(Debug, Clone)]
pub struct ManualClock(Arc<ManualState>);

impl ManualClock {
    /// Advances the wall time and the monotonic time, and wakes the waiters whose deadlines have
    /// passed.
    pub fn advance(&self, by: Duration) {
        let ms = i64::try_from(by.as_millis()).unwrap_or(i64::MAX);
        self.0.wall_ms.fetch_add(ms, Ordering::AcqRel);
        self.0
            .monotonic
            .send_modify(|passed| *passed = passed.saturating_add(by));
    }

    /// Sets only the wall time, as an operator or NTP does.
    pub fn set_wall_ms(&self, now_ms: i64) {
        self.0.wall_ms.store(now_ms, Ordering::Release);
    }
}

/// Returns the CPU time of the calling thread. Unlike the elapsed time, it does not depend on the load of
/// the machine. In a simulation, work takes no time.
pub fn thread_cpu_time() -> Duration {
    if crate::simulation::is_active() {
        return Duration::ZERO;
    }
    let used = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::try_from(used).unwrap_or_default()
}

/// Returns tokio's monotonic time, which equals the system's unless a test has paused it.
#[expect(clippy::disallowed_methods, reason = "implements the system clock")]
pub(crate) fn system_instant() -> Instant {
    tokio::time::Instant::now().into_std()
}

#[expect(clippy::disallowed_methods, reason = "implements the system clock")]
fn system_wall_ms() -> i64 {
    match SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(since) => i64::try_from(since.as_millis()).unwrap_or(i64::MAX),
        Err(before) => i64::try_from(before.duration().as_millis()).map_or(i64::MIN, |ms| -ms),
    }
}

#[expect(clippy::disallowed_methods, reason = "implements the system clock")]
fn system_sleep_until(deadline: Instant) -> tokio::time::Sleep {
    tokio::time::sleep_until(deadline.into())
}

#[expect(clippy::disallowed_methods, reason = "implements the system clock")]
fn system_timeout_at<F: Future>(deadline: Instant, future: F) -> tokio::time::Timeout<F> {
    tokio::time::timeout_at(deadline.into(), future)
}

#[expect(clippy::disallowed_methods, reason = "implements the system clock")]
fn system_block_for(time: Duration) {
    std::thread::sleep(time);
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use parking_lot::Mutex;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn manual_clock_advances_on_request() {
        let (clock, manual) = Clock::manual(1_000);
        let other = clock.clone();
        let began = clock.instant();
        manual.advance(Duration::from_millis(250));
        assert_eq!((other.now_ms(), other.monotonic_ms()), (1_250, 250));
        assert_eq!(other.since(began), Duration::from_millis(250));
        manual.set_wall_ms(5);
        assert_eq!((clock.now_ms(), clock.monotonic_ms()), (5, 250));
    }

    #[test]
    fn the_system_clock_is_in_this_century() {
        let clock = Clock::system();
        assert!(clock.now_ms() > 1_700_000_000_000);
        let before = clock.monotonic();
        assert!(clock.monotonic() >= before);
    }

    #[tokio::test]
    async fn advancing_a_manual_clock_fires_expired_timers() {
        let (clock, manual) = Clock::manual(0);
        let mut short = Box::pin(clock.sleep(SECOND));
        let mut long = Box::pin(clock.sleep(2 * SECOND));
        let mut bounded = std::pin::pin!(clock.timeout(SECOND, pending::<()>()));
        assert!((&mut short).now_or_never().is_none());
        assert!(bounded.as_mut().now_or_never().is_none());
        let waiting = crate::spawn("sleeps", clock.sleep(SECOND));
        manual.advance(SECOND);
        assert_eq!(waiting.join().await, Some(Ok(())));
        assert_eq!(short.now_or_never(), Some(()));
        assert_eq!(bounded.now_or_never(), Some(Err(TimedOut)));
        assert!((&mut long).now_or_never().is_none());
        // A ready future succeeds even after the deadline.
        let late = clock.timeout_at(clock.instant(), async { 1 });
        assert_eq!(late.now_or_never(), Some(Ok(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn real_waits_end_without_advancing_the_manual_clock() {
        let (clock, manual) = Clock::manual_with_real_waits(0);
        clock.sleep(SECOND).await;
        assert_eq!(clock.monotonic(), Duration::ZERO);
        let waiting = crate::spawn("sleeps", clock.sleep(FAR_FUTURE));
        manual.advance(FAR_FUTURE);
        assert_eq!(waiting.join().await, Some(Ok(())));
    }

    #[tokio::test(start_paused = true)]
    async fn loops_that_start_at_different_times_tick_together() {
        let clock = Clock::system();
        let mut ticks_ms = Vec::new();
        for work_ms in [300, 10, 900, 0, 0] {
            clock.sleep(Duration::from_millis(work_ms)).await;
            clock.tick(SECOND).await;
            ticks_ms.push(clock.monotonic_ms());
        }
        assert_eq!(ticks_ms, [1000, 2000, 3400, 4000, 5000]);
        assert_eq!(clock.next_tick(Duration::ZERO), clock.instant());
        assert!(clock.tick(Duration::MAX).now_or_never().is_none());
    }

    #[test]
    fn a_manual_clock_ticks_after_the_whole_interval() {
        let (clock, manual) = Clock::manual(0);
        manual.advance(SECOND / 4);
        assert_eq!(clock.next_tick(SECOND), clock.after(SECOND));
    }

    #[test]
    fn moving_a_manual_clock_wakes_threads() {
        let (clock, manual) = Clock::manual(0);
        let lock = Mutex::new(());
        let condvar = Condvar::new();
        let deadline = clock.after(SECOND);
        std::thread::scope(|scope| {
            let waiting =
                scope.spawn(|| while !clock.wait_until(&condvar, &mut lock.lock(), deadline) {});
            manual.advance(SECOND / 2);
            assert!(!waiting.is_finished());
            manual.advance(SECOND / 2);
            waiting.join().unwrap();
            let blocked = scope.spawn(|| clock.block_for(SECOND));
            while !blocked.is_finished() {
                manual.advance(SECOND);
                std::thread::yield_now();
            }
        });
    }

    #[tokio::test(start_paused = true)]
    async fn the_system_clock_follows_the_paused_time_of_a_test() {
        let clock = Clock::system();
        let began = clock.instant();
        clock.sleep(3600 * SECOND).await;
        assert_eq!(clock.timeout(SECOND, pending::<()>()).await, Err(TimedOut));
        assert_eq!(clock.since(began), 3601 * SECOND);
        assert_eq!(clock.monotonic(), 3601 * SECOND);
        assert!(clock.sleep(Duration::MAX).now_or_never().is_none());
    }
}
