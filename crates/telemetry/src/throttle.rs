//! Rate limiting for log messages about frequent events.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// Allows one event per interval and counts the suppressed events. Can be used in a `static`.
///
/// ```
/// # use strandline_telemetry::Throttle;
/// let throttle = Throttle::new(10_000);
/// if let Some(suppressed) = throttle.pass(42) {
///     tracing::warn!(suppressed, "the store is slow");
/// }
/// ```
#[derive(Debug)]
pub struct Throttle {
    interval_ms: i64,
    next_ms: AtomicI64,
    suppressed: AtomicU64,
}

impl Throttle {
    /// Creates a throttle that allows one event per `interval_ms`. The first event always passes.
    pub const fn new(interval_ms: i64) -> Self {
        Self {
            interval_ms,
            next_ms: AtomicI64::new(i64::MIN),
            suppressed: AtomicU64::new(0),
        }
    }

    /// Records an event at the monotonic time `now_ms`.
    ///
    /// Returns `None` if the event is suppressed. Otherwise returns the number of events suppressed
    /// since the last one passed.
    pub fn pass(&self, now_ms: i64) -> Option<u64> {
        let next_ms = self.next_ms.load(Ordering::Relaxed);
        let after = now_ms.saturating_add(self.interval_ms);
        let passes = now_ms >= next_ms
            && self
                .next_ms
                .compare_exchange(next_ms, after, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok();
        if passes {
            return Some(self.suppressed.swap(0, Ordering::Relaxed));
        }
        self.suppressed.fetch_add(1, Ordering::Relaxed);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_event_per_interval_passes_with_the_suppressed_count() {
        let throttle = Throttle::new(100);
        assert_eq!(throttle.pass(0), Some(0));
        assert_eq!(throttle.pass(1), None);
        assert_eq!(throttle.pass(99), None);
        assert_eq!(throttle.pass(100), Some(2));
        assert_eq!(throttle.pass(250), Some(0));
    }

    #[test]
    fn only_one_concurrent_event_passes() {
        let throttle = Throttle::new(1_000);
        let pass_many = || Vec::from_iter((0..100).filter_map(|t| throttle.pass(t)));
        let passed = std::thread::scope(|scope| {
            let threads = [(); 4].map(|()| scope.spawn(pass_many));
            threads.map(|thread| thread.join().unwrap()).concat()
        });
        assert_eq!(passed.len(), 1);
        // The winner already reports the events that lose the race against it.
        assert_eq!(throttle.pass(2_000), Some(399 - passed[0]));
    }
}
