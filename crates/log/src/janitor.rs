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
    /// The tasks by due time, and then in the order in which they were added.
    due: BTreeMap<(Instant, u64), Task>,
    count: u64,
    is_stopped: bool,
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
        inner.due.insert((at, number), task);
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
        self.ready.wake();
    }

    /// Runs the next task that is due. The steps end with [`Janitor::stop`].
    pub(crate) fn step(&self) -> Next {
        let mut inner = self.inner.lock();
        if inner.is_stopped {
            return Next::End;
        }
        let task = match inner.due.first_entry() {
            Some(first) if first.key().0 <= self.clock.instant() => first.remove(),
            first => return Next::Wait(first.map(|first| first.key().0)),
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
