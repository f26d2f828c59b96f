//! The queue of the janitor's tasks, ordered by their due times.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use strandline_env::Clock;
use strandline_types::{Offset, millis_or_zero};

use crate::log::Log;
use crate::sys;

/// A task for the background thread.
#[derive(Debug)]
pub(crate) enum Task {
    /// Flush a rolled segment and all earlier ones. Holds the segment's base offset and end offset.
    FlushRolled(Weak<Log>, Offset, Offset),
    /// Flush a log that has had unflushed data for `flush.ms`.
    FlushDue(Weak<Log>),
    /// Remove files.
    RemoveFiles(Vec<PathBuf>),
    /// Remove a directory recursively.
    RemoveFolder(PathBuf),
}

#[derive(Debug)]
pub(crate) struct Janitor {
    clock: Clock,
    inner: Mutex<TaskQueue>,
    ready: Condvar,
}

#[derive(Debug, Default)]
struct TaskQueue {
    due: BinaryHeap<Reverse<Due>>,
    count: u64,
    is_stopped: bool,
}

#[derive(Debug)]
struct Due {
    at: Instant,
    number: u64,
    task: Task,
}

impl PartialEq for Due {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl Eq for Due {}
impl PartialOrd for Due {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Due {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

impl Janitor {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            inner: Mutex::default(),
            ready: Condvar::new(),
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
        inner.due.push(Reverse(Due { at, number, task }));
        self.ready.notify_one();
    }

    /// Runs all delayed removals on the calling thread, to free disk space.
    pub(crate) fn remove_now(&self) {
        let mut inner = self.inner.lock();
        let is_removal =
            |due: &Reverse<Due>| matches!(due.0.task, Task::RemoveFiles(_) | Task::RemoveFolder(_));
        let (removals, others): (Vec<_>, Vec<_>) = inner.due.drain().partition(is_removal);
        inner.due = others.into();
        drop(inner);
        for Reverse(due) in removals {
            match due.task {
                Task::RemoveFiles(paths) => remove_files(&paths),
                Task::RemoveFolder(path) => remove_folder(&path),
                Task::FlushRolled(..) | Task::FlushDue(_) => {}
            }
        }
    }

    pub(crate) fn stop(&self) {
        let mut inner = self.inner.lock();
        inner.is_stopped = true;
        inner.due.clear();
        self.ready.notify_all();
    }

    pub(super) fn next(&self) -> Option<Task> {
        let mut inner = self.inner.lock();
        loop {
            if inner.is_stopped {
                return None;
            }
            let Some(at) = inner.due.peek().map(|Reverse(due)| due.at) else {
                self.ready.wait(&mut inner);
                continue;
            };
            if at <= self.clock.instant() {
                return inner.due.pop().map(|Reverse(due)| due.task);
            }
            self.clock.wait_until(&self.ready, &mut inner, at);
        }
    }
}

pub(super) fn remove_files(paths: &[PathBuf]) {
    for path in paths {
        if let Err(error) = sys::remove_if_exists(path) {
            tracing::warn!(%error, "cannot remove a deleted file");
        }
    }
}

pub(crate) fn remove_folder(path: &Path) {
    match sys::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), %error, "cannot remove a deleted partition");
        }
        _ => {}
    }
}
