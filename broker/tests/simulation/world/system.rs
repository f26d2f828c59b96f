//! Replaces the C library's randomness, clocks, file times and waiting, for the thread of a simulation.
//!
//! Libraries ask for these without `strandline_env`, and the standard library seeds its hash maps that
//! way. Only this test program has the replacements, and its other threads get the system's behaviour.
#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::os::fd::RawFd;
use std::path::Path;
use std::task::{Poll, Waker};
use std::time::Duration;

use libc::{c_char, c_int, c_uint, c_void, clockid_t, epoll_event, size_t, ssize_t, timespec};
use strandline_simulation::Random;

use super::DAY;

/// The wall time at the start, since the Unix epoch. The kernel's times are years later.
const BEGIN: Duration = Duration::from_secs(1_700_000_000);
/// No two wall clocks differ by more.
const MAX_SKEW: Duration = Duration::from_mins(30);

thread_local! {
    static RANDOM: RefCell<Option<Random>> = const { RefCell::new(None) };
    /// The device that has the machines' files.
    static DEVICE: Cell<Option<u64>> = const { Cell::new(None) };
    static PASSED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static LEAPT: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static FEELS_LEAPS: Cell<bool> = const { Cell::new(false) };
    static SKEW_MS: Cell<i64> = const { Cell::new(0) };
    static ON_IDLE: Cell<Option<Waker>> = const { Cell::new(None) };
    static IDLE: Cell<Option<Idle>> = const { Cell::new(None) };
}

/// What a runtime without work would wait for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Idle {
    /// It becomes readable if a socket or another runtime has work for this one.
    pub(crate) epoll: RawFd,
    /// The time until the next timer.
    pub(crate) timeout: Option<Duration>,
}

/// Makes the calling thread a simulation. It must not have used any random value yet.
pub(crate) fn simulate(seed: u64, files: &Path) {
    RANDOM.set(Some(Random::new(seed)));
    DEVICE.set(Some(rustix::fs::stat(files).unwrap().st_dev));
}

fn is_simulated() -> bool {
    DEVICE.get().is_some()
}

/// Returns the simulated time so far, without the leaps.
pub(crate) fn passed() -> Duration {
    PASSED.get()
}

pub(crate) fn leapt() -> Duration {
    LEAPT.get()
}

/// Returns the true time since the Unix epoch.
pub(crate) fn wall_time() -> Duration {
    BEGIN + passed() + leapt()
}

/// Returns `true` if a wrong clock may have reached this time.
pub(crate) fn may_seem_past(time: Duration) -> bool {
    time <= wall_time() + MAX_SKEW
}

/// Puts the wall clock of the running process ahead.
pub(super) fn set_skew_ms(skew_ms: i64) {
    SKEW_MS.set(skew_ms);
}

fn skewed_time() -> Duration {
    let skew = Duration::from_millis(SKEW_MS.get().unsigned_abs());
    match SKEW_MS.get() < 0 {
        true => wall_time() - skew,
        false => wall_time() + skew,
    }
}

pub(super) fn advance_to(passed: Duration) {
    PASSED.set(passed);
}

/// Skips time, which is like a pause of all machines. The timers of the clients ignore it.
pub(crate) fn leap(time: Duration) {
    LEAPT.set(leapt() + time);
}

/// Chooses whether the monotonic clock includes the leaps. Returns the previous choice.
pub(super) fn set_feels_leaps(feels_leaps: bool) -> bool {
    FEELS_LEAPS.replace(feels_leaps)
}

/// Completes when the runtime that blocks on this future has nothing else to do.
pub(super) async fn idle() -> Idle {
    std::future::poll_fn(|context| match IDLE.take() {
        Some(idle) => Poll::Ready(idle),
        None => {
            ON_IDLE.set(Some(context.waker().clone()));
            Poll::Pending
        }
    })
    .await
}

/// Closes a descriptor whose owner was forgotten.
pub(super) fn close(descriptor: RawFd) {
    // SAFETY: the owner never runs again, so it cannot use the number after its reuse.
    unsafe { libc::close(descriptor) };
}

/// Returns for each of these descriptors whether it is readable now.
pub(super) fn are_readable(descriptors: impl Iterator<Item = RawFd>) -> Vec<bool> {
    let entry = |fd| libc::pollfd {
        fd,
        events: libc::POLLIN,
        revents: 0,
    };
    let mut entries = Vec::from_iter(descriptors.map(entry));
    // SAFETY: the pointer and the length are those of the vector.
    unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as libc::nfds_t, 0) };
    entries.iter().map(|entry| entry.revents != 0).collect()
}

fn to_timespec(time: Duration) -> timespec {
    timespec {
        tv_sec: time.as_secs() as i64,
        tv_nsec: time.subsec_nanos().into(),
    }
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
    let now = match clock {
        libc::CLOCK_MONOTONIC if is_simulated() && !FEELS_LEAPS.get() => BEGIN + passed(),
        libc::CLOCK_MONOTONIC if is_simulated() => wall_time(),
        libc::CLOCK_REALTIME if is_simulated() => skewed_time(),
        // SAFETY: the caller gives the guarantees that the system call needs.
        _ => return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) as c_int },
    };
    // SAFETY: the caller passes a valid pointer.
    unsafe { time.write(to_timespec(now)) };
    0
}

/// Never waits in a simulation, but completes [`idle`].
// SAFETY: the signature is that of the C library's function, which this one replaces.
#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(
    epoll: c_int,
    events: *mut epoll_event,
    room: c_int,
    timeout_ms: c_int,
) -> c_int {
    // SAFETY: the caller gives the guarantees that the system call needs.
    let wait = |ms| unsafe { libc::epoll_pwait(epoll, events, room, ms, std::ptr::null()) };
    if !is_simulated() {
        return wait(timeout_ms);
    }
    let found = wait(0);
    if found != 0 || timeout_ms == 0 {
        return found;
    }
    let timeout = u64::try_from(timeout_ms).ok().map(Duration::from_millis);
    IDLE.set(Some(Idle { epoll, timeout }));
    if let Some(waker) = ON_IDLE.take() {
        waker.wake();
    }
    0
}

/// Gives a file that the kernel has stamped since the last call the simulated time. It has no time of
/// creation, and its attributes change with its content.
// SAFETY: the signature is that of the C library's function, which this one replaces.
#[unsafe(no_mangle)]
unsafe extern "C" fn statx(
    folder: c_int,
    path: *const c_char,
    flags: c_int,
    mask: c_uint,
    status: *mut libc::statx,
) -> c_int {
    // SAFETY: the caller gives the guarantees that the system call needs.
    let result = unsafe { libc::syscall(libc::SYS_statx, folder, path, flags, mask, status) };
    if result != 0 {
        return result as c_int;
    }
    // SAFETY: the kernel has filled it.
    let status = unsafe { &mut *status };
    if DEVICE.get() != Some(libc::makedev(status.stx_dev_major, status.stx_dev_minor)) {
        return 0;
    }
    if status.stx_mtime.tv_sec > (BEGIN + 365 * DAY).as_secs() as i64 {
        let now = to_timespec(skewed_time());
        let flags = flags & (libc::AT_EMPTY_PATH | libc::AT_SYMLINK_NOFOLLOW);
        // SAFETY: the kernel has just accepted the path, and the array has both times.
        unsafe { libc::utimensat(folder, path, [now; 2].as_ptr(), flags) };
        status.stx_mtime.tv_sec = now.tv_sec;
        status.stx_mtime.tv_nsec = now.tv_nsec as u32;
    }
    status.stx_ctime = status.stx_mtime;
    status.stx_mask &= !libc::STATX_BTIME;
    0
}
