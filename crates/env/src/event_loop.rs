//! One thread that serves small requests, so that a batch passes through the broker without waking another.
//!
//! On the async workers, a task that wakes two others also wakes a thread, and each write wakes a writer
//! and then a worker. For a small batch, that costs more than the work. The event loop runs all its tasks
//! on one thread, and runs [`ShortJob`]s, such as a small write, between them.
//!
//! **Delays**: no task is in progress during a job. If the job waits for a disk, a standby thread takes the
//! tasks over after two milliseconds, and the two threads swap their roles.
//!
//! **Overload**: the loop has only one processor. Its users ask [`EventLoop::admits`] before they move
//! here, and leave when it [`is_overloaded`](EventLoop::is_overloaded).

mod jobs;
mod occupancy;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::io;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};

use crate::clock::system_instant;
use crate::simulation;
use crate::tasks::run_on;
use jobs::Jobs;
use occupancy::Occupancy;

pub use jobs::ShortJob;

thread_local! {
    /// The jobs of the event loop that this thread runs.
    static JOBS: RefCell<Option<Arc<Jobs>>> = const { RefCell::new(None) };
}

/// A runtime with one active thread. Its threads start on first use, and end when this is dropped.
#[derive(Debug, Default)]
pub struct EventLoop {
    /// `None` if the threads could not be started.
    started: OnceLock<Option<Arc<Shared>>>,
}

#[derive(Debug)]
struct Shared {
    /// `None` only during the drop.
    runtime: Option<Runtime>,
    jobs: Arc<Jobs>,
    occupancy: Arc<Mutex<Occupancy>>,
}

impl EventLoop {
    /// Returns `true` if one more task may move here. It counts that task.
    pub fn admits(&self) -> bool {
        let shared = self.shared();
        shared.is_some_and(|shared| shared.occupancy.lock().admit(system_instant()))
    }

    /// Returns `true` if the tasks should leave, because they need more than one thread.
    pub fn is_overloaded(&self) -> bool {
        let shared = self.shared();
        shared.is_none_or(|shared| shared.occupancy.lock().is_overloaded(system_instant()))
    }

    /// Returns the runtime, to spawn a task on it. Returns `None` if its threads cannot start.
    pub fn handle(&self) -> Option<&Handle> {
        self.shared()?.runtime.as_ref().map(Runtime::handle)
    }

    /// Runs `future` on the loop. Returns `None` if its task panicked. Dropping the call cancels the work.
    pub async fn run<F>(&self, name: &'static str, future: F) -> Option<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        run_on(self.handle(), name, Box::pin(future)).await
    }

    /// Returns `true` if the calling thread runs an event loop.
    #[inline]
    pub fn is_current() -> bool {
        JOBS.with_borrow(Option::is_some)
    }

    /// Runs `job` on the calling thread once the tasks that are ready have run. If the thread runs no
    /// event loop, or cannot start the job soon, the job is handed over instead.
    pub fn defer(job: Box<dyn ShortJob>) {
        JOBS.with_borrow(|jobs| match jobs {
            Some(jobs) => jobs.add(job),
            None => job.hand_over(),
        });
    }

    fn shared(&self) -> Option<&Shared> {
        if simulation::is_active() {
            return None;
        }
        let started = self.started.get_or_init(|| {
            Shared::start()
                .inspect_err(|error| {
                    tracing::warn!(%error, "cannot start the event loop: small requests need more CPU");
                })
                .ok()
        });
        started.as_deref()
    }
}

impl Drop for EventLoop {
    fn drop(&mut self) {
        if let Some(Some(shared)) = self.started.get() {
            shared.jobs.stop();
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        // The last owner may be an async task, in which tokio refuses an ordinary drop.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Shared {
    fn start() -> io::Result<Arc<Self>> {
        let occupancy = Arc::new(Mutex::new(Occupancy::new(system_instant())));
        let before_sleep = Arc::clone(&occupancy);
        let after_sleep = Arc::clone(&occupancy);
        let runtime = Builder::new_current_thread()
            .enable_all()
            .on_thread_park(move || before_sleep.lock().fall_asleep(system_instant()))
            .on_thread_unpark(move || after_sleep.lock().wake_up(system_instant()))
            .build()?;
        let shared = Arc::new(Self {
            runtime: Some(runtime),
            jobs: Arc::new(Jobs::new()?),
            occupancy,
        });
        for is_standby in [false, true] {
            let of_thread = Arc::clone(&shared);
            std::thread::Builder::new()
                .name("event-loop".to_owned())
                .spawn(move || of_thread.work(is_standby))
                .inspect_err(|_| shared.jobs.stop())?;
        }
        Ok(shared)
    }

    /// Runs the loop and stands by in turn, until the loop stops.
    fn work(&self, is_standby: bool) {
        if !is_standby {
            self.run_until_replaced();
        }
        while self.jobs.stand_by() {
            self.run_until_replaced();
        }
    }

    fn run_until_replaced(&self) {
        let Some(runtime) = &self.runtime else { return };
        JOBS.set(Some(Arc::clone(&self.jobs)));
        // Between two calls of `block_on`, the runtime is free for the other thread.
        while runtime.block_on(self.jobs.wait()) && self.jobs.run_all() {}
        JOBS.set(None);
    }
}
