//! Replaces the C library's randomness and clocks for the thread of a simulation.
//!
//! Libraries ask for both without `strandline_env`. The standard library also seeds its hash maps that
//! way. Only this test program has the replacements, and its other threads get the system's values.
#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use libc::{c_int, c_uint, c_void, clockid_t, size_t, ssize_t, timespec};
use strandline_env::Clock;
use strandline_simulation::Random;

/// The wall time at the start, since the Unix epoch.
const BEGIN: Duration = Duration::from_secs(1_700_000_000);

thread_local! {
    static RANDOM: RefCell<Option<Random>> = const { RefCell::new(None) };
    static BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Makes the calling thread a simulation. It must not have used any random value yet.
pub(super) fn simulate(seed: u64) {
    RANDOM.set(Some(Random::new(seed)));
    strandline_env::simulation::enter();
}

/// From now on, the wall time moves with the runtime's paused time.
pub(super) fn follow(clock: &Clock) {
    BEGAN.set(Some(clock.instant()));
}

// SAFETY: the signature is that of the C library's function, which this one replaces.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, len: size_t, flags: c_uint) -> ssize_t {
    RANDOM.with_borrow_mut(|random| {
        let Some(random) = random else {
            // SAFETY: the caller gives the guarantees that the system call needs.
            return unsafe { libc::syscall(libc::SYS_getrandom, buffer, len, flags) as ssize_t };
        };
        for at in 0..len {
            // SAFETY: the caller's buffer has `len` bytes.
            unsafe { buffer.cast::<u8>().add(at).write(random.below(256) as u8) };
        }
        len as ssize_t
    })
}

// SAFETY: the signature is that of the C library's function, which this one replaces.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let is_simulated = RANDOM.with_borrow(Option::is_some);
    let now = match (clock, BEGAN.get()) {
        (libc::CLOCK_REALTIME, Some(began)) => BEGIN + Clock::system().since(began),
        // The runtime's paused time starts here, and moves without it.
        (libc::CLOCK_MONOTONIC, _) if is_simulated => BEGIN,
        // SAFETY: the caller gives the guarantees that the system call needs.
        _ => return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) as c_int },
    };
    let now = timespec {
        tv_sec: now.as_secs() as i64,
        tv_nsec: now.subsec_nanos().into(),
    };
    // SAFETY: the caller passes a valid pointer.
    unsafe { time.write(now) };
    0
}
