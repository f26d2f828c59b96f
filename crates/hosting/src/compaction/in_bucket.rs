//! The work of compacting the chains that this broker leads. Rules: K-1 … K-5, L-40, K-8.
//!
//! Rounds follow the `log.cleaner.…` settings, and count in the cleaner's metrics.

mod round;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_config::{BrokerConfig, TopicConfig};
use strandline_log::{CleanReport, CleanerStatus};
use strandline_partition::tiering::budget::Intervals;
use strandline_partition::work::{Kind, Need, Outcome, Room};
use strandline_tiering::{CompactionReport, TieringError};
use strandline_types::millis_or_zero;

use crate::compaction::cleaner_metrics::CleanerMetrics;
use crate::host::Host;
use crate::partition::Partition;
use crate::suspicion;
use crate::tier_state::snapshot;
use crate::work::scheduler::{Job, Scan, Work};
use round::Round;

/// Limits of the time between two plans. The upper one lets a lowered `log.cleaner.backoff.ms` apply.
const MIN_PAUSE_MS: i64 = 50;
const MAX_PAUSE_MS: i64 = 15_000;

/// Returns how often `max.compaction.lag.ms` causes work on a partition that gets records all the time,
/// if the topic is compacted in the bucket.
pub fn intervals_of_lag(topic: &TopicConfig, broker: &BrokerConfig) -> Option<Intervals> {
    let settings = &broker.settings;
    let wait_ms = topic.max_compaction_wait_ms();
    // One scan sees a new record, and a later one finds that it has waited too long.
    let scan_ms = settings.remote_log_manager_task_interval_ms.clamp(1, 1000);
    let upload_ms = wait_ms.saturating_add(scan_ms);
    round::applies_to(topic).then(|| Intervals {
        upload_ms,
        round_ms: upload_ms.max(pause_ms(broker)),
        deletion_ms: upload_ms.max(settings.log_retention_check_interval_ms),
        sweep_ms: match snapshot::sweep_interval_ms(topic, broker) {
            0 => i64::MAX,
            interval_ms => interval_ms,
        },
    })
}

fn pause_ms(broker: &BrokerConfig) -> i64 {
    let wanted_ms = broker.settings.log_cleaner_backoff_ms;
    wanted_ms.clamp(MIN_PAUSE_MS, MAX_PAUSE_MS)
}

#[derive(Clone)]
pub(crate) struct Compaction {
    pub(crate) host: Host,
    pub(crate) metrics: Arc<CleanerMetrics>,
    /// The state of the partitions at the last scan.
    pub(crate) status: Arc<Mutex<CleanerStatus>>,
}

impl Work for Compaction {
    const KIND: Kind = Kind::Compaction;
    const FAILURE: &'static str = "tiering failed, will try again";

    fn room(&mut self) -> Room {
        Room::of(round::parallel_rounds(&self.host.config.get()))
    }

    fn interval(&self) -> Option<Duration> {
        Some(millis_or_zero(pause_ms(&self.host.config.get())))
    }

    async fn scan(&mut self) -> Scan {
        let led = self.host.replicas.led_matching(round::applies_to);
        let checked = led.len();
        let mut due = Vec::new();
        let mut status = CleanerStatus::default();
        let mut held = 0;
        for partition in led {
            let Some(round) = Round::plan(partition).await else {
                continue;
            };
            let may_start = round.may_start();
            let Round {
                partition, plan, ..
            } = round;
            status.max_dirty_ratio = status.max_dirty_ratio.max(plan.dirty_ratio);
            status.max_compaction_delay_ms = status.max_compaction_delay_ms.max(plan.overdue_ms);
            held += i64::from(plan.is_held);
            if plan.due_end.is_none() {
                continue;
            }
            if partition.failure(Self::KIND).is_some() || partition.is_halted(Self::KIND) {
                status.uncleanable_partitions += 1;
                status.uncleanable_bytes += plan.dirty_bytes;
            }
            let rank = -plan.urgency();
            let is_heavy = false;
            if may_start {
                due.push((partition, Need { rank, is_heavy }));
            }
        }
        *self.status.lock() = status;
        self.metrics.held_partitions.set(held);
        Scan { due, checked }
    }

    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome> {
        Box::pin(self.clone().compact(job.partition))
    }
}

impl Compaction {
    async fn compact(self, partition: Arc<Partition>) -> Outcome {
        // The chain and the settings may have changed during the wait.
        let Some(round) = Round::plan(partition).await else {
            return Outcome::SKIPPED;
        };
        let is_paced = round.is_paced();
        let may_start = round.may_start();
        round.use_grant();
        if !may_start {
            return Outcome::SKIPPED;
        }
        let partition = &round.partition.id;
        let began_ms = self.host.clock.monotonic_ms();
        let report = match round.run_in_background(&self.host).await {
            Ok(report) => report,
            Err(TieringError::Invariant(violation)) => {
                return Outcome::Violated(violation.to_string());
            }
            Err(error) if matches!(error, TieringError::SegmentsChanged) || !round.is_wanted() => {
                tracing::debug!(%partition, %error, "compaction in the bucket was interrupted");
                return Outcome::SKIPPED;
            }
            Err(error) => {
                suspicion::suspect_object(&round.partition, &error);
                return Outcome::failed(&error, !error.is_retriable());
            }
        };
        tracing::debug!(%partition, ?report, "a chain was compacted");
        if is_paced {
            let now_ms = self.host.clock.monotonic_ms();
            let budget = &round.partition.broker_context.budget;
            budget.lock().charge_round(report.written_objects, now_ms);
        }
        warn_of_remains(&round, &report);
        let report = CleanReport {
            partition: partition.clone(),
            read_bytes: report.read_bytes,
            written_bytes: report.written_bytes,
            replaced_bytes: report.replaced_bytes,
            map_utilization: f64::from(report.spilled_bytes > 0),
        };
        self.metrics
            .cleaned(&report, self.host.clock.monotonic_ms() - began_ms);
        Outcome::DONE
    }
}

/// Warns once per term.
fn warn_of_remains(round: &Round, report: &CompactionReport) {
    let why = if round.has_unwanted_table_files() {
        "the files of the topic's table still have them"
    } else if report.opaque_batches > 0 {
        "a batch is malformed or too large to decompress, so it stays, and so do all later tombstones"
    } else {
        return;
    };
    if round
        .partition
        .remember(Kind::Compaction, Some(Arc::new(why)))
        .is_none()
    {
        tracing::warn!(partition = %round.partition.id, why, "compaction cannot remove all old values from the bucket; see docs/reference/retention.md");
    }
}
