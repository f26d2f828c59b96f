//! What a role remembers about its background work. A new role starts without failures or halts.

use std::any::Any;
use std::sync::Arc;

use crate::work::kind::Kind;

/// Data that a kind of work keeps between its jobs, such as a table's open files.
pub type Memory = Arc<dyn Any + Send + Sync>;

/// One role's state of each kind of work. An idle role has no entries.
#[derive(Debug, Default)]
pub struct Jobs(Vec<(Kind, Job)>);

#[derive(Debug, Default)]
pub(super) struct Job {
    /// Whether the running job began in this role.
    pub(super) is_running: bool,
    pub(super) is_halted: bool,
    pub(super) failure: Option<Failure>,
    memory: Option<Memory>,
}

/// The consecutive failures of one kind of work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failure {
    /// Their number.
    pub attempts: u32,
    /// The time of the first one.
    pub since_ms: i64,
    /// The time of the next attempt.
    pub retry_ms: i64,
    /// Whether a retry does not repair the last one.
    pub is_permanent: bool,
    /// The lane's recoveries before the last one.
    pub(super) recoveries: u32,
}

impl Jobs {
    /// Returns `None` unless the last job has failed.
    pub fn failure(&self, kind: Kind) -> Option<Failure> {
        self.get(kind)?.failure
    }

    /// Lets the next attempt show whether a failure is permanent. An outage may have caused it.
    pub fn forgive(&mut self, kind: Kind) {
        self.change(kind, |job| {
            job.failure
                .iter_mut()
                .for_each(|failure| failure.is_permanent = false)
        });
    }

    /// Stops one kind of work until the role ends, because it would have broken an invariant.
    pub fn halt(&mut self, kind: Kind) {
        self.change(kind, |job| job.is_halted = true);
    }

    /// Returns `true` after [`Jobs::halt`].
    pub fn is_halted(&self, kind: Kind) -> bool {
        self.get(kind).is_some_and(|job| job.is_halted)
    }

    /// Returns the data of a kind of work.
    pub fn memory(&self, kind: Kind) -> Option<Memory> {
        self.get(kind)?.memory.clone()
    }

    /// Replaces that data, and returns the old data.
    pub fn remember(&mut self, kind: Kind, memory: Option<Memory>) -> Option<Memory> {
        self.change(kind, |job| std::mem::replace(&mut job.memory, memory))
    }

    pub(super) fn get(&self, kind: Kind) -> Option<&Job> {
        self.0
            .iter()
            .find(|entry| entry.0 == kind)
            .map(|entry| &entry.1)
    }

    pub(super) fn change<T>(&mut self, kind: Kind, change: impl FnOnce(&mut Job) -> T) -> T {
        let known = self.0.iter().position(|entry| entry.0 == kind);
        let mut job = known.map_or_else(Job::default, |at| self.0.swap_remove(at).1);
        let result = change(&mut job);
        if job.is_running || job.is_halted || job.failure.is_some() || job.memory.is_some() {
            self.0.push((kind, job));
        }
        self.0.shrink_to_fit();
        result
    }
}
