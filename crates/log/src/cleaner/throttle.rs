//! The I/O rate limit shared by all cleaner threads (`log.cleaner.io.max.bytes.per.second`).

use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use strandline_env::Clock;
use strandline_types::{Allowance, Rate, millis_or_zero};

/// Shortest wait. A single read is only a few hundred KiB, so shorter waits are added up until they
/// reach this length.
const MIN_WAIT: Duration = Duration::from_millis(20);

/// A shared rate limit with interruptible waits.
#[derive(Debug)]
pub(crate) struct Throttle {
    clock: Clock,
    inner: Mutex<Inner>,
    stopped: Condvar,
}

#[derive(Debug)]
struct Inner {
    bytes_per_second: f64,
    /// Counts setting changes. A change ends the waits computed from the old settings.
    changes: u64,
    allowance: Allowance,
    is_stopped: bool,
}

impl Throttle {
    pub(crate) fn new(bytes_per_second: f64, clock: Clock) -> Self {
        Self {
            inner: Mutex::new(Inner {
                bytes_per_second: bytes_per_second.max(1.0),
                changes: 0,
                allowance: Allowance::default(),
                is_stopped: false,
            }),
            stopped: Condvar::new(),
            clock,
        }
    }

    /// Changes the rate and wakes all waiting threads.
    pub(crate) fn change(&self, bytes_per_second: f64) {
        let mut inner = self.inner.lock();
        inner.bytes_per_second = bytes_per_second.max(1.0);
        inner.allowance = Allowance::default();
        inner.changes += 1;
        self.stopped.notify_all();
    }

    pub(crate) fn stop(&self) {
        self.inner.lock().is_stopped = true;
        self.stopped.notify_all();
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.inner.lock().is_stopped
    }

    /// Accounts for bytes read or written. Returns the time to wait until, unless the wait is very
    /// short.
    pub(crate) fn charge(&self, bytes: usize) -> Option<Instant> {
        let mut inner = self.inner.lock();
        // Idle time earns no credit, so a burst after a pause is also limited.
        let rate = Rate::of_bytes(inner.bytes_per_second as u64, 0);
        let wait_ms = inner
            .allowance
            .pace(bytes as u64, rate, self.clock.monotonic_ms());
        let wait = millis_or_zero(wait_ms);
        (wait >= MIN_WAIT).then(|| self.clock.after(wait))
    }

    /// Waits for the deadline. Returns early if the throttle is stopped or changed.
    pub(crate) fn wait_until(&self, until: Instant) {
        let mut inner = self.inner.lock();
        let changes = inner.changes;
        while !inner.is_stopped
            && inner.changes == changes
            && !self.clock.wait_until(&self.stopped, &mut inner, until)
        {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_enforced_across_small_charges() {
        let throttle = Throttle::new(1_000_000.0, Clock::system());
        let began = Instant::now();
        for _ in 0..30 {
            if let Some(until) = throttle.charge(10_000) {
                throttle.wait_until(until);
            }
        }
        let took = began.elapsed();
        // The total is 300 ms, but the last wait may be deferred.
        assert!(took >= Duration::from_millis(270), "{took:?}");
    }

    #[test]
    fn rate_change_ends_current_waits() {
        let throttle = &Throttle::new(1.0, Clock::system());
        std::thread::scope(|scope| {
            let until = throttle.charge(1_000_000).unwrap();
            let waiting = scope.spawn(move || throttle.wait_until(until));
            while !waiting.is_finished() {
                throttle.change(1_000_000_000.0);
            }
        });
        assert_eq!(throttle.charge(1_000_000), None);
    }

    #[test]
    fn stopping_ends_every_wait() {
        let throttle = &Throttle::new(1.0, Clock::system());
        std::thread::scope(|scope| {
            let until = throttle.charge(1_000_000).unwrap();
            let waiting = scope.spawn(move || throttle.wait_until(until));
            throttle.stop();
            waiting.join().unwrap();
        });
        assert!(throttle.is_stopped());
    }
}
