//! Runs the work of all threads on one, so that a seed decides its order.
//!
//! The thread that calls [`enter`] needs a single-threaded runtime. On it, pools, workers, background
//! runtimes and blocking work start no threads, and become tasks of that runtime.

use std::cell::Cell;

thread_local! {
    static IS_ACTIVE: Cell<bool> = const { Cell::new(false) };
}

/// Makes the calling thread run a simulation for the rest of its life.
pub fn enter() {
    IS_ACTIVE.set(true);
}

#[inline]
pub(crate) fn is_active() -> bool {
    IS_ACTIVE.get()
}
