//! The jobs that the event loop runs between its tasks, and the standby that limits their delay.
//!
//! A timer runs from the first waiting job until all are done. The standby sleeps on that timer, so it
//! wakes only if the jobs are late. It then hands the waiting ones over, and replaces a thread that is stuck in one.

use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::io;
use std::os::fd::OwnedFd;
use std::task::{Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};

/// The longest time that the tasks wait for jobs, or a job for its start.
const MAX_DELAY: Duration = Duration::from_millis(2);
/// Further jobs are handed over, because another thread then has enough work to pay for its wake-up.
const MAX_WAITING: usize = 32;

/// Blocking work that usually takes microseconds, such as a small write to the page cache.
pub trait ShortJob: Send {
    /// Does the work. It runs outside any runtime, and must not panic.
    fn run(self: Box<Self>);

    /// Gives the work to another thread. This must not block.
    fn hand_over(self: Box<Self>);
}

pub(super) struct Jobs {
    state: Mutex<State>,
    timer: OwnedFd,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Box<dyn ShortJob>>,
    /// Wakes the loop's thread for the waiting jobs.
    waker: Option<Waker>,
    is_timer_set: bool,
    /// The loop's thread is in a job.
    is_running: bool,
    /// A replaced thread is still in its job, so no thread stands by.
    has_stuck_thread: bool,
    is_stopped: bool,
}

impl Jobs {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self {
            state: Mutex::default(),
            timer: timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC)?,
        })
    }

    /// Queues a job, or hands it over if no standby could limit its delay.
    pub(super) fn add(&self, job: Box<dyn ShortJob>) {
        let mut state = self.state.lock();
        let has_room =
            !state.has_stuck_thread && !state.is_stopped && state.waiting.len() < MAX_WAITING;
        if !has_room || !state.is_timer_set && self.set_timer(MAX_DELAY).is_err() {
            drop(state);
            return job.hand_over();
        }
        state.is_timer_set = true;
        state.waiting.push_back(job);
        let waker = state.waker.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Waits for a job. Returns `false` once the loop has stopped.
    pub(super) async fn wait(&self) -> bool {
        poll_fn(|context| {
            let mut state = self.state.lock();
            if state.is_stopped || !state.waiting.is_empty() {
                return Poll::Ready(!state.is_stopped);
            }
            state.waker = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Runs the waiting jobs. Returns `false` if the standby has replaced the calling thread.
    pub(super) fn run_all(&self) -> bool {
        let mut state = self.state.lock();
        while let Some(job) = state.waiting.pop_front() {
            state.is_running = true;
            drop(state);
            job.run();
            state = self.state.lock();
            if std::mem::take(&mut state.has_stuck_thread) {
                return false;
            }
            state.is_running = false;
        }
        if std::mem::take(&mut state.is_timer_set) {
            // If this fails, the standby wakes once and finds nothing to do.
            let _ = self.set_timer(Duration::ZERO);
        }
        true
    }

    /// Blocks until the calling thread must run the loop. Returns `false` once the loop has stopped.
    pub(super) fn stand_by(&self) -> bool {
        while !self.state.lock().is_stopped {
            // After an interruption, an early look at the jobs does no harm.
            let _ = rustix::io::read(&self.timer, &mut [0; 8]);
            let mut state = self.state.lock();
            if !std::mem::take(&mut state.is_timer_set) {
                continue;
            }
            let late = std::mem::take(&mut state.waiting);
            let must_replace = std::mem::take(&mut state.is_running);
            state.has_stuck_thread = must_replace;
            drop(state);
            late.into_iter().for_each(ShortJob::hand_over);
            if must_replace {
                return true;
            }
        }
        false
    }

    /// Ends both threads, and hands the waiting jobs over.
    pub(super) fn stop(&self) {
        let mut state = self.state.lock();
        state.is_stopped = true;
        // Otherwise the loop's thread could stop the timer that wakes the standby.
        state.is_timer_set = false;
        let _ = self.set_timer(Duration::from_nanos(1));
        let waiting = std::mem::take(&mut state.waiting);
        let waker = state.waker.take();
        drop(state);
        waiting.into_iter().for_each(ShortJob::hand_over);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Starts the timer, or stops it if `delay` is zero.
    fn set_timer(&self, delay: Duration) -> io::Result<()> {
        let once = Itimerspec {
            it_interval: Timespec::default(),
            it_value: Timespec::try_from(delay).map_err(io::Error::other)?,
        };
        timerfd_settime(&self.timer, TimerfdTimerFlags::empty(), &once)?;
        Ok(())
    }
}

impl fmt::Debug for Jobs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Jobs").finish_non_exhaustive()
    }
}
