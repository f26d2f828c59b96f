//! Schedules the compaction of the chains that this broker leads. Rules: K-1 … K-5, L-40.
//!
//! Rounds run beside the turns of tiering, so a long round delays no upload. They follow the
//! `log.cleaner.…` settings, and count in the cleaner's metrics.

mod job;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use strandline_env::{Backoff, BackoffOptions};
use strandline_log::{CleanReport, CleanerStatus};
use strandline_tiering::{CompactionReport, TieringError};
use strandline_types::{TopicId, millis_or_zero, size_or_zero};

use crate::disks::cleaner_metrics::CleanerMetrics;
use crate::host::Host;
use job::Job;

const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_secs(1),
    max: Duration::from_secs(3600),
    jitter: 0.2,
};
/// Limits of the time between two plans. The upper one lets a lowered `log.cleaner.backoff.ms` apply.
const MIN_PAUSE_MS: i64 = 50;
const MAX_PAUSE_MS: i64 = 15_000;

type Key = (TopicId, i32);
type Outcome = Result<CompactionReport, TieringError>;

pub(crate) struct Compactor {
    host: Host,
    metrics: Arc<CleanerMetrics>,
    status: Arc<Mutex<CleanerStatus>>,
    busy: HashSet<Key>,
    /// The partitions whose last round has failed, with the monotonic time of their next attempt.
    failures: HashMap<Key, (Backoff, i64)>,
    /// The partitions about whose remaining values the operator was warned.
    warned: HashSet<Key>,
}

impl Compactor {
    /// Creates a scheduler that publishes the state of its partitions in `status`.
    pub(crate) fn new(
        host: Host,
        metrics: Arc<CleanerMetrics>,
        status: Arc<Mutex<CleanerStatus>>,
    ) -> Self {
        Self {
            host,
            metrics,
            status,
            busy: HashSet::new(),
            failures: HashMap::new(),
            warned: HashSet::new(),
        }
    }

    /// Runs until it is dropped, which also cancels the rounds.
    pub(crate) async fn run(mut self) {
        let (host, mut running) = (self.host.clone(), FuturesUnordered::new());
        let (mut queue, mut next_plan) = (Vec::<Job>::new(), host.clock.instant());
        loop {
            let config = host.config.get();
            while running.len() < size_or_zero(config.settings.log_cleaner_threads)
                && let Some(job) = queue.pop()
            {
                self.busy.insert(job.partition.identity());
                let (outcome, began_ms) = (job.start(&host), host.clock.monotonic_ms());
                running.push(async move { (job, began_ms, outcome.await) });
            }
            tokio::select! {
                biased;
                Some((job, began_ms, outcome)) = running.next() => self.ended(&job, began_ms, outcome),
                () = host.clock.sleep_until(next_plan) => {
                    queue = self.plan().await;
                    let pause_ms = config.settings.log_cleaner_backoff_ms.clamp(MIN_PAUSE_MS, MAX_PAUSE_MS);
                    next_plan = host.clock.after(millis_or_zero(pause_ms));
                }
            }
        }
    }

    /// Returns the rounds that are due, the most urgent one last.
    async fn plan(&mut self) -> Vec<Job> {
        let led = self.host.replicas.led_matching(job::applies_to);
        let keys: HashSet<_> = led.iter().map(|it| it.identity()).collect();
        self.failures.retain(|key, _| keys.contains(key));
        self.warned.retain(|key| keys.contains(key));
        let (mut due, mut status) = (Vec::new(), CleanerStatus::default());
        for partition in led {
            let key = partition.identity();
            let Some(job) = Job::plan(partition).await else {
                continue;
            };
            status.max_dirty_ratio = status.max_dirty_ratio.max(job.plan.dirty_ratio);
            status.max_compaction_delay_ms =
                status.max_compaction_delay_ms.max(job.plan.overdue_ms);
            let retry_ms = self
                .failures
                .get(&key)
                .map(|it| it.1)
                .filter(|_| job.plan.due_end.is_some());
            if retry_ms.is_some() {
                status.uncleanable_partitions += 1;
                status.uncleanable_bytes += job.plan.dirty_bytes;
            }
            if job.plan.due_end.is_some()
                && !self.busy.contains(&key)
                && retry_ms <= Some(self.host.clock.monotonic_ms())
            {
                due.push(job);
            }
        }
        *self.status.lock() = status;
        due.sort_by(|a, b| {
            a.plan
                .overdue_ms
                .cmp(&b.plan.overdue_ms)
                .then(a.plan.dirty_ratio.total_cmp(&b.plan.dirty_ratio))
        });
        due
    }

    fn ended(&mut self, job: &Job, began_ms: i64, outcome: Outcome) {
        let (key, partition, now_ms) = (
            job.partition.identity(),
            &job.partition.id,
            self.host.clock.monotonic_ms(),
        );
        self.busy.remove(&key);
        match outcome {
            Ok(report) => {
                self.failures.remove(&key);
                tracing::debug!(%partition, ?report, "a chain was compacted");
                self.warn_of_remains(job, &report);
                let report = CleanReport {
                    partition: partition.clone(),
                    read_bytes: report.read_bytes,
                    written_bytes: report.written_bytes,
                    replaced_bytes: report.replaced_bytes,
                    map_utilization: f64::from(report.spilled_bytes > 0),
                };
                self.metrics.cleaned(&report, now_ms - began_ms);
            }
            Err(error) if matches!(error, TieringError::SegmentsChanged) || !job.is_wanted() => {
                tracing::debug!(%partition, %error, "compaction in the bucket was interrupted");
            }
            Err(error) => {
                let (backoff, retry_ms) = self
                    .failures
                    .entry(key)
                    .or_insert_with(|| (Backoff::new(BACKOFF), 0));
                let mut wait = backoff.next_delay();
                if error.is_retriable() {
                    wait = wait.min(Duration::from_secs(60));
                }
                *retry_ms = now_ms + wait.as_millis() as i64;
                // A new leader, retention or the topic's deletion can end one round.
                match backoff.attempts() {
                    attempts @ 2.. if attempts.is_power_of_two() => {
                        tracing::warn!(%partition, %error, attempts, ?wait, step = "compaction", "tiering failed, will try again")
                    }
                    _ => tracing::debug!(%partition, %error, "compaction in the bucket has failed"),
                }
            }
        }
    }

    fn warn_of_remains(&mut self, job: &Job, report: &CompactionReport) {
        let why = if job.has_table_files() {
            "the files of the topic's former table still have them"
        } else if report.opaque_batches > 0 {
            "a batch is malformed or too large to decompress, so it stays, and so do all later tombstones"
        } else {
            return;
        };
        if self.warned.insert(job.partition.identity()) {
            tracing::warn!(partition = %job.partition.id, why, "compaction cannot remove all old values from the bucket; see docs/operations/compaction.md");
        }
    }
}
