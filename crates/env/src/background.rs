//! Low-priority async runtimes for bulk work that must not delay clients.
//!
//! A lower priority is not enough, because the kernel lets a running thread finish its time slice.
//! Bulk work therefore also calls [`yield_processor`] between small steps. Small requests that are
//! not urgent use [`Background::batch_threads`] instead.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::runtime::{Builder, Handle, Runtime};

use crate::batch_policy;
use crate::clock::system_instant;
use crate::parallelism::Parallelism;
use crate::pools::lower_priority;
use crate::simulation;
use crate::tasks::{Task, run_on, spawn};

/// With this nice value, a thread still gets a quarter of a processor next to a busy thread.
const NICENESS: i32 = 5;
/// If a yield takes this long, the processor is saturated, and further yields would starve the thread.
const SLOW_YIELD: Duration = Duration::from_millis(2);
/// A slow yield adds this multiple of the lost time to the thread's debt, which time pays off.
const DEBT_FACTOR: u32 = 5;
/// The thread yields until its debt exceeds this. A single slow yield does not prove saturation: a
/// burst of requests or a pause of a virtual machine causes one too.
const MAX_DEBT: Duration = Duration::from_millis(400);

thread_local! {
    static IS_LOW: Cell<bool> = const { Cell::new(false) };
    /// `None` before the thread's first yield.
    static DEBT: Cell<Option<Debt>> = const { Cell::new(None) };
}

/// A runtime for bulk work. Cheap to clone. The default value uses the caller's runtime.
#[derive(Debug, Clone, Default)]
pub struct Background(Option<Arc<Threads>>);

#[derive(Debug)]
struct Threads {
    name: &'static str,
    priority: Priority,
    runtime: OnceLock<Option<Runtime>>,
}

#[derive(Debug, Clone, Copy)]
enum Priority {
    Low { niceness: i32 },
    Batch,
}

impl Priority {
    fn apply(self) {
        match self {
            Self::Low { niceness } => {
                lower_priority(niceness);
                IS_LOW.set(true);
            }
            Self::Batch => batch_policy::apply(),
        }
    }
}

impl Background {
    /// Creates a runtime with one thread per two processors. The threads start on first use.
    pub fn threads(name: &'static str) -> Self {
        let own = rustix::process::getpriority_process(None).unwrap_or(0);
        let niceness = own + NICENESS;
        Self::with_priority(name, Priority::Low { niceness })
    }

    /// Like [`Background::threads`], but the threads keep their full share of the processor. They
    /// only do not interrupt a running thread when they wake up.
    pub fn batch_threads(name: &'static str) -> Self {
        Self::with_priority(name, Priority::Batch)
    }

    fn with_priority(name: &'static str, priority: Priority) -> Self {
        Self(Some(Arc::new(Threads {
            name,
            priority,
            runtime: OnceLock::new(),
        })))
    }

    /// Like [`spawn`], but on this runtime.
    pub fn spawn<F>(&self, name: &'static str, future: F) -> Task<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        let _entered = self.handle().map(Handle::enter);
        spawn(name, future)
    }

    /// Runs `future` on this runtime. Returns `None` if its task panicked. Dropping the call cancels the work.
    pub async fn run<F>(&self, name: &'static str, future: F) -> Option<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        let future: BoxFuture<'static, F::Output> = Box::pin(future);
        if self.0.is_none() {
            return Some(future.await);
        }
        run_on(self.handle(), name, future).await
    }

    /// Polls `future` in the caller's task, but attaches its new sockets and tasks to this runtime.
    pub async fn attach<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|context| {
            let _entered = self.handle().map(Handle::enter);
            future.as_mut().poll(context)
        })
        .await
    }

    fn handle(&self) -> Option<&Handle> {
        let threads = self.0.as_ref().filter(|_| !simulation::is_active())?;
        let runtime = threads.runtime.get_or_init(|| threads.start());
        runtime.as_ref().map(Runtime::handle)
    }
}

impl Threads {
    fn start(&self) -> Option<Runtime> {
        let priority = self.priority;
        Builder::new_multi_thread()
            .enable_all()
            .worker_threads(Parallelism::get().background_threads)
            .thread_name(self.name)
            .on_thread_start(move || priority.apply())
            .build()
            .inspect_err(|error| {
                tracing::warn!(%error, name = self.name, "cannot start background threads; their work may delay clients");
            })
            .ok()
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(Some(runtime)) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Lets waiting threads run first. Does nothing outside a low-priority [`Background`] thread.
pub fn yield_processor() {
    if IS_LOW.get() {
        yield_on_any_thread();
    }
}

/// Like [`yield_processor`], for bulk work that runs on a thread with normal priority.
pub fn yield_on_any_thread() {
    let before = system_instant();
    let debt = DEBT.get().unwrap_or(Debt { paid_at: before });
    if debt.allows_yield(before) {
        std::thread::yield_now();
        DEBT.set(Some(debt.after_yield(before, system_instant())));
    }
}

/// Limits the share of its time that a thread loses in slow yields.
#[derive(Debug, Clone, Copy)]
struct Debt {
    paid_at: Instant,
}

impl Debt {
    fn allows_yield(self, now: Instant) -> bool {
        self.paid_at <= now + MAX_DEBT
    }

    fn after_yield(self, before: Instant, after: Instant) -> Self {
        let lost = after.saturating_duration_since(before);
        if lost < SLOW_YIELD {
            return self;
        }
        let paid_at = self.paid_at.max(before) + lost * DEBT_FACTOR;
        Self { paid_at }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    async fn is_in_background() -> bool {
        std::thread::current().name() == Some("bulk")
    }

    #[tokio::test]
    async fn r10_work_and_attached_tasks_leave_the_thread_of_the_caller() {
        for (background, leaves) in [
            (Background::threads("bulk"), true),
            (Background::default(), false),
        ] {
            assert_eq!(
                background.run("test", is_in_background()).await,
                Some(leaves)
            );
            let spawns = async { spawn("test", is_in_background()).join().await };
            assert_eq!(background.attach(spawns).await, Some(Ok(leaves)));
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn batch_threads_use_the_batch_policy() {
        let policy = async {
            let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
            stat.split(' ').nth(40).unwrap().parse().unwrap()
        };
        let threads = Background::batch_threads("batch");
        assert_eq!(threads.run("test", policy).await, Some(libc::SCHED_BATCH));
    }

    #[test]
    fn one_slow_yield_does_not_stop_the_yields_but_saturation_limits_them() {
        let start = system_instant();
        let ms = Duration::from_millis(1);
        let mut debt = Debt { paid_at: start };
        let paused = start + 20 * ms;
        assert!(debt.after_yield(start, paused).allows_yield(paused));

        // The thread works in steps of 1 ms, and each yield loses 4 ms.
        let mut now = start;
        let mut lost = Duration::ZERO;
        while now < start + 10_000 * ms {
            now += ms;
            if debt.allows_yield(now) {
                debt = debt.after_yield(now, now + 4 * ms);
                now += 4 * ms;
                lost += 4 * ms;
            }
        }
        assert!((2000 * ms..2200 * ms).contains(&lost), "{lost:?}");
    }

    #[tokio::test]
    async fn dropping_the_call_cancels_the_work() {
        let background = Background::threads("bulk");
        let (alive, ended) = oneshot::channel::<()>();
        let mut call = Box::pin(background.run("test", async move {
            let _alive = alive;
            std::future::pending::<()>().await;
        }));
        assert!(futures::poll!(&mut call).is_pending());
        drop(call);
        assert!(ended.await.is_err());
    }
}
