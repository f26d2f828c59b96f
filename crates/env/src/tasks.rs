//! Named tasks whose panics are logged and reported to their owner.
//!
//! Each task's future is boxed. Otherwise, tokio's task code is compiled again for every caller.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Either};
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::panic::message;
use crate::shutdown::Shutdown;

/// A task panicked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("task {task} panicked: {message}")]
pub struct TaskPanic {
    /// Name of the task.
    pub task: &'static str,
    /// Text of the panic.
    pub message: String,
}

/// A handle to a task and its result. Dropping the handle leaves the task running.
#[derive(Debug)]
pub struct Task<T> {
    name: &'static str,
    handle: JoinHandle<Result<T, TaskPanic>>,
}

/// Spawns a task and returns a handle to its result. A panic is logged immediately.
#[expect(clippy::disallowed_methods, reason = "the task catches its panics")]
pub fn spawn<F>(name: &'static str, future: F) -> Task<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    Task {
        name,
        handle: tokio::spawn(guarded(name, future.boxed())),
    }
}

/// Runs `future` as a task of `runtime`, or else of the caller's runtime. Returns `None` if the task
/// panicked. Dropping the call cancels the task.
pub(crate) async fn run_on<T: Send + 'static>(
    runtime: Option<&Handle>,
    name: &'static str,
    future: BoxFuture<'static, T>,
) -> Option<T> {
    let (_is_wanted, cancelled) = oneshot::channel::<()>();
    let task = {
        let _entered = runtime.map(Handle::enter);
        spawn(name, async move {
            match futures::future::select(cancelled, future).await {
                Either::Left(_) => None,
                Either::Right((output, _)) => Some(output),
            }
        })
    };
    task.join().await?.ok()?
}

impl<T> Task<T> {
    /// Waits for the result. Returns `None` if the owner aborted the task or the runtime shut down.
    pub async fn join(self) -> Option<Result<T, TaskPanic>> {
        match self.handle.await {
            Ok(result) => Some(result),
            // Dropping the future can also panic, and `guarded` does not catch that.
            Err(error) => {
                let payload = error.try_into_panic().ok()?;
                Some(Err(panicked(self.name, payload.as_ref())))
            }
        }
    }

    /// Ends the task at its next await.
    pub fn abort(&self) {
        self.handle.abort();
    }
}

/// A set of tasks without results, such as the connections of a listener. It counts the tasks and
/// reports the first panic to its owner. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Tasks {
    state: Arc<watch::Sender<State>>,
    stop: Shutdown,
}

#[derive(Debug, Default)]
struct State {
    running: usize,
    first_panic: Option<TaskPanic>,
}

/// Decrements the task count when dropped.
struct Running(Tasks);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.state.send_if_modified(|state| {
            state.running -= 1;
            state.running == 0
        });
    }
}

impl Tasks {
    /// Creates an empty set.
    pub fn new() -> Self {
        Self::default()
    }

    /// Starts a task.
    pub fn spawn<F>(&self, name: &'static str, future: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn_boxed(name, future.boxed());
    }

    /// Starts a task that ends at its next await after `shutdown`.
    pub fn spawn_until<F>(&self, name: &'static str, shutdown: &Shutdown, future: F)
    where
        F: Future + Send + 'static,
    {
        let shutdown = shutdown.clone();
        let future = future.map(drop).boxed();
        self.spawn(name, async move {
            shutdown.run_until(future).await.unwrap_or(())
        });
    }

    #[expect(clippy::disallowed_methods, reason = "the task catches its panics")]
    fn spawn_boxed(&self, name: &'static str, future: BoxFuture<'static, ()>) {
        // The main thread waits for a panic, so only that and the end of the last task notify.
        self.state.send_if_modified(|state| {
            state.running += 1;
            false
        });
        let running = Running(self.clone());
        let stop = self.stop.clone();
        let until_stopped = async move { stop.run_until(future).await };
        tokio::spawn(guarded(name, until_stopped).map(move |ended| {
            if let Err(panic) = ended {
                running.0.state.send_modify(|state| {
                    state.first_panic.get_or_insert(panic);
                });
            }
            drop(running);
        }));
    }

    /// Reports a panic to the owner of this set. Use this for work that a task ran outside the set.
    pub fn note_panic(&self, panic: TaskPanic) {
        self.state.send_modify(|state| {
            state.first_panic.get_or_insert(panic);
        });
    }

    /// Returns the number of running tasks.
    pub fn running(&self) -> usize {
        self.state.borrow().running
    }

    /// Waits until no task is running.
    pub async fn wait(&self) {
        let mut state = self.state.subscribe();
        // `wait_for` cannot fail, because `self` keeps the sender alive.
        let _ = state.wait_for(|state| state.running == 0).await;
    }

    /// Ends each task at its next await, and waits until all have ended. A task that is spawned
    /// later never runs. Do not call this from a task of this set.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.wait().await;
    }

    /// Waits for the first panic. Returns immediately if a task has already panicked.
    pub async fn panicked(&self) -> TaskPanic {
        let mut state = self.state.subscribe();
        loop {
            if let Some(panic) = state.borrow_and_update().first_panic.clone() {
                return panic;
            }
            if state.changed().await.is_err() {
                // Unreachable: the sender lives as long as `self`.
                std::future::pending::<()>().await;
            }
        }
    }
}

/// Catches and logs panics. This is not an `async fn`, which would store `future` twice and so
/// waste memory for every connection.
fn guarded<F: Future>(
    name: &'static str,
    future: F,
) -> impl Future<Output = Result<F::Output, TaskPanic>> {
    let caught = AssertUnwindSafe(future).catch_unwind();
    caught.map(move |result| result.map_err(|payload| panicked(name, payload.as_ref())))
}

fn panicked(task: &'static str, payload: &(dyn Any + Send)) -> TaskPanic {
    let panic = TaskPanic {
        task,
        message: message(payload),
    };
    tracing::error!(task, message = panic.message, "task panicked");
    panic
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn join_returns_the_panic_of_the_task() {
        assert_eq!(spawn("adds", async { 1 + 1 }).join().await, Some(Ok(2)));
        let panic = spawn("breaks", async { panic!("why {}", 1) }).join().await;
        let expected = TaskPanic {
            task: "breaks",
            message: "why 1".into(),
        };
        assert_eq!(panic, Some(Err::<(), _>(expected)));
        let endless = spawn("endless", std::future::pending::<()>());
        endless.abort();
        assert_eq!(endless.join().await, None);
    }

    #[tokio::test]
    async fn set_counts_its_tasks_and_reports_the_first_panic() {
        let tasks = Tasks::new();
        let (go, gate) = tokio::sync::oneshot::channel::<()>();
        tasks.spawn("waits", async move {
            let _ = gate.await;
        });
        tasks.spawn("breaks", async { panic!("first") });
        assert_eq!(tasks.panicked().await.message, "first");
        assert_eq!(tasks.running(), 1);
        go.send(()).unwrap();
        tasks.wait().await;
        assert_eq!(tasks.running(), 0);
        assert_eq!(tasks.panicked().await.task, "breaks");
    }

    #[tokio::test]
    async fn stop_drops_running_tasks_and_runs_no_new_ones() {
        let tasks = Tasks::new();
        let held = Arc::new(());
        let (has_started, started) = tokio::sync::oneshot::channel();
        let by_task = Arc::clone(&held);
        tasks.spawn("endless", async move {
            let _held = by_task;
            has_started.send(()).unwrap();
            std::future::pending().await
        });
        started.await.unwrap();
        tasks.stop().await;
        assert_eq!(Arc::strong_count(&held), 1);
        let (has_run, ran) = tokio::sync::oneshot::channel();
        tasks.spawn("late", async move { has_run.send(()).unwrap() });
        assert!(ran.await.is_err());
    }

    #[tokio::test]
    async fn only_the_end_of_the_last_task_wakes_the_waiters() {
        let tasks = Tasks::new();
        let state = tasks.state.subscribe();
        let (end, ended) = tokio::sync::oneshot::channel::<()>();
        tasks.spawn("long", ended.map(drop));
        tasks.spawn("short", async {});
        while tasks.running() > 1 {
            tokio::task::yield_now().await;
        }
        assert!(!state.has_changed().unwrap());
        drop(end);
        tasks.wait().await;
        assert!(state.has_changed().unwrap());
    }
}
