//! The subset of the `fastant` crate that foyer uses, on the standard clock.
//!
//! The original crate spins for at least 20 ms before `main`, to calibrate the processor's cycle
//! counter. foyer needs the clock only to throttle its disk. Remove this crate when the original
//! calibrates on first use.

use std::sync::atomic::Ordering;
use std::sync::{Mutex, PoisonError};
pub use std::time::Instant;

/// An instant that threads can share.
#[derive(Debug)]
pub struct Atomic(Mutex<Instant>);

impl Atomic {
    /// Creates a shared instant.
    pub fn new(instant: Instant) -> Self {
        Self(Mutex::new(instant))
    }

    /// Returns the instant.
    pub fn load(&self, _: Ordering) -> Instant {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the instant.
    pub fn store(&self, instant: Instant, _: Ordering) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = instant;
    }
}
