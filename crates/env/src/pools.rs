//! Thread pools for work that would block the async workers: file I/O, compression and hashing.
//!
//! A pool has a bounded queue. Callers wait while the queue is full. A pool that may grow adds a
//! thread if all its threads are stuck, for example on one slow disk.
//! **Cancellation**: a queued job runs to completion even if the caller stops waiting. A panic in a
//! job is logged and returned to the caller, and the thread keeps running.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::{Condvar, Mutex};
use tokio::runtime::Handle;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot};

use crate::blocking::change_thread;
use crate::clock::Clock;
use crate::panic::message;
use crate::{simulation, spawn_blocking};

/// The threads count as stuck if all are busy, and none has started a job for this long.
const STUCK_AFTER: Duration = Duration::from_millis(10);

/// Settings of a pool.
#[derive(Debug, Clone)]
pub struct PoolOptions {
    /// Name of the threads and of the pool in log lines.
    pub name: &'static str,
    /// Number of threads, at least 1.
    pub threads: usize,
    /// Maximum number of queued jobs, not counting running jobs.
    pub queue: usize,
    /// Nice value of the threads, 0 to 19 (Linux only).
    pub niceness: i32,
}

/// Why a job returned no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PoolError {
    /// The pool was stopped before it accepted the job. The job did not run.
    #[error("the pool {0} is stopped")]
    Stopped(&'static str),
    /// The job panicked.
    #[error("work in the pool {pool} panicked: {message}")]
    Panicked {
        /// Name of the pool.
        pool: &'static str,
        /// Text of the panic.
        message: String,
    },
}

type Job = Box<dyn FnOnce() + Send>;

/// A pool of threads. Cheap to clone; the threads end when it is stopped or the last clone is gone.
#[derive(Clone)]
pub struct Pool(Arc<Owner>);

/// State shared by the clones of a [`Pool`]. Dropping it stops the threads, so the threads
/// themselves hold only `shared`.
struct Owner {
    name: &'static str,
    niceness: i32,
    max_threads: usize,
    room: Arc<Semaphore>,
    shared: Arc<Shared>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

struct Shared {
    queue: Mutex<Queue>,
    changed: Condvar,
    /// Always the system clock, because a test clock does not show how long a thread is busy.
    clock: Clock,
}

struct Queue {
    jobs: VecDeque<(Job, OwnedSemaphorePermit)>,
    is_open: bool,
    /// Number of threads that run no job.
    idle: usize,
    last_start: Instant,
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool")
            .field("name", &self.0.name)
            .finish_non_exhaustive()
    }
}

impl Pool {
    /// Starts the threads. Fails if the system cannot create a thread.
    pub fn start(options: &PoolOptions) -> std::io::Result<Self> {
        Self::start_growing(options, 0)
    }

    /// Like [`Pool::start`], but the pool grows up to `max_threads` while its threads are stuck.
    pub fn start_growing(options: &PoolOptions, max_threads: usize) -> std::io::Result<Self> {
        let clock = Clock::system();
        let shared = Arc::new(Shared {
            queue: Mutex::new(Queue {
                jobs: VecDeque::new(),
                is_open: true,
                idle: 0,
                last_start: clock.instant(),
            }),
            changed: Condvar::new(),
            clock,
        });
        let threads = options.threads.max(1);
        let pool = Self(Arc::new(Owner {
            name: options.name,
            niceness: options.niceness,
            max_threads: max_threads.max(threads),
            room: Arc::new(Semaphore::new(options.queue)),
            shared,
            threads: Mutex::new(Vec::new()),
        }));
        if simulation::is_active() {
            pool.0.room.add_permits(threads);
            pool.0.shared.queue.lock().idle = threads;
        } else {
            (0..threads).try_for_each(|_| pool.0.add_thread())?;
        }
        Ok(pool)
    }

    /// Runs `work` on a thread of the pool, after waiting for room in its queue.
    pub async fn run<T, F>(&self, work: F) -> Result<T, PoolError>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        let name = self.0.name;
        let (reply, result) = oneshot::channel();
        let job: Job = Box::new(move || {
            let outcome = catch_unwind(AssertUnwindSafe(work));
            // The caller may have stopped waiting.
            let _ = reply.send(outcome.map_err(|payload| panicked(name, payload.as_ref())));
        });
        change_thread().await;
        self.enqueue(job).await?;
        let result = result.await.unwrap_or(Err(PoolError::Stopped(name)));
        change_thread().await;
        result
    }

    /// Polls `future` on the pool's threads, with one job per poll. It has no thread while it waits.
    /// Its tasks, sockets and timers belong to the caller's runtime. Once the pool stops, no further poll begins.
    pub async fn drive<T: Send + 'static>(
        &self,
        future: BoxFuture<'static, T>,
    ) -> Result<T, PoolError> {
        let woken = Arc::new(Woken(Notify::new()));
        let mut driven = Driven {
            future: Some(future),
            runtime: Handle::current(),
            waker: Waker::from(Arc::clone(&woken)),
        };
        loop {
            let room = Arc::clone(&self.0.room);
            let step = move || (!room.is_closed()).then(|| (driven.poll(), driven));
            driven = match self.run(step).await? {
                None => return Err(PoolError::Stopped(self.0.name)),
                Some((Poll::Ready(output), _)) => return Ok(output),
                Some((Poll::Pending, driven)) => driven,
            };
            woken.0.notified().await;
        }
    }

    /// Returns `true` if a new job would have to wait for a thread.
    pub fn is_busy(&self) -> bool {
        let queue = self.0.shared.queue.lock();
        queue.jobs.len() >= queue.idle
    }

    async fn enqueue(&self, job: Job) -> Result<(), PoolError> {
        let permit = Arc::clone(&self.0.room).acquire_owned().await;
        let is_stuck = permit
            .ok()
            .and_then(|permit| self.0.shared.push(job, permit))
            .ok_or(PoolError::Stopped(self.0.name))?;
        if simulation::is_active() {
            let shared = Arc::clone(&self.0.shared);
            spawn_blocking(move || shared.run_queued());
        } else if is_stuck && let Err(error) = self.0.add_thread() {
            tracing::debug!(pool = self.0.name, %error, "cannot add a thread");
        }
        Ok(())
    }

    /// Rejects new jobs, finishes the accepted jobs, and waits for the threads to exit. This
    /// blocks, so do not call it on an async worker or on a thread of the pool.
    pub fn stop(&self) {
        self.0.close();
        while simulation::is_active() && self.0.shared.run_queued() {}
        let threads = std::mem::take(&mut *self.0.threads.lock());
        for thread in threads {
            // The thread cannot panic, because jobs catch their panics.
            let _ = thread.join();
        }
    }
}

/// A future that moves between its caller and the threads of a pool.
struct Driven<T> {
    /// `None` once it has completed.
    future: Option<BoxFuture<'static, T>>,
    runtime: Handle,
    waker: Waker,
}

impl<T> Driven<T> {
    fn poll(&mut self) -> Poll<T> {
        let _entered = self.runtime.enter();
        let Some(mut future) = self.future.take() else {
            return Poll::Pending;
        };
        let polled = future.as_mut().poll(&mut Context::from_waker(&self.waker));
        self.future = polled.is_pending().then_some(future);
        polled
    }
}

impl<T> Drop for Driven<T> {
    // After a cancellation, this can run on the pool, and a guard in the future may spawn a task.
    fn drop(&mut self) {
        let _entered = self.runtime.enter();
        self.future = None;
    }
}

struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

fn panicked(pool: &'static str, payload: &(dyn Any + Send)) -> PoolError {
    let message = message(payload);
    tracing::error!(pool, message, "work panicked");
    PoolError::Panicked { pool, message }
}

impl Owner {
    /// Starts a thread, unless the pool has its maximum.
    fn add_thread(&self) -> std::io::Result<()> {
        let mut threads = self.threads.lock();
        if threads.len() < self.max_threads {
            let shared = Arc::clone(&self.shared);
            let niceness = self.niceness;
            let thread = std::thread::Builder::new()
                .name(format!("{}-{}", self.name, threads.len()))
                .spawn(move || {
                    lower_priority(niceness);
                    shared.work();
                })?;
            threads.push(thread);
            self.room.add_permits(1);
        }
        Ok(())
    }

    fn close(&self) {
        self.room.close();
        self.shared.queue.lock().is_open = false;
        self.shared.changed.notify_all();
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.close();
    }
}

impl Shared {
    /// Queues a job, and returns whether the threads are stuck. Returns `None` if the pool is stopped.
    fn push(&self, job: Job, permit: OwnedSemaphorePermit) -> Option<bool> {
        let mut queue = self.queue.lock();
        if !queue.is_open {
            return None;
        }
        queue.jobs.push_back((job, permit));
        let is_stuck = queue.idle == 0 && self.clock.since(queue.last_start) >= STUCK_AFTER;
        if is_stuck {
            queue.last_start = self.clock.instant();
        }
        drop(queue);
        self.changed.notify_one();
        Some(is_stuck)
    }

    /// Runs the first job in a simulation. Returns `false` if there is none.
    fn run_queued(&self) -> bool {
        let first = self.queue.lock().jobs.pop_front();
        first.map(|(job, _permit)| job()).is_some()
    }

    fn work(&self) {
        loop {
            let mut queue = self.queue.lock();
            queue.idle += 1;
            let (job, permit) = loop {
                if let Some(job) = queue.jobs.pop_front() {
                    break job;
                }
                if !queue.is_open {
                    return;
                }
                self.changed.wait(&mut queue);
            };
            queue.idle -= 1;
            queue.last_start = self.clock.instant();
            drop(queue);
            job();
            drop(permit);
        }
    }
}

/// Lowers the priority of the calling thread. On Linux the nice value is per thread.
pub(crate) fn lower_priority(niceness: i32) {
    #[cfg(target_os = "linux")]
    if niceness > 0
        && let Err(error) = rustix::process::setpriority_process(None, niceness)
    {
        tracing::debug!(%error, "cannot lower the priority of a thread");
    }
    #[cfg(not(target_os = "linux"))]
    let _ = niceness;
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;

    use super::*;

    fn pool(threads: usize, queue: usize) -> Pool {
        Pool::start(&PoolOptions {
            name: "test",
            threads,
            queue,
            niceness: 5,
        })
        .unwrap()
    }

    fn is_on_pool() -> bool {
        std::thread::current().name() == Some("test-0")
    }

    #[tokio::test]
    async fn a_driven_future_runs_on_the_pool_and_frees_its_thread_while_it_waits() {
        let pool = pool(1, 4);
        let (go, gate) = oneshot::channel();
        let waits = pool.drive(Box::pin(async {
            let before = is_on_pool();
            gate.await.unwrap();
            let task = crate::spawn("test", async { is_on_pool() });
            [before, task.join().await.unwrap().unwrap(), is_on_pool()]
        }));
        let opens = pool.drive(Box::pin(async { go.send(()) }));
        let (places, _) = futures::future::join(waits, opens).await;
        assert_eq!(places, Ok([true, false, true]));
        pool.stop();
        let late = pool.drive(Box::pin(async {})).await;
        assert_eq!(late, Err(PoolError::Stopped("test")));
    }

    #[tokio::test]
    async fn a_future_that_is_cancelled_during_a_poll_ends_in_its_runtime() {
        struct Guard(mpsc::Sender<bool>);
        impl Drop for Guard {
            fn drop(&mut self) {
                self.0.send(Handle::try_current().is_ok()).unwrap();
            }
        }
        let pool = pool(1, 4);
        let (go, gate) = mpsc::channel();
        let (report, dropped) = mpsc::channel();
        let mut call = Box::pin(pool.drive(Box::pin(async move {
            let _guard = Guard(report);
            gate.recv().unwrap();
            std::future::pending::<()>().await;
        })));
        assert!(futures::poll!(&mut call).is_pending());
        drop(call);
        go.send(()).unwrap();
        assert_eq!(dropped.recv(), Ok(true));
    }

    #[tokio::test]
    async fn work_runs_on_the_pool_and_panics_reach_the_caller() {
        let pool = pool(2, 4);
        let name = pool
            .run(|| std::thread::current().name().map(str::to_owned))
            .await
            .unwrap();
        assert!(name.unwrap().starts_with("test-"));
        let panicked = pool.run(|| -> u8 { panic!("no {}", 7) }).await;
        assert_eq!(
            panicked,
            Err(PoolError::Panicked {
                pool: "test",
                message: "no 7".into()
            })
        );
        assert_eq!(pool.run(|| 3).await, Ok(3));
    }

    #[tokio::test]
    async fn queue_is_bounded_and_stop_finishes_accepted_jobs() {
        let pool = pool(1, 1);
        let (go, gate) = mpsc::channel::<()>();
        let done = Arc::new(AtomicUsize::new(0));
        let count = |done: &Arc<AtomicUsize>| {
            let done = Arc::clone(done);
            move || done.fetch_add(1, Ordering::SeqCst)
        };
        let first = count(&done);
        let running = pool.run(move || {
            gate.recv().unwrap();
            first()
        });
        let queued = pool.run(count(&done));
        let waiting = pool.run(count(&done));
        let mut running = Box::pin(running);
        let mut queued = Box::pin(queued);
        let mut waiting = Box::pin(waiting);
        assert!(futures::poll!(&mut running).is_pending());
        assert!(futures::poll!(&mut queued).is_pending());
        assert!(futures::poll!(&mut waiting).is_pending());
        assert_eq!(pool.0.room.available_permits(), 0);
        // The job completes although its future is dropped.
        drop(running);
        go.send(()).unwrap();
        pool.stop();
        assert!(queued.await.is_ok());
        // The third job is either accepted before the stop or rejected after it. It never hangs.
        let refused = waiting.await.is_err();
        assert_eq!(done.load(Ordering::SeqCst), if refused { 2 } else { 3 });
        assert_eq!(pool.run(|| 1).await, Err(PoolError::Stopped("test")));
    }

    #[tokio::test]
    async fn a_growing_pool_runs_jobs_while_its_first_threads_are_stuck() {
        let options = PoolOptions {
            name: "test",
            threads: 1,
            queue: 4096,
            niceness: 0,
        };
        let pool = Pool::start_growing(&options, 2).unwrap();
        let (release, released) = std::sync::mpsc::channel::<()>();
        let (start, started) = oneshot::channel();
        let stuck = pool.run(move || {
            start.send(()).unwrap();
            released.recv().unwrap();
        });
        let other = async {
            started.await.unwrap();
            let attempt = || tokio::time::timeout(STUCK_AFTER, pool.run(|| ()));
            let mut attempts = 0;
            while attempt().await.is_err() {
                attempts += 1;
                assert!(attempts < 1000, "no thread was added");
            }
            release.send(()).unwrap();
        };
        tokio::join!(stuck, other).0.unwrap();
        assert_eq!(pool.0.threads.lock().len(), 2);
    }
}
