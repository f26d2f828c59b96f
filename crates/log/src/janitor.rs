//! The background thread of a log directory, which flushes segments and removes deleted files
//! (L-27, L-32, S-24).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::Instant;

use parking_lot::Mutex;
use strandline_env::{Clock, Next, Wakeup};
use strandline_types::millis_or_zero;

use crate::dir_log::{DirLog, Flush};
use crate::sys;

/// A task for the background thread.
#[derive(Debug)]
pub(crate) enum Task {
    /// Flush a log, if it still exists.
    Flush(Weak<dyn DirLog>, Flush),
    /// Remove files.
    RemoveFiles(Vec<PathBuf>),
    /// Remove a directory recursively.
    RemoveFolder(PathBuf),
}

/// The tasks of the background thread, ordered by their due times.
#[derive(Debug)]
pub(crate) struct Janitor {
    clock: Clock,
    inner: Mutex<TaskQueue>,
    pub(crate) ready: Wakeup,
}

#[derive(Debug, Default)]
struct TaskQueue {
    due: Tasks,
    /// Once due, these come before all others, because a client waits for them.
    urgent: Tasks,
    count: u64,
    is_stopped: bool,
}

/// Tasks by due time, and then in the order in which they were added.
type Tasks = BTreeMap<(Instant, u64), Task>;

impl TaskQueue {
    fn take_due(&mut self, now: Instant) -> Option<Task> {
        let firsts = [self.urgent.first_entry(), self.due.first_entry()];
        let first = firsts.into_iter().flatten().find(|it| it.key().0 <= now)?;
        Some(first.remove())
    }

    fn next_time(&self) -> Option<Instant> {
        let firsts = [self.urgent.keys().next(), self.due.keys().next()];
        firsts.into_iter().flatten().map(|(at, _)| *at).min()
    }
}

impl Janitor {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            inner: Mutex::default(),
            ready: Wakeup::default(),
        }
    }

    /// Returns the time `delay_ms` from now, or `None` (never) on overflow.
    pub(crate) fn due(&self, delay_ms: i64) -> Option<Instant> {
        let delay = millis_or_zero(delay_ms);
        self.clock.instant().checked_add(delay)
    }

    /// Schedules a task for `delay_ms` from now.
    pub(crate) fn add(&self, task: Task, delay_ms: i64) {
        // Drop the task if the delay overflows. The next startup removes any leftover files.
        if let Some(at) = self.due(delay_ms) {
            self.add_at(task, at);
        }
    }

    pub(crate) fn add_at(&self, task: Task, at: Instant) {
        let mut inner = self.inner.lock();
        if inner.is_stopped {
            return;
        }
        inner.count += 1;
        let number = inner.count;
        let tasks = match task {
            Task::Flush(_, Flush::Start) => &mut inner.urgent,
            _ => &mut inner.due,
        };
        tasks.insert((at, number), task);
        self.ready.wake();
    }

    /// Runs all delayed removals on the calling thread, to free disk space.
    pub(crate) fn remove_now(&self) {
        let mut inner = self.inner.lock();
        let removals: Vec<_> = inner
            .due
            .extract_if(.., |_, task| {
                matches!(task, Task::RemoveFiles(_) | Task::RemoveFolder(_))
            })
            .collect();
        drop(inner);
        for (_, task) in removals {
            task.run();
        }
    }

    pub(crate) fn stop(&self) {
        let mut inner = self.inner.lock();
        inner.is_stopped = true;
        inner.due.clear();
        inner.urgent.clear();
        self.ready.wake();
    }

    /// Runs the next task that is due. The steps end with [`Janitor::stop`].
    pub(crate) fn step(&self) -> Next {
        let mut inner = self.inner.lock();
        if inner.is_stopped {
            return Next::End;
        }
        let Some(task) = inner.take_due(self.clock.instant()) else {
            return Next::Wait(inner.next_time());
        };
        drop(inner);
        task.run();
        Next::Step
    }
}

impl Task {
    fn run(self) {
        match self {
            Self::Flush(log, flush) => {
                if let Some(log) = log.upgrade() {
                    log.run_flush(flush);
                }
            }
            Self::RemoveFiles(paths) => remove_files(&paths),
            Self::RemoveFolder(path) => remove_folder(&path),
        }
    }
}

fn remove_files(paths: &[PathBuf]) {
    for path in paths {
        if let Err(error) = sys::remove_if_exists(path) {
            tracing::warn!(%error, "cannot remove a deleted file");
        }
    }
}

fn remove_folder(path: &Path) {
    match sys::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), %error, "cannot remove a deleted partition");
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::Log;

    #[test]
    fn a_due_save_of_a_start_overtakes_older_tasks() {
        let janitor = Janitor::new(Clock::system());
        let began = janitor.clock.instant();
        let at = |seconds| began + Duration::from_secs(seconds);
        let flush = |flush| Task::Flush(Weak::<Log>::new(), flush);
        janitor.add_at(flush(Flush::Due), at(1));
        janitor.add_at(flush(Flush::Due), at(2));
        janitor.add_at(flush(Flush::Start), at(3));
        janitor.add_at(flush(Flush::Start), at(4));
        let mut queue = janitor.inner.lock();
        let mut take = |seconds| match queue.take_due(at(seconds)) {
            Some(Task::Flush(_, Flush::Start)) => "start",
            Some(_) => "other",
            None => "none",
        };
        let taken = [0, 1, 3, 3, 3].map(&mut take);
        assert_eq!(taken, ["none", "other", "start", "other", "none"]);
        assert_eq!(queue.next_time(), Some(at(4)));
    }
}
