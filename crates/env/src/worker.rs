//! Threads that repeat a step. A step never waits for its next work, and says how long to wait instead.
//! So a [simulation](crate::simulation) can call the same steps from its only thread.

mod simulated;
mod wakeup;

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::{Condvar, MutexGuard};

use crate::clock::Clock;
use crate::simulation;
use simulated::Steps;

pub use wakeup::{Next, Wakeup};

/// A running worker. Dropping the handle leaves it running.
#[derive(Debug)]
pub struct Worker(Runner);

#[derive(Debug)]
enum Runner {
    Thread(JoinHandle<()>),
    Task(Arc<Steps>),
}

impl Worker {
    /// Repeats `step` until it returns [`Next::End`]. Fails if the system cannot create a thread.
    pub fn start(
        name: &'static str,
        clock: Clock,
        wakeup: Wakeup,
        mut step: impl FnMut() -> Next + Send + 'static,
    ) -> io::Result<Self> {
        if simulation::is_active() {
            let steps = Steps::start(name, clock, wakeup, Box::new(step));
            return Ok(Self(Runner::Task(steps)));
        }
        let repeat = move || {
            loop {
                match step() {
                    Next::Step => {}
                    Next::Wait(until) => wakeup.wait(&clock, until),
                    Next::End => return,
                }
            }
        };
        let thread = std::thread::Builder::new().name(name.into());
        Ok(Self(Runner::Thread(thread.spawn(repeat)?)))
    }

    /// Returns `true` if [`Worker::join`] would not wait.
    pub fn has_ended(&self) -> bool {
        match &self.0 {
            Runner::Thread(thread) => thread.is_finished(),
            Runner::Task(steps) => steps.has_ended(),
        }
    }

    /// Blocks until the worker has ended, and logs its panic. Within the worker's own step, it returns at once.
    pub fn join(self) {
        match self.0 {
            Runner::Thread(thread) if thread.thread().id() == std::thread::current().id() => {}
            Runner::Thread(thread) => {
                let identity = thread.thread().clone();
                if thread.join().is_err() {
                    tracing::error!(thread = identity.name(), "a thread panicked");
                }
            }
            Runner::Task(steps) => steps.join(),
        }
    }
}

/// Like [`Condvar::wait`], for a change that a worker makes. The wait may end without it.
pub fn wait_for_worker<T>(changed: &Condvar, guard: &mut MutexGuard<'_, T>) {
    match simulation::is_active() {
        true => MutexGuard::unlocked(guard, simulated::step_others),
        false => changed.wait(guard),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use parking_lot::Mutex;

    use super::*;

    #[derive(Default)]
    struct Counter {
        wanted: u32,
        reached: u32,
    }

    /// A worker counts up to each number, and ends at the last. The caller blocks for each.
    fn count_to(last: u32) {
        let shared = Arc::new((Mutex::new(Counter::default()), Condvar::new()));
        let theirs = Arc::clone(&shared);
        let wakeup = Wakeup::default();
        let step = move || {
            let mut counter = theirs.0.lock();
            match counter.reached {
                reached if reached == last => return Next::End,
                reached if reached == counter.wanted => return Next::Wait(None),
                _ => counter.reached += 1,
            }
            theirs.1.notify_one();
            Next::Step
        };
        let worker = Worker::start("count", Clock::system(), wakeup.clone(), step).unwrap();
        for wanted in 1..=last {
            let mut counter = shared.0.lock();
            counter.wanted = wanted;
            wakeup.wake();
            while counter.reached < wanted {
                wait_for_worker(&shared.1, &mut counter);
            }
        }
        worker.join();
        assert_eq!(Arc::strong_count(&shared), 1);
    }

    #[test]
    fn a_thread_misses_no_wake_up() {
        count_to(20_000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_simulated_worker_runs_within_a_blocking_wait_and_at_its_time() {
        simulation::enter_without_machine();
        count_to(3);

        let clock = Clock::system();
        let due = clock.after(Duration::from_hours(1));
        let theirs = clock.clone();
        let step = move || match theirs.instant() < due {
            true => Next::Wait(Some(due)),
            false => Next::End,
        };
        let worker = Worker::start("wait", clock.clone(), Wakeup::default(), step).unwrap();
        clock.sleep(Duration::from_mins(59)).await;
        assert!(!worker.has_ended());
        clock.sleep(Duration::from_mins(2)).await;
        assert!(worker.has_ended());
    }
}
