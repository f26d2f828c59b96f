//! The log cleaner, which selects logs for compaction and tracks failures (L-40…L-49).
//!
//! It serves logs with `cleanup.policy=compact`. [`plan`], [`retention`] and [`transactions`] make
//! the decisions, and [`round`] executes them.
//!
//! **Crash safety**: after an interrupted round, each segment is either unchanged or fully
//! replaced. The next round starts where the last completed round ended.

mod offset_map;
pub(crate) mod options;
mod output;
pub(crate) mod plan;
pub(crate) mod refill;
mod retention;
pub(crate) mod round;
mod source;
pub(crate) mod splice;
mod swap;
mod throttle;
mod transactions;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_types::{BackoffOptions, TopicPartition};

use crate::cleaner::options::CleanerOptions;
use crate::cleaner::round::CleanReport;
use crate::error::LogError;
use crate::log::Log;
use plan::CleanPlan;
use round::{Round, RoundError};
use throttle::Throttle;

/// The pauses after failed rounds.
const BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_secs(15), Duration::from_secs(3600));

/// The result of [`LogCleaner::clean_dirtiest`].
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub enum Cleaning {
    /// A log was cleaned.
    Done(CleanReport),
    /// A round started but did not complete. Other logs may still need cleaning.
    Interrupted,
    /// A round has met damaged records in this log.
    Damaged(TopicPartition),
    /// No log needs cleaning.
    NothingDue,
}

impl Cleaning {
    /// Returns the report if a log was cleaned.
    pub fn report(self) -> Option<CleanReport> {
        match self {
            Self::Done(report) => Some(report),
            Self::Interrupted | Self::Damaged(_) | Self::NothingDue => None,
        }
    }
}

/// Compaction metrics over a set of logs.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct CleanerStatus {
    /// Highest dirty ratio of any log's cleanable part, 0 to 1.
    pub max_dirty_ratio: f64,
    /// Longest time by which an uncleaned record exceeds `max.compaction.lag.ms`, in ms.
    pub max_compaction_delay_ms: i64,
    /// Number of logs whose last cleaning round failed.
    pub uncleanable_partitions: usize,
    /// Dirty bytes in the logs whose last cleaning round failed.
    pub uncleanable_bytes: u64,
}

/// Cleans compacted logs, one per calling thread.
#[derive(Debug)]
pub struct LogCleaner {
    options: Mutex<CleanerOptions>,
    throttle: Throttle,
    inner: Mutex<Inner>,
}

/// Per-log state, keyed by the log number, which is unique within the process.
#[derive(Debug, Default)]
struct Inner {
    in_progress: HashSet<u64>,
    failures: HashMap<u64, Failure>,
}

#[derive(Debug, Clone, Copy)]
struct Failure {
    at_ms: i64,
    /// The failures in a row, with this one.
    count: u32,
}

impl Failure {
    /// Returns true during the backoff. If the clock is set back to before the failure, the backoff
    /// ends instead of growing.
    fn is_waiting(&self, now_ms: i64) -> bool {
        (self.at_ms..self.at_ms.saturating_add(BACKOFF.delay_ms(self.count))).contains(&now_ms)
    }
}

/// A log to clean, with its plan.
struct Candidate<'l> {
    log: &'l Arc<Log>,
    plan: CleanPlan,
}

impl LogCleaner {
    /// Creates an idle cleaner.
    pub fn new(options: CleanerOptions) -> Self {
        Self {
            throttle: Throttle::new(options.max_bytes_per_second, options.clock.clone()),
            options: Mutex::new(options),
            inner: Mutex::default(),
        }
    }

    /// Replaces the options. Running rounds keep their buffers. Wakes the threads in
    /// [`LogCleaner::wait`] so that they reread their settings.
    pub fn set_options(&self, options: CleanerOptions) {
        self.throttle.change(options.max_bytes_per_second);
        *self.options.lock() = options;
    }

    /// Cleans the dirtiest log that is due for cleaning. Skips logs that another thread is
    /// cleaning. May block for a long time.
    ///
    /// If the round fails, logs the error and skips that partition until its backoff ends.
    pub fn clean_dirtiest(&self, logs: &[Arc<Log>], now_ms: i64) -> Cleaning {
        let Some(Candidate { log, plan }) = self.take_dirtiest(logs, now_ms) else {
            return Cleaning::NothingDue;
        };
        let in_progress = InProgress {
            cleaner: self,
            number: log.local.number,
        };
        let options = self.options.lock().clone();
        let done = Round::new(log, plan, now_ms, &options, &self.throttle).run();
        drop(in_progress);
        let mut inner = self.inner.lock();
        let partition = log.partition();
        match done {
            Ok(report) => {
                inner.failures.remove(&log.local.number);
                tracing::debug!(
                    %partition, plan.first_dirty, plan.end, report.replaced_bytes,
                    report.written_bytes, "a log was cleaned"
                );
                Cleaning::Done(report)
            }
            Err(RoundError::Stopped | RoundError::Changed) => Cleaning::Interrupted,
            // Errors are expected if the log was deleted during the round.
            Err(RoundError::Failed(_)) if log.is_deleted() => Cleaning::Interrupted,
            Err(RoundError::Failed(error)) => {
                let wait_ms = inner.failed(log.local.number, now_ms);
                tracing::error!(
                    %partition, %error, wait_ms,
                    "log compaction failed; retrying after a backoff"
                );
                match error {
                    LogError::Corrupt { .. } => Cleaning::Damaged(partition.clone()),
                    _ => Cleaning::Interrupted,
                }
            }
        }
    }

    fn take_dirtiest<'l>(&self, logs: &'l [Arc<Log>], now_ms: i64) -> Option<Candidate<'l>> {
        let mut inner = self.inner.lock();
        let present: HashSet<u64> = logs.iter().map(|log| log.local.number).collect();
        inner.failures.retain(|number, _| present.contains(number));
        let mut candidates = Vec::new();
        let mut plans = Vec::new();
        for log in logs {
            let number = log.local.number;
            let waits = inner
                .failures
                .get(&number)
                .is_some_and(|f| f.is_waiting(now_ms));
            if waits || inner.in_progress.contains(&number) {
                continue;
            }
            // This fails only if the log is closed, and then `cleaner_view` returns `None`.
            let _ = log.compaction().roll_for_compaction(now_ms);
            let Some(facts) = log.compaction().cleaner_view() else {
                continue;
            };
            let config = log.config();
            let plan = plan::plan(&facts, &config, now_ms);
            candidates.push(Candidate { log, plan });
            plans.push((plan, config.min_cleanable_dirty_ratio));
        }
        let candidate = candidates.swap_remove(plan::dirtiest(&plans)?);
        inner.in_progress.insert(candidate.log.local.number);
        Some(candidate)
    }

    /// Returns the compaction metrics of `logs`.
    pub fn status(&self, logs: &[Arc<Log>], now_ms: i64) -> CleanerStatus {
        let failed: HashSet<u64> = self.inner.lock().failures.keys().copied().collect();
        let mut status = CleanerStatus::default();
        for log in logs {
            let Some(facts) = log.compaction().cleaner_view() else {
                continue;
            };
            let plan = plan::plan(&facts, &log.config(), now_ms);
            status.max_dirty_ratio = status.max_dirty_ratio.max(plan.dirty_ratio());
            status.max_compaction_delay_ms = status.max_compaction_delay_ms.max(plan.overdue_ms);
            if failed.contains(&log.local.number) {
                status.uncleanable_partitions += 1;
                status.uncleanable_bytes += plan.dirty_bytes;
            }
        }
        status
    }

    /// Stops all running rounds as soon as it is safe.
    pub fn stop(&self) {
        self.throttle.stop();
    }

    /// Returns true after [`LogCleaner::stop`].
    pub fn is_stopped(&self) -> bool {
        self.throttle.is_stopped()
    }
}

/// Guard that marks a log as being cleaned until it is dropped.
struct InProgress<'c> {
    cleaner: &'c LogCleaner,
    number: u64,
}

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        self.cleaner.inner.lock().in_progress.remove(&self.number);
    }
}

impl Inner {
    /// Records a failure and returns the backoff in ms.
    fn failed(&mut self, number: u64, now_ms: i64) -> i64 {
        let before = self
            .failures
            .get(&number)
            .map_or(0, |failure| failure.count);
        let count = before.saturating_add(1);
        let at_ms = now_ms;
        self.failures.insert(number, Failure { at_ms, count });
        BACKOFF.delay_ms(count)
    }
}

impl From<LogError> for RoundError {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Closed | LogError::Deleted(_) | LogError::Storage(_) => Self::Stopped,
            other => Self::Failed(other),
        }
    }
}
