//! Decides which partition's job of one kind starts next, and what follows its end. Rules: S-5.
//!
//! A partition is queued or running at most once, also across roles. Each kind has its own lane, so
//! slow jobs of one kind delay no other kind.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use crate::work::jobs::{Failure, Jobs};
use crate::work::kind::{Key, Kind};

/// Ratio of pause time to scan time. It limits a lane's scans to 0.1% of a CPU.
const PAUSE_TO_SCAN_RATIO: u32 = 1000;
/// Maximum pause between scans, equal to Kafka's default interval. Scanning 10,000 partitions takes
/// 2 ms, or 40 ms if a hypervisor has paged out their memory.
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// Caps the pause at this duration times the number of partitions. With few partitions, a slow scan
/// means that the thread was stalled, which should not delay the next scan.
const MAX_PAUSE_PER_PARTITION: Duration = Duration::from_millis(3);

/// How a partition needs a job. With the default, partitions take turns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Need {
    /// The lowest rank goes first.
    pub rank: i64,
    /// Whether the job counts towards [`Room::heavy_jobs`].
    pub is_heavy: bool,
}

/// How many jobs may run now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Room {
    /// All jobs.
    pub jobs: usize,
    /// The heavy ones among them. Light jobs pass those that must wait.
    pub heavy_jobs: usize,
    /// Whether the room will grow by itself within moments.
    pub is_pausing: bool,
}

/// How a job has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It has succeeded. With `has_more`, the partition gets in line again at once.
    Done {
        /// Whether more work may be due.
        has_more: bool,
    },
    /// It has not failed, but does not show that earlier failures are over.
    Inconclusive {
        /// Whether more work may be due.
        has_more: bool,
    },
    /// It has failed, and the partition backs off.
    Failed {
        /// The error. It is empty if other work reports it.
        why: String,
        /// Whether a retry does not repair it.
        is_permanent: bool,
    },
    /// It would have broken this invariant, so the role starts no more jobs of its kind.
    Violated(String),
}

/// The queued and the running partitions of one kind of work.
#[derive(Debug)]
pub struct Lane {
    kind: Kind,
    /// The light jobs, and the heavy ones.
    queues: [BTreeSet<Queued>; 2],
    queued: HashMap<Key, (Queued, bool)>,
    running: HashMap<Key, Running>,
    /// How often a success has ended all backoffs.
    recoveries: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Queued {
    rank: i64,
    since_ms: i64,
    key: Key,
}

#[derive(Debug)]
struct Running {
    is_heavy: bool,
    must_repeat: bool,
}

impl Outcome {
    /// A success that leaves no work.
    pub const DONE: Self = Self::Done { has_more: false };
    /// The end of a job that was no longer needed.
    pub const SKIPPED: Self = Self::Inconclusive { has_more: false };

    /// Returns a failure.
    pub fn failed(why: impl ToString, is_permanent: bool) -> Self {
        let why = why.to_string();
        Self::Failed { why, is_permanent }
    }
}

impl Room {
    /// Returns room for a fixed number of jobs.
    pub fn of(jobs: usize) -> Self {
        Self {
            jobs,
            heavy_jobs: jobs,
            is_pausing: false,
        }
    }
}

impl Lane {
    /// Creates an empty lane.
    pub fn new(kind: Kind) -> Self {
        Self {
            kind,
            queues: Default::default(),
            queued: HashMap::new(),
            running: HashMap::new(),
            recoveries: 0,
        }
    }

    /// Queues a partition or updates its place, unless it is running, backing off or halted.
    pub fn offer(&mut self, key: Key, jobs: &Jobs, need: Need, now_ms: i64) {
        if self.running.contains_key(&key) || !self.may_start(jobs, now_ms) {
            return;
        }
        let since_ms = self.unqueue(key).map_or(now_ms, |queued| queued.since_ms);
        let is_overdue = now_ms - since_ms >= self.kind.max_wait_ms();
        let rank = if is_overdue { i64::MIN } else { need.rank };
        let queued = Queued {
            rank,
            since_ms,
            key,
        };
        self.queues[usize::from(need.is_heavy)].insert(queued);
        self.queued.insert(key, (queued, need.is_heavy));
    }

    /// If the partition is running, notes that it needs another look afterwards, and returns `true`.
    pub fn repeat(&mut self, key: Key) -> bool {
        let running = self.running.get_mut(&key);
        running.map(|job| job.must_repeat = true).is_some()
    }

    /// Takes the next partition from the queue, and says whether its job is heavy.
    pub fn pop(&mut self, room: Room) -> Option<(Key, bool)> {
        let heavy_jobs = self.running.values().filter(|job| job.is_heavy).count();
        let [light, heavy] = self.queues.each_ref().map(BTreeSet::first);
        let heavy = heavy.filter(|_| heavy_jobs < room.heavy_jobs);
        let first = light.into_iter().chain(heavy).min();
        let (key, is_heavy) = first
            .filter(|_| self.running.len() < room.jobs)
            .map(|queued| (queued.key, Some(queued) == heavy))?;
        self.unqueue(key);
        Some((key, is_heavy))
    }

    /// Starts the job that [`Lane::pop`] has returned. Returns `false` if the current role cannot.
    pub fn begin(&mut self, key: Key, is_heavy: bool, jobs: &mut Jobs, now_ms: i64) -> bool {
        let may_start = self.may_start(jobs, now_ms);
        if may_start {
            jobs.change(self.kind, |job| job.is_running = true);
            let must_repeat = false;
            self.running.insert(
                key,
                Running {
                    is_heavy,
                    must_repeat,
                },
            );
        }
        may_start
    }

    /// Ends a job, and returns `true` if the partition needs another look at once. The outcome
    /// counts only if `jobs` belongs to the role in which the job began.
    pub fn end(
        &mut self,
        key: Key,
        jobs: Option<&mut Jobs>,
        outcome: &Outcome,
        now_ms: i64,
        random: u32,
    ) -> bool {
        let must_repeat = self.running.remove(&key).is_some_and(|job| job.must_repeat);
        let kind = self.kind;
        let recoveries = &mut self.recoveries;
        let Some(jobs) = jobs.filter(|jobs| jobs.get(kind).is_some_and(|job| job.is_running))
        else {
            return must_repeat;
        };
        jobs.change(kind, |job| {
            job.is_running = false;
            match *outcome {
                Outcome::Done { has_more } => {
                    // The first success after a failure suggests that the store is back.
                    if job
                        .failure
                        .take()
                        .is_some_and(|failure| failure.recoveries == *recoveries)
                    {
                        *recoveries = recoveries.wrapping_add(1);
                    }
                    return has_more || must_repeat;
                }
                Outcome::Inconclusive { has_more } => return has_more || must_repeat,
                Outcome::Failed { is_permanent, .. } => {
                    let attempts = job
                        .failure
                        .map_or(1, |failure| failure.attempts.saturating_add(1));
                    job.failure = Some(Failure {
                        attempts,
                        since_ms: job.failure.map_or(now_ms, |failure| failure.since_ms),
                        retry_ms: now_ms + kind.backoff_ms(attempts, is_permanent, random),
                        is_permanent,
                        recoveries: *recoveries,
                    });
                }
                Outcome::Violated(_) => job.is_halted = true,
            }
            false
        })
    }

    /// Returns the number of running jobs.
    pub fn running(&self) -> usize {
        self.running.len()
    }

    /// Changes when a success ends the backoffs of all partitions, which then need a scan.
    pub fn recoveries(&self) -> u32 {
        self.recoveries
    }

    fn may_start(&self, jobs: &Jobs, now_ms: i64) -> bool {
        // A damaged chain stays damaged when the store is back, and each attempt downloads it.
        let is_own = |failure: Failure| failure.is_permanent && self.kind == Kind::Compaction;
        let is_waiting = |failure: Failure| {
            now_ms < failure.retry_ms && (failure.recoveries == self.recoveries || is_own(failure))
        };
        !jobs.is_halted(self.kind) && !jobs.failure(self.kind).is_some_and(is_waiting)
    }

    fn unqueue(&mut self, key: Key) -> Option<Queued> {
        let (queued, is_heavy) = self.queued.remove(&key)?;
        self.queues[usize::from(is_heavy)].take(&queued)
    }
}

/// Returns how long to pause after a scan, given its CPU time and the number of partitions.
pub fn scan_pause(interval: Duration, took: Duration, partitions: usize) -> Duration {
    let most =
        MAX_PAUSE_PER_PARTITION.saturating_mul(u32::try_from(partitions).unwrap_or(u32::MAX));
    (took * PAUSE_TO_SCAN_RATIO)
        .min(most)
        .min(MAX_PAUSE)
        .max(interval)
}

#[cfg(test)]
mod tests;
