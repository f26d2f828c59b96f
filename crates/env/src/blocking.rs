//! The door for blocking work that has no pool. A [simulation](crate::simulation) runs it on its own thread.

use std::io;
use std::path::PathBuf;

use tokio::task::JoinHandle;

use crate::clock::Clock;
use crate::simulation;

/// Starts `work` on a thread that may block. It runs even if the handle is dropped.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn spawn_blocking<T, F>(work: F) -> JoinHandle<T>
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    // The box keeps tokio's task code from being compiled again for each caller.
    let work: Box<dyn FnOnce() -> T + Send> = Box::new(work);
    match simulation::is_active() {
        true => tokio::spawn(async move { work() }),
        false => tokio::task::spawn_blocking(work),
    }
}

/// Waits while work passes between two threads, so that other work can overtake it. Production waits for nothing.
pub(crate) async fn change_thread() {
    if let Some(delay) =
        simulation::ask(|machine| machine.thread_delay()).filter(|delay| !delay.is_zero())
    {
        // The box keeps the timer out of the callers' futures.
        Box::pin(Clock::system().sleep(delay)).await;
    }
}

/// Reads a whole file without blocking the caller's thread.
pub async fn read_file(path: impl Into<PathBuf>) -> io::Result<Vec<u8>> {
    let path = path.into();
    spawn_blocking(move || std::fs::read(path)).await?
}

/// Calls `work` on this many threads at once, and blocks until all have returned.
pub fn in_parallel(threads: usize, work: impl Fn() + Sync) {
    if simulation::is_active() {
        return work();
    }
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(&work);
        }
    });
}
