//! One round of compaction in the bucket, with the settings of its topic and its broker.

use std::sync::Arc;

use strandline_config::{BrokerConfig, TopicConfig};
use strandline_env::files;
use strandline_log::CleanerOptions;
use strandline_tiering::{
    ChainFacts, CompactionOptions, CompactionPlan, CompactionPolicy, CompactionReport, MergeLimits,
    RemotePartition, TieringError,
};
use strandline_types::{LeaderEpoch, Offset, size_or_zero};

use crate::host::Host;
use crate::partition::Partition;
use crate::reads::cleaned;
use crate::tier_state::{entry, gaps, lineage, snapshot};

/// The largest object that a round writes. It is assembled in memory, so a small broker writes smaller ones.
const OBJECT_BYTES: usize = 32 << 20;

/// A round needs this much memory for its transfers to overlap fully.
const ROUND_BYTES: u64 = 256 << 20;
const MAX_UPLOADS: u64 = 4;

/// Returns how many rounds run at once. They mostly wait for the store, so without a setting the memory decides.
pub(super) fn parallel_rounds(broker: &BrokerConfig) -> usize {
    match broker.has_cleaner_threads() || has_rate_limit(broker) {
        true => size_or_zero(broker.settings.log_cleaner_threads),
        false => (broker.pool_sizes().compaction_bytes / ROUND_BYTES).max(1) as usize,
    }
}

fn has_rate_limit(broker: &BrokerConfig) -> bool {
    broker.settings.log_cleaner_io_max_bytes_per_second < f64::MAX
}

/// Returns `true` if a partition with these settings is compacted in the bucket.
pub(super) fn applies_to(config: &TopicConfig) -> bool {
    config.cleanup_policy.compact && config.remote_storage_enable
}

/// Returns the first offset that the topic's table lacks, if it has one.
fn converted_end(config: &TopicConfig, remote: &RemotePartition) -> Offset {
    if !config.has_compacted_table() {
        return Offset::MAX;
    }
    let state = remote.table().state().ok().flatten().unwrap_or_default();
    state
        .missing(remote.view().log_start_offset()..Offset::MAX)
        .first()
        .map_or(0, |missing| missing.start)
}

#[derive(Clone)]
pub(super) struct Round {
    pub(super) partition: Arc<Partition>,
    pub(super) plan: CompactionPlan,
    remote: Arc<RemotePartition>,
    epoch: LeaderEpoch,
    config: Arc<TopicConfig>,
    confirmed_ms: i64,
}

impl Round {
    /// Returns `None` while the chain cannot be compacted. The turns of tiering report the reasons.
    pub(super) async fn plan(partition: Arc<Partition>) -> Option<Self> {
        let epoch = partition.term_epoch()?;
        let remote = partition.chain().get()?;
        let config = partition.config();
        let is_delayed = partition.delays_compaction();
        if !applies_to(&config) || is_delayed && config.max_compaction_lag_ms == i64::MAX {
            return None;
        }
        let is_foreign = partition.with_progress(epoch, |progress| {
            progress.is_contested || progress.is_other_log
        })?;
        if is_foreign || entry::whole_end(&partition, remote.view().end_offset()?).is_some() {
            return None;
        }
        let facts = ChainFacts::of(remote.view().manifest());
        let now_ms = partition.clock.monotonic_ms();
        if (partition.broker_context.copies).delays_round(
            partition.identity(),
            facts,
            cleaned::slack_ms(&config),
            now_ms,
        ) {
            return None;
        }
        let policy = CompactionPolicy {
            // Only `max.compaction.lag.ms` can then make a round due.
            min_dirty_ratio: if is_delayed {
                f64::INFINITY
            } else {
                config.min_cleanable_dirty_ratio
            },
            min_lag_ms: config.min_compaction_lag_ms,
            max_wait_ms: config.max_compaction_wait_ms(),
            limit: converted_end(&config, &remote),
        };
        let confirmed_ms = partition
            .broker_context
            .second_clock
            .confirmed_ms(snapshot::now(&partition.clock))?;
        let plan = remote.compactor().plan(policy, confirmed_ms).await.ok()?;
        Some(Self {
            partition,
            plan,
            remote,
            epoch,
            config,
            confirmed_ms,
        })
    }

    /// Returns `true` if the round is due, and only `segment.ms` has caused that (K-8).
    pub(super) fn is_paced(&self) -> bool {
        let plan = &self.plan;
        let is_paced = self.partition.with_progress(self.epoch, |progress| {
            progress
                .grants
                .is_round_paced(plan.overdue_ms > 0, plan.dirty_bytes)
        });
        plan.due_end.is_some() && is_paced == Some(true)
    }

    /// Returns `true` if the round is due, and need not wait for a grant. Otherwise asks for one.
    pub(super) fn may_start(&self) -> bool {
        let is_paced = self.is_paced();
        let must_wait = self.partition.with_progress(self.epoch, |progress| {
            progress.grants.ask_for_round(is_paced)
        });
        if must_wait == Some(true) {
            // The scan for tiering hands out the grants.
            self.partition.note_change();
        }
        self.plan.due_end.is_some() && must_wait == Some(false)
    }

    /// Uses up the grant, unless the round only waits for the topic's table.
    pub(super) fn use_grant(&self) {
        if !self.plan.is_held {
            self.partition
                .with_progress(self.epoch, |progress| progress.grants.end_round());
        }
    }

    /// Returns `false` once the term has ended, or the topic keeps records that this round would remove.
    pub(super) fn is_wanted(&self) -> bool {
        let now = self.partition.config();
        applies_to(&now)
            && self.partition.may_have_cleaned_chain()
            && (!now.has_compacted_table() || self.config.has_compacted_table())
            && now.min_compaction_lag_ms <= self.config.min_compaction_lag_ms
            && now.delete_retention_ms <= self.config.delete_retention_ms
            && self.partition.term_epoch() == Some(self.epoch)
    }

    /// Returns `true` if files keep old values although the table is disabled, or a broker's file sets a deadline for erasure.
    pub(super) fn has_unwanted_table_files(&self) -> bool {
        (!self.config.has_compacted_table() || self.config.max_compaction_lag_ms < i64::MAX)
            && matches!(self.remote.table().state(), Ok(Some(state)) if state.has_files())
    }

    /// Runs the round on threads that yield to the clients' requests.
    pub(super) async fn run_in_background(
        &self,
        host: &Host,
    ) -> Result<CompactionReport, TieringError> {
        let round = self.clone();
        let host = host.clone();
        let work = async move { round.run(&host).await };
        let report = self
            .remote
            .compactor()
            .background()
            .run("compact a chain", work)
            .await;
        report.unwrap_or(Err(TieringError::Cancelled))
    }

    async fn run(&self, host: &Host) -> Result<CompactionReport, TieringError> {
        let partition = &self.partition;
        let remote = &self.remote;
        let epoch = self.epoch;
        lineage::check(partition, remote, epoch)?;
        gaps::find(partition, remote, epoch).await?;
        let options = self.options(host).await?;
        let end = self.plan.due_end.unwrap_or(0);
        remote
            .compactor()
            .compact(
                end,
                &options,
                &|| self.is_wanted(),
                epoch,
                host.clock.now_ms(),
            )
            .await
    }

    async fn options(&self, host: &Host) -> Result<CompactionOptions, TieringError> {
        let topic = &self.config;
        let broker = host.config.get();
        let threads = parallel_rounds(&broker).max(1);
        let dir = self.partition.log.log_dir();
        let disk = host
            .io
            .run(move || files::disk_space(&dir))
            .await
            .map_err(|_| TieringError::Cancelled)?;
        let disk = disk.map_err(TieringError::Scratch)?;
        let memory_bytes = usize::try_from(broker.settings.log_cleaner_dedupe_buffer_size)
            .unwrap_or(usize::MAX)
            / threads;
        let object_bytes = size_or_zero(topic.segment_bytes)
            .min(memory_bytes.clamp(OBJECT_BYTES / 4, OBJECT_BYTES));
        let transfer_bytes = broker.pool_sizes().compaction_bytes / threads as u64;
        let prefetch_bytes = transfer_bytes * 3 / 8;
        let objects = (transfer_bytes - prefetch_bytes) / object_bytes.max(1) as u64;
        Ok(CompactionOptions {
            delete_retention_ms: topic
                .delete_retention_ms
                .saturating_add(cleaned::slack_ms(topic)),
            confirmed_ms: self.confirmed_ms,
            object_bytes,
            parallel_uploads: objects.saturating_sub(2).clamp(1, MAX_UPLOADS) as usize,
            // Early requests would exceed a rate limit.
            prefetch_bytes: if has_rate_limit(&broker) {
                0
            } else {
                prefetch_bytes
            },
            span_ms: match topic.retention().ms {
                ..0 => i64::MAX,
                ms => MergeLimits::span_ms(topic.segment_ms, ms),
            },
            max_joined_age_ms: self
                .partition
                .arrival_grace()
                .max_joined_age_ms(topic.retention().ms),
            memory_bytes,
            scratch_dir: self.partition.log.log_dir().to_path_buf(),
            // The logs need the rest.
            scratch_bytes: disk.available / 4 / threads as u64,
            max_decompressed_bytes: CleanerOptions::default().max_decompressed_bytes,
            max_bytes_per_second: broker.settings.log_cleaner_io_max_bytes_per_second
                / threads as f64,
        })
    }
}
